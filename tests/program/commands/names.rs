//! Commands accept the names of namespaces, and the full names of configs.

use super::auth_server::{PASSWORD, TestServer};

const UUID: &str = "0b9d3c1e-7a52-4f0c-9e41-5d2f6a8c7b10";

/// A server whose namespace `live` has a UUID as its ID.
fn server_with_uuid() -> TestServer {
    let server = TestServer::start();
    server.run_ok(&format!("namespace add {UUID} --name live"));
    server
}

fn namespace_ids(server: &TestServer) -> Vec<String> {
    let listed = server.run_json("namespace ls");
    let rows = listed.as_array().expect("rows").iter();
    rows.map(|row| row["id"].as_str().expect("an ID").to_owned())
        .collect()
}

#[test]
fn name_of_namespace_works_in_place_of_its_id() {
    let server = server_with_uuid();
    let ids_before = namespace_ids(&server);
    server.write("tree/g/pushed", "1");
    server.run_ok("config put promoted one -n prod");

    for command in [
        "config push tree --yes -n live",
        "config put a one -n live",
        "config promote Production live --yes",
        "config diff promoted -n Production --with live",
        "config compare Production live",
        "config pull pulled -n live",
        "config gray ls -n live",
        "service register db 10.0.0.1:80 -n live",
        "service lost -n live",
        "prompt put p one -n live",
        "secret ls -n live",
        "namespace syntax live warn",
        "webhook add https://example.test/ --of-namespace live",
        "export zip a.zip -n live",
        "import zip a.zip -n live",
    ] {
        let stderr = server.run(command).stderr;
        assert!(
            !stderr.contains("rnacos: ") && !stderr.contains("force-namespace"),
            "{command}: {stderr}"
        );
    }
    server
        .run("RNACOS_NAMESPACE=live config put b one")
        .assert_exit(0, "");
    let profile = format!(
        "RNACOS_URL={}\nRNACOS_TOKEN={}\nRNACOS_NAMESPACE=live",
        server.url(),
        server.token
    );
    server.write(".config/rnacos/p.env", &profile);
    server.run_ok("config put c one --profile p");

    let listed = server.run_ok(&format!("config ls -n {UUID}"));
    for data_id in [" a ", " b ", " c ", " pushed ", " promoted "] {
        assert!(listed.contains(data_id), "{listed}");
    }
    assert!(
        server
            .run_ok(&format!("service get db -n {UUID}"))
            .contains("10.0.0.1")
    );
    assert!(
        server
            .run_ok(&format!("namespace syntax {UUID}"))
            .contains("warn")
    );
    assert_eq!(namespace_ids(&server), ids_before);
    assert!(server.run_ok("namespace rm live").contains(UUID));
}

#[test]
fn user_with_one_permission_can_use_name() {
    let server = server_with_uuid();
    let token = server.add_user("ann", &format!("{UUID}:shop:config/a"), "rw");
    let run = |line: &str| server.run(&format!("{line} --token {token}"));

    run("config put a one -n live -g shop").assert_exit(0, "");
    assert_eq!(run("config get live/shop/a").assert_exit(0, ""), "value: 1");
    assert_eq!(server.run_ok(&format!("config get {UUID}/shop/a")), "value: 1");
}

#[test]
fn id_wins_over_name_and_ambiguous_name_is_refused() {
    let server = server_with_uuid();
    server.run_ok("namespace add other --name prod");
    assert_eq!(
        server.run_ok("config put a one -n prod"),
        "published prod/DEFAULT_GROUP/a\n"
    );

    server.run_ok("namespace add second --name live");
    server.write("tree/g/a", "1");
    let ids_before = namespace_ids(&server);
    for command in [
        "config push tree --yes -n live",
        "config get live/g/a",
        "namespace rm live",
    ] {
        server
            .run(command)
            .assert_exit(1, &format!("use one of their IDs: {UUID}, second"));
    }
    assert_eq!(namespace_ids(&server), ids_before);
}

#[test]
fn write_never_turns_name_into_id() {
    let server = server_with_uuid();
    let ids_before = namespace_ids(&server);
    server
        .run("namespace add live")
        .assert_exit(1, "is the name of namespace");

    // A client stores data under the name.
    assert_eq!(
        server.run("config put a one -n live --force-namespace").stderr,
        ""
    );
    assert_eq!(
        server.run("config get a -n live").assert_exit(0, UUID),
        "value: 1"
    );
    server.write("tree/g/a", "1");
    for command in ["config push tree --yes -n live", "config put b one -n live"] {
        server.run(command).assert_exit(1, "clients also use it as an ID");
    }
    assert_eq!(namespace_ids(&server), ids_before);
}

#[test]
fn pulled_directory_does_not_create_namespace_whose_id_is_name() {
    let server = TestServer::start();
    server.run_ok("config put a one -n prod");
    server.run_ok("config pull pulled -n prod");
    server.run_ok("config rm a -n prod");
    server.run_ok("namespace rm prod");
    server.run_ok(&format!("namespace add {UUID} --name prod"));

    let push = server.run("config push pulled --yes --force");
    push.assert_exit(1, "prod is the name of namespace");
    assert_eq!(namespace_ids(&server), ["public", UUID]);
}

#[test]
fn lists_filter_by_namespace_and_show_its_name() {
    let server = server_with_uuid();
    let as_admin = format!("--user nacos --password {PASSWORD}");
    for (namespace, data_id) in [("live", "of-live"), ("public", "of-public")] {
        server.run_ok(&format!("config put {data_id} one -n {namespace}"));
        server.run_ok(&format!("config put {data_id} two -n {namespace} --ips 10.0.0.1"));
        server.run_ok(&format!(
            "config propose {data_id} two -n {namespace} -m why {as_admin}"
        ));
    }

    for command in [
        "changes",
        "config proposals",
        "config search value",
        "config gray ls",
    ] {
        let table = server.run_ok(command);
        assert!(
            table.contains("NAMESPACE NAME\n") && table.contains("of-public"),
            "{table}"
        );
        let is_named =
            |line: &str| line.contains("of-live") && line.contains(UUID) && line.ends_with(" live");
        assert!(table.lines().any(is_named), "{table}");

        for format in ["", " --json"] {
            let live = server.run_ok(&format!("{command} -n live{format}"));
            assert!(live.contains("of-live") && !live.contains("of-public"), "{live}");
            let public = server.run_ok(&format!("{command} -n public{format}"));
            assert!(
                public.contains("of-public") && !public.contains("of-live"),
                "{public}"
            );
            assert!(!public.contains("NAMESPACE NAME"), "{public}");
        }
    }
    let compared = server.run_ok("config compare Production live");
    assert!(compared.ends_with("  Production, live\n"), "{compared}");
    // The variable selects the namespace of a config, and does not hide the changes in others.
    let all = server.run("RNACOS_NAMESPACE=live changes").assert_exit(0, "");
    assert!(all.contains("of-public"), "{all}");
}

#[test]
fn printed_config_name_is_accepted() {
    let server = server_with_uuid();
    let printed = server.run_ok("config put a one -n live -g shop");
    let name = printed.trim().strip_prefix("published ").expect("a name");

    for command in [
        format!("config get {name}"),
        format!("config get {name} -n live -g shop"),
        format!("config get live/shop/a -n {UUID}"),
        format!("RNACOS_NAMESPACE=prod config get {name}"),
        "RNACOS_NAMESPACE=live config get shop/a".to_owned(),
        "config get shop/a -n live".to_owned(),
    ] {
        assert_eq!(server.run_ok(&command), "value: 1", "{command}");
    }
    for (command, error) in [
        (
            format!("config put {name} two -n prod"),
            "contradicts --namespace prod",
        ),
        (
            format!("config put {name} two -n public"),
            "contradicts --namespace public",
        ),
        (
            "config put shop/a two -n live -g DEFAULT_GROUP".to_owned(),
            "contradicts --group",
        ),
        ("config put /shop/a two".to_owned(), "invalid config name"),
        ("config put live//a two".to_owned(), "invalid config name"),
        ("config put ./a two".to_owned(), "invalid config name"),
    ] {
        server.run(&command).assert_exit(1, error);
    }

    server.run_ok("backup all.backup");
    assert_eq!(
        server.run_ok(&format!("backup cat all.backup {name}")),
        "value: 1"
    );
    for command in [
        "diff NAME one",
        "put NAME two",
        "history NAME",
        "listeners NAME",
        "rollback NAME",
        "rm NAME",
    ] {
        server.run_ok(&format!("config {}", command.replace("NAME", name)));
    }
    server
        .run(&format!("config get {name}"))
        .assert_exit(1, "not found");
}

#[test]
fn get_prints_gray_version() {
    let server = TestServer::start();
    server.write("three", "value: 3");
    server
        .run("config get prod/g/a --gray")
        .assert_exit(1, "not found");
    server.run_ok("config put prod/g/a one");
    server
        .run("config get prod/g/a --gray")
        .assert_exit(1, "has no gray version");

    server.run_ok("config put prod/g/a two --label zone=a --gray first");
    assert_eq!(server.run_ok("config get prod/g/a --gray"), "value: 2");
    assert_eq!(server.run_ok("config get prod/g/a"), "value: 1");

    server.run_ok("config put prod/g/a three --label zone=b --gray second");
    server
        .run("config get prod/g/a --gray")
        .assert_exit(1, "several gray versions");
    server
        .run("config get prod/g/a --gray third")
        .assert_exit(1, "no gray version third");
    let token = server.add_user("ann", "prod:g:config/a", "r");
    let json = server.run_json(&format!("config get prod/g/a --gray second --token {token}"));
    assert_eq!(
        (&json["grayName"], &json["content"]),
        (&"second".into(), &"value: 3".into())
    );
}
