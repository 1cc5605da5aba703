//! Settings of Nacos containers.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use crate::{AuthMode, DataLocation, LoadedSettings, read};

const VOLUME: (&str, &str) = ("mountinfo", "1 0 0:1 / / rw\n2 1 8:1 /a /home/nacos/data rw");

fn load(variables: &str, files: &[(&str, &str)]) -> LoadedSettings {
    let variables = ["RNACOS_NACOS_COMPAT=true"]
        .into_iter()
        .chain(variables.split_whitespace());
    let variables = variables
        .map(|it| it.split_once('=').unwrap())
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    read(BTreeMap::new(), variables.collect(), None, |path| {
        let file = files.iter().find(|(name, _)| path.ends_with(name));
        Ok(file.ok_or(ErrorKind::NotFound)?.1.into())
    })
    .unwrap()
}

/// Loads the settings of a container that has chosen to require no logins.
fn load_open(variables: &str, files: &[(&str, &str)]) -> LoadedSettings {
    load(&format!("NACOS_AUTH_ENABLE=false {variables}"), files)
}

#[test]
fn each_source_overrides_the_previous_ones() {
    let file = [(
        "application.properties",
        "# C:\\users\\\nnacos.core.auth.enabled=${A:${B:false}}\nnacos.console.port=${NACOS_CONSOLE_PORT:81}",
    )];
    let mut variables = String::new();
    for (added, expected) in [
        ("JAVA_OPT_EXT=-Dnacos.core.auth.enabled=true", AuthMode::Never),
        ("B=true", AuthMode::Always),
        ("NACOS_CORE_AUTH_ENABLED=false", AuthMode::Never),
        (
            "JAVA_TOOL_OPTIONS=-Dnacos.core.auth.enabled=true",
            AuthMode::Always,
        ),
        (
            "JDK_JAVA_OPTIONS=-Dnacos.core.auth.enabled=false",
            AuthMode::Never,
        ),
        ("JAVA_OPT=-Dnacos.core.auth.enabled=true", AuthMode::Always),
        ("NACOS_AUTH_ENABLE=false", AuthMode::Never),
        ("JAVA_OPT_EXT=--nacos.core.auth.enabled=true", AuthMode::Always),
        ("RNACOS_ENABLE_OPEN_API_AUTH=false", AuthMode::Never),
    ] {
        variables = format!("{variables} {added}");
        let settings = load(&variables, &file).settings;
        assert_eq!(settings.access.applications, Some(expected), "{variables}");
        assert_eq!(settings.network.console.unwrap().port(), 81);
    }
    let outside = load("RNACOS_NACOS_COMPAT=false B=true", &file);
    assert_eq!(
        (
            outside.settings.access.applications,
            outside.settings.cluster.start_refusal
        ),
        (None, None)
    );
    assert!(
        outside
            .printed
            .contains("application.properties have no effect without RNACOS_NACOS_COMPAT")
    );
}

#[test]
fn default_console_port_yields_to_the_other_ports() {
    for variable in ["SERVER_PORT=8080", "SERVER_PORT=7080", "RNACOS_GRPC_PORT=8080"] {
        assert_eq!(load(variable, &[]).settings.network.console, None, "{variable}");
    }
}

#[test]
fn first_start_without_a_database_is_reported() {
    let is_reported = |variables, files: &[_]| load_open(variables, files).printed.contains("starts empty");
    assert!(is_reported("", &[VOLUME]));
    assert!(!is_reported("RNACOS_INIT_DATA=none", &[VOLUME]));
    assert!(!is_reported("", &[VOLUME, ("FORMAT", "")]));
}

#[test]
fn database_is_adopted_but_keys_are_not() {
    let LoadedSettings {
        settings, printed, ..
    } = load(
        "SPRING_DATASOURCE_PLATFORM=mysql MYSQL_SERVICE_HOST=db MYSQL_SERVICE_DB_NAME=n MYSQL_SERVICE_USER=u \
         MYSQL_SERVICE_PASSWORD=pa55@/# MYSQL_SERVICE_DB_PARAM=a=b&serverTimezone=UTC NACOS_AUTH_ENABLE=true \
         NACOS_AUTH_TOKEN=pa55 NACOS_AUTH_IDENTITY_KEY=k NACOS_AUTH_IDENTITY_VALUE=pa55",
        &[VOLUME],
    );
    let data = settings.storage.initial_data.unwrap();
    assert!(
        matches!(data.location, DataLocation::Mysql(url) if url.expose() == "mysql://u:pa55%40%2F%23@db:3306/n")
    );
    assert_eq!(data.time_zone.as_deref(), Some("UTC"));
    assert!(settings.access.token_keys.is_none() && settings.access.server_identity.is_none());
    assert!(
        !printed.contains("pa55") && printed.contains("=true  # NACOS_AUTH_ENABLE"),
        "{printed}"
    );
    assert_eq!(
        (settings.persistent_warnings, settings.cluster.start_refusal),
        (Vec::new(), None)
    );
}

#[test]
fn url_without_a_platform_is_used_only_in_cluster_mode() {
    let url = "DB_URL_0=jdbc:mysql://db/n?user=u&password=a%2Fb&serverTimezone=GMT%2b8";
    let data = load(url, &[VOLUME]).settings.storage.initial_data.unwrap();
    assert!(matches!(data.location, DataLocation::Mysql(url) if url.expose() == "mysql://u:a%2Fb@db/n"));
    assert_eq!(data.time_zone.as_deref(), Some("GMT+8"));
    assert!(
        load(&format!("{url} MODE=standalone"), &[VOLUME])
            .printed
            .contains("is not imported")
    );
}

#[test]
fn unknown_time_zone_is_a_warning() {
    let loaded = load_open("DB_URL_0=jdbc:mysql://db/n?serverTimezone=CST", &[VOLUME]);
    assert!(
        loaded.printed.contains("serverTimezone=CST"),
        "{}",
        loaded.printed
    );
    assert_eq!(loaded.settings.storage.initial_data.unwrap().time_zone, None);
}

#[test]
fn token_lifetime_that_is_not_allowed_is_replaced_with_a_warning() {
    for (value, seconds) in [
        ("30", 60),
        ("999999999", 31_536_000),
        ("-1", 18_000),
        ("5h", 18_000),
    ] {
        let printed = load_open(&format!("NACOS_AUTH_TOKEN_EXPIRE_SECONDS={value}"), &[VOLUME]).printed;
        assert!(
            printed.contains(&format!("RNACOS_API_LOGIN_TIMEOUT={seconds}")),
            "{printed}"
        );
        assert!(
            printed.contains(&format!("valid for {seconds} seconds")),
            "{printed}"
        );
    }
}

#[test]
fn unsafe_starts_are_refused_until_the_named_setting_is_added() {
    let refusal = |variables: &str, files: &[_]| load_open(variables, files).settings.cluster.start_refusal;
    let derby = ("derby-data", "");
    let members = ("cluster.conf", "# nodes\na:8848\nb\n");
    for (variables, files, remedy) in [
        ("", &[][..], "RNACOS_REQUIRE_VOLUME=false"),
        (
            "JAVA_OPT_EXT=--spring.config.location=/a.properties",
            &[VOLUME],
            "RNACOS_ENABLE_OPEN_API_AUTH=true",
        ),
        ("MODE=cluster", &[VOLUME], "MODE=standalone"),
        ("KUBERNETES_SERVICE_HOST=api", &[VOLUME], "MODE=standalone"),
        ("NACOS_REPLICAS=3", &[VOLUME], "MODE=standalone"),
        ("", &[VOLUME, ("peer-finder", "")], "MODE=standalone"),
        ("", &[VOLUME, derby], "RNACOS_INIT_DATA=none"),
        (
            "SPRING_SQL_INIT_PLATFORM=postgresql",
            &[VOLUME],
            "RNACOS_INIT_DATA=none",
        ),
        ("", &[VOLUME, members], "RNACOS_RAFT_MEMBERS=a:9848,b:9848"),
        ("MEMBER_LIST=a:1?raft_port=2,b:1", &[VOLUME], "MODE=standalone"),
    ] {
        assert!(refusal(variables, files).unwrap().contains(remedy), "{remedy}");
        assert_eq!(refusal(&format!("{variables} {remedy}"), files), None);
    }
    assert_eq!(refusal("", &[VOLUME, derby, ("FORMAT", "")]), None);
    assert!(
        refusal("NACOS_AUTH_SYSTEM_TYPE=ldap", &[VOLUME])
            .unwrap()
            .contains("ldap.md")
    );
}

#[test]
fn token_key_is_no_choice_of_client_authentication() {
    let refusal = |variables: &str| load(variables, &[VOLUME]).settings.cluster.start_refusal;
    for variables in ["", "NACOS_AUTH_TOKEN=a"] {
        assert!(
            refusal(variables)
                .unwrap()
                .contains("NACOS_AUTH_ENABLE is not set")
        );
        assert_eq!(refusal(&format!("{variables} NACOS_AUTH_ENABLE=true")), None);
    }
}

#[test]
fn temporary_volume_is_refused_only_for_initial_data() {
    for mount in [
        "2 1 8:1 /pods/a/volumes/kubernetes.io~empty-dir/data /home/nacos/data rw - ext4 /dev/a rw",
        "2 1 0:9 / /home/nacos/data rw shared:1 - tmpfs tmpfs rw",
    ] {
        let files = [("mountinfo", mount)];
        let empty = load_open("MODE=standalone", &files);
        assert!(empty.printed.contains("temporary volume"), "{}", empty.printed);
        assert_eq!(empty.settings.cluster.start_refusal, None);
        let importing = load_open("MODE=standalone RNACOS_INIT_DATA=dump.sql", &files);
        assert!(
            importing
                .settings
                .cluster
                .start_refusal
                .unwrap()
                .contains("temporary volume")
        );
    }
}

#[test]
fn database_is_found_under_the_names_of_nacos_3_3() {
    let properties = "nacos.plugin.datasource-dialect.type=mysql\nnacos.plugin.datasource.db.url.0=jdbc:mysql://db/n\n\
        nacos.plugin.datasource.db.user=u\nnacos.plugin.datasource.db.password=p";
    let files = [VOLUME, ("application.properties", properties)];
    let data = load("MODE=standalone", &files)
        .settings
        .storage
        .initial_data
        .unwrap();
    assert!(matches!(data.location, DataLocation::Mysql(url) if url.expose() == "mysql://u:p@db/n"));
}

#[test]
fn dropped_protection_prevents_only_the_creation_of_a_cluster() {
    let grpc_tls = "nacos.remote.server.rpc.tls.enableTls=true";
    for (properties, remedy) in [
        ("server.address=127.0.0.1", "RNACOS_SDK_HOST"),
        ("nacos.remote.grpc.listen.ip=10.0.0.1", "RNACOS_SDK_HOST"),
        ("nacos.console.address=127.0.0.1", "RNACOS_CONSOLE_HOST"),
        ("server.ssl.key-store=a.p12", "RNACOS_HTTP_TLS_CERT_FILE"),
        ("server.ssl.enabled=true", "RNACOS_HTTP_TLS_REQUIRED"),
        (
            "server.ssl.enabled=true\nserver.ssl.client-auth=NEED",
            "RNACOS_TLS_CLIENT_CA_FILE",
        ),
        (grpc_tls, "RNACOS_GRPC_TLS_CERT_FILE"),
        (
            &format!("{grpc_tls}\nnacos.remote.server.rpc.tls.compatibility=false"),
            "RNACOS_GRPC_TLS_REQUIRED",
        ),
        (
            &format!("{grpc_tls}\nnacos.remote.server.rpc.tls.mutualAuthEnable=true"),
            "RNACOS_TLS_CLIENT_CA_FILE",
        ),
        ("nacos.remote.peer.rpc.tls.enableTls=true", "RNACOS_PEER_TLS"),
        (
            "nacos.plugin.datasource-dialect.type=postgresql",
            "RNACOS_INIT_DATA",
        ),
    ] {
        let file = ("application.properties", properties);
        let new = load_open("MODE=standalone", &[VOLUME, file]).settings;
        assert!(
            new.cluster.start_refusal.unwrap().contains(remedy),
            "{properties}"
        );

        let with_data = load_open("MODE=standalone", &[VOLUME, file, ("FORMAT", "")]);
        let joining = load_open(
            "RNACOS_RAFT_NODE_ID=2 RNACOS_RAFT_JOIN_ADDR=127.0.0.1:9849",
            &[VOLUME, file],
        );
        for settings in [with_data.settings, joining.settings] {
            assert_eq!(settings.cluster.start_refusal, None, "{properties}");
            assert!(
                settings.cluster.bootstrap_refusal.unwrap().contains(remedy),
                "{properties}"
            );
            assert!(
                settings.persistent_warnings.join(" ").contains(remedy),
                "{properties}"
            );
        }
    }
}

#[test]
fn properties_without_an_effect_in_nacos_are_accepted() {
    let properties = "server.address=0.0.0.0\nnacos.remote.grpc.listen.ip=::\nserver.ssl.enabled=false\n\
        server.ssl.key-store=a.p12\nserver.ssl.client-auth=need\nnacos.remote.server.rpc.tls.mutualAuthEnable=true";
    let settings = load_open(
        "MODE=standalone",
        &[VOLUME, ("application.properties", properties)],
    )
    .settings;
    assert_eq!(
        (settings.cluster.start_refusal, settings.persistent_warnings),
        (None, Vec::new())
    );

    let replaced = load_open(
        "MODE=standalone SERVER_ADDRESS=127.0.0.1 RNACOS_SDK_HOST=0.0.0.0",
        &[VOLUME],
    );
    assert_eq!(replaced.settings.cluster.start_refusal, None);
}
