//! Invalid requests to the API v2 and v3 routes that have no v1 naming equivalent: configs, imports, quotas
//! and the cluster.

use super::cases::{ILLEGAL_CHARACTERS_MESSAGE, InvalidRequestCase, RouteCases, case, string_of_length};

fn route_cases(method: &'static str, path: &'static str, cases: Vec<InvalidRequestCase>) -> RouteCases {
    RouteCases {
        method,
        path,
        reads: true,
        cases,
    }
}

/// Builds a test case for a missing form field.
pub(crate) fn missing_field_case(input: &str, name: &str, kind: &str) -> InvalidRequestCase {
    let text = format!("\"data\":\"Required parameter '{name}' type {kind} is not present\"");
    case(input, 400, text)
}

/// Builds a test case for a missing parameter of a controller method.
fn missing_param_case(input: &str, name: &str, kind: &str) -> InvalidRequestCase {
    let text = format!("Required request parameter '{name}' for method parameter type {kind} is not present");
    case(input, 400, text)
}

/// Invalid numbers and lists. API v3 reports them as a server error (500) with the reason in the message.
pub(crate) fn unparsable_value_case(input: &str, kind: &str) -> InvalidRequestCase {
    case(input, 500, format!(" is not a valid {kind}\",\"data\":null"))
}

/// Missing or invalid Data IDs, groups and namespaces, which every route rejects.
pub(crate) fn invalid_config_name_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let with = |name: &str| format!("{name}&{rest}");
    vec![
        missing_field_case(&with("groupName=g"), "dataId", "String"),
        missing_field_case(&with("dataId=kept"), "groupName", "String"),
        missing_field_case(&with("dataId=&groupName=g"), "dataId", "String"),
        case(
            with("dataId=a%20b&groupName=g"),
            400,
            format!("Param 'dataId' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("dataId=kept&groupName=g/g"),
            400,
            format!("Param 'group' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("dataId=kept&groupName=g&namespaceId=t@t"),
            400,
            format!("Param 'namespaceId/tenant' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with(&format!("dataId={}&groupName=g", string_of_length(257))),
            400,
            "should not exceed 256",
        ),
    ]
}

fn extend_cases(
    mut cases: Vec<InvalidRequestCase>,
    more: impl IntoIterator<Item = InvalidRequestCase>,
) -> Vec<InvalidRequestCase> {
    cases.extend(more);
    cases
}

fn publish_cases() -> Vec<InvalidRequestCase> {
    let right = "dataId=kept&groupName=g";
    extend_cases(
        invalid_config_name_cases("content=changed"),
        [
            missing_field_case(right, "content", "String"),
            missing_field_case(&format!("{right}&content=%20"), "content", "String"),
            case(
                format!("{right}&content=x&tag={}", string_of_length(17)),
                400,
                "too long tag, over 16",
            ),
            case(
                format!("{right}&content=x&configTags=a,b,c,d,e,f"),
                400,
                "too much config_tags",
            ),
            case(
                format!("{right}&content=x&casMd5={}", string_of_length(32)),
                500,
                "\"code\":20005",
            ),
        ],
    )
}

pub(crate) fn pagination_cases(right: &str) -> Vec<InvalidRequestCase> {
    let with = |page: &str| format!("{right}&{page}");
    vec![
        case(
            with("pageNo=0"),
            400,
            "'pageNo' should be positive integer, current is 0",
        ),
        case(
            with("pageSize=-1"),
            400,
            "'pageSize' should be positive integer, current is -1",
        ),
        unparsable_value_case(&with("pageNo=x"), "int"),
    ]
}

fn id_list_cases() -> Vec<InvalidRequestCase> {
    vec![
        missing_param_case("", "ids", "List"),
        unparsable_value_case("ids=1,x", "java.util.List"),
    ]
}

/// Invalid requests to the config routes of both the admin API and the console API.
fn config_route_cases() -> Vec<RouteCases> {
    let right = "dataId=kept&groupName=g";
    let mut rows = Vec::new();
    let routes: [[&'static str; 12]; 2] = [
        [
            "/v3/admin/cs/config",
            "/v3/admin/cs/config/beta",
            "/v3/admin/cs/config/listener",
            "/v3/admin/cs/config/list",
            "/v3/admin/cs/config/batch",
            "/v3/admin/cs/listener",
            "/v3/admin/cs/history",
            "/v3/admin/cs/history/list",
            "/v3/admin/cs/history/previous",
            "/v3/admin/cs/history/configs",
            "/v3/admin/cs/config/export",
            "/v3/admin/cs/config/clone",
        ],
        [
            "/v3/console/cs/config",
            "/v3/console/cs/config/beta",
            "/v3/console/cs/config/listener",
            "/v3/console/cs/config/list",
            "/v3/console/cs/config/batchDelete",
            "/v3/console/cs/config/listener/ip",
            "/v3/console/cs/history",
            "/v3/console/cs/history/list",
            "/v3/console/cs/history/previous",
            "/v3/console/cs/history/configs",
            "/v3/console/cs/config/export2",
            "/v3/console/cs/config/clone",
        ],
    ];
    rows.push(route_cases(
        "GET",
        "/v3/admin/cs/config/names",
        vec![
            case("search=x", 400, "invalid search : x"),
            case("namespaceId=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
        ],
    ));
    for [
        config,
        beta,
        listener,
        list,
        batch,
        address,
        row_of,
        rows_of,
        previous,
        of_namespace,
        export,
        clone,
    ] in routes
    {
        let search = || {
            extend_cases(
                pagination_cases(""),
                [
                    case("search=x", 400, "invalid search : x"),
                    case("namespaceId=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
                ],
            )
        };
        let target = if clone.contains("console") {
            "targetNamespaceId"
        } else {
            "namespaceId"
        };
        rows.extend([
            route_cases("GET", config, invalid_config_name_cases("")),
            route_cases("POST", config, publish_cases()),
            route_cases("DELETE", config, invalid_config_name_cases("")),
            route_cases("GET", beta, invalid_config_name_cases("")),
            route_cases("DELETE", beta, invalid_config_name_cases("")),
            route_cases("GET", listener, invalid_config_name_cases("")),
            route_cases("GET", list, search()),
            route_cases("DELETE", batch, id_list_cases()),
            route_cases("GET", address, vec![missing_param_case("", "ip", "String")]),
            route_cases(
                "GET",
                row_of,
                extend_cases(
                    invalid_config_name_cases("nid=1"),
                    [
                        missing_param_case(right, "nid", "Long"),
                        unparsable_value_case(&format!("{right}&nid=x"), "java.lang.Long"),
                        case(format!("{right}&nid=999999999"), 400, "Source must not be null"),
                    ],
                ),
            ),
            route_cases(
                "GET",
                rows_of,
                extend_cases(invalid_config_name_cases(""), pagination_cases(right)),
            ),
            route_cases(
                "GET",
                previous,
                extend_cases(
                    invalid_config_name_cases("id=1"),
                    [missing_param_case(right, "id", "Long")],
                ),
            ),
            route_cases(
                "GET",
                of_namespace,
                vec![missing_param_case("", "namespaceId", "String")],
            ),
            route_cases(
                "GET",
                export,
                vec![
                    unparsable_value_case("ids=x", "java.util.List"),
                    case("namespaceId=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
                ],
            ),
            route_cases(
                "POST",
                clone,
                vec![
                    missing_param_case("", target, "String"),
                    case("namespaceId=kept", 400, "the request body must be a JSON array"),
                    case("namespaceId=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
                ],
            ),
        ]);
    }
    let export = vec![
        missing_param_case("", "ids", "String"),
        unparsable_value_case("ids=x", "java.util.List"),
    ];
    rows.push(route_cases("POST", "/v3/console/cs/config/export2", export));
    let search = extend_cases(
        pagination_cases(""),
        [case("search=x", 400, "invalid search : x")],
    );
    rows.push(route_cases("GET", "/v3/console/cs/config/searchDetail", search));
    rows.push(route_cases(
        "GET",
        "/v3/client/cs/config",
        vec![
            case(
                "groupName=g",
                400,
                "caused: Required parameter 'dataId' type String is not present;",
            ),
            case("dataId=a%20b&groupName=g", 400, ILLEGAL_CHARACTERS_MESSAGE),
            case(
                format!("{right}&tag={}", string_of_length(17)),
                400,
                "too long tag",
            ),
            case(format!("{right}&consistency=x"), 400, "invalid consistency : x"),
        ],
    ));
    // Without a file there is nothing to import. This is reported with status 200, as in Nacos.
    for path in ["/v3/admin/cs/config/import", "/v3/console/cs/config/import"] {
        rows.push(RouteCases {
            reads: false,
            ..route_cases(
                "POST",
                path,
                vec![
                    case("", 200, "\"code\":100005"),
                    unparsable_value_case(
                        "policy=x",
                        "com.alibaba.nacos.config.server.model.SameConfigPolicy",
                    ),
                    case("namespaceId=a%20b", 400, ILLEGAL_CHARACTERS_MESSAGE),
                ],
            )
        });
    }
    rows
}

fn v2_config_route_cases() -> Vec<RouteCases> {
    let right = "dataId=kept&group=g";
    let missing = |rest: &str| {
        vec![
            missing_param_case(&format!("group=g&{rest}"), "dataId", "String"),
            missing_param_case(&format!("dataId=kept&{rest}"), "group", "String"),
            case(
                format!("dataId=a%20b&group=g&{rest}"),
                400,
                format!("Param 'dataId' {ILLEGAL_CHARACTERS_MESSAGE}"),
            ),
        ]
    };
    vec![
        route_cases(
            "GET",
            "/v2/cs/config",
            extend_cases(missing(""), [case("dataId=gone&group=g", 404, "\"code\":20004")]),
        ),
        route_cases(
            "POST",
            "/v2/cs/config",
            vec![
                missing_field_case("group=g&content=x", "dataId", "String"),
                missing_field_case("dataId=kept&content=x", "group", "String"),
                missing_field_case(right, "content", "String"),
                case(
                    "dataId=kept&group=a%20b&content=x",
                    400,
                    ILLEGAL_CHARACTERS_MESSAGE,
                ),
            ],
        ),
        route_cases("DELETE", "/v2/cs/config", missing("")),
        route_cases(
            "GET",
            "/v2/cs/config/searchDetail",
            vec![
                missing_param_case("group=&pageNo=1&pageSize=1", "dataId", "String"),
                missing_param_case("dataId=&group=&pageSize=1", "pageNo", "int"),
                case(
                    "dataId=&group=&pageNo=1&pageSize=1&search=x",
                    400,
                    "invalid search : x",
                ),
            ],
        ),
        route_cases(
            "GET",
            "/v2/cs/history",
            extend_cases(missing("nid=1"), [missing_param_case(right, "nid", "Long")]),
        ),
        route_cases(
            "GET",
            "/v2/cs/history/list",
            extend_cases(
                missing(""),
                [unparsable_value_case(
                    &format!("{right}&pageNo=x"),
                    "java.lang.Integer",
                )],
            ),
        ),
        route_cases(
            "GET",
            "/v2/cs/history/previous",
            extend_cases(missing("id=1"), [missing_param_case(right, "id", "Long")]),
        ),
        route_cases(
            "GET",
            "/v2/cs/history/configs",
            vec![missing_param_case("", "namespaceId", "String")],
        ),
    ]
}

fn namespace_route_cases() -> Vec<RouteCases> {
    let mut rows = Vec::new();
    for (path, exists, new) in [
        (
            "/v3/admin/core/namespace",
            "/v3/admin/core/namespace/check",
            "namespaceId",
        ),
        (
            "/v3/console/core/namespace",
            "/v3/console/core/namespace/exist",
            "customNamespaceId",
        ),
    ] {
        let name = "\"data\":\"required parameter 'namespaceName' is missing\"";
        let id = || missing_param_case("", "namespaceId", "String");
        let is_console = new == "customNamespaceId";
        // Console routes return the error code of Nacos' parameter check filter.
        let code = if is_console {
            "\"code\":20002"
        } else {
            "\"code\":22000"
        };
        rows.extend([
            route_cases(
                "GET",
                path,
                vec![id(), case("namespaceId=gone", 404, "\"code\":22001")],
            ),
            route_cases("DELETE", path, vec![id()]),
            route_cases("GET", exists, vec![missing_param_case("", new, "String")]),
            route_cases("PUT", path, vec![id(), case("namespaceId=kept", 400, name)]),
            route_cases(
                "POST",
                path,
                vec![
                    case(format!("{new}=new"), 400, name),
                    case(format!("{new}=a%20b&namespaceName=n"), 400, code),
                    case(format!("{new}=new&namespaceName=a%23b"), 400, code),
                    case(format!("{new}=kept&namespaceName=n"), 400, "\"code\":22002"),
                ],
            ),
        ]);
    }
    rows
}

/// Test cases with invalid names in instance requests or service requests.
fn invalid_instance_name_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let with = |input: &str| format!("{input}&{rest}");
    vec![
        missing_field_case(&with("ip=10.0.0.1&port=80"), "serviceName", "String"),
        missing_field_case(&with("serviceName=kept&port=80"), "ip", "String"),
        missing_field_case(&with("serviceName=kept&ip=10.0.0.1"), "port", "Integer"),
        case(
            with("serviceName=kept&ip=10.0.0.1&port=x"),
            400,
            "Param 'port' is illegal, the value should be between 0 and 65535.\r\n",
        ),
        case(
            with("serviceName=a%20b&ip=10.0.0.1&port=80"),
            400,
            ILLEGAL_CHARACTERS_MESSAGE,
        ),
    ]
}

pub(crate) fn invalid_service_name_cases(rest: &str) -> Vec<InvalidRequestCase> {
    vec![
        missing_field_case(rest, "serviceName", "String"),
        case(
            format!("serviceName=a%20b&{rest}"),
            400,
            ILLEGAL_CHARACTERS_MESSAGE,
        ),
    ]
}

fn naming_route_cases() -> Vec<RouteCases> {
    let weight = || {
        case(
            "serviceName=kept&ip=10.0.0.1&port=80&weight=10001",
            400,
            "\"code\":21001",
        )
    };
    let checked =
        "clusterName=c&checkPort=80&useInstancePort4Check=true&healthChecker=%7B%22type%22:%22NONE%22%7D";
    let mut rows = vec![
        route_cases(
            "POST",
            "/v3/client/ns/instance",
            extend_cases(invalid_instance_name_cases(""), [weight()]),
        ),
        route_cases(
            "DELETE",
            "/v3/client/ns/instance",
            invalid_instance_name_cases(""),
        ),
        route_cases(
            "GET",
            "/v3/client/ns/instance/list",
            invalid_service_name_cases(""),
        ),
        route_cases(
            "POST",
            "/v3/admin/ns/instance",
            extend_cases(invalid_instance_name_cases(""), [weight()]),
        ),
        route_cases("DELETE", "/v3/admin/ns/instance", invalid_instance_name_cases("")),
        route_cases(
            "PUT",
            "/v3/admin/ns/instance",
            extend_cases(invalid_instance_name_cases(""), [weight()]),
        ),
        route_cases(
            "PUT",
            "/v3/console/ns/instance",
            extend_cases(invalid_instance_name_cases(""), [weight()]),
        ),
        route_cases(
            "DELETE",
            "/v3/console/ns/instance",
            extend_cases(
                invalid_instance_name_cases(""),
                [
                    case("serviceName=kept&ip=10.0.0.1&port=80", 400, "only supports"),
                    case(
                        "serviceName=gone&ip=10.0.0.1&port=80&ephemeral=true",
                        400,
                        "only supports",
                    ),
                ],
            ),
        ),
        route_cases(
            "PUT",
            "/v3/admin/ns/instance/partial",
            extend_cases(invalid_instance_name_cases(""), [weight()]),
        ),
        route_cases("GET", "/v3/admin/ns/instance", invalid_instance_name_cases("")),
        route_cases(
            "PUT",
            "/v3/admin/ns/health/instance",
            extend_cases(
                invalid_instance_name_cases("healthy=true"),
                [missing_field_case(
                    "serviceName=kept&ip=10.0.0.1&port=80",
                    "healthy",
                    "Boolean",
                )],
            ),
        ),
        route_cases(
            "PUT",
            "/v3/admin/ns/ops/switches",
            vec![
                missing_field_case("value=1", "entry", "String"),
                missing_field_case("entry=pushEnabled", "value", "String"),
            ],
        ),
    ];
    for verb in ["PUT", "DELETE"] {
        let cases = extend_cases(
            invalid_service_name_cases("metadata=a=b"),
            [missing_field_case("serviceName=kept", "metadata", "String")],
        );
        rows.push(route_cases(verb, "/v3/admin/ns/instance/metadata/batch", cases));
    }
    for (service, list, subscribers, instances, cluster) in [
        (
            "/v3/admin/ns/service",
            "/v3/admin/ns/service/list",
            "/v3/admin/ns/service/subscribers",
            "/v3/admin/ns/instance/list",
            "/v3/admin/ns/cluster",
        ),
        (
            "/v3/console/ns/service",
            "/v3/console/ns/service/list",
            "/v3/console/ns/service/subscribers",
            "/v3/console/ns/instance/list",
            "/v3/console/ns/service/cluster",
        ),
    ] {
        rows.extend([
            route_cases(
                "POST",
                service,
                extend_cases(
                    invalid_service_name_cases(""),
                    [
                        case(
                            "serviceName=new&selector=%7B%22type%22:%22x%22%7D",
                            400,
                            "\"code\":21006",
                        ),
                        case("serviceName=new&protectThreshold=x", 400, "For input string"),
                    ],
                ),
            ),
            route_cases(
                "PUT",
                service,
                extend_cases(
                    invalid_service_name_cases(""),
                    [case("serviceName=gone", 400, "\"code\":21008")],
                ),
            ),
            route_cases(
                "DELETE",
                service,
                extend_cases(
                    invalid_service_name_cases(""),
                    [case("serviceName=gone", 400, "\"code\":21008")],
                ),
            ),
            route_cases("GET", service, invalid_service_name_cases("")),
            route_cases("GET", list, pagination_cases("")),
            route_cases(
                "GET",
                subscribers,
                extend_cases(
                    invalid_service_name_cases(""),
                    pagination_cases("serviceName=kept"),
                ),
            ),
            route_cases(
                "GET",
                instances,
                extend_cases(
                    invalid_service_name_cases(""),
                    [case("serviceName=gone", 404, "\"code\":30000")],
                ),
            ),
            route_cases(
                "PUT",
                cluster,
                extend_cases(
                    invalid_service_name_cases(checked),
                    [
                        missing_field_case("serviceName=kept", "clusterName", "String"),
                        missing_field_case("serviceName=kept&clusterName=c", "checkPort", "Integer"),
                        missing_field_case(
                            "serviceName=kept&clusterName=c&checkPort=1",
                            "useInstancePort4Check",
                            "Boolean",
                        ),
                    ],
                ),
            ),
        ]);
    }
    for path in [
        "/v3/admin/ns/client",
        "/v3/admin/ns/client/publish/list",
        "/v3/admin/ns/client/subscribe/list",
    ] {
        rows.push(route_cases(
            "GET",
            path,
            vec![
                missing_param_case("", "clientId", "String"),
                case("clientId=gone", 404, "\"code\":20004"),
            ],
        ));
    }
    for path in [
        "/v3/admin/ns/client/service/publisher/list",
        "/v3/admin/ns/client/service/subscriber/list",
    ] {
        rows.push(route_cases("GET", path, invalid_service_name_cases("")));
    }
    rows.push(route_cases(
        "GET",
        "/v3/admin/ns/client/distro",
        vec![missing_param_case("port=1", "ip", "String")],
    ));
    rows
}

fn cluster_route_cases() -> Vec<RouteCases> {
    let mut rows = vec![
        route_cases(
            "GET",
            "/v2/core/cluster/node/list",
            vec![case("state=x", 400, "\"code\":23000")],
        ),
        route_cases(
            "GET",
            "/v3/admin/core/cluster/node/list",
            vec![case("state=x", 400, "\"code\":23000")],
        ),
        route_cases(
            "GET",
            "/v3/console/core/cluster/nodes",
            vec![case("state=x", 400, "\"code\":23000")],
        ),
        route_cases(
            "POST",
            "/v1/core/cluster/switch/lookup",
            vec![
                case("", 500, "&#39;type&#39;"),
                case("type=file", 400, "stored in the Raft log"),
            ],
        ),
    ];
    for path in ["/v2/core/cluster/lookup", "/v3/admin/core/cluster/lookup"] {
        rows.push(route_cases(
            "PUT",
            path,
            vec![
                case("", 400, "\"data\":\"required parameter 'type' is missing\""),
                case("type=file", 400, "stored in the Raft log"),
            ],
        ));
    }
    for path in ["/v2/core/cluster/node/list", "/v3/admin/core/cluster/node/list"] {
        rows.push(route_cases(
            "PUT",
            path,
            vec![case("", 400, "stored in the Raft log")],
        ));
    }
    for path in ["/v1/core/ops/log", "/v1/cs/ops/log"] {
        rows.push(route_cases(
            "PUT",
            path,
            vec![
                case("logLevel=INFO", 500, "&#39;logName&#39;"),
                case("logName=core&logLevel=x", 400, "invalid log level"),
                case("logName=gone&logLevel=INFO", 400, "unknown logger"),
            ],
        ));
    }
    rows.push(route_cases(
        "PUT",
        "/v3/admin/core/ops/log",
        vec![
            missing_field_case("logLevel=INFO", "Log name", "String"),
            missing_field_case("logName=core", "Log level", "String"),
            case("logName=core&logLevel=x", 400, "invalid log level"),
        ],
    ));
    for path in ["/v2/core/ops/log", "/v3/admin/cs/ops/log", "/v3/admin/ns/ops/log"] {
        rows.push(route_cases(
            "PUT",
            path,
            vec![
                missing_param_case("logLevel=INFO", "logName", "String"),
                missing_param_case("logName=core", "logLevel", "String"),
                case("logName=core&logLevel=x", 400, "invalid log level"),
            ],
        ));
    }
    for path in ["/v1/core/ops/raft", "/v2/core/ops/raft"] {
        rows.push(route_cases(
            "POST",
            path,
            vec![case("", 400, "the request body is not a valid command")],
        ));
    }
    rows.push(route_cases(
        "POST",
        "/v3/admin/core/ops/raft",
        vec![
            missing_field_case("", "Raft command", "String"),
            missing_field_case("command=x", "Raft command value", "String"),
            case("command=x&value=y", 400, "Not support command : x"),
        ],
    ));
    rows.extend([
        route_cases(
            "GET",
            "/v1/cs/capacity",
            vec![
                case("", 400, "cannot be empty at the same time"),
                case("tenant=", 400, "tenant cannot be an empty string"),
            ],
        ),
        route_cases(
            "POST",
            "/v1/cs/capacity",
            vec![
                case("", 400, "cannot be empty at the same time"),
                case("group=g", 400, "quota, maxSize"),
                case("group=g&quota=x", 400, "For input string"),
                case("group=a%20b&quota=1", 400, ILLEGAL_CHARACTERS_MESSAGE),
            ],
        ),
        route_cases(
            "GET",
            "/v3/admin/cs/capacity",
            vec![case("", 400, "must be provided")],
        ),
        route_cases(
            "POST",
            "/v3/admin/cs/capacity",
            vec![
                case("", 400, "must be provided"),
                case("groupName=g", 400, "quota, maxSize"),
                unparsable_value_case("groupName=g&quota=x", "java.lang.Integer"),
            ],
        ),
    ]);
    rows
}

/// Routes that read no parameter, or accept every value.
const ROUTES_WITHOUT_VALIDATION: &[(&str, &str)] = &[
    ("GET", "/v1/core/cluster/self"),
    ("GET", "/v1/core/cluster/nodes"),
    ("GET", "/v1/core/cluster/simple/nodes"),
    ("GET", "/v1/core/cluster/health"),
    ("GET", "/v1/core/ops/idInfo"),
    ("GET", "/v2/core/cluster/node/self"),
    ("GET", "/v2/core/cluster/node/self/health"),
    ("GET", "/v2/core/ops/ids"),
    ("GET", "/v3/admin/core/cluster/node/self"),
    ("GET", "/v3/admin/core/ops/ids"),
    ("GET", "/v3/admin/core/state"),
    ("GET", "/v3/admin/core/state/liveness"),
    ("GET", "/v3/admin/core/state/readiness"),
    ("GET", "/v3/console/server/state"),
    ("GET", "/v3/console/server/guide"),
    ("GET", "/v3/console/health/liveness"),
    ("GET", "/v3/console/health/readiness"),
    ("GET", "/v3/admin/core/namespace/list"),
    ("GET", "/v3/console/core/namespace/list"),
    ("GET", "/v3/admin/ns/client/list"),
    ("GET", "/v3/admin/ns/health/checkers"),
    ("GET", "/v3/admin/ns/ops/metrics"),
    ("GET", "/v3/admin/ns/ops/switches"),
    ("GET", "/v3/admin/ns/service/selector/types"),
    ("GET", "/v3/console/ns/service/selector/types"),
    ("POST", "/v1/cs/ops/localCache"),
    ("POST", "/v3/admin/cs/ops/localCache"),
    ("POST", "/v1/core/cluster/server/leave"),
    ("DELETE", "/v2/core/cluster/nodes"),
    ("POST", "/v1/core/cluster/report"),
];

pub(crate) fn v3_route_cases() -> Vec<RouteCases> {
    let mut rows = [
        config_route_cases(),
        v2_config_route_cases(),
        namespace_route_cases(),
        naming_route_cases(),
        cluster_route_cases(),
    ]
    .concat();
    rows.extend(ROUTES_WITHOUT_VALIDATION.iter().map(|(method, path)| RouteCases {
        method,
        path,
        reads: false,
        cases: Vec::new(),
    }));
    rows
}
