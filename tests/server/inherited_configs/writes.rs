//! Writes in a child never change the parent.

use super::{Family, PARENT_ROUTE, assert_rejected, md5, v1_key, warning};

#[tokio::test(flavor = "multi_thread")]
async fn publishes_and_deletions_warn_of_their_effect_on_other_namespaces() {
    let family = Family::start().await;
    assert_eq!(warning(&family.publish("common", "a", "1").await), "");
    assert_eq!(
        warning(&family.delete("ann", "a").await),
        "g/a: the config is inherited from namespace common, so applications still get it"
    );
    assert_eq!(
        warning(&family.publish("dev", "a", "2").await),
        "g/a: this overrides the config of namespace common, so its later changes do not reach dev"
    );
    assert_eq!(warning(&family.publish("dev", "a", "3").await), "");
    assert_eq!(family.read("common", "a").await.as_deref(), Ok("1"));

    assert_eq!(
        warning(&family.publish("common", "a", "4").await),
        "g/a: these namespaces have an override, and do not get this change: dev, ann"
    );
    assert_eq!(family.read("ann", "a").await.as_deref(), Ok("3"));

    let deleted = family.delete("dev", "a").await;
    assert!(
        warning(&deleted).contains("applications get the config of namespace common"),
        "{deleted:?}"
    );
    assert!(
        warning(&deleted).ends_with("the deletion affects them too: ann"),
        "{deleted:?}"
    );
    assert_eq!(family.read("ann", "a").await.as_deref(), Ok("4"));
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn first_compare_and_swap_creates_override_and_second_conflicts() {
    let family = Family::start().await;
    family.publish("dev", "a", "shop").await;
    let swap = async |content: &str| {
        let target = format!("/nacos/v1/cs/configs?{}&content={content}", v1_key("ann", "a"));
        let request = family
            .server
            .request("POST", &target)
            .header("casMd5", md5("shop"));
        request.token(&family.admin).await
    };
    swap("shop,cart").await.assert_ok();
    assert!(swap("shop,pay").await.body.contains("Cas publish fail"));
    assert_eq!(family.read("ann", "a").await.as_deref(), Ok("shop,cart"));
    assert_eq!(family.read("dev", "a").await.as_deref(), Ok("shop"));
    family.server.close().await;
}

/// Dubbo does not write a mapping that it finds inherited, so the child would lose it with the link.
#[tokio::test(flavor = "multi_thread")]
async fn copy_keeps_inherited_configs_and_dubbo_mappings_after_link_ends() {
    let family = Family::start().await;
    let mapping = "group=mapping&dataId=com.example.Orders";
    family
        .send(
            "POST",
            "/v1/cs/configs",
            &format!("tenant=common&{mapping}&content=shop"),
        )
        .await
        .assert_ok();
    family
        .publish_as(&family.admin, "common", "a", "a: 1", "&type=yaml")
        .await
        .assert_ok();
    family.publish("common", "own", "shared").await;
    family.publish("dev", "own", "own").await;
    family.publish_beta("common", "a", "a: 2", "10.0.0.1").await;
    let copy = "namespaceId=dev&copy=true";
    assert_rejected(
        &family.send("DELETE", PARENT_ROUTE, copy).await,
        409,
        "has a gray release",
    );

    let beta = format!("{}&beta=true", v1_key("common", "a"));
    family.send("DELETE", "/v1/cs/configs", &beta).await.assert_ok();
    let preview = family
        .send("DELETE", PARENT_ROUTE, &format!("{copy}&dryRun=true"))
        .await
        .data();
    assert_eq!([&preview["copied"], &preview["configs"]["lost"]], [2, 0]);
    assert_eq!(family.link("dev").await["parent"], "common");

    family.send("DELETE", PARENT_ROUTE, copy).await.assert_ok();
    assert!(family.link("dev").await.is_null());
    let inherited = family.send("GET", "/v1/cs/configs", &v1_key("ann", "a")).await;
    assert_eq!(inherited.body, "a: 1");
    assert_eq!(inherited.header("config-type"), Some("yaml"));
    assert_eq!(inherited.header("x-rnacos-source"), Some("dev"));
    assert_eq!(family.read("dev", "own").await.as_deref(), Ok("own"));
    assert_eq!(
        family
            .send("GET", "/v1/cs/configs", &format!("tenant=dev&{mapping}"))
            .await
            .body,
        "shop"
    );
    family.server.close().await;
}
