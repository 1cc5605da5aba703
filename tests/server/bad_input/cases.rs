//! Invalid requests and the expected responses: for each route, the cases for its own parameters. Where Nacos 2.5.1 was
//! recorded (`tests/suites/oracle`), the expected messages are those of Nacos, otherwise those of this server.

/// An invalid request and its expected response. `input` has the parameters. They are sent in the query and, if the
/// method has a body, also as a form.
#[derive(Clone)]
pub(crate) struct InvalidRequestCase {
    /// URL-encoded parameters, such as `a=1&b=2`.
    pub(crate) input: String,
    /// Expected HTTP status.
    pub(crate) status: u16,
    /// Text that the body must contain.
    pub(crate) text: String,
}

/// A route and its invalid requests.
#[derive(Clone)]
pub(crate) struct RouteCases {
    /// HTTP method.
    pub(crate) method: &'static str,
    /// Path below the context path.
    pub(crate) path: &'static str,
    /// True if the route reads parameters, and therefore rejects malformed ones. Other routes ignore them.
    pub(crate) reads: bool,
    /// Invalid requests.
    pub(crate) cases: Vec<InvalidRequestCase>,
}

/// Maximum content size of the tested server.
pub(crate) const TEST_CONTENT_BYTES_MAX: usize = 1_000;

pub(crate) fn case(input: impl Into<String>, status: u16, text: impl Into<String>) -> InvalidRequestCase {
    InvalidRequestCase {
        input: input.into(),
        status,
        text: text.into(),
    }
}

/// Builds a test case for a missing parameter, with the error message of API v1.
fn missing_param_case(input: impl Into<String>, name: &str, kind: &str) -> InvalidRequestCase {
    let text = format!(
        "Required request parameter &#39;{name}&#39; for method parameter type {kind} is not present"
    );
    case(input, 500, text)
}

fn unparsable_number_case(input: impl Into<String>, kind: &str, value: &str) -> InvalidRequestCase {
    let text = format!(
        "to required type '{kind}'; nested exception is java.lang.NumberFormatException: For input string: \"{value}\""
    );
    case(input, 400, text)
}

pub(crate) const ILLEGAL_CHARACTERS_MESSAGE: &str =
    "is illegal, illegal characters should not appear in the param.\r\n";

pub(crate) fn string_of_length(length: usize) -> String {
    "a".repeat(length)
}

/// Missing or invalid Data IDs, groups and namespaces, which every route rejects. `rest` has the other required
/// parameters.
fn invalid_config_name_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let with = |name: &str| format!("{name}&{rest}");
    vec![
        missing_param_case(with("group=g"), "dataId", "String"),
        missing_param_case(with("dataId=kept"), "group", "String"),
        missing_param_case(with("=kept&=g"), "dataId", "String"),
        case(with("dataId=&group=g"), 400, "caused: invalid dataId : ;"),
        case(with("dataId&group=g"), 400, "caused: invalid dataId : ;"),
        case(with("dataId=kept&group="), 400, "caused: invalid group : ;"),
        case(
            with("dataId=a%20b&group=g"),
            400,
            format!("Param 'dataId' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("dataId=a%00&group=g"),
            400,
            format!("Param 'dataId' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("dataId=%E5%90%8D&group=g"),
            400,
            format!("Param 'dataId' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("dataId=../kept&group=g"),
            400,
            format!("Param 'dataId' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("dataId=kept&group=g/g"),
            400,
            format!("Param 'group' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("dataId=kept&group=g&tenant=t@t"),
            400,
            format!("Param 'namespaceId/tenant' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with(&format!("dataId={}&group=g", string_of_length(257))),
            400,
            "Param 'dataId' is illegal, the param length should not exceed 256.\r\n",
        ),
        case(
            with(&format!("dataId=kept&group={}", string_of_length(129))),
            400,
            "Param 'group' is illegal, the param length should not exceed 128.\r\n",
        ),
        case(
            with(&format!("dataId=kept&group=g&tenant={}", string_of_length(65))),
            400,
            "Param 'namespaceId/tenant' is illegal, the param length should not exceed 64.\r\n",
        ),
    ]
}

fn pagination_cases(asked: &str, kind: &str) -> Vec<InvalidRequestCase> {
    let zero = "caused: pageNo and pageSize must be greater than zero;";
    vec![
        unparsable_number_case(format!("{asked}&pageNo=x&pageSize=10"), kind, "x"),
        unparsable_number_case(format!("{asked}&pageNo=1&pageSize=1.5"), kind, "1.5"),
        unparsable_number_case(
            format!("{asked}&pageNo=99999999999&pageSize=10"),
            kind,
            "99999999999",
        ),
        case(format!("{asked}&pageNo=0&pageSize=10"), 400, zero),
        case(format!("{asked}&pageNo=1&pageSize=0"), 400, zero),
        case(format!("{asked}&pageNo=-1&pageSize=10"), 400, zero),
    ]
}

/// A write must not name two targets.
fn two_targets_case() -> InvalidRequestCase {
    case(
        "dataId=other&dataId=kept&group=g&content=changed",
        400,
        "caused: Param 'dataId' is illegal, it must be a single string value.;",
    )
}

fn read_config_cases() -> Vec<InvalidRequestCase> {
    let kept = "dataId=kept&group=g";
    let mut cases = invalid_config_name_cases("");
    // If a parameter of a read occurs twice, the first value is used.
    cases.extend([
        case(
            "dataId=a%20b&dataId=kept&group=g",
            400,
            format!("Param 'dataId' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case("dataId=&group=g&dataId=kept", 400, "caused: invalid dataId : ;"),
    ]);
    cases.extend(invalid_config_name_cases("show=all"));
    cases.extend(invalid_config_name_cases("beta=true"));
    cases.extend(pagination_cases(&format!("search=accurate&{kept}"), "int"));
    cases.extend(pagination_cases("search=blur&dataId=*&group=*", "int"));
    cases.extend([
        case(
            format!("{kept}&tag={}", string_of_length(17)),
            400,
            "caused: too long tag, over 16;",
        ),
        case(format!("{kept}&tag=a%20b"), 400, "caused: invalid tag : a b;"),
        case(
            format!("{kept}&consistency=maybe"),
            400,
            "caused: invalid consistency : maybe;",
        ),
        case(
            "search=maybe&dataId=&group=",
            400,
            "caused: invalid search : maybe;",
        ),
        missing_param_case("search=blur&group=&pageNo=1&pageSize=1", "dataId", "String"),
        missing_param_case("search=blur&dataId=&pageNo=1&pageSize=1", "group", "String"),
        missing_param_case("search=accurate&dataId=&group=&pageSize=10", "pageNo", "int"),
        missing_param_case("search=accurate&dataId=&group=&pageNo=1", "pageSize", "int"),
        case(
            "search=blur&dataId=&group=&pageNo=1&pageSize=1&tenant=a%20b",
            400,
            ILLEGAL_CHARACTERS_MESSAGE,
        ),
        case("dataId=nothing&group=g", 404, "config data not exist\n"),
    ]);
    cases
}

fn publish_cases() -> Vec<InvalidRequestCase> {
    let kept = "dataId=kept&group=g&content=changed";
    let too_long = |name: &str, told: &str, max: usize| {
        let text = format!("caused: too long {told}, over {max};");
        case(format!("{kept}&{name}={}", string_of_length(max + 1)), 400, text)
    };
    let mut cases = invalid_config_name_cases("content=changed");
    cases.push(two_targets_case());
    cases.extend([
        missing_param_case("dataId=kept&group=g", "content", "String"),
        case(
            "dataId=kept&group=g&content=",
            400,
            "caused: content is blank : ;",
        ),
        case(
            "dataId=kept&group=g&content=%20%20",
            400,
            "caused: content is blank :   ;",
        ),
        case(
            format!(
                "dataId=kept&group=g&content={}",
                string_of_length(TEST_CONTENT_BYTES_MAX + 1)
            ),
            400,
            format!("caused: invalid content, over {TEST_CONTENT_BYTES_MAX};"),
        ),
        too_long("desc", "desc", 128),
        too_long("use", "use", 32),
        too_long("effect", "effect", 32),
        too_long("type", "type", 32),
        too_long("schema", "schema", 32_768),
        too_long("appName", "appName", 256),
        too_long("tag", "tag", 16),
        too_long("config_tags", "tag", 64),
        too_long("encryptedDataKey", "encryptedDataKey", 1_024),
        too_long("src_user", "src_user", 1_024),
        too_long("betaIps", "betaIps", 1_024),
        too_long("message", "message", 1_024),
        case(
            format!("{kept}&config_tags=a,b,c,d,e,f"),
            400,
            "caused: too much config_tags, over 5;",
        ),
        case(
            format!("{kept}&casMd5=nonsense"),
            500,
            "caused: Cas publish fail, server md5 may have changed.;",
        ),
        case(
            format!("{kept}&casMd5=0123456789abcdef0123456789abcdef"),
            500,
            "caused: Cas publish fail, server md5 may have changed.;",
        ),
        // Without a file there is nothing to import. This is reported with status 200, as in Nacos.
        case(format!("{kept}&import=true"), 200, "\"code\":100005"),
        case(format!("{kept}&import=true&policy=x"), 400, "SameConfigPolicy"),
        missing_param_case(format!("{kept}&clone=true"), "tenant", "String"),
    ]);
    cases
}

fn remove_config_cases() -> Vec<InvalidRequestCase> {
    let mut cases = invalid_config_name_cases("");
    cases.push(two_targets_case());
    cases.extend(invalid_config_name_cases("beta=true"));
    let many: Vec<_> = (0..5_000).map(|id| id.to_string()).collect();
    cases.extend([
        missing_param_case("delType=ids", "ids", "List"),
        unparsable_number_case("delType=ids&ids=abc", "java.util.List", "abc"),
        unparsable_number_case("delType=ids&ids=1,-1", "java.util.List", "-1"),
        case(
            format!("delType=ids&ids={}", many.join(",")),
            400,
            "configs can be deleted per request;",
        ),
        case(
            format!("dataId=kept&group=g&tag={}", string_of_length(17)),
            400,
            "caused: too long tag, over 16;",
        ),
    ]);
    cases
}

fn long_poll_cases() -> Vec<InvalidRequestCase> {
    let invalid = || "caused: invalid probeModify;";
    let word = "%02";
    let listening = |entry: &str| format!("Listening-Configs={entry}");
    vec![
        case("", 400, invalid()),
        case(listening(""), 400, invalid()),
        case(listening("%20"), 400, invalid()),
        case(listening("abc"), 500, "\"message\":\"invalid probeModify\""),
        case(listening("%01"), 500, "\"message\":\"invalid probeModify\""),
        case(
            listening(&format!("a{word}g{word}m{word}t{word}x%01")),
            500,
            "invalid probeModify",
        ),
        // The parameter is URL-decoded twice, as in Nacos. The first pass yields a malformed escape sequence.
        case(listening("%25zz"), 400, invalid()),
        case(listening("%25ff"), 400, invalid()),
        case(
            listening(&format!("a%20b{word}g{word}m%01")),
            400,
            ILLEGAL_CHARACTERS_MESSAGE,
        ),
        case(
            listening(&format!("{word}g{word}m%01")),
            400,
            "caused: invalid dataId : ;",
        ),
        case(
            listening(&format!("{}{word}g{word}m%01", string_of_length(257))),
            400,
            "should not exceed 256",
        ),
        case(
            listening(&format!("a{word}g{word}m{word}t%20t%01")),
            400,
            ILLEGAL_CHARACTERS_MESSAGE,
        ),
    ]
}

fn history_cases() -> Vec<InvalidRequestCase> {
    let kept = "dataId=kept&group=g";
    let mut cases = invalid_config_name_cases("nid=1");
    cases.extend(invalid_config_name_cases("search=accurate"));
    cases.extend(pagination_cases(
        &format!("search=accurate&{kept}"),
        "java.lang.Integer",
    ));
    cases.extend([
        missing_param_case(kept, "nid", "Long"),
        unparsable_number_case(format!("{kept}&nid=x"), "java.lang.Long", "x"),
        unparsable_number_case(format!("{kept}&nid=-1"), "java.lang.Long", "-1"),
        unparsable_number_case(
            format!("{kept}&nid=99999999999999999999"),
            "java.lang.Long",
            "99999999999999999999",
        ),
    ]);
    cases
}

fn previous_version_cases() -> Vec<InvalidRequestCase> {
    let kept = "dataId=kept&group=g";
    let mut cases = invalid_config_name_cases("id=1");
    cases.extend([
        missing_param_case(kept, "id", "Long"),
        unparsable_number_case(format!("{kept}&id="), "java.lang.Long", ""),
        unparsable_number_case(format!("{kept}&id=x"), "java.lang.Long", "x"),
    ]);
    cases
}

/// Invalid requests to the routes that list the config listeners of an address.
fn listener_address_cases() -> Vec<InvalidRequestCase> {
    vec![
        missing_param_case("", "ip", "String"),
        case("ip=10.0.0.1&tenant=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
        case(
            format!("ip=10.0.0.1&tenant={}", string_of_length(65)),
            400,
            "should not exceed 64",
        ),
    ]
}

fn v1_namespace_cases(verb: &str) -> Vec<InvalidRequestCase> {
    match verb {
        "GET" => vec![
            missing_param_case("show=all", "namespaceId", "String"),
            case(
                "show=all&namespaceId=nothing",
                500,
                "caused: namespaceId [ nothing ] not exist;",
            ),
            case("show=all&namespaceId=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
            case(
                format!("show=all&namespaceId={}", string_of_length(65)),
                400,
                "should not exceed 64",
            ),
            missing_param_case("checkNamespaceIdExist=true", "customNamespaceId", "String"),
            case(
                "checkNamespaceIdExist=true&customNamespaceId=a%20b",
                400,
                ILLEGAL_CHARACTERS_MESSAGE,
            ),
        ],
        "POST" => vec![
            missing_param_case("namespaceName=n", "customNamespaceId", "String"),
            missing_param_case("customNamespaceId=new", "namespaceName", "String"),
            case(
                "customNamespaceId=a%20b&namespaceName=n",
                400,
                ILLEGAL_CHARACTERS_MESSAGE,
            ),
            case(
                format!("customNamespaceId={}&namespaceName=n", string_of_length(129)),
                400,
                "should not exceed 64",
            ),
            // Nacos reports these errors only by returning `false`.
            case("customNamespaceId=kept&namespaceName=n", 200, "false"),
            case("customNamespaceId=public&namespaceName=n", 200, "false"),
            case("customNamespaceId=new&namespaceName=a%23b", 200, "false"),
            case("customNamespaceId=new&namespaceName=", 200, "false"),
            case(
                format!("customNamespaceId=new&namespaceName={}", string_of_length(257)),
                200,
                "false",
            ),
            case(
                format!(
                    "customNamespaceId=new&namespaceName=n&namespaceDesc={}",
                    string_of_length(257)
                ),
                200,
                "false",
            ),
        ],
        "PUT" => vec![
            missing_param_case("namespaceShowName=n", "namespace", "String"),
            missing_param_case("namespace=kept", "namespaceShowName", "String"),
            case("namespace=kept&namespaceShowName=a%23b", 200, "false"),
            case("namespace=a%20b&namespaceShowName=n", 200, "false"),
            case(
                format!(
                    "namespace=kept&namespaceShowName=n&namespaceDesc={}",
                    string_of_length(257)
                ),
                200,
                "false",
            ),
        ],
        _ => vec![
            missing_param_case("", "namespaceId", "String"),
            case("namespaceId=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
            case(
                format!("namespaceId={}", string_of_length(65)),
                400,
                "should not exceed 64",
            ),
        ],
    }
}

fn v2_namespace_cases(verb: &str) -> Vec<InvalidRequestCase> {
    let id = |rest: &str| {
        vec![
            case(
                format!("namespaceId=a%20b{rest}"),
                400,
                ILLEGAL_CHARACTERS_MESSAGE,
            ),
            case(
                format!("namespaceId={}{rest}", string_of_length(65)),
                400,
                "should not exceed 64",
            ),
        ]
    };
    let parameter =
        "Required request parameter 'namespaceId' for method parameter type String is not present";
    let field = |name: &str| {
        format!(
            "\"code\":10000,\"message\":\"parameter missing\",\"data\":\"required parameter '{name}' is missing\""
        )
    };
    let mut cases = id("&namespaceName=n");
    match verb {
        "GET" => cases.extend([
            case("", 400, parameter),
            case(
                "namespaceId=nothing",
                404,
                "\"code\":22001,\"message\":\"namespace not exist\"",
            ),
        ]),
        "DELETE" => cases.push(case("", 400, parameter)),
        _ => {
            let taken =
                (verb == "POST").then(|| case("namespaceId=kept&namespaceName=n", 400, "\"code\":22000"));
            cases.extend(taken);
            cases.extend([
                case("namespaceName=n", 400, field("namespaceId")),
                case("namespaceId=kept", 400, field("namespaceName")),
                case("namespaceId=new&namespaceName=a%23b", 400, "\"code\":22000"),
                case("namespaceId=new&namespaceName=", 400, "\"code\":22000"),
                case(
                    format!(
                        "namespaceId=new&namespaceName=n&namespaceDesc={}",
                        string_of_length(257)
                    ),
                    400,
                    "\"code\":22000",
                ),
            ]);
        }
    }
    cases
}

/// The invalid requests of all routes.
pub(crate) fn all_route_cases() -> Vec<RouteCases> {
    let row = |method, path, cases: Vec<InvalidRequestCase>| RouteCases {
        method,
        path,
        reads: true,
        cases,
    };
    let mut rows = vec![
        row("GET", "/v1/cs/configs", read_config_cases()),
        row("POST", "/v1/cs/configs", publish_cases()),
        row("DELETE", "/v1/cs/configs", remove_config_cases()),
        row("GET", "/v1/cs/configs/catalog", invalid_config_name_cases("")),
        row("POST", "/v1/cs/configs/listener", long_poll_cases()),
        row("GET", "/v1/cs/configs/listener", invalid_config_name_cases("")),
        row("GET", "/v1/cs/listener", listener_address_cases()),
        row(
            "GET",
            "/v1/cs/communication/configWatchers",
            invalid_config_name_cases(""),
        ),
        row(
            "GET",
            "/v1/cs/communication/watcherConfigs",
            listener_address_cases(),
        ),
        row("GET", "/v1/cs/history", history_cases()),
        row("GET", "/v1/cs/history/previous", previous_version_cases()),
        row(
            "GET",
            "/v1/cs/history/configs",
            vec![
                missing_param_case("", "tenant", "String"),
                case("tenant=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
            ],
        ),
        row(
            "GET",
            "/v2/core/loader/reloadCurrent",
            vec![
                missing_param_case("", "count", "Integer"),
                unparsable_number_case("count=x", "java.lang.Integer", "x"),
                case("count=1&redirectAddress=x", 400, "expected ip:port"),
            ],
        ),
        row(
            "GET",
            "/v2/core/loader/reloadClient",
            vec![
                missing_param_case("", "connectionId", "String"),
                case("connectionId=x&redirectAddress=y", 400, "expected ip:port"),
            ],
        ),
    ];
    rows.push(row(
        "GET",
        "/v2/core/loader/smartReloadCluster",
        vec![
            unparsable_number_case("loaderFactor=x", "float", "x"),
            unparsable_number_case("loaderFactor=-1", "float", "-1"),
            unparsable_number_case("loaderFactor=NaN", "float", "NaN"),
        ],
    ));
    for path in ["/v1/cs/metrics/current", "/v1/cs/metrics/cluster"] {
        let mut cases = invalid_config_name_cases("ip=10.0.0.1");
        // If no config is specified, the server queries the clients for all their configs.
        cases.retain(|case| !case.text.contains("invalid dataId") && !case.text.contains("&#39;dataId&#39;"));
        cases.extend([
            missing_param_case("", "ip", "String"),
            case("ip=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
        ]);
        rows.push(row("GET", path, cases));
    }
    for path in ["/v3/admin/cs/metrics/ip", "/v3/admin/cs/metrics/cluster"] {
        let cases = vec![
            case("", 400, "Required request parameter 'ip'"),
            case("ip=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
        ];
        rows.push(row("GET", path, cases));
    }
    let coded = |input: &str, text: &str| case(input, 400, text);
    for (path, cases) in [
        (
            "/v3/admin/core/loader/reloadCurrent",
            vec![
                coded("", "Required request parameter 'count'"),
                case("count=x", 500, "\"code\":30000"),
                coded("count=1&redirectAddress=x", "expected ip:port"),
            ],
        ),
        (
            "/v3/admin/core/loader/reloadClient",
            vec![
                coded("", "Required request parameter 'connectionId'"),
                coded("connectionId=x&redirectAddress=y", "expected ip:port"),
            ],
        ),
        (
            "/v3/admin/core/loader/smartReloadCluster",
            vec![case("loaderFactor=2", 400, "\"code\":20002")],
        ),
    ] {
        rows.push(row("POST", path, cases));
    }
    rows.extend(super::access::access_route_cases());
    for method in ["GET", "POST", "PUT", "DELETE"] {
        rows.push(row(method, "/v1/console/namespaces", v1_namespace_cases(method)));
        rows.push(row(method, "/v2/console/namespace", v2_namespace_cases(method)));
    }
    rows.extend(super::naming::naming_route_cases());
    rows.extend(super::v3::v3_route_cases());
    rows.extend(super::console::console_route_cases());
    rows.extend(super::ai::ai_route_cases());
    let without_parameters = [
        "/v1/cs/health",
        "/v1/console/health/liveness",
        "/v1/console/health/readiness",
        "/v1/console/server/state",
        "/v1/console/server/guide",
        "/v1/raft/metrics",
        "/v3/console/rnacos/access/logins",
        "/v3/console/rnacos/access/observed",
        "/v2/core/loader/current",
        "/v2/core/loader/cluster",
        "/v3/admin/core/loader/current",
        "/v3/admin/core/loader/cluster",
        "/v2/console/namespace/list",
        "/v2/console/health/liveness",
        "/v2/console/health/readiness",
        "/",
        "/index.html",
        "/serverlist",
        "/openapi.json",
        "/actuator/health",
        "/actuator/health/liveness",
        "/actuator/health/readiness",
        "/actuator/prometheus",
        "/health",
        "/metrics",
        "/prometheus",
        "/prometheus/namespaceId/{key}",
        "/prometheus/namespaceId/{key}/service/{key}",
        "/rnacos/health",
        "/rnacos/metrics",
    ];
    rows.extend(without_parameters.map(|path| RouteCases {
        method: "GET",
        path,
        reads: false,
        cases: Vec::new(),
    }));
    rows
}
