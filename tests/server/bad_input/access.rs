//! Invalid requests below `/v1/auth` and `/v3/auth`.

use super::cases::{InvalidRequestCase, RouteCases, case};

/// Builds a test case for a missing parameter, with the error message of the route's API version.
fn missing_param_case(path: &str, input: &str, name: &str, kind: &str) -> InvalidRequestCase {
    if path.starts_with("/v1/") {
        let text = format!(
            "Required request parameter &#39;{name}&#39; for method parameter type {kind} is not present"
        );
        return case(input, 500, text);
    }
    let text = format!("Required request parameter '{name}' for method parameter type {kind} is not present");
    case(input, 400, text)
}

/// Method, path and required parameters.
const ROUTES: &[(&str, &str, &[&str])] = &[
    ("POST", "/v1/auth/login", &["username", "password"]),
    ("POST", "/v1/auth/users/login", &["username", "password"]),
    ("POST", "/v3/auth/user/login", &["username", "password"]),
    ("POST", "/v1/auth", &["username", "password"]),
    ("POST", "/v1/auth/users", &["username", "password"]),
    ("POST", "/v3/auth/user", &["username", "password"]),
    ("PUT", "/v1/auth", &["username", "newPassword"]),
    ("PUT", "/v1/auth/users", &["username", "newPassword"]),
    ("PUT", "/v3/auth/user", &["username", "newPassword"]),
    ("DELETE", "/v1/auth", &["username"]),
    ("DELETE", "/v1/auth/users", &["username"]),
    ("DELETE", "/v3/auth/user", &["username"]),
    ("GET", "/v1/auth/search", &["username"]),
    ("GET", "/v1/auth/users/search", &["username"]),
    ("GET", "/v3/auth/user/search", &["username"]),
    ("POST", "/v1/auth/roles", &["role", "username"]),
    ("POST", "/v3/auth/role", &["role", "username"]),
    ("DELETE", "/v1/auth/roles", &["role"]),
    ("DELETE", "/v3/auth/role", &["role"]),
    ("GET", "/v1/auth/roles/search", &["role"]),
    ("GET", "/v3/auth/role/search", &["role"]),
    ("POST", "/v1/auth/permissions", &["role", "resource", "action"]),
    ("POST", "/v3/auth/permission", &["role", "resource", "action"]),
    ("DELETE", "/v1/auth/permissions", &["role", "resource", "action"]),
    ("DELETE", "/v3/auth/permission", &["role", "resource", "action"]),
    ("GET", "/v3/auth/permission", &["role", "resource", "action"]),
];

/// List routes, which require pagination parameters.
const LIST_ROUTES: &[&str] = &[
    "/v1/auth",
    "/v1/auth/users",
    "/v1/auth/roles",
    "/v1/auth/permissions",
    "/v3/auth/user/list",
    "/v3/auth/role/list",
    "/v3/auth/permission/list",
    "/v3/console/rnacos/access/users",
];

pub(crate) fn access_route_cases() -> Vec<RouteCases> {
    let no_provider = || case("code=x&state=x", 404, "no identity provider is configured");
    let no_number = |input| case(input, 500, "\"code\":30000");
    let mut rows = vec![
        RouteCases {
            method: "GET",
            path: "/v3/console/rnacos/audit",
            reads: true,
            cases: vec![
                no_number("below=x"),
                no_number("pageSize=-1"),
                no_number("fromMs=today"),
            ],
        },
        RouteCases {
            method: "GET",
            path: "/v3/console/rnacos/audit/export",
            reads: true,
            cases: vec![no_number("toMs=1.5")],
        },
    ];
    let additions = [
        (
            "PUT",
            "/v3/console/rnacos/access/required",
            vec![
                missing_param_case("/v3/", "", "required", "String"),
                no_number("required=maybe"),
            ],
        ),
        (
            "POST",
            "/v3/console/rnacos/access/tokens",
            vec![
                missing_param_case("/v3/", "role=x", "name", "String"),
                missing_param_case("/v3/", "name=x", "role", "String"),
                no_number("name=x&role=x&days=soon"),
                case("name=x&role=x&days=0", 400, "1 to 3650 days"),
            ],
        ),
        (
            "DELETE",
            "/v3/console/rnacos/access/tokens",
            vec![missing_param_case("/v3/", "", "name", "String")],
        ),
        (
            "GET",
            "/v3/console/rnacos/access/effective",
            vec![
                missing_param_case("/v3/", "", "username", "String"),
                case("username=x&type=y", 400, "expected config, naming, ai or lock"),
            ],
        ),
        (
            "POST",
            "/v3/console/rnacos/access/administrators",
            vec![
                missing_param_case("/v3/", "", "username", "String"),
                case("username=x", 400, "not found"),
            ],
        ),
        (
            "PUT",
            "/v3/console/rnacos/access/users/lock",
            vec![
                missing_param_case("/v3/", "locked=true", "username", "String"),
                missing_param_case("/v3/", "username=x", "locked", "String"),
                no_number("username=x&locked=perhaps"),
                case("username=x&locked=true", 400, "user not found"),
            ],
        ),
        (
            "PUT",
            "/v3/console/rnacos/access/users/link",
            vec![
                missing_param_case("/v3/", "source=ldap&id=1", "username", "String"),
                missing_param_case("/v3/", "username=x&id=1", "source", "String"),
                missing_param_case("/v3/", "username=x&source=ldap", "id", "String"),
                case("username=x&source=ldap&id=1", 400, "user not found"),
                case("username=x&source=%09&id=1", 400, "contain no control characters"),
            ],
        ),
        ("GET", "/v3/console/rnacos/access/users/strangers", Vec::new()),
        ("GET", "/v3/auth/oidc/login", vec![no_provider()]),
        ("GET", "/v3/auth/oidc/callback", vec![no_provider()]),
        ("GET", "/v3/auth/oidc/logout", vec![no_provider()]),
        ("GET", "/rnacos/p/login", vec![no_provider()]),
        ("GET", "/v3/console/rnacos/access/required", Vec::new()),
        ("GET", "/v3/console/rnacos/access/tokens", Vec::new()),
        ("GET", "/v3/console/rnacos/access/whoami", Vec::new()),
    ];
    rows.extend(additions.into_iter().map(|(method, path, cases)| RouteCases {
        method,
        path,
        reads: false,
        cases,
    }));
    for (method, path, names) in ROUTES {
        let mut cases = Vec::new();
        for name in *names {
            let others = names.iter().filter(|other| *other != name);
            let input: Vec<_> = others.map(|other| format!("{other}=x")).collect();
            cases.push(missing_param_case(path, &input.join("&"), name, "String"));
        }
        if *method == "POST" && names.contains(&"action") {
            cases.push(case("role=x&resource=*:*:*&action=x", 400, "expected r, w or rw"));
            cases.push(case("role=x&resource=*:*:*&action=r", 400, "role x not found!"));
        }
        if *method == "POST" && names == &["username", "password"] && !path.ends_with("login") {
            cases.push(case(
                "username=new&password=short",
                400,
                "shorter than 8 characters",
            ));
            cases.push(case(
                "username=%00&password=long-enough",
                400,
                "contain no control characters",
            ));
        }
        rows.push(RouteCases {
            method,
            path,
            reads: true,
            cases,
        });
    }
    for path in LIST_ROUTES {
        rows.push(RouteCases {
            method: "GET",
            path,
            reads: true,
            cases: vec![
                missing_param_case(path, "search=blur&pageSize=1", "pageNo", "int"),
                missing_param_case(path, "search=blur&pageNo=1", "pageSize", "int"),
            ],
        });
    }
    for path in ["/v1/auth/admin", "/v1/auth/users/admin", "/v3/auth/user/admin"] {
        rows.push(RouteCases {
            method: "POST",
            path,
            reads: true,
            cases: vec![
                case(
                    "password=long-enough",
                    400,
                    "the setup code (parameter setupCode) is missing or wrong",
                ),
                case(
                    "setupCode=x",
                    400,
                    "the setup code (parameter setupCode) is missing or wrong",
                ),
            ],
        });
    }
    rows
}
