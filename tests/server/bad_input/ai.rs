//! Invalid requests to the AI registry.

use super::cases::{InvalidRequestCase, RouteCases, case};
use super::v3::pagination_cases;

/// Builds a test case for a missing parameter.
fn missing_param_case(input: &str, name: &str) -> InvalidRequestCase {
    let text = format!("Required request parameter '{name}' for method parameter type String is not present");
    case(input, 400, text)
}

pub(crate) fn ai_route_cases() -> Vec<RouteCases> {
    let mut rows = Vec::new();
    let mut row = |method, path: &'static str, mut cases: Vec<InvalidRequestCase>| {
        for case in &mut cases {
            // A URL cannot contain raw quotes.
            case.input = case.input.replace('"', "%22").replace(' ', "%20");
        }
        // The web console has the admin routes under its own path prefix.
        let twin = path.replace("/v3/admin/ai/", "/v3/console/ai/");
        if twin != path {
            rows.push(RouteCases {
                method,
                path: twin.leak(),
                reads: false,
                cases: cases.clone(),
            });
        }
        rows.push(RouteCases {
            method,
            path,
            reads: false,
            cases,
        });
    };
    for (method, path, cases) in mcp_routes()
        .into_iter()
        .chain(agent_routes())
        .chain(registry_routes())
    {
        row(method, path, cases);
    }
    for (method, path, cases) in mcp_version_routes().into_iter().chain(endpoint_routes()) {
        row(method, path, cases);
    }
    for (method, path, cases) in prompt_routes().into_iter().chain(skill_routes()) {
        row(method, path, cases);
    }
    rows
}

type Routes = Vec<(&'static str, &'static str, Vec<InvalidRequestCase>)>;

fn invalid_spec_cases(needs_endpoint: bool) -> Vec<InvalidRequestCase> {
    let server = |json: &str| format!("serverSpecification={json}");
    let mut cases = vec![
        missing_param_case("", "serverSpecification"),
        case(server("x"), 400, "serverSpecification is not a JSON object"),
        case(server("[]"), 400, "serverSpecification is not a JSON object"),
        case(
            format!("{}&toolSpecification=[]", server("{}")),
            400,
            "toolSpecification is not a JSON object",
        ),
        case(
            "serverSpecification={}&namespaceId=t@t",
            400,
            "illegal characters",
        ),
    ];
    if needs_endpoint {
        cases.push(missing_param_case(
            r#"serverSpecification={"name":"a","version":"1","protocol":"mcp-sse"}"#,
            "endpointSpecification",
        ));
    }
    cases.push(missing_param_case(
        r#"serverSpecification={"protocol":"stdio","version":"1"}"#,
        "serverSpecification.name",
    ));
    cases.push(missing_param_case(
        r#"serverSpecification={"name":"a","protocol":"stdio"}"#,
        "serverSpecification.versionDetail.version",
    ));
    cases.push(case(
        r#"serverSpecification={"name":"a","protocol":"stdio","version":"1/2"}"#,
        400,
        "invalid version",
    ));
    cases
}

fn mcp_routes() -> Routes {
    let server = || {
        vec![
            missing_param_case("", "mcpName"),
            case("mcpName=a&namespaceId=t@t", 400, "illegal characters"),
        ]
    };
    let unknown = |rest: &str| {
        case(
            format!("mcpName=nosuch{rest}"),
            404,
            "MCP server nosuch not found",
        )
    };
    let with = |mut cases: Vec<InvalidRequestCase>, more: Vec<InvalidRequestCase>| {
        cases.extend(more);
        cases
    };
    let mut list = pagination_cases("");
    list.push(case("search=x", 400, "invalid search : x"));
    vec![
        ("GET", "/v3/admin/ai/mcp", with(server(), vec![unknown("")])),
        ("POST", "/v3/admin/ai/mcp", invalid_spec_cases(true)),
        ("POST", "/v3/admin/ai/mcp/version", invalid_spec_cases(false)),
        ("PUT", "/v3/admin/ai/mcp", invalid_spec_cases(false)),
        ("DELETE", "/v3/admin/ai/mcp", with(server(), vec![unknown("")])),
        ("GET", "/v3/admin/ai/mcp/list", list),
        (
            "GET",
            "/v3/admin/ai/mcp/version",
            with(server(), vec![unknown("")]),
        ),
        (
            "PUT",
            "/v3/admin/ai/mcp/status",
            vec![
                missing_param_case("mcpName=a", "enabled"),
                unknown("&enabled=true"),
            ],
        ),
        (
            "PUT",
            "/v3/admin/ai/mcp/scope",
            vec![
                missing_param_case("mcpName=a", "scope"),
                case("mcpName=a&scope=x", 400, "expected PUBLIC or PRIVATE"),
                unknown("&scope=PUBLIC"),
            ],
        ),
        ("GET", "/v3/client/ai/mcp", with(server(), vec![unknown("")])),
        ("POST", "/v3/client/ai/mcp", invalid_spec_cases(false)),
    ]
}

fn mcp_version_routes() -> Routes {
    let unknown = |rest: &str| {
        vec![
            missing_param_case(rest, "mcpName"),
            case(
                format!("mcpName=nosuch&{rest}"),
                404,
                "MCP server nosuch not found",
            ),
        ]
    };
    let draft = |is_there: bool| {
        let mut cases = vec![
            missing_param_case("mcpName=a", "serverSpecification"),
            case(
                r#"mcpName=a&serverSpecification={"id":"7"}"#,
                400,
                "serverSpecification.id is not allowed here",
            ),
            case(
                r#"mcpName=a&serverSpecification={"name":"b"}"#,
                400,
                "mcpName a does not match the name b in serverSpecification",
            ),
        ];
        if is_there {
            cases.push(case(
                r#"mcpName=nosuch&serverSpecification={"protocol":"stdio"}"#,
                404,
                "MCP server nosuch not found",
            ));
        }
        cases
    };
    vec![
        ("GET", "/v3/admin/ai/mcp/versions", unknown("")),
        ("POST", "/v3/admin/ai/mcp/draft", draft(false)),
        ("PUT", "/v3/admin/ai/mcp/draft", draft(true)),
        ("DELETE", "/v3/admin/ai/mcp/draft", unknown("")),
        ("POST", "/v3/admin/ai/mcp/submit", unknown("")),
        ("POST", "/v3/admin/ai/mcp/publish", unknown("version=1")),
        ("POST", "/v3/admin/ai/mcp/force-publish", unknown("version=1")),
        (
            "POST",
            "/v3/admin/ai/mcp/redraft",
            vec![case(
                "mcpName=a&version=1",
                400,
                "this server does not support reviews",
            )],
        ),
        ("POST", "/v3/admin/ai/mcp/online", unknown("version=1")),
        ("POST", "/v3/admin/ai/mcp/offline", unknown("version=1")),
        ("PUT", "/v3/admin/ai/mcp/labels", {
            let mut cases = unknown("labels={}");
            cases.push(case("mcpName=a&labels=x", 400, "labels must be a JSON object"));
            cases
        }),
    ]
}

/// Invalid requests to the MCP endpoint routes. These routes need a client ID header, which the test cases omit.
fn endpoint_routes() -> Routes {
    let address = || {
        vec![
            missing_param_case("", "mcpName"),
            missing_param_case("mcpName=a", "port"),
            missing_param_case("mcpName=a&port=1", "address"),
            case(
                "mcpName=a&address=a&port=x",
                400,
                "invalid port x: expected a number",
            ),
            case("mcpName=a&address=a&port=1", 400, "X-Nacos-Client-Id"),
        ]
    };
    vec![
        ("POST", "/v3/client/ai/mcp/endpoints", address()),
        ("DELETE", "/v3/client/ai/mcp/endpoints", address()),
        (
            "PUT",
            "/v3/client/ai/mcp/endpoints/heartbeat",
            vec![case("", 400, "X-Nacos-Client-Id")],
        ),
    ]
}

fn agent_routes() -> Routes {
    let card = || {
        vec![
            missing_param_case("", "agentCard"),
            case("agentCard=x", 400, "agentCard is not a JSON object"),
            case("agentCard={}", 400, "agentCard.name"),
            case(r#"agentCard={"name":"a"}"#, 400, "agentCard.version"),
            case(
                r#"agentCard={"name":"a","version":"1"}"#,
                400,
                "agentCard.supportedInterfaces",
            ),
        ]
    };
    let agent = || vec![missing_param_case("", "agentName")];
    let unknown = || {
        vec![
            missing_param_case("", "agentName"),
            case("agentName=nosuch", 404, "agent nosuch not found"),
        ]
    };
    vec![
        ("GET", "/v3/admin/ai/a2a", unknown()),
        ("POST", "/v3/admin/ai/a2a", card()),
        ("PUT", "/v3/admin/ai/a2a", card()),
        ("DELETE", "/v3/admin/ai/a2a", agent()),
        ("POST", "/v3/admin/ai/a2a/latest", agent()),
        ("GET", "/v3/admin/ai/a2a/list", pagination_cases("")),
        ("GET", "/v3/admin/ai/a2a/version/list", unknown()),
    ]
}

/// Requests for a prompt or a skill that does not exist. `rest` has the other parameters.
fn not_found_cases(name: &'static str, noun: &str, rest: &str) -> Vec<InvalidRequestCase> {
    vec![
        missing_param_case(rest, name),
        case(
            format!("{name}=nosuch&{rest}"),
            404,
            format!("{noun} nosuch not found"),
        ),
    ]
}

fn prompt_routes() -> Routes {
    let name = |rest| not_found_cases("promptKey", "prompt", rest);
    let long = format!("promptKey={}", "a".repeat(200));
    let mut draft = vec![
        missing_param_case("", "promptKey"),
        missing_param_case("promptKey=a", "template"),
        case(
            "promptKey=a&template=x&variables=x",
            400,
            "variables must be a JSON array",
        ),
        case(
            "promptKey=a&template=x&targetVersion=1",
            400,
            "not a semantic version",
        ),
    ];
    draft.push(case(long, 400, "promptKey must be 1 to"));
    vec![
        (
            "POST",
            "/v3/admin/ai/prompt",
            vec![
                missing_param_case("", "promptKey"),
                missing_param_case("promptKey=a", "version"),
                missing_param_case("promptKey=a&version=1.0.0", "template"),
            ],
        ),
        (
            "DELETE",
            "/v3/admin/ai/prompt",
            vec![missing_param_case("", "promptKey")],
        ),
        ("GET", "/v3/admin/ai/prompt/list", pagination_cases("")),
        ("GET", "/v3/admin/ai/prompt/versions", name("")),
        ("DELETE", "/v3/admin/ai/prompt/versions", name("keep=1")),
        ("GET", "/v3/admin/ai/prompt/governance", name("")),
        ("GET", "/v3/admin/ai/prompt/metadata", name("")),
        ("GET", "/v3/admin/ai/prompt/detail", name("")),
        ("GET", "/v3/admin/ai/prompt/version", name("")),
        ("GET", "/v3/admin/ai/prompt/version/download", name("")),
        ("POST", "/v3/admin/ai/prompt/draft", draft),
        ("PUT", "/v3/admin/ai/prompt/draft", name("template=x")),
        ("DELETE", "/v3/admin/ai/prompt/draft", name("")),
        ("PUT", "/v3/admin/ai/prompt/description", name("description=x")),
        ("POST", "/v3/admin/ai/prompt/submit", name("")),
        ("POST", "/v3/admin/ai/prompt/publish", name("version=1.0.0")),
        ("POST", "/v3/admin/ai/prompt/force-publish", name("version=1.0.0")),
        ("POST", "/v3/admin/ai/prompt/redraft", name("version=1.0.0")),
        ("POST", "/v3/admin/ai/prompt/online", name("version=1.0.0")),
        ("POST", "/v3/admin/ai/prompt/offline", name("version=1.0.0")),
        ("PUT", "/v3/admin/ai/prompt/labels", name("labels={}")),
        ("PUT", "/v3/admin/ai/prompt/biz-tags", name("bizTags=a")),
        ("GET", "/v3/client/ai/prompt", name("")),
    ]
}

fn skill_routes() -> Routes {
    let name = |rest| not_found_cases("skillName", "skill", rest);
    let no_file = || vec![case("", 400, "the uploaded file is missing")];
    vec![
        ("GET", "/v3/admin/ai/skills", name("")),
        (
            "DELETE",
            "/v3/admin/ai/skills",
            vec![missing_param_case("", "skillName")],
        ),
        (
            "DELETE",
            "/v3/admin/ai/skills/versions",
            vec![
                case(
                    "skillName=a",
                    400,
                    "exactly one of the parameters version and keep",
                ),
                case(
                    "skillName=a&keep=x",
                    400,
                    "exactly one of the parameters version and keep",
                ),
                case(
                    "skillName=a&keep=1&version=1.0.0",
                    400,
                    "exactly one of the parameters version and keep",
                ),
            ],
        ),
        ("GET", "/v3/admin/ai/skills/list", pagination_cases("")),
        ("GET", "/v3/admin/ai/skills/version", name("")),
        ("GET", "/v3/admin/ai/skills/version/download", name("")),
        ("POST", "/v3/admin/ai/skills/upload", no_file()),
        ("POST", "/v3/admin/ai/skills/upload/batch", no_file()),
        (
            "POST",
            "/v3/admin/ai/skills/draft",
            vec![
                missing_param_case("", "skillCard"),
                case("skillCard={}", 400, "no SKILL.md"),
                case("skillName=A+b&basedOnVersion=1.0.0", 400, "lower-case letters"),
            ],
        ),
        (
            "PUT",
            "/v3/admin/ai/skills/draft",
            vec![
                missing_param_case("", "skillName"),
                missing_param_case("skillName=a", "skillCard"),
            ],
        ),
        ("DELETE", "/v3/admin/ai/skills/draft", name("")),
        ("POST", "/v3/admin/ai/skills/submit", name("")),
        ("POST", "/v3/admin/ai/skills/publish", name("version=1.0.0")),
        ("POST", "/v3/admin/ai/skills/force-publish", name("version=1.0.0")),
        ("POST", "/v3/admin/ai/skills/redraft", name("version=1.0.0")),
        ("POST", "/v3/admin/ai/skills/online", name("version=1.0.0")),
        ("POST", "/v3/admin/ai/skills/offline", name("version=1.0.0")),
        ("PUT", "/v3/admin/ai/skills/labels", name("labels={}")),
        ("PUT", "/v3/admin/ai/skills/biz-tags", name("bizTags=a")),
        ("PUT", "/v3/admin/ai/skills/scope", name("scope=PUBLIC")),
        (
            "GET",
            "/v3/client/ai/skills",
            not_found_cases("name", "skill", ""),
        ),
        ("GET", "/v3/client/ai/capabilities", vec![]),
    ]
}

fn registry_routes() -> Routes {
    let limit = || {
        vec![
            case("limit=0", 400, "limit must be"),
            case("limit=x", 400, "limit must be"),
        ]
    };
    let mut pages = limit();
    pages.push(case("cursor=weather", 400, "invalid cursor"));
    let server = || vec![case("", 404, "MCP server {key} not found")];
    let skill = || vec![case("", 400, "illegal characters")];
    vec![
        ("GET", "/v0/servers", pages.clone()),
        ("GET", "/v0/servers/{key}/versions", server()),
        ("GET", "/v0/servers/{key}/versions/{key}", server()),
        ("GET", "/v0.1/servers", pages),
        ("GET", "/v0.1/servers/{key}/versions", server()),
        ("GET", "/v0.1/servers/{key}/versions/{key}", server()),
        (
            "GET",
            "/registry/{key}/.well-known/agent-skills/index.json",
            vec![],
        ),
        ("GET", "/registry/{key}/.well-known/agent-skills/{key}", skill()),
        (
            "GET",
            "/registry/{key}/.well-known/agent-skills/{key}/SKILL.md",
            skill(),
        ),
        ("GET", "/registry/{key}/api/search", skill()),
    ]
}
