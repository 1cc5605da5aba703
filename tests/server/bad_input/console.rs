//! Invalid requests to the routes of the web console.

use super::cases::{InvalidRequestCase, RouteCases, case, string_of_length};
use super::v3::{
    invalid_config_name_cases, invalid_service_name_cases, missing_field_case, pagination_cases,
    unparsable_value_case,
};

/// Builds a test case for a missing parameter.
fn missing_param_case(name: &str) -> InvalidRequestCase {
    case(
        "",
        400,
        format!("Required request parameter '{name}' for method parameter type String is not present"),
    )
}

pub(crate) fn console_route_cases() -> Vec<RouteCases> {
    let mut rows = secret_route_cases();
    let mut row = |method, path, cases| {
        rows.push(RouteCases {
            method,
            path,
            reads: false,
            cases,
        });
    };
    let mut search = pagination_cases("");
    search.push(case("order=size", 400, "expected changed or name"));
    row("GET", "/v3/console/rnacos/configs", search);
    row("GET", "/v3/console/rnacos/services", pagination_cases(""));
    row(
        "GET",
        "/v3/console/rnacos/services/inherited",
        pagination_cases(""),
    );
    row(
        "DELETE",
        "/v3/console/rnacos/services/lost",
        invalid_service_name_cases(""),
    );
    row("DELETE", "/v3/console/rnacos/services/kept", Vec::new());
    let trims = vec![
        missing_param_case("beforeMs"),
        unparsable_value_case("beforeMs=yesterday", "long"),
        unparsable_value_case("beforeMs=0&dryRun=perhaps", "boolean"),
    ];
    row("DELETE", "/v3/console/rnacos/configs/history", trims);
    row("GET", "/v3/console/rnacos/limits", Vec::new());
    let limits = vec![
        case("requests=1", 400, "requires an address or a user"),
        case("address=shop&requests=1", 400, "an IP address or a CIDR range"),
        case("address=10.0.0.1", 400, "requires a maximum number of requests"),
        case(
            "user=shop&connections=1",
            400,
            "per-user connection limits are not supported",
        ),
        case(
            format!("user={}&writes=1", string_of_length(257)),
            400,
            "invalid username",
        ),
        case("user=shop&writes=1&seconds=0", 400, "at least 1 second"),
        case("user=shop&writes=-1", 400, "writes must be an integer"),
    ];
    row("POST", "/v3/console/rnacos/limits", limits);
    let numbers = vec![
        missing_param_case("number"),
        case("number=7", 404, "limit 7 not found"),
    ];
    row("DELETE", "/v3/console/rnacos/limits", numbers);
    row(
        "GET",
        "/v3/console/rnacos/machines",
        vec![
            missing_param_case("address"),
            unparsable_value_case("address=10.0.0.7&exact=perhaps", "boolean"),
            unparsable_value_case("out=perhaps", "boolean"),
        ],
    );
    row("GET", "/v3/console/rnacos/configs/deleted", pagination_cases(""));
    let mut stages = pagination_cases("namespaces=public,dev");
    stages.extend([
        missing_param_case("namespaces"),
        case(
            "namespaces=a,b,c,d,e,f,g,h,i,j,k,l,m",
            400,
            "at most 12 namespaces",
        ),
        case(
            "namespaces=public&state=x",
            400,
            "expected same, differs, missing, inherited, unequal or unknown",
        ),
        unparsable_value_case("namespaces=public&withText=perhaps", "boolean"),
    ]);
    row("GET", "/v3/console/rnacos/configs/stages", stages);
    row(
        "GET",
        "/v3/console/rnacos/services/lost",
        vec![unparsable_value_case("fromMs=x", "long")],
    );
    row(
        "GET",
        "/v3/console/rnacos/services/neighbours",
        invalid_service_name_cases(""),
    );
    row(
        "GET",
        "/v3/console/rnacos/services/dns",
        invalid_service_name_cases(""),
    );
    let notes = vec![
        missing_param_case("services"),
        case("services=x", 400, "services must be a JSON array"),
    ];
    row("GET", "/v3/console/rnacos/services/notes", notes);
    row(
        "PUT",
        "/v3/console/rnacos/configs/listeners",
        invalid_config_name_cases(""),
    );
    row(
        "POST",
        "/v3/console/rnacos/import",
        vec![
            case("", 400, "the request body must be a JSON array of items"),
            case("policy=ABORT", 400, "expected SKIP or OVERWRITE"),
            unparsable_value_case("dryRun=perhaps", "boolean"),
            case("confirmedKeys=host", 400, "confirmedKeys must be a JSON array"),
        ],
    );
    row(
        "GET",
        "/v3/console/rnacos/import/inventory",
        vec![missing_param_case("source")],
    );
    let job = "/v3/console/rnacos/import/job";
    row("GET", job, vec![]);
    row("DELETE", job, vec![]);
    row(
        "POST",
        job,
        vec![
            missing_param_case("from"),
            case("from=consul", 400, "`nacos` or `r-nacos`"),
            case("from=nacos", 400, "Required request parameter 'url'"),
            case("from=r-nacos", 400, "Required request parameter 'url'"),
            case("from=nacos&url=ftp://127.0.0.1", 400, "is not a URL such as"),
            case(
                format!("from=nacos&url={}", string_of_length(501)),
                400,
                "the URL is longer than 500 bytes",
            ),
            case(
                "from=nacos&url=http://127.0.0.1:1&policy=ABORT",
                400,
                "expected SKIP or OVERWRITE",
            ),
            unparsable_value_case("from=nacos&url=http://127.0.0.1:1&users=perhaps", "boolean"),
        ],
    );
    let follow = "/v3/console/rnacos/follow";
    row("GET", follow, vec![]);
    row(
        "POST",
        follow,
        vec![
            missing_param_case("url"),
            case("url=http://127.0.0.1:1&configs=both", 400, "`theirs` or `ours`"),
            case(
                "url=http://127.0.0.1:1&readOnly=true",
                400,
                "specify the namespaces",
            ),
        ],
    );
    row(
        "PUT",
        follow,
        vec![
            missing_param_case("action"),
            case("action=run", 400, "`pause`, `resume`"),
        ],
    );
    row(
        "DELETE",
        follow,
        vec![unparsable_value_case("force=perhaps", "boolean")],
    );
    row("GET", "/v3/console/rnacos/follow/remaining", vec![]);
    row("GET", "/v3/console/rnacos/follow/site", vec![]);
    row(
        "POST",
        "/v3/console/rnacos/follow/plan",
        vec![missing_param_case("url")],
    );
    let (registry, undecided) = (
        "/v3/console/rnacos/follow/registry",
        "/v3/console/rnacos/follow/undecided",
    );
    for method in ["GET", "PUT"] {
        row(
            method,
            registry,
            vec![
                case("source=a&resembles=x", 400, "invalid registry ID"),
                case("source=a&sameAs=b", 400, "has no sync base"),
            ],
        );
    }
    row(
        "POST",
        registry,
        vec![case("source=a", 400, "invalid update of a sync base")],
    );
    row("GET", undecided, vec![]);
    row(
        "GET",
        "/v3/console/rnacos/follow/versions",
        vec![case("", 400, "item")],
    );
    row(
        "PUT",
        undecided,
        vec![
            case("keep=both&all=true", 400, "`ours` or `theirs`"),
            case("keep=ours", 400, "item"),
        ],
    );
    row("GET", "/v3/console/rnacos/follow/base", vec![]);
    let right = "dataId=kept&groupName=g";
    let mut reach = invalid_config_name_cases("");
    reach.extend([
        case(right, 400, "Required request parameter 'grayType'"),
        case(
            format!("{right}&grayType=tag"),
            400,
            "Required request parameter 'grayRuleExp'",
        ),
        case(
            format!("{right}&grayType=moon&grayRuleExp=x"),
            400,
            "unknown type",
        ),
    ]);
    row(
        "GET",
        "/v3/admin/cs/config/listener/clients",
        invalid_config_name_cases(""),
    );
    let permissions = vec![
        missing_param_case("configs"),
        case("configs=x", 400, "configs must be a JSON array"),
        case("configs=[]&namespaceId=t@t", 400, "illegal characters"),
    ];
    row("POST", "/v3/admin/cs/config/rights", permissions);
    row(
        "GET",
        "/v3/console/rnacos/configs/listeners",
        invalid_config_name_cases(""),
    );
    row("GET", "/v3/console/rnacos/configs/reach", reach);
    for [list, plan] in [
        ["/v3/admin/rnacos/gray", "/v3/admin/rnacos/gray/plan"],
        ["/v3/console/rnacos/gray", "/v3/console/rnacos/gray/plan"],
    ] {
        row("GET", list, vec![]);
        let mut cases = invalid_config_name_cases("");
        cases.push(case(
            format!("{right}&grayName=a&percent=101"),
            400,
            "between 1 and 100",
        ));
        row("GET", plan, cases);
    }
    row(
        "GET",
        "/v3/console/rnacos/configs/rights",
        invalid_config_name_cases(""),
    );
    let instances = vec![
        missing_param_case("enabled"),
        unparsable_value_case("enabled=perhaps", "boolean"),
        case("enabled=false", 400, "Required request parameter 'instances'"),
        case("enabled=false&instances=x", 400, "instances must be a JSON array"),
        unparsable_value_case("enabled=false&instances=[]&seconds=soon", "long"),
        case(
            "enabled=false&instances=[]&seconds=0",
            400,
            "only valid when taking instances offline",
        ),
        case(
            "enabled=true&instances=[]&seconds=9",
            400,
            "only valid when taking instances offline",
        ),
    ];
    row("PUT", "/v3/console/rnacos/instances", instances);
    row(
        "PUT",
        "/v3/admin/cs/config/metadata",
        invalid_config_name_cases(""),
    );
    let node = || {
        vec![
            missing_param_case("node"),
            unparsable_value_case("node=one", "long"),
        ]
    };
    row("DELETE", "/v3/console/rnacos/members", node());
    row("POST", "/v3/console/rnacos/leader", node());
    let mut entries = pagination_cases("");
    entries.push(case("kind=config", 400, "expected mcpServer, agent"));
    row("GET", "/v3/console/rnacos/ai", entries);
    for path in [
        "/v3/console/rnacos/activity",
        "/v3/console/rnacos/activity/export",
    ] {
        let filters = vec![
            case("kind=moon", 400, "unknown resource kind"),
            unparsable_value_case("release=x", "long"),
            unparsable_value_case("emergency=perhaps", "boolean"),
        ];
        row("GET", path, filters);
    }
    row("GET", "/v3/console/rnacos/namespaces", vec![]);
    let settings = vec![
        missing_param_case("colour, allow or forbid"),
        case("namespaceId=t@t&colour=red", 400, "illegal characters"),
        case("namespaceId=nosuch&colour=red", 404, "not exist"),
        case("colour=pink", 400, "expected red, orange"),
        case("allow=%5B%22a,b%22%5D", 400, "is a list"),
        case("allow=x", 400, "allow must be a JSON array"),
        case("allow=%5B%22%22%5D", 400, "config key must be 1 to"),
    ];
    row("PUT", "/v3/console/rnacos/namespaces", settings);
    let link_cases = || {
        vec![
            missing_param_case("namespaceId"),
            case("namespaceId=t@t&parent=public", 400, "illegal characters"),
            case("namespaceId=a&parent=t@t", 400, "illegal characters"),
            unparsable_value_case("namespaceId=a&parent=public&services=perhaps", "boolean"),
            case(
                "namespaceId=a&parent=public&propose=true",
                400,
                "cannot be proposed",
            ),
        ]
    };
    row("PUT", "/v3/console/rnacos/namespaces/parent", link_cases());
    row("POST", "/v3/console/rnacos/namespaces/children", link_cases());
    let unlink_cases = vec![
        missing_param_case("namespaceId"),
        case("namespaceId=nosuch", 404, "not exist"),
        unparsable_value_case("namespaceId=a&copy=perhaps", "boolean"),
    ];
    row("DELETE", "/v3/console/rnacos/namespaces/parent", unlink_cases);
    row(
        "GET",
        "/v3/console/rnacos/configs/inherited",
        pagination_cases(""),
    );
    row(
        "GET",
        "/v3/console/rnacos/configs/inheritance",
        invalid_config_name_cases(""),
    );
    let syntax = "/v3/console/rnacos/syntax";
    let illegal = || case("namespaceId=t@t&mode=off", 400, "illegal characters");
    row("GET", syntax, vec![illegal()]);
    row("GET", "/v3/console/rnacos/namespaces/holdings", vec![illegal()]);
    let modes = vec![
        illegal(),
        missing_param_case("mode"),
        case("mode=x", 400, "expected off, warn or refuse"),
        case("mode=off&patterns=x", 400, "patterns must be a JSON array"),
        case(
            "mode=off&patterns=%5B%7B%22dataId%22:%22a,b%22,%22mode%22:%22warn%22%7D%5D",
            400,
            "can match no config",
        ),
        case("namespaceId=nosuch&mode=off", 404, "not exist"),
    ];
    row("PUT", syntax, modes);
    row(
        "GET",
        "/v3/admin/rnacos/pushes/revisions",
        vec![case("namespaceId=t@t", 400, "illegal characters")],
    );
    for path in [
        "/v3/admin/rnacos/pushes/conflicts",
        "/v3/admin/rnacos/pushes/adoptions",
    ] {
        row("POST", path, vec![case("", 400, "not a valid JSON object")]);
    }
    for rollback in [
        "/v3/admin/rnacos/releases/rollback",
        "/v3/console/rnacos/releases/rollback",
    ] {
        let cases = vec![
            case("dataId=a", 400, "groupName"),
            case("groupName=g&dataId=a&changedAtMs=x", 400, "changedAtMs"),
        ];
        row("GET", rollback, cases);
    }
    for promotion in [
        "/v3/admin/rnacos/configs/promotion",
        "/v3/console/rnacos/configs/promotion",
    ] {
        let cases = vec![case("", 400, "the request body must be a JSON promotion request")];
        row("POST", promotion, cases);
    }
    let cases = vec![case("", 400, "the request body must be a JSON restore request")];
    row("POST", "/v3/admin/rnacos/configs/restore", cases);
    for releases in ["/v3/admin/rnacos/releases", "/v3/console/rnacos/releases"] {
        row(
            "POST",
            releases,
            vec![case(
                "",
                400,
                "the request body must be a JSON object with a `changes` field",
            )],
        );
    }
    let proposals = "/v3/console/rnacos/proposals";
    row("GET", proposals, vec![]);
    row(
        "POST",
        proposals,
        vec![case(
            "",
            400,
            "the request body must be a JSON object with a `changes` field",
        )],
    );
    let decide = vec![
        missing_param_case("id"),
        unparsable_value_case("id=one&action=withdraw", "long"),
        case("id=7", 400, "Required request parameter 'action'"),
        case("id=7&action=x", 400, "expected approve, reject"),
        case(
            "id=7&action=approve",
            400,
            "Required request parameter 'revision'",
        ),
        case("id=7&action=withdraw", 404, "proposal not found"),
    ];
    row("PUT", proposals, decide);
    let texts = vec![missing_param_case("id"), case("id=7", 404, "proposal not found")];
    row("GET", "/v3/console/rnacos/proposals/texts", texts);
    let illegal = || case("namespaceId=t@t&rules=[]", 400, "illegal characters");
    row("GET", "/v3/console/rnacos/approvals", vec![illegal()]);
    let rules = vec![
        illegal(),
        missing_param_case("rules"),
        case(
            "rules=%5B%7B%22dataId%22:%22a,b%22%7D%5D",
            400,
            "can match no config",
        ),
        case(
            "rules=%5B%7B%22groupName%22:%22a%20b%22%7D%5D",
            400,
            "can match no config",
        ),
        case("rules=x", 400, "rules must be a JSON array"),
    ];
    row("PUT", "/v3/console/rnacos/approvals", rules);
    let hooks = "/v3/console/rnacos/webhooks";
    let number = || {
        vec![
            missing_param_case("number"),
            unparsable_value_case("number=one", "int"),
            case("number=7", 404, "webhook 7 not found"),
        ]
    };
    row("GET", hooks, vec![]);
    let new = vec![
        missing_param_case("url"),
        case("url=ftp%3A%2F%2Fa", 400, "must start with http:// or https://"),
        case("url=http%3A%2F%2Fa&secret=x", 400, "24 to 64 bytes in base64"),
        case("url=http%3A%2F%2Fa&form=x", 400, "expected plain, dingtalk"),
        case("url=http%3A%2F%2Fa&language=x", 400, "expected en or zh"),
        case(
            "url=http%3A%2F%2Fa&filter=%7B%22dataId%22:%22a,b%22%7D",
            400,
            "is a list",
        ),
        case("url=http%3A%2F%2Fa&filter=x", 400, "filter must be a JSON object"),
        unparsable_value_case("url=http%3A%2F%2Fa&on=perhaps", "boolean"),
    ];
    row("POST", hooks, new);
    row("PUT", hooks, number());
    row("DELETE", hooks, number());
    row("POST", "/v3/console/rnacos/webhooks/resume", number());
    row("POST", "/v3/console/rnacos/webhooks/test", number());
    row("GET", "/v3/console/rnacos/webhooks/deliveries", number());
    let range = case("range=year", 400, "expected hour or day");
    row("GET", "/v3/console/rnacos/trends", vec![range]);
    let active = unparsable_value_case("active=perhaps", "boolean");
    row("GET", "/v3/console/rnacos/session", vec![active]);
    for path in ["/v3/admin/cs/config/gray", "/v3/console/cs/config/gray"] {
        let right = "dataId=kept&groupName=g";
        row("GET", path, invalid_config_name_cases(""));
        row(
            "DELETE",
            path,
            vec![missing_field_case(right, "grayName", "String")],
        );
        let publish = vec![
            missing_field_case(right, "grayName", "String"),
            missing_field_case(&format!("{right}&grayName=a"), "grayRuleExp", "String"),
            missing_field_case(
                &format!("{right}&grayName=a&grayRuleExp=a=b"),
                "content",
                "String",
            ),
            unparsable_value_case(
                &format!("{right}&grayName=a&grayRuleExp=a=b&content=x&grayPriority=high"),
                "int",
            ),
            case(
                format!("{right}&grayName=a&grayType=beta&grayRuleExp=10.0.0.1,10.0.0.256&content=x"),
                400,
                "'10.0.0.256' is not an IP address",
            ),
        ];
        row("POST", path, publish);
    }
    for (method, path) in [
        ("GET", "/v3/console/rnacos/members"),
        ("GET", "/v3/console/rnacos/clients"),
        ("GET", "/v3/console/rnacos/clients/busiest"),
        ("GET", "/v3/console/rnacos/clients/processes"),
        ("DELETE", "/v3/console/rnacos/session"),
        ("GET", "/rnacos"),
        ("GET", "/v3/console/rnacos/backup"),
        ("GET", "/v3/admin/core/ops/readiness"),
        ("GET", "/v3/admin/core/plugin/list"),
        ("GET", "/v3/console/rnacos/backups"),
    ] {
        row(method, path, Vec::new());
    }
    for path in ["/assets/{key}", "/rnacos/assets/{key}"] {
        row(
            "GET",
            path,
            vec![case("", 404, "console file assets/{key} not found")],
        );
    }
    for (path, status, text) in [
        ("/v1/console/server/announcement", 400, "Invalid filename"),
        ("/v3/console/server/announcement", 200, "Unsupported language"),
    ] {
        row("GET", path, vec![case("language=../x", status, text)]);
    }
    let wrong = case("token=x", 500, "RNACOS_BACKUP_TOKEN");
    row("GET", "/rnacos/backup", vec![wrong]);
    rows
}

fn secret_route_cases() -> Vec<RouteCases> {
    let illegal = || case("namespaceId=t@t&name=a", 400, "illegal characters");
    let named = || {
        vec![
            illegal(),
            case("", 400, "name"),
            case("name=nosuch", 404, "secret nosuch does not exist"),
        ]
    };
    let mut rows = vec![
        ("GET", "/v3/admin/rnacos/secrets/ciphertext", named()),
        (
            "POST",
            "/v3/admin/rnacos/secrets/export",
            invalid_config_name_cases(""),
        ),
    ];
    for path in ["/v3/admin/rnacos/secrets", "/v3/console/rnacos/secrets"] {
        let mut removals = named();
        removals.push(case("name=a%20b", 400, "invalid secret name"));
        removals.push(case("name=a&propose=true", 400, "cannot be proposed"));
        rows.push(("DELETE", path, removals));
        rows.push(("GET", path, vec![illegal()]));
        rows.push((
            "POST",
            path,
            vec![case("name=a&value=b", 400, "must be a JSON object")],
        ));
    }
    let to_route = |(method, path, cases)| RouteCases {
        method,
        path,
        reads: false,
        cases,
    };
    rows.into_iter().map(to_route).collect()
}
