//! The list of rejected clients shows which clients are rejected, and why.

use support::accounts::{access_token_for, create_user, server_with_auth};

#[tokio::test(flavor = "multi_thread")]
async fn locked_user_is_listed_by_name() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let job = create_user(&server, &admin, "job", "dev:*:*", "r").await;
    let read = format!("/nacos/v1/cs/configs?dataId=a&group=g&accessToken={job}");
    assert!(server.get(&read).await.body.contains("authorization failed"));
    let lock =
        format!("/nacos/v3/console/rnacos/access/users/lock?username=job&locked=true&accessToken={admin}");
    server.put(&lock).await.assert_ok();
    // SDKs recognize this message and log in again.
    assert!(server.get(&read).await.body.contains("token expired!"));

    let listed = server
        .get(&format!(
            "/nacos/v3/console/rnacos/access/observed?accessToken={admin}"
        ))
        .await;
    let listed = listed.json();
    let listed = listed["data"].to_string();
    assert!(
        listed.contains(r#""user":"job""#) && listed.contains("the user is locked"),
        "{listed}"
    );
    assert!(
        !listed.contains(r#""user":"""#) && !listed.contains("token expired"),
        "{listed}"
    );
    server.close().await;
}
