//! A gray release by tag accepts only the tags that a client can send.

use serde_json::json;

use super::ReleaseFixture;

#[tokio::test(flavor = "multi_thread")]
async fn gray_step_rejects_a_tag_that_no_client_can_send() {
    let site = ReleaseFixture::open().await;
    site.release(json!({"changes": [{"groupName": "g", "dataId": "a", "content": "1"}]}))
        .await;

    for (tag, expected) in [("t".repeat(17), 400), ("a/b".into(), 400), ("t".repeat(16), 200)] {
        let step = json!({"gray": {"action": "start", "groupName": "g", "dataId": "a", "content": "2",
            "clients": {"tag": tag}}});
        let (status, data) = site.try_release(&site.admin, &step).await;
        assert_eq!(status, expected, "{tag}: {data}");
    }
    site.server.close().await;
}
