//! Every way in which the server copies a config preserves all its attributes.
//!
//! Goal: the data key of an encrypted config, or any other attribute, is never lost. Method: a config with every
//! attribute goes through each way of copying, and the entire copy is compared. [`all_attribute_fields`] lists each
//! field of `Attributes`, so a new field causes a compile error here until it has a value.

use domain::model::{Attributes, ConfigType};
use proto::nacos::config::ConfigPublishRequest;
use serde_json::{Value, json};
use support::http::{HttpResponse, build_zip, encode_form};
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};

const CONTENT: &str = "AAAA";
const DATA_ID: &str = "cipher-aes-db.yaml";

/// A value for each attribute, as form fields of a publish.
fn all_attribute_fields() -> Vec<(&'static str, String)> {
    let Attributes {
        kind,
        app_name,
        tags,
        description,
        purpose,
        effect,
        schema,
        encrypted_data_key,
        // The server sets this attribute. `tests/program/config_secrets.rs` covers it.
        secret_versions: _,
    } = Attributes {
        kind: ConfigType::Yaml,
        app_name: "shop: a=b".into(),
        tags: vec!["t1".into(), "t 2".into()],
        description: Some("it's\n\"about\" 数据库".into()),
        purpose: Some("use".into()),
        effect: Some(" effect ".into()),
        schema: Some("{\"type\":\"object\"}".into()),
        encrypted_data_key: "KEY+/=".into(),
        secret_versions: Default::default(),
    };
    let given = |text: Option<Box<str>>| text.expect("a value").into_string();
    vec![
        ("type", kind.as_str().to_owned()),
        ("appName", app_name.into_string()),
        ("configTags", tags.join(",")),
        ("desc", given(description)),
        ("use", given(purpose)),
        ("effect", given(effect)),
        ("schema", given(schema)),
        ("encryptedDataKey", encrypted_data_key.into_string()),
    ]
}

struct CopyFixture {
    server: TestServer,
}

impl CopyFixture {
    /// A server at the newest feature level, with the namespaces `from` and `to`.
    async fn open() -> CopyFixture {
        let server = TestServer::start_open().await;
        let shop = CopyFixture { server };
        for id in ["from", "to"] {
            let fields = [("namespaceId", id), ("namespaceName", id)];
            shop.request_data("POST", "/v3/admin/core/namespace", &fields)
                .await;
        }
        shop
    }

    async fn send(&self, method: &str, path: &str, fields: &[(&str, &str)]) -> HttpResponse {
        let request = self.server.request(method, &format!("/nacos{path}"));
        match method {
            "POST" => request.form(&encode_form(fields)).await.assert_ok(),
            _ => request.query(fields).await.assert_ok(),
        }
    }

    /// Returns the `data` field of the response. The API also reports rejections with status 200.
    async fn request_data(&self, method: &str, path: &str, fields: &[(&str, &str)]) -> Value {
        response_data(path, &self.send(method, path, fields).await)
    }

    async fn publish(&self, namespace: &str, content: &str, attributes: &[(&str, String)]) {
        let mut fields = vec![("content", content), ("copy", "true")];
        fields.extend(config_key_params(namespace));
        fields.extend(attributes.iter().map(|(name, text)| (*name, text.as_str())));
        self.request_data("POST", "/v3/admin/cs/config", &fields).await;
    }

    async fn config_id(&self, namespace: &str) -> String {
        let config = self
            .request_data("GET", "/v3/admin/cs/config", &config_key_params(namespace))
            .await;
        config["id"].as_str().expect("an id").to_owned()
    }

    /// Uploads a file into the namespace `to`.
    async fn import(&self, path: &str, file: &HttpResponse) {
        let request = self.server.request("POST", &format!("/nacos{path}"));
        let done = request.file(file.bytes()).await;
        assert_eq!(response_data(path, &done)["succCount"], 1, "{path}: {done:?}");
    }

    async fn clone_config(&self, path: &str) {
        let request = self.server.request("POST", &format!("/nacos{path}"));
        let done = request
            .json(json!([{"cfgId": self.config_id("from").await}]))
            .await;
        assert_eq!(response_data(path, &done)["succCount"], 1, "{path}: {done:?}");
    }

    /// Republishes the newest history entry of the config in the namespace `to`.
    async fn roll_back(&self) {
        let rows = [config_key_params("to"), vec![("pageNo", "1"), ("pageSize", "1")]].concat();
        let rows = self.request_data("GET", "/v3/admin/cs/history/list", &rows).await;
        let id = rows["pageItems"][0]["id"].as_str().expect("a row").to_owned();
        let row = [config_key_params("to"), vec![("nid", id.as_str())]].concat();
        let row = self.request_data("GET", "/v3/admin/cs/history", &row).await;
        self.publish(
            "to",
            row["content"].as_str().expect("a text"),
            &attributes_to_form_fields(&row["attributes"]),
        )
        .await;
    }

    /// Content and attributes of the config in a namespace.
    async fn content_and_attributes(&self, namespace: &str) -> (String, Value) {
        let config = self
            .request_data("GET", "/v3/admin/cs/config", &config_key_params(namespace))
            .await;
        let mut listed = config_key_params(namespace);
        listed.push(("attributes", "true"));
        let line = self.send("GET", "/v3/admin/cs/config/names", &listed).await;
        let line = line.json();
        (
            config["content"].as_str().expect("a text").to_owned(),
            line[4].clone(),
        )
    }
}

fn response_data(path: &str, response: &HttpResponse) -> Value {
    let code = response.json()["code"].take();
    assert!(code == 0 || code == 200, "{path}: {response:?}");
    response.data()
}

fn config_key_params(namespace: &str) -> Vec<(&str, &str)> {
    vec![
        ("dataId", DATA_ID),
        ("groupName", "g"),
        ("namespaceId", namespace),
    ]
}

/// Converts the attributes in a response to form fields. A client sends them back as it received them.
fn attributes_to_form_fields(attributes: &Value) -> Vec<(&str, String)> {
    let attributes = attributes.as_object().expect("attributes").iter();
    let given = attributes.filter_map(|(name, text)| Some((name.as_str(), text.as_str()?.to_owned())));
    given.collect()
}

/// Nacos 3.3 distinguishes an empty string from an unset value.
#[tokio::test(flavor = "multi_thread")]
async fn copies_preserve_empty_attribute_values() {
    let shop = CopyFixture::open().await;
    shop.publish("from", CONTENT, &[("schema", String::new())]).await;
    let changed = [config_key_params("from"), vec![("desc", "")]].concat();
    shop.request_data("PUT", "/v3/admin/cs/config/metadata", &changed)
        .await;
    let original = shop.content_and_attributes("from").await;
    let texts = ["schema", "desc", "use"].map(|name| original.1[name].clone());
    assert_eq!(texts, [json!(""), json!(""), Value::Null]);
    shop.clone_config("/v3/admin/cs/config/clone?namespaceId=to")
        .await;
    assert_eq!(shop.content_and_attributes("to").await, original, "clone");
    let file = shop
        .send("GET", "/v3/admin/cs/config/export", &config_key_params("from"))
        .await;
    shop.import(
        "/v3/admin/cs/config/import?namespaceId=to&policy=OVERWRITE",
        &file,
    )
    .await;
    assert_eq!(
        shop.content_and_attributes("to").await,
        original,
        "export and import"
    );
    shop.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_copy_method_preserves_all_attributes() {
    let shop = CopyFixture::open().await;
    let attributes = all_attribute_fields();
    shop.publish("from", CONTENT, &attributes).await;
    let original = shop.content_and_attributes("from").await;
    let given = attributes
        .iter()
        .map(|(name, text)| ((*name).to_owned(), text.as_str().into()));
    assert_eq!(
        original,
        (CONTENT.to_owned(), Value::Object(given.collect())),
        "publishing"
    );

    let export = [
        config_key_params("from"),
        vec![("tenant", "from"), ("group", "g"), ("ids", "")],
    ]
    .concat();
    let with = |more: &[(&'static str, &'static str)]| [export.clone(), more.to_vec()].concat();
    let (exported, v1) = (with(&[]), with(&[("exportV2", "true")]));
    for way in [
        "clone, v1",
        "clone, v3",
        "clone, console",
        "export and import, v1",
        "export and import, v3",
        "export and import, console",
        "reading and publishing",
        "changing the description",
        "rolling back a change",
        "restoring a deleted config",
        "rolling back a creation",
        "a variant",
    ] {
        shop.request_data("DELETE", "/v3/admin/cs/config", &config_key_params("to"))
            .await;
        match way {
            "clone, v1" => shop.clone_config("/v1/cs/configs?clone=true&tenant=to").await,
            "clone, v3" => {
                shop.clone_config("/v3/admin/cs/config/clone?namespaceId=to")
                    .await
            }
            "clone, console" => {
                shop.clone_config("/v3/console/cs/config/clone?targetNamespaceId=to")
                    .await
            }
            "export and import, v1" => {
                let file = shop.send("GET", "/v1/cs/configs", &v1).await;
                shop.import("/v1/cs/configs?import=true&namespace=to", &file)
                    .await;
            }
            "export and import, v3" => {
                let file = shop.send("GET", "/v3/admin/cs/config/export", &exported).await;
                shop.import("/v3/admin/cs/config/import?namespaceId=to", &file)
                    .await;
            }
            "export and import, console" => {
                let file = shop.send("GET", "/v3/console/cs/config/export2", &exported).await;
                shop.import("/v3/console/cs/config/import?namespaceId=to", &file)
                    .await;
            }
            "reading and publishing" => {
                let (content, attributes) = shop.content_and_attributes("from").await;
                shop.publish("to", &content, &attributes_to_form_fields(&attributes))
                    .await;
            }
            "changing the description" => {
                let mut before = attributes.clone();
                before.retain(|(name, _)| *name != "desc");
                shop.publish("to", CONTENT, &before).await;
                let description = attributes.iter().find(|(name, _)| *name == "desc");
                let description = &description.expect("a description").1;
                let changed = [config_key_params("to"), vec![("desc", description.as_str())]].concat();
                shop.request_data("PUT", "/v3/admin/cs/config/metadata", &changed)
                    .await;
            }
            "rolling back a change" => {
                shop.publish("to", CONTENT, &attributes).await;
                shop.publish("to", "another text", &[("configTags", String::new())])
                    .await;
                shop.roll_back().await;
            }
            "restoring a deleted config" => {
                shop.publish("to", CONTENT, &attributes).await;
                shop.request_data("DELETE", "/v3/admin/cs/config", &config_key_params("to"))
                    .await;
                shop.roll_back().await;
            }
            "a variant" => {
                let mut fields = vec![("content", "beta"), ("copy", "true")];
                fields.extend([
                    ("grayName", "beta"),
                    ("grayType", "beta"),
                    ("grayRuleExp", "10.0.0.1"),
                ]);
                fields.extend(config_key_params("to"));
                fields.extend(attributes.iter().map(|(name, text)| (*name, text.as_str())));
                shop.request_data("POST", "/v3/admin/cs/config/gray", &fields)
                    .await;
                let variants = shop
                    .request_data("GET", "/v3/admin/cs/config/gray", &config_key_params("to"))
                    .await;
                for (name, text) in &attributes {
                    assert_eq!(variants[0][name], text.as_str(), "{name} of a variant");
                }
                shop.publish("to", CONTENT, &attributes).await;
            }
            "rolling back a creation" => {
                shop.publish("to", CONTENT, &attributes).await;
                shop.roll_back().await;
            }
            other => panic!("{other} is not done"),
        }
        assert_eq!(shop.content_and_attributes("to").await, original, "{way}");
    }
    shop.server.close().await;
}

impl CopyFixture {
    /// The description, the tags and the application of the config in the namespace `to`.
    async fn labels(&self) -> [String; 3] {
        let (_, attributes) = self.content_and_attributes("to").await;
        ["desc", "configTags", "appName"].map(|name| attributes[name].as_str().unwrap_or_default().to_owned())
    }

    async fn publish_with_labels(&self) {
        let labels = [("desc", "about"), ("configTags", "t"), ("appName", "shop")];
        self.publish("to", CONTENT, &labels.map(|(name, text)| (name, text.to_owned())))
            .await;
    }

    /// Overwrites the config in the namespace `to` from a zip file whose manifest has these additional lines.
    async fn import_with_manifest(&self, lines: &str) {
        let manifest = format!("metadata:\n- dataId: {DATA_ID}\n  group: g\n{lines}");
        let path = format!("g/{DATA_ID}");
        let zip = build_zip(&[(&*path, &b"BBBB"[..]), (".metadata.yml", manifest.as_bytes())]);
        let path = "/nacos/v3/admin/cs/config/import?namespaceId=to&policy=OVERWRITE";
        let done = self.server.request("POST", path).file(&zip).await;
        assert_eq!(response_data(path, &done)["succCount"], 1, "{done:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn publish_keeps_an_omitted_description_and_clears_an_empty_one() {
    let shop = CopyFixture::open().await;
    shop.publish_with_labels().await;
    let name = [
        ("dataId", DATA_ID),
        ("group", "g"),
        ("namespaceId", "to"),
        ("tenant", "to"),
    ];
    for path in [
        "/v1/cs/configs",
        "/v2/cs/config",
        "/v3/admin/cs/config",
        "/v3/console/cs/config",
    ] {
        shop.send("POST", path, &[&name[..], &[("content", path)]].concat())
            .await;
        assert_eq!(shop.labels().await, ["about", "t", "shop"], "{path}");
    }

    let publish = ConfigPublishRequest {
        data_id: DATA_ID.into(),
        group: "g".into(),
        tenant: "to".into(),
        content: "over gRPC".into(),
        ..ConfigPublishRequest::default()
    };
    let response = shop.server.client().await.send_request(&publish).await;
    assert_eq!(response.body["resultCode"], 200);
    let change = json!({"namespaceId": "to", "groupName": "g", "dataId": DATA_ID, "content": "released"});
    let release = shop.server.request("POST", "/nacos/v3/console/rnacos/releases");
    release.json(json!({"changes": [change]})).await.assert_ok();
    assert_eq!(shop.labels().await, ["about", "t", "shop"], "gRPC and release");

    let emptied = [("content", "x"), ("desc", ""), ("config_tags", "b,a,b")];
    shop.send("POST", "/v1/cs/configs", &[&name[..], &emptied].concat())
        .await;
    assert_eq!(shop.labels().await, ["", "b,a", "shop"]);
    shop.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_removes_the_attributes_that_a_release_has_added() {
    let shop = CopyFixture::open().await;
    shop.publish("to", CONTENT, &[]).await;
    let original = shop.content_and_attributes("to").await;
    let change =
        json!({"namespaceId": "to", "groupName": "g", "dataId": DATA_ID, "content": "x", "desc": "new"});
    let release = || shop.server.request("POST", "/nacos/v3/console/rnacos/releases");
    let released = release().json(json!({"changes": [change]})).await.data();

    let undo = json!({"undo": {"releases": [released["release"]]}});
    release().json(undo).await.assert_ok();
    assert_eq!(shop.content_and_attributes("to").await, original);
    shop.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn overwriting_changes_only_the_named_attributes() {
    let shop = CopyFixture::open().await;
    for (lines, labels) in [
        ("", ["about", "t", "shop"]),
        (
            "  desc: null\n  configTags: null\n  appName: null\n",
            ["about", "t", "shop"],
        ),
        ("  desc: ''\n  configTags: ''\n  appName: ''\n", ["", "", ""]),
        ("  configTags: b,a,b,c,d,e,f\n", ["about", "b,a,c,d,e,f", "shop"]),
    ] {
        shop.publish_with_labels().await;
        shop.import_with_manifest(lines).await;
        assert_eq!(shop.labels().await, labels, "{lines}");
    }

    shop.publish_with_labels().await;
    shop.publish("from", CONTENT, &[]).await;
    let file = shop
        .send("GET", "/v3/admin/cs/config/export", &config_key_params("from"))
        .await;
    shop.import(
        "/v3/admin/cs/config/import?namespaceId=to&policy=OVERWRITE",
        &file,
    )
    .await;
    assert_eq!(
        shop.labels().await,
        ["about", "", ""],
        "an export names the tags and the application"
    );

    shop.publish_with_labels().await;
    shop.publish("from", "CCCC", &[("configTags", "other".to_owned())])
        .await;
    shop.clone_config("/v3/admin/cs/config/clone?namespaceId=to&policy=OVERWRITE")
        .await;
    assert_eq!(shop.labels().await, ["about", "t", "shop"], "clone");
    shop.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gray_names_and_descriptions_depend_on_the_feature_level() {
    for (level, characters_max, kept) in [("9", 42, Value::Null), ("10", 85, json!("about"))] {
        let settings = [CONSOLE_AUTH_DISABLED, ("RNACOS_FEATURE_LEVEL_MAX", level)];
        let server = TestServer::start_ready(&settings).await;
        let publish_gray = async |name: String, more: &str| {
            let form = format!(
                "dataId=a&groupName=g&content=x&grayType=tag&grayRuleExp=t&{}{more}",
                encode_form(&[("grayName", &name)])
            );
            server.post("/nacos/v3/admin/cs/config/gray", &form).await.status
        };
        assert_eq!(
            publish_gray("灰".repeat(characters_max), "&desc=about").await,
            200
        );
        assert_eq!(publish_gray("灰".repeat(characters_max), "").await, 200);
        assert_eq!(publish_gray("灰".repeat(characters_max + 1), "").await, 400);
        assert_eq!(publish_gray("a".repeat(129), "").await, 400);

        let versions = server
            .get("/nacos/v3/admin/cs/config/gray?dataId=a&groupName=g")
            .await;
        assert_eq!(versions.data()[0]["desc"], kept);
        server.close().await;
    }
}
