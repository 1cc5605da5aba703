//! Tests of the settings, with in-memory sources.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use super::*;

fn variable_map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

fn read_missing_file(_: &Path) -> io::Result<Vec<u8>> {
    Err(io::ErrorKind::NotFound.into())
}

/// Reads settings from flags, the environment and the file `env01`, which `-e env01` names.
fn load_settings(
    arguments: &[&str],
    pairs: &[(&str, &str)],
    file: &str,
) -> Result<LoadedSettings, SettingErrors> {
    let mut flags = BTreeMap::new();
    let mut named = None;
    for pair in arguments.chunks(2) {
        let flag = pair[0];
        let value = pair[1];
        match SETTINGS
            .iter()
            .find(|setting| flag == format!("--{}", setting.flag))
        {
            Some(setting) => drop(flags.insert(setting.name.to_owned(), value.to_owned())),
            None if flag == "-e" => named = Some(Path::new(value)),
            None => panic!("there is no flag {flag}"),
        }
    }
    read(flags, variable_map(pairs), named, |path| {
        if file.is_empty() || path != Path::new("env01") {
            read_missing_file(path)
        } else {
            Ok(file.as_bytes().to_vec())
        }
    })
}

fn setting_errors(result: Result<LoadedSettings, SettingErrors>) -> Vec<SettingError> {
    match result {
        Err(errors) => errors.0,
        other => panic!("mistakes expected, got {other:?}"),
    }
}

#[test]
fn defaults_match_documentation() {
    let settings = load_settings(&[], &[], "").unwrap().settings;
    assert_eq!(settings.network.http_address().to_string(), "0.0.0.0:8848");
    assert_eq!(settings.network.grpc_address().to_string(), "0.0.0.0:9848");
    assert!(settings.network.workers >= 1);
    assert_eq!(settings.storage.dir, Path::new("nacos_db"));
    assert_eq!(settings.storage.disk_reserve_bytes, None);
    let cluster = settings.cluster;
    assert_eq!((cluster.node_id, cluster.auto_init), (1, true));
    assert_eq!(cluster.node_address, "127.0.0.1:9848");
    assert_eq!((cluster.join_address, cluster.token), (None, None));
    assert_eq!(cluster.peer_tls, Some(PeerTls { required: false }));
    assert_eq!(settings.config.content_bytes_max, 10_485_760);
    assert_eq!(settings.config.history_max, 100);
    assert_eq!(settings.operation.log_filter, "info");
    assert_eq!(settings.operation.write_timeout, Duration::from_millis(2_500));
}

#[test]
fn connection_limit_scales_with_memory_unless_set() {
    let connections = |pairs: &[(&str, &str)]| {
        let settings = load_settings(&[], pairs, "").unwrap().settings;
        settings.network.grpc_connections_max
    };
    assert_eq!(connections(&[("RNACOS_MEMORY", "512MiB")]), 2_912);
    assert_eq!(connections(&[("RNACOS_MEMORY", "24GiB")]), 276_707);
    let both = [("RNACOS_MEMORY", "24GiB"), ("RNACOS_GRPC_CONNECTIONS_MAX", "7")];
    assert_eq!(connections(&both), 7);
    for wrong in ["24", "0", "much", "1,5GiB"] {
        assert_eq!(
            setting_errors(load_settings(&[], &[("RNACOS_MEMORY", wrong)], "")).len(),
            1,
            "{wrong}"
        );
    }
}

#[test]
fn kubernetes_service_link_sets_no_port() {
    let pairs = [
        ("RNACOS_HTTP_SERVICE_HOST", "10.96.0.17"),
        ("RNACOS_HTTP_SERVICE_PORT", "8848"),
        ("RNACOS_HTTP_PORT", "tcp://10.96.0.17:8848"),
    ];
    let invocation = load_settings(&[], &pairs, "").unwrap();
    assert_eq!(invocation.settings.network.http_port, 8848);
    let warnings = &invocation.warnings;
    assert!(
        warnings
            .iter()
            .any(|warning| warning.contains("enableServiceLinks")),
        "{warnings:?}"
    );
}

#[test]
fn documented_three_node_example_is_valid() {
    let file = "RNACOS_HTTP_PORT=8849\nRNACOS_GRPC_PORT=9849\nRNACOS_RAFT_NODE_ADDR=127.0.0.1:9849\n\
                RNACOS_CONFIG_DB_DIR=db02\nRNACOS_RAFT_NODE_ID=2\nRNACOS_RAFT_JOIN_ADDR=127.0.0.1:9848\n";
    let settings = load_settings(&["-e", "env01"], &[], file).unwrap().settings;
    assert_eq!(
        (settings.network.http_port, settings.network.grpc_port),
        (8849, 9849)
    );
    assert_eq!(settings.storage.dir, Path::new("db02"));
    assert_eq!((settings.cluster.node_id, settings.cluster.auto_init), (2, false));
    assert_eq!(settings.cluster.join_address.as_deref(), Some("127.0.0.1:9848"));
}

#[test]
fn flag_wins_over_environment_over_file_over_default() {
    let file = "RNACOS_HTTP_PORT=1\nRNACOS_GRPC_PORT=11\nRNACOS_RAFT_NODE_ID=21\n";
    let env = [("RNACOS_HTTP_PORT", "2"), ("RNACOS_GRPC_PORT", "12")];
    let settings = load_settings(&["-e", "env01", "--http-port", "3"], &env, file)
        .unwrap()
        .settings;
    assert_eq!((settings.network.http_port, settings.network.grpc_port), (3, 12));
    assert_eq!(settings.cluster.node_id, 21);
}

#[test]
fn data_dir_overrides_config_db_dir_from_any_source() {
    let file = "RNACOS_DATA_DIR=a\n";
    let settings = load_settings(&["-e", "env01", "--config-db-dir", "b"], &[], file)
        .unwrap()
        .settings;
    assert_eq!(settings.storage.dir, Path::new("a"));
}

#[test]
fn auto_init_follows_node_id_and_join_address() {
    let auto_init =
        |pairs: &[(&str, &str)]| load_settings(&[], pairs, "").unwrap().settings.cluster.auto_init;
    assert!(auto_init(&[]));
    assert!(!auto_init(&[("RNACOS_RAFT_NODE_ID", "2")]));
    assert!(!auto_init(&[("RNACOS_RAFT_JOIN_ADDR", "h:1")]));
    assert!(auto_init(&[
        ("RNACOS_RAFT_NODE_ID", "2"),
        ("RNACOS_RAFT_AUTO_INIT", "true")
    ]));
    let both = [
        ("RNACOS_RAFT_JOIN_ADDR", "h:1"),
        ("RNACOS_RAFT_AUTO_INIT", "true"),
    ];
    let wrong = setting_errors(load_settings(&[], &both, ""));
    assert_eq!(wrong.len(), 1);
    assert_eq!(wrong[0].name, "RNACOS_RAFT_AUTO_INIT");
}

#[test]
fn pod_name_sets_node_id_and_member_list_controls_bootstrap() {
    let pods = (
        "RNACOS_RAFT_MEMBERS",
        "rnacos-0.rnacos:9848, rnacos-1.rnacos:9848",
    );
    let settings = load_settings(&[], &[("RNACOS_RAFT_NODE_ID", "rnacos-0"), pods], "");
    let cluster = settings.unwrap().settings.cluster;
    assert_eq!((cluster.node_id, cluster.auto_init), (1, false));
    assert_eq!(cluster.members, ["rnacos-0.rnacos:9848", "rnacos-1.rnacos:9848"]);
    let wrong = setting_errors(load_settings(&[], &[pods, ("RNACOS_RAFT_JOIN_ADDR", "h:1")], ""));
    assert_eq!(wrong[0].name, "RNACOS_RAFT_MEMBERS");
    let wrong = setting_errors(load_settings(&[], &[("RNACOS_RAFT_NODE_ID", "rnacos-a")], ""));
    assert_eq!(wrong[0].name, "RNACOS_RAFT_NODE_ID");
}

#[test]
fn all_errors_are_reported_with_name_value_and_expectation() {
    let env = [
        ("RNACOS_HTTP_PORT", "abc"),
        ("RNACOS_RAFT_NODE_ID", "0"),
        ("RNACOS_RAFT_NODE_ADDR", "nowhere"),
        ("RNACOS_CLUSTER_TOKEN", "short"),
    ];
    let wrong = setting_errors(load_settings(&["--config-max-content", "11MiB"], &env, ""));
    let names: Vec<_> = wrong.iter().map(|error| error.name.as_str()).collect();
    let expected = [
        "RNACOS_HTTP_PORT",
        "RNACOS_RAFT_NODE_ID",
        "RNACOS_RAFT_NODE_ADDR",
        "RNACOS_CLUSTER_TOKEN",
        "RNACOS_CONFIG_MAX_CONTENT",
    ];
    assert_eq!(names, expected);
    let text = SettingErrors(wrong).to_string();
    assert!(text.starts_with("5 invalid settings:\n"), "{text}");
    assert!(
        text.contains("  RNACOS_HTTP_PORT=abc (environment): expected a port (0 to 65535)\n"),
        "{text}"
    );
    assert!(text.contains("RNACOS_CONFIG_MAX_CONTENT=11MiB (flag)"), "{text}");
    assert!(!text.contains("short"), "a secret is shown: {text}");
}

#[test]
fn cluster_accepts_unicode_name_and_colour() {
    let name = "上海生产".repeat(10);
    let given = [
        ("RNACOS_CLUSTER_NAME", name.as_str()),
        ("RNACOS_CLUSTER_COLOUR", "#1A7f37"),
    ];
    let cluster = load_settings(&[], &given, "").unwrap().settings.cluster;
    assert_eq!(
        (cluster.name, cluster.colour),
        (Some(name.clone()), Some("#1A7f37".to_owned()))
    );
    for wrong in [format!("{name}x").as_str(), "a\tb"] {
        let wrong = setting_errors(load_settings(&[], &[("RNACOS_CLUSTER_NAME", wrong)], ""));
        assert!(wrong[0].expected.contains("at most 40 characters"), "{wrong:?}");
    }
    for wrong in ["1a7f37", "#1a7f3", "#1a7f377", "#1a7f3g", "red", "#éab7"] {
        let wrong = setting_errors(load_settings(&[], &[("RNACOS_CLUSTER_COLOUR", wrong)], ""));
        assert_eq!(wrong[0].expected, "expected a colour such as #1a7f37");
    }
}

#[test]
fn ports_must_be_consistent() {
    assert_eq!(
        setting_errors(load_settings(&["--http-port", "65000"], &[], ""))[0].name,
        "RNACOS_HTTP_PORT"
    );
    assert!(load_settings(&["--http-port", "65000", "--grpc-port", "9000"], &[], "").is_ok());
    assert_eq!(
        setting_errors(load_settings(&["--http-port", "9", "--grpc-port", "9"], &[], ""))[0].name,
        "RNACOS_GRPC_PORT"
    );
    let free = load_settings(&["--http-port", "0"], &[], "").unwrap().settings;
    assert_eq!(free.network.grpc_port, 0);
}

#[test]
fn unknown_and_unsupported_names_warn() {
    let env = [
        ("RNACOS_HTTP_PROT", "1"),
        ("RNACOS_NONSENSE", "1"),
        ("RNACOS_GMT_OFFSET_HOURS", "8"),
        ("PATH", "/bin"),
    ];
    let here = ["--sdk-host", "127.0.0.1"];
    let warnings = load_settings(&here, &env, "").unwrap().warnings;
    assert_eq!(
        warnings,
        [
            "RNACOS_GMT_OFFSET_HOURS is ignored: logs are in UTC",
            "unknown setting RNACOS_HTTP_PROT; did you mean RNACOS_HTTP_PORT?",
            "unknown setting RNACOS_NONSENSE",
        ]
    );
}

#[test]
fn unmatched_quote_is_reported() {
    let here = ["--sdk-host", "127.0.0.1"];
    let warnings = |value: &str| {
        let given = [("RNACOS_DATA_DIR", value)];
        load_settings(&here, &given, "").unwrap().warnings
    };
    for value in ["\"/data", "/data'", "\"/data'"] {
        let rest = "has an unmatched quote, which is treated as part of the value";
        assert_eq!(warnings(value), [format!("RNACOS_DATA_DIR={value} {rest}")]);
    }
    for value in ["/data", "\"/data\"", "'/data'", "/o'brien/data"] {
        assert!(warnings(value).is_empty(), "{value}");
    }
}

#[test]
fn names_in_other_spellings_are_reported() {
    let here = ["--sdk-host", "127.0.0.1", "-e", "env01"];
    let file = "rnacos_http_port=1\nRNACOS-GRPC-PORT=2\nRNACO_DATA_DIR=x\nTZ=UTC\nPATH=/bin\n";
    let invocation = load_settings(&here, &[("rnacos.http.port", "1"), ("RUST_LOGS", "x")], file).unwrap();
    assert_eq!(invocation.settings.network.http_port, 8848);
    assert_eq!(
        invocation.warnings,
        [
            "RNACOS-GRPC-PORT has no effect: the correct spelling is RNACOS_GRPC_PORT",
            "unknown setting RNACO_DATA_DIR; did you mean RNACOS_DATA_DIR?",
            "rnacos.http.port has no effect: the correct spelling is RNACOS_HTTP_PORT",
            "rnacos_http_port has no effect: the correct spelling is RNACOS_HTTP_PORT",
        ]
    );
}

#[test]
fn unsubstituted_variables_are_reported() {
    let here = ["--sdk-host", "127.0.0.1", "-e", "env01"];
    let env = [
        ("RNACOS_RAFT_NODE_ADDR", "$(POD_IP):9848"),
        ("RNACOS_CLUSTER_TOKEN", "a${b}c${d}"),
    ];
    let warnings = load_settings(&here, &env, "RNACOS_DATA_DIR=$HOME/db\n")
        .unwrap()
        .warnings;
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(
        warnings[0].starts_with("env01, line 1: the value of RNACOS_DATA_DIR contains a variable"),
        "{warnings:?}"
    );
    assert!(
        warnings[1].starts_with("RNACOS_RAFT_NODE_ADDR=$(POD_IP):9848 contains a variable"),
        "{warnings:?}"
    );
}

#[test]
fn printed_settings_show_computed_defaults() {
    let printed = load_settings(&[], &[], "").unwrap().printed;
    for line in [
        "# RNACOS_SDK_HOST: 127.0.0.1 (default)\n",
        "# RNACOS_GRPC_PORT: 9848 (default)\n",
        "# RNACOS_RAFT_AUTO_INIT: true (default)\n",
        "# RNACOS_RAFT_NODE_ADDR: 127.0.0.1:9848 (default)\n",
    ] {
        assert!(printed.contains(line), "{printed}");
    }
    assert!(!printed.contains("warning"), "{printed}");
}

#[test]
fn node_address_defaults_to_listen_address() {
    for (host, address) in [
        ("::1", "[::1]:9848"),
        ("[::1]", "[::1]:9848"),
        ("localhost", "127.0.0.1:9848"),
        ("::", "127.0.0.1:9848"),
        ("10.0.0.1", "10.0.0.1:9848"),
    ] {
        let settings = load_settings(&["--sdk-host", host], &[], "").unwrap().settings;
        assert_eq!(settings.cluster.node_address, address, "{host}");
    }
}

#[test]
fn keywords_are_case_insensitive() {
    let env = [
        ("RNACOS_LOG_FORMAT", "JSON"),
        ("RNACOS_CONFIG_DEFAULT_CONSISTENCY", "Linearizable"),
    ];
    let settings = load_settings(&[], &env, "").unwrap().settings;
    assert_eq!(settings.operation.log_format, LogFormat::Json);
    assert_eq!(settings.config.default_consistency, Consistency::Linearizable);
}

#[test]
fn specified_file_must_exist_and_be_readable() {
    let wrong = setting_errors(load_settings(&["-e", "missing"], &[], ""));
    assert_eq!(wrong[0].name, "missing");
    let wrong = setting_errors(load_settings(&["-e", "env01"], &[], "A=1\nnonsense\n"));
    assert_eq!(wrong[0].expected, "line 2: expected KEY=VALUE");
}

#[test]
fn empty_values_count_as_unset() {
    let env = [("RNACOS_RAFT_JOIN_ADDR", ""), ("RNACOS_HTTP_PORT", " ")];
    let settings = load_settings(&[], &env, "").unwrap().settings;
    assert_eq!(settings.network.http_port, 8848);
    assert!(settings.cluster.auto_init);
}

#[test]
fn printed_settings_show_source_and_mask_secrets() {
    let env = [("RNACOS_CLUSTER_TOKEN", "hunter2-hunter2")];
    let invocation = load_settings(&["--http-port", "1"], &env, "").unwrap();
    assert!(
        invocation.printed.contains("RNACOS_HTTP_PORT=1  # flag\n"),
        "{}",
        invocation.printed
    );
    assert!(
        invocation
            .printed
            .contains("# RNACOS_CLUSTER_TOKEN: (hidden) (environment)\n"),
        "{}",
        invocation.printed
    );
    assert!(!format!("{invocation:?}").contains("hunter2"));
    let company = [
        ("RNACOS_LDAP_URL", "ldaps://ldap.example.com"),
        ("RNACOS_LDAP_USER_BASE_DN", "dc=example,dc=com"),
        ("RNACOS_LDAP_BIND_DN", "cn=rnacos,dc=example,dc=com"),
        ("RNACOS_LDAP_BIND_PASSWORD", "hunter2"),
        ("RNACOS_OAUTH2_CLIENT_SECRET", "hunter2"),
        ("RNACOS_OIDC_ISSUER", "https://login.example.com"),
        ("RNACOS_OIDC_CLIENT_ID", "rnacos"),
        ("RNACOS_OIDC_CLIENT_SECRET", "hunter2"),
        ("RNACOS_OIDC_REDIRECT_URL", "https://a/v3/auth/oidc/callback"),
    ];
    let company = load_settings(&[], &company, "").unwrap();
    assert!(!format!("{company:?}").contains("hunter2"));
    for setting in SETTINGS {
        assert!(
            invocation.printed.contains(setting.name),
            "{} is never taken",
            setting.name
        );
    }
}

#[test]
fn help_lines_are_joined_with_spaces() {
    let help = find("RNACOS_GRPC_PORT").unwrap().help;
    assert_eq!(
        help,
        "Port of the gRPC API, also used between nodes. SDKs compute it as HTTP port + 1000: change it only if you \
         also change it in the SDKs."
    );
}

#[test]
fn names_and_flags_are_unique_across_tables() {
    let mut names: Vec<_> = SETTINGS
        .iter()
        .map(|setting| setting.name)
        .chain(UNSUPPORTED_VARIABLES.iter().map(|no| no.name))
        .collect();
    let count = names.len();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), count);
    let mut flags: Vec<_> = SETTINGS.iter().map(|setting| setting.flag).collect();
    flags.sort_unstable();
    flags.dedup();
    assert_eq!(flags.len(), SETTINGS.len());
}

#[test]
fn auth_settings_are_validated_together() {
    let names = |env: &[(&str, &str)]| {
        let wrong = setting_errors(load_settings(&[], env, ""));
        wrong.into_iter().map(|error| error.name).collect::<Vec<_>>()
    };
    let published = [
        ("RNACOS_SERVER_IDENTITY_KEY", "ServerIdentity"),
        ("RNACOS_SERVER_IDENTITY_VALUE", "security"),
    ];
    assert_eq!(names(&published), ["RNACOS_SERVER_IDENTITY_VALUE"]);
    assert_eq!(names(&published[..1]), ["RNACOS_SERVER_IDENTITY_VALUE"]);
    assert_eq!(
        names(&[("RNACOS_TOKEN_SECRET_KEY", "c2hvcnQ=")]),
        ["RNACOS_TOKEN_SECRET_KEY"]
    );
    assert_eq!(
        names(&[("RNACOS_INIT_ADMIN_USERNAME", "ann")]),
        ["RNACOS_INIT_ADMIN_PASSWORD"]
    );
    let access = |env: &[(&str, &str)]| load_settings(&[], env, "").unwrap().settings.access;
    let open = ("RNACOS_ENABLE_CONSOLE_AUTH", "false");
    let elsewhere = access(&[open]);
    assert!(elsewhere.access && elsewhere.open_access_refused);
    let local = ("RNACOS_SDK_HOST", "127.0.0.1");
    assert!(!access(&[open, local]).access);
    assert!(access(&[open, local, ("RNACOS_CONSOLE_HOST", "0.0.0.0")]).access);
}

#[test]
fn pod_settings_select_address_family_and_maintenance() {
    let pod = |name, value| {
        load_settings(&[], &[("RNACOS_RAFT_NODE_ID", "rnacos-1"), (name, value)], "").map(|it| it.settings)
    };
    for (service, host) in [("fd00::1", "::"), ("10.96.0.1", "0.0.0.0")] {
        assert_eq!(
            pod("KUBERNETES_SERVICE_HOST", service)
                .unwrap()
                .network
                .host
                .to_string(),
            host
        );
    }
    for (nodes, expected) in [
        ("all", Some(true)),
        ("", Some(false)),
        ("rnacos-1, rnacos-2", Some(true)),
        ("1", Some(false)),
        ("2,x", None),
    ] {
        let settings = pod("RNACOS_MAINTENANCE_NODES", nodes).ok();
        assert_eq!(
            settings.map(|it| it.cluster.is_in_maintenance),
            expected,
            "{nodes}"
        );
    }
}

#[test]
fn quotes_passed_by_docker_are_stripped() {
    let env = [
        ("RNACOS_DATA_DIR", "\"/data\""),
        ("RNACOS_HTTP_PORT", "'18848'"),
        ("RNACOS_RAFT_JOIN_ADDR", "\"\""),
        ("RNACOS_CLUSTER_TOKEN", "\"a-secret\""),
        ("RNACOS_INIT_ADMIN_PASSWORD", "\"correct horse\""),
    ];
    let settings = load_settings(&[], &env, "").unwrap().settings;
    assert_eq!(settings.storage.dir, Path::new("/data"));
    assert_eq!(settings.network.http_port, 18848);
    assert_eq!(settings.cluster.join_address, None);
    let token = settings.cluster.token.unwrap();
    assert_eq!(token.expose(), "a-secret");
    assert_eq!(
        settings.access.first_administrator.unwrap().1.expose(),
        "correct horse"
    );
    // In a file, inner quotes are intentional.
    let file = "RNACOS_CLUSTER_TOKEN='\"a-secret\"'\n";
    let settings = load_settings(&["-e", "env01"], &[], file).unwrap().settings;
    assert_eq!(settings.cluster.token.unwrap().expose(), "\"a-secret\"");
    // The same notation keeps them in the environment.
    let env = [("RNACOS_CLUSTER_TOKEN", "'\"a-secret\"'")];
    let settings = load_settings(&[], &env, "").unwrap().settings;
    assert_eq!(settings.cluster.token.unwrap().expose(), "\"a-secret\"");
}

#[test]
fn old_secret_in_environment_is_reported() {
    let file = "RNACOS_CLUSTER_TOKEN=the-new-one\nRNACOS_DATA_DIR=a\n";
    let warnings = |token: &str| {
        let env = [("RNACOS_CLUSTER_TOKEN", token), ("RNACOS_DATA_DIR", "b")];
        let here = ["--sdk-host", "127.0.0.1", "-e", "env01"];
        load_settings(&here, &env, file).unwrap().warnings
    };
    let found = warnings("the-old-one");
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(
        found[0].starts_with(
            "RNACOS_CLUSTER_TOKEN in env01 is overridden by a different value in the environment"
        )
    );
    assert!(!found[0].contains("the-"), "a secret is shown");
    assert!(warnings("the-new-one").is_empty());
    assert!(warnings("\"the-new-one\"").is_empty());
}

#[test]
fn misspelled_setting_or_unexpanded_secret_creates_no_cluster() {
    let refusal = |name, value| {
        let loaded = load_settings(&[], &[(name, value)], "").expect("valid settings");
        loaded.settings.cluster.start_refusal
    };
    for (name, value, expected) in [
        (
            "RNACOS_RAFT_JOIN_ADDRESS",
            "10.0.0.1:9848",
            "did you mean RNACOS_RAFT_JOIN_ADDR?",
        ),
        (
            "RNACOS_INIT_ADMIN_PASSWORD",
            "${ADMIN_PASSWORD}",
            "was not expanded",
        ),
        (
            "RNACOS_CLUSTER_TOKEN",
            "$(CLUSTER_TOKEN_OF_PRODUCTION)",
            "was not expanded",
        ),
    ] {
        let found = refusal(name, value).unwrap_or_default();
        assert!(found.contains(expected), "{name}: {found}");
    }
    for (name, value) in [
        ("RNACOS_INIT_ADMIN_PASSWORD", "a-${password}"),
        ("RNACOS_SERVICE_HOST", "10.0.0.1"),
        ("RNACOS_URL", "http://10.0.0.1:8848"),
    ] {
        assert_eq!(refusal(name, value), None, "{name}");
    }
}

#[test]
fn instances_are_kept_for_single_trusted_proxies_unless_set() {
    let trusted = (
        "RNACOS_TRUSTED_PROXIES",
        "10.0.0.0/8,10.0.9.1,10.0.9.2/32,fd00::1,fd00::/64",
    );
    for (value, expected) in [
        (None, &["10.0.9.1", "10.0.9.2", "fd00::1"][..]),
        (Some("10.1.0.0/24"), &["10.1.0.0/24"]),
        (Some("none"), &[]),
    ] {
        let mut pairs = vec![trusted];
        pairs.extend(value.map(|value| ("RNACOS_NAMING_KEEP_LOST", value)));
        let expected: Vec<domain::model::Subnet> =
            expected.iter().map(|text| text.parse().unwrap()).collect();
        assert_eq!(Settings::with(&pairs).unwrap().naming.keep_lost, expected);
    }
}
