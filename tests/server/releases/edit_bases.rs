//! Changes with `baseAttributes`: they keep what they omit, and never overwrite a concurrent change.

use serde_json::{Value, json};
use support::accounts::{PASSWORD, admin_token};
use support::test_server::TestServer;

use super::{ReleaseFixture, config_change, merge_json_objects};

fn change(content: Option<&str>, fields: Value) -> Value {
    merge_json_objects(config_change("public", "a", content), fields)
}

async fn server_at_level(level: &str) -> ReleaseFixture {
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        ("RNACOS_FEATURE_LEVEL_MAX", level),
    ];
    let server = TestServer::start_ready(&settings).await;
    server.wait_for_feature_level(level).await;
    let admin = admin_token(&server).await;
    ReleaseFixture { server, admin }
}

#[tokio::test(flavor = "multi_thread")]
async fn edit_keeps_omitted_attributes_and_rejects_an_outdated_base() {
    for level in ["9", "10"] {
        let site = server_at_level(level).await;
        let status = async |body: Value| site.try_release(&site.admin, &body).await.0;
        let imported = json!({"type": "yaml", "desc": "first", "configTags": "a,b,c,d,e,f", "schema": "s"});
        site.release(json!({"changes": [change(Some("a: 1"), imported)]}))
            .await;

        let edit = json!({"baseAttributes": {"desc": "first", "appName": ""}, "desc": "", "copy": false});
        site.release(json!({"changes": [change(Some("a: 2"), edit)]}))
            .await;
        let edited = json!([["a: 2", "yaml", null, "a,b,c,d,e,f", "", "s"], []]);
        assert_eq!(site.config("public", "a").await, edited);

        let outdated = json!({"baseAttributes": {"desc": "first"}});
        let publish = change(Some("a: 3"), outdated.clone());
        let gray = json!({"action": "start", "groupName": "g", "dataId": "a", "clients": {"tag": "t"}, "content": "a: 3"});
        for body in [
            json!({"changes": [publish]}),
            json!({"changes": [publish], "propose": true}),
            json!({"changes": [change(None, outdated.clone())]}),
            json!({"changes": [change(Some("a: 3"), json!({"baseAttributes": {}, "md5": ""}))], "propose": true}),
            json!({"gray": merge_json_objects(gray, outdated)}),
        ] {
            assert_eq!(status(body.clone()).await, 409, "{body}");
        }
        for invalid in [
            json!({"baseAttributes": {"description": ""}}),
            json!({"baseAttributes": {}, "configTags": "1,2,3,4,5,6", "copy": false}),
        ] {
            let body = json!({"changes": [change(Some("a: 3"), invalid)]});
            assert_eq!(status(body.clone()).await, 400, "{body}");
        }
        assert_eq!(site.config("public", "a").await, edited);

        let stranger = site.add_user("stranger", "other:*:*", "rw").await;
        let guess = json!({"changes": [publish]});
        assert_eq!(site.try_release(&stranger, &guess).await.0, 403);
        site.server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_one_of_concurrent_attribute_edits_is_published() {
    let site = server_at_level("10").await;
    for round in 0..5 {
        let base = format!("base {round}");
        site.release(json!({"changes": [change(Some("same"), json!({"desc": base}))]}))
            .await;
        let edit = async |desc: &str| {
            let fields = json!({"baseAttributes": {"desc": base}, "desc": desc});
            let body = json!({"changes": [change(Some("same"), fields)]});
            site.try_release(&site.admin, &body).await.0
        };
        let mut statuses = <[u16; 3]>::from(tokio::join!(edit("x"), edit("y"), edit("z")));
        statuses.sort_unstable();
        assert_eq!(statuses, [200, 409, 409]);
    }
    site.server.close().await;
}
