//! Invalid requests to the routes of the service registry.

use super::cases::{ILLEGAL_CHARACTERS_MESSAGE, InvalidRequestCase, RouteCases, case, string_of_length};

/// Invalid service names, which every route rejects. `rest` has the other required parameters.
fn invalid_service_name_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let with = |name: &str| format!("{name}&{rest}");
    let too_long = |name: &str, max: usize| {
        format!("Param '{name}' is illegal, the param length should not exceed {max}.\r\n")
    };
    vec![
        case(
            with("serviceName=a%20b"),
            400,
            format!("Param 'serviceName' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("serviceName=%E6%9C%8D"),
            400,
            format!("Param 'serviceName' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("serviceName=@@x"),
            400,
            format!("Param 'serviceName' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("serviceName=g@@a@@b"),
            400,
            format!("Param 'serviceName' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("serviceName=a%00"),
            400,
            format!("Param 'serviceName' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("serviceName=g$@@s"),
            400,
            format!("Param 'group' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("serviceName=s&groupName=g/g"),
            400,
            format!("Param 'group' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with("serviceName=s&namespaceId=a@b"),
            400,
            format!("Param 'namespaceId/tenant' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with(&format!("serviceName={}", string_of_length(513))),
            400,
            too_long("serviceName", 512),
        ),
        case(
            with(&format!("serviceName=s&groupName={}", string_of_length(129))),
            400,
            too_long("group", 128),
        ),
        case(
            with(&format!("serviceName=s&namespaceId={}", string_of_length(65))),
            400,
            too_long("namespaceId/tenant", 64),
        ),
    ]
}

fn required_service_name_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let text = "Param 'serviceName' is required.";
    let mut cases = invalid_service_name_cases(rest);
    cases.push(case(rest, 400, text));
    cases.push(case(format!("serviceName=%20&{rest}"), 400, text));
    cases
}

/// Invalid instance addresses, which every route rejects.
fn instance_address_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let with = |place: &str| format!("serviceName=kept&{place}&{rest}");
    let port = "Param 'port' is illegal, the value should be between 0 and 65535.\r\n";
    vec![
        case(with("port=1"), 400, "Param 'ip' is required."),
        case(with("ip=&port=1"), 400, "Param 'ip' is required."),
        case(with("ip=10.0.0.1"), 400, "Param 'port' is required."),
        case(with("ip=10.0.0.1&port=x"), 400, port),
        case(with("ip=10.0.0.1&port=-1"), 400, port),
        case(with("ip=10.0.0.1&port=65536"), 400, port),
        case(
            with("ip=a%20b&port=1"),
            400,
            format!("Param 'ip' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with(&format!("ip={}&port=1", string_of_length(129))),
            400,
            "Param 'ip' is illegal, the param length should not exceed 128.\r\n",
        ),
        case(
            with("ip=10.0.0.1&port=1&clusterName=c,d"),
            400,
            format!("Param 'cluster' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            with(&format!("ip=10.0.0.1&port=1&cluster={}", string_of_length(65))),
            400,
            "Param 'cluster' is illegal, the param length should not exceed 64.\r\n",
        ),
    ]
}

fn instance_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let with = |output: &str| format!("serviceName=kept&ip=10.0.0.9&port=1&{output}&{rest}");
    let weights = "instance format invalid: The weights range from 0.0 to 10000.0";
    let times = "Instance 'heart beat interval' must less than";
    vec![
        case(with("weight=x"), 400, "For input string: \"x\""),
        case(with("weight=-1"), 400, weights),
        case(with("weight=10001"), 400, weights),
        case(with("weight=NaN"), 400, weights),
        case(
            with("metadata=nonsense"),
            400,
            "metadata format incorrect:nonsense",
        ),
        case(with("metadata=%7B%22a%22:"), 400, "metadata format incorrect:"),
        case(with("metadata=[]"), 400, "metadata format incorrect:[]"),
        case(
            with(&format!("metadata=a={}", string_of_length(32_768))),
            400,
            "Param 'Metadata' is illegal, the param length should not exceed 32768. RNACOS_NAMING_METADATA_MAX sets this limit.\r\n",
        ),
        case(with("clusterName=a_b"), 400, "Instance 'clusterName' should be"),
        case(with("metadata=preserved.heart.beat.interval=40000"), 400, times),
        case(with("metadata=preserved.ip.delete.timeout=1000"), 400, times),
    ]
}

fn instance_list_cases() -> Vec<InvalidRequestCase> {
    vec![
        case("serviceName=kept&udpPort=x", 400, "For input string: \"x\""),
        case(
            "serviceName=kept&clusters=a%20b",
            400,
            format!("Param 'cluster' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
    ]
}

fn heartbeat_cases() -> Vec<InvalidRequestCase> {
    let with = |beat: &str| format!("serviceName=kept&beat={beat}");
    vec![
        case("serviceName=kept", 400, "Param 'ip' is required."),
        case(
            "serviceName=kept&ip=10.0.0.1&port=x",
            400,
            "Param 'port' is illegal",
        ),
        case(with("%7Bnope"), 400, "beat must be a JSON object"),
        case(with("[]"), 400, "beat must be a JSON object"),
        case(with("%7B%22port%22:80%7D"), 400, "Param 'ip' is required."),
        case(
            with("%7B%22ip%22:%22a%22,%22port%22:70000%7D"),
            400,
            "beat must be a JSON object",
        ),
        case(
            with("%7B%22ip%22:%22a%22,%22weight%22:-1%7D"),
            400,
            "The weights range from",
        ),
    ]
}

fn missing_service_param_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let mut cases = invalid_service_name_cases(rest);
    cases.push(case(rest, 400, "Parameter 'serviceName' is missing"));
    cases.push(case(
        format!("serviceName=%20&{rest}"),
        400,
        "Param 'serviceName' is required.",
    ));
    cases
}

fn service_settings_cases(rest: &str) -> Vec<InvalidRequestCase> {
    let with = |output: &str| format!("serviceName=kept&{output}&{rest}");
    let selector = "not match any type of selector!";
    vec![
        case(with("metadata=nonsense"), 400, "metadata format incorrect:"),
        case(
            with(&format!("metadata=a={}", string_of_length(32_768))),
            400,
            "Param 'Metadata' is illegal, the param length should not exceed 32768. RNACOS_NAMING_METADATA_MAX sets this limit.\r\n",
        ),
        case(with("selector=nope"), 400, selector),
        case(with("selector=%7B%22type%22:%22x%22%7D"), 400, selector),
        case(
            with("protectThreshold=NaN"),
            400,
            "protectThreshold is not a number",
        ),
    ]
}

fn cluster_cases() -> Vec<InvalidRequestCase> {
    let all = [
        ("serviceName", "kept"),
        ("clusterName", "c"),
        ("checkPort", "80"),
        ("useInstancePort4Check", "true"),
        ("healthChecker", "%7B%22type%22:%22TCP%22%7D"),
    ];
    let with = |name: &str, value: Option<&str>| {
        let pairs = all.iter().filter_map(|(other, right)| {
            let value = if *other == name { value? } else { right };
            Some(format!("{other}={value}"))
        });
        pairs.collect::<Vec<_>>().join("&")
    };
    let mut cases: Vec<_> = all
        .iter()
        .map(|(name, _)| case(with(name, None), 400, format!("Param '{name}' is required.")))
        .collect();
    cases.extend([
        case(with("checkPort", Some("x")), 400, "Param 'port' is illegal"),
        case(with("checkPort", Some("65536")), 400, "Param 'port' is illegal"),
        case(
            with("clusterName", Some("a,b")),
            400,
            format!("Param 'cluster' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(with("healthChecker", Some("nope")), 400, ""),
        case(
            with("healthChecker", Some("%7B%22type%22:%22NOSUCH%22%7D")),
            400,
            "",
        ),
        case(
            with("serviceName", Some("never")),
            400,
            "service not found:DEFAULT_GROUP@@never",
        ),
        case(
            format!("{}&metadata=x", with("", None)),
            400,
            "metadata format incorrect:x",
        ),
    ]);
    cases
}

fn batch_metadata_cases() -> Vec<InvalidRequestCase> {
    let with = |output: &str| format!("serviceName=kept&metadata=a=b&{output}");
    let instances = "instances must be a JSON array of instances";
    vec![
        case("serviceName=kept", 400, "Param 'metadata' is required."),
        case("serviceName=kept&metadata=x", 400, "metadata format incorrect:x"),
        case(with("consistencyType=x"), 400, "unknown consistencyType: x"),
        case(with("instances=nope"), 400, instances),
        case(with("instances=[1]"), 400, instances),
        case(with("instances=[%7B%22ip%22:%22a%22%7D]"), 400, instances),
        case(
            with("instances=[%7B%22ip%22:%22a%20b%22,%22port%22:1%7D]"),
            400,
            format!("Param 'ip' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
    ]
}

fn instance_patch_cases() -> Vec<InvalidRequestCase> {
    let with = |output: &str| format!("serviceName=kept&ip=10.0.0.1&port=80&{output}");
    vec![
        case(with("weight=x"), 400, "For input string: \"x\""),
        case(with("weight=-1"), 400, "The weights range from"),
        case(with("metadata=x"), 400, "metadata format incorrect:x"),
        case(
            "serviceName=kept&ip=10.9.9.9&port=80",
            404,
            "no matched ip found!",
        ),
    ]
}

fn health_update_cases() -> Vec<InvalidRequestCase> {
    let place = "serviceName=kept&ip=10.0.0.1&port=80";
    let working = "health check is still working, service: DEFAULT_GROUP@@kept, cluster: DEFAULT";
    vec![
        case(place, 400, "Param 'healthy' is required."),
        case(format!("{place}&healthy=false"), 400, working),
        case(format!("{place}&valid=false"), 400, working),
    ]
}

fn pagination_cases(asked: &str) -> Vec<InvalidRequestCase> {
    vec![
        case(
            format!("{asked}&pageSize=1"),
            400,
            "Parameter 'pageNo' is missing",
        ),
        case(
            format!("{asked}&pageNo=1"),
            400,
            "Parameter 'pageSize' is missing",
        ),
        case(format!("{asked}&pageNo=x&pageSize=1"), 500, "required type 'int'"),
        case(
            format!("{asked}&pageNo=1&pageSize=99999999999"),
            500,
            "required type 'int'",
        ),
    ]
}

fn switch_cases() -> Vec<InvalidRequestCase> {
    let set = |entry: &str, value: &str| format!("entry={entry}&value={value}");
    vec![
        case("value=1", 400, "Parameter 'entry' is missing"),
        case("entry=check", 400, "Parameter 'value' is missing"),
        case(set("nosuch", "1"), 400, "update entry not found: nosuch"),
        case(set("clientBeatInterval", "x"), 400, "For input string: \"x\""),
        case(
            set("distroThreshold", "-1"),
            400,
            "distroThreshold can not be zero or negative: -1.0",
        ),
        case(set("limitedUrlMap", "x"), 400, "illegal limited url: x"),
        case(
            set("overriddenServerStatus", "x"),
            400,
            "invalid server status: x",
        ),
        case(set("httpHealthParams", "x"), 400, "json param invalid: x"),
    ]
}

fn route_cases(method: &'static str, path: &'static str, cases: Vec<Vec<InvalidRequestCase>>) -> RouteCases {
    RouteCases {
        method,
        path,
        reads: true,
        cases: cases.into_iter().flatten().collect(),
    }
}

fn route_without_parameters(path: &'static str) -> RouteCases {
    RouteCases {
        method: "GET",
        path,
        reads: false,
        cases: Vec::new(),
    }
}

/// The invalid requests of all service registry routes.
pub(crate) fn naming_route_cases() -> Vec<RouteCases> {
    let instance = "/v1/ns/instance";
    let place = "ip=10.0.0.1&port=80";
    let batch = "/v1/ns/instance/metadata/batch";
    let statuses = vec![
        case("", 400, "Parameter 'key' is missing"),
        case(
            "key=plain",
            400,
            "it should be format as 'groupName@@serviceName'",
        ),
        case(
            "key=a%20b%23%23g@@s",
            400,
            format!("Param 'namespaceId/tenant' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
    ];
    let not_there = vec![case(
        format!("serviceName=never&{place}"),
        400,
        "service not found, namespace: public",
    )];
    let mut rows = vec![
        route_cases(
            "POST",
            instance,
            vec![
                required_service_name_cases(place),
                instance_address_cases(""),
                instance_cases(""),
            ],
        ),
        route_cases(
            "DELETE",
            instance,
            vec![required_service_name_cases(place), instance_address_cases("")],
        ),
        route_cases(
            "PUT",
            instance,
            vec![
                required_service_name_cases(place),
                instance_address_cases(""),
                instance_cases(""),
                not_there,
            ],
        ),
        route_cases(
            "PATCH",
            instance,
            vec![
                required_service_name_cases(place),
                instance_address_cases(""),
                instance_patch_cases(),
            ],
        ),
        route_cases(
            "GET",
            instance,
            vec![required_service_name_cases(place), instance_address_cases("")],
        ),
        route_cases(
            "GET",
            "/v1/ns/instance/list",
            vec![required_service_name_cases(""), instance_list_cases()],
        ),
        route_cases(
            "PUT",
            "/v1/ns/instance/beat",
            vec![required_service_name_cases(place), heartbeat_cases()],
        ),
        route_cases("GET", "/v1/ns/instance/statuses", vec![statuses]),
        route_cases(
            "PUT",
            batch,
            vec![
                required_service_name_cases("metadata=a=b"),
                batch_metadata_cases(),
            ],
        ),
        route_cases(
            "DELETE",
            batch,
            vec![
                required_service_name_cases("metadata=a=b"),
                batch_metadata_cases(),
            ],
        ),
        route_cases("PUT", "/v1/ns/cluster", vec![cluster_cases()]),
    ];
    for path in ["/v1/ns/health", "/v1/ns/health/instance"] {
        rows.push(route_cases(
            "PUT",
            path,
            vec![
                required_service_name_cases(place),
                instance_address_cases("healthy=true"),
                health_update_cases(),
            ],
        ));
    }
    rows.extend(service_route_cases());
    rows.extend(v2_route_cases());
    rows.extend(client_route_cases());
    rows.extend(operator_route_cases());
    rows
}

fn service_route_cases() -> Vec<RouteCases> {
    let service = "/v1/ns/service";
    let float = vec![case(
        "serviceName=s&protectThreshold=x",
        500,
        "required type 'float'",
    )];
    let update = vec![
        case("serviceName=kept", 400, "Param 'protectThreshold' is required."),
        case(
            "serviceName=kept&protectThreshold=x",
            400,
            "For input string: \"x\"",
        ),
        case(
            "serviceName=never&protectThreshold=1",
            400,
            "service DEFAULT_GROUP@@never not found!",
        ),
    ];
    let delete = vec![
        case(
            "serviceName=never",
            400,
            "service DEFAULT_GROUP@@never not found!",
        ),
        case("serviceName=kept", 400, "is not empty, can't be delete"),
    ];
    let exists = vec![case("serviceName=kept", 400, "already exists!")];
    let detail = vec![case(
        "serviceName=never",
        400,
        "service not found, namespace: public",
    )];
    let list = vec![
        case("pageSize=1", 400, "Param 'pageNo' is required."),
        case("pageNo=1", 400, "Param 'pageSize' is required."),
        case(
            "pageNo=1&pageSize=1&groupName=g$",
            400,
            format!("Param 'group' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
        case(
            "pageNo=1&pageSize=1&namespaceId=a@",
            400,
            format!("Param 'namespaceId/tenant' {ILLEGAL_CHARACTERS_MESSAGE}"),
        ),
    ];
    let names = vec![case(
        "namespaceId=a@",
        400,
        format!("Param 'namespaceId/tenant' {ILLEGAL_CHARACTERS_MESSAGE}"),
    )];
    let catalog = "serviceName=kept&clusterName=DEFAULT";
    let not_found = vec![
        case(
            "serviceName=never&clusterName=c&pageNo=1&pageSize=1",
            404,
            "service DEFAULT_GROUP@@never is not found!",
        ),
        case(
            "serviceName=kept&clusterName=c&pageNo=1&pageSize=1",
            404,
            "cluster c is not found!",
        ),
        case("serviceName=kept", 400, "Parameter 'clusterName' is missing"),
    ];
    let never = vec![case(
        "serviceName=never",
        404,
        "service DEFAULT_GROUP@@never is not found!",
    )];
    let found = vec![case(
        "pageNo=1&pageSize=1&namespaceId=a@",
        400,
        format!("Param 'namespaceId/tenant' {ILLEGAL_CHARACTERS_MESSAGE}"),
    )];
    vec![
        route_cases(
            "POST",
            service,
            vec![
                missing_service_param_cases(""),
                service_settings_cases(""),
                exists,
                float,
            ],
        ),
        route_cases(
            "PUT",
            service,
            vec![
                required_service_name_cases("protectThreshold=1"),
                service_settings_cases("protectThreshold=1"),
                update,
            ],
        ),
        route_cases("DELETE", service, vec![missing_service_param_cases(""), delete]),
        route_cases("GET", service, vec![missing_service_param_cases(""), detail]),
        route_cases("GET", "/v1/ns/service/list", vec![list]),
        route_cases("GET", "/v1/ns/service/names", vec![names]),
        route_cases(
            "GET",
            "/v1/ns/service/subscribers",
            vec![required_service_name_cases(""), subscriber_cases()],
        ),
        route_cases(
            "GET",
            "/v1/ns/catalog/service",
            vec![missing_service_param_cases(""), never],
        ),
        route_cases(
            "GET",
            "/v1/ns/catalog/instances",
            vec![pagination_cases(catalog), not_found],
        ),
        route_cases(
            "GET",
            "/v1/ns/catalog/services",
            vec![pagination_cases(""), found],
        ),
        route_without_parameters("/v1/ns/service/selector/types"),
        route_without_parameters("/v1/ns/health/checkers"),
        route_without_parameters("/v1/ns/health/server"),
    ]
}

fn subscriber_cases() -> Vec<InvalidRequestCase> {
    vec![case("serviceName=kept&pageNo=x", 400, "For input string: \"x\"")]
}

fn operator_route_cases() -> Vec<RouteCases> {
    let client = || {
        vec![
            case("port=1", 400, "Parameter 'ip' is missing"),
            case("ip=a", 400, "Parameter 'port' is missing"),
        ]
    };
    let log = || {
        vec![
            case("logLevel=INFO", 400, "Parameter 'logName' is missing"),
            case("logName=x", 400, "Parameter 'logLevel' is missing"),
        ]
    };
    let broken = || vec![case("onlyStatus=%4", 400, "two hexadecimal digits")];
    vec![
        route_cases("GET", "/v1/ns/operator/metrics", vec![broken()]),
        route_cases("GET", "/v1/ns/ops/metrics", vec![broken()]),
        route_cases("PUT", "/v1/ns/operator/switches", vec![switch_cases()]),
        route_cases("PUT", "/v1/ns/ops/switches", vec![switch_cases()]),
        route_cases("GET", "/v1/ns/operator/push/state", vec![broken()]),
        route_cases("GET", "/v1/ns/ops/push/state", vec![broken()]),
        route_cases("GET", "/v1/ns/operator/distro/client", vec![client()]),
        route_cases("GET", "/v1/ns/ops/distro/client", vec![client()]),
        route_cases("PUT", "/v1/ns/operator/log", vec![log()]),
        route_cases("PUT", "/v1/ns/ops/log", vec![log()]),
        route_cases("GET", "/v1/ns/operator/servers", vec![broken()]),
        route_cases("GET", "/v1/ns/ops/servers", vec![broken()]),
        route_without_parameters("/v1/ns/operator/switches"),
        route_without_parameters("/v1/ns/ops/switches"),
    ]
}

/// Routes of API v2 that list clients of the registry.
fn client_route_cases() -> Vec<RouteCases> {
    let of_one = || {
        vec![
            case("", 400, "Required request parameter 'clientId'"),
            case("clientId=nosuch", 404, "clientId [ nosuch ] not exist"),
            case("clientId=10.9.9.9:1%23true", 404, "\"code\":20004"),
        ]
    };
    let of_service = || {
        let mut cases = invalid_service_name_cases("ip=10.0.0.1&port=80");
        cases.push(case("", 400, "Required request parameter 'serviceName'"));
        cases.push(case(
            "serviceName=kept&port=x",
            400,
            "For input string: \\\"x\\\"",
        ));
        cases
    };
    let place = vec![
        case("port=1", 400, "Required request parameter 'ip'"),
        case("ip=a", 400, "Required request parameter 'port'"),
    ];
    vec![
        route_cases("GET", "/v2/ns/client", vec![of_one()]),
        route_cases("GET", "/v2/ns/client/publish/list", vec![of_one()]),
        route_cases("GET", "/v2/ns/client/subscribe/list", vec![of_one()]),
        route_cases("GET", "/v2/ns/client/service/publisher/list", vec![of_service()]),
        route_cases("GET", "/v2/ns/client/service/subscriber/list", vec![of_service()]),
        route_cases("GET", "/v2/ns/client/distro", vec![place]),
        route_without_parameters("/v2/ns/client/list"),
    ]
}

/// The invalid requests of the service registry routes, with errors in the format of API v2.
fn v2_route_cases() -> Vec<RouteCases> {
    let instance = "/v2/ns/instance";
    let service = "/v2/ns/service";
    let place = "ip=10.0.0.1&port=80";
    let no_service = |rest: &str| vec![case(rest, 400, "\"code\":10000")];
    let port = || {
        let text = "Param 'port' is illegal, the value should be between 0 and 65535.\r\n";
        vec![case("serviceName=kept&ip=a&port=x", 400, text)]
    };
    let weight = || {
        let output = format!("serviceName=kept&{place}&weight=20000");
        vec![case(output, 400, "The weights range from 0.0 to 10000.0")]
    };
    let unknown = |status| vec![case("serviceName=never", status, "\"code\":21008")];
    let exists = vec![case("serviceName=kept", 400, "\"code\":21007")];
    let not_empty = vec![case("serviceName=kept", 400, "\"code\":21009")];
    let absent = vec![case(
        "serviceName=kept&ip=10.9.9.9&port=80",
        404,
        "\"code\":20004",
    )];
    let batch = || vec![case("serviceName=kept", 400, "\"code\":10000")];
    let page = vec![case("pageNo=x", 400, "For input string")];
    let threshold = || vec![case("serviceName=s&protectThreshold=x", 400, "For input string")];
    let paged = vec![
        case("serviceName=kept", 400, "\"code\":10000"),
        case("serviceName=kept&pageNo=x&pageSize=1", 500, "\"code\":30000"),
    ];
    let healthy = || vec![case(format!("serviceName=kept&{place}"), 400, "\"code\":10000")];
    let entry = || {
        vec![
            case("value=1", 400, "\"code\":10000"),
            case("entry=nosuch&value=1", 400, "update entry not found: nosuch"),
        ]
    };
    let broken = || vec![case("onlyStatus=%4", 400, "two hexadecimal digits")];
    let weighed = "ip=10.0.0.1&port=80&weight=1";
    let unweighed = vec![case(
        format!("serviceName=kept&{place}"),
        400,
        "Required request parameter 'weight' for method parameter type Double",
    )];
    let ungrouped = vec![case("", 400, "it should be format as")];
    vec![
        route_cases(
            "POST",
            instance,
            vec![
                no_service(place),
                invalid_service_name_cases(place),
                port(),
                weight(),
            ],
        ),
        route_cases(
            "PUT",
            instance,
            vec![
                no_service(place),
                invalid_service_name_cases(place),
                port(),
                weight(),
            ],
        ),
        route_cases(
            "DELETE",
            instance,
            vec![no_service(place), invalid_service_name_cases(place), port()],
        ),
        route_cases(
            "PATCH",
            instance,
            vec![
                unweighed,
                no_service(weighed),
                invalid_service_name_cases(weighed),
                weight(),
            ],
        ),
        route_cases("GET", "/v2/ns/instance/statuses/{key}", vec![ungrouped]),
        route_cases(
            "GET",
            instance,
            vec![
                no_service(place),
                invalid_service_name_cases(place),
                port(),
                absent,
            ],
        ),
        route_cases(
            "GET",
            "/v2/ns/instance/list",
            vec![no_service(""), invalid_service_name_cases("")],
        ),
        route_cases(
            "PUT",
            "/v2/ns/instance/beat",
            vec![no_service(place), invalid_service_name_cases(place)],
        ),
        route_cases(
            "PUT",
            "/v2/ns/instance/metadata/batch",
            vec![no_service("metadata=a=b"), batch()],
        ),
        route_cases(
            "DELETE",
            "/v2/ns/instance/metadata/batch",
            vec![no_service("metadata=a=b"), batch()],
        ),
        route_cases(
            "POST",
            service,
            vec![
                no_service(""),
                invalid_service_name_cases(""),
                exists,
                threshold(),
            ],
        ),
        route_cases(
            "PUT",
            service,
            vec![
                no_service(""),
                invalid_service_name_cases(""),
                unknown(400),
                threshold(),
            ],
        ),
        route_cases(
            "DELETE",
            service,
            vec![
                no_service(""),
                invalid_service_name_cases(""),
                unknown(400),
                not_empty,
            ],
        ),
        route_cases(
            "GET",
            service,
            vec![no_service(""), invalid_service_name_cases(""), unknown(400)],
        ),
        route_cases("GET", "/v2/ns/service/list", vec![page]),
        route_cases(
            "GET",
            "/v2/ns/catalog/instances",
            vec![no_service("pageNo=1&pageSize=1"), paged],
        ),
        route_cases("PUT", "/v2/ns/health", vec![no_service(place), healthy()]),
        route_cases(
            "PUT",
            "/v2/ns/health/instance",
            vec![no_service(place), healthy()],
        ),
        route_cases("GET", "/v2/ns/operator/metrics", vec![broken()]),
        route_cases("GET", "/v2/ns/ops/metrics", vec![broken()]),
        route_cases("PUT", "/v2/ns/operator/switches", vec![entry()]),
        route_cases("PUT", "/v2/ns/ops/switches", vec![entry()]),
        route_without_parameters("/v2/ns/operator/switches"),
        route_without_parameters("/v2/ns/ops/switches"),
    ]
}
