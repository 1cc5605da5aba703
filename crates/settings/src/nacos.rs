//! Variables of the Nacos container images (nacos-group/nacos-docker), which remain in Compose files when only the
//! image is changed. Outside the Nacos-compatible mode (`compat`), this server reports what to use instead.
//! Variables that enable
//! authentication prevent a node from bootstrapping a cluster, because the new cluster would be unprotected.
//!
//! Client variables (`NACOS_SERVER_ADDR`, `NACOS_USERNAME`) are legitimate in a server's environment, and
//! variables without a meaning here (`JVM_XMS`, `PREFER_HOST_MODE`) are harmless. Neither kind produces a
//! warning.

pub(super) mod compat;
mod properties;

use super::Sources;
use super::value_parsers::{self, is_false, is_true};
use crate::definitions::RNACOS_NACOS_COMPAT;

/// How a Nacos variable is handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NacosVariableHandling {
    /// A warning is logged.
    Warned,
    /// Like [`NacosVariableHandling::Warned`], and the node does not bootstrap a cluster.
    Refused,
}

/// A variable of the Nacos images.
#[derive(Clone, Copy, Debug)]
struct NacosVariable {
    /// Name of the variable, and its aliases.
    names: &'static [&'static str],
    /// Returns whether a value requests behaviour that this server does not have by default.
    needs_warning: fn(&str) -> bool,
    /// Equivalent settings of this server. If one of them is set, there is no warning.
    replacements: &'static [&'static str],
    effect: NacosVariableHandling,
    /// Advice for the operator.
    advice: &'static str,
}

/// The effects of the Nacos variables found in a node's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct NacosVariableReport {
    /// One warning for each variable that has no effect.
    pub(super) warnings: Vec<String>,
    /// The warnings that prevent a node from bootstrapping a cluster, with the variables that they refer to.
    pub(super) refusals: Vec<(String, String)>,
}

impl NacosVariableReport {
    /// Why a node with these variables must not bootstrap a cluster. `None` if it may.
    pub(super) fn bootstrap_refusal_reason(&self) -> Option<String> {
        if self.refusals.is_empty() {
            return None;
        }
        let (sentences, names): (Vec<_>, Vec<_>) = self.refusals.iter().cloned().unzip();
        Some(format!(
            "{}. If you do not want that, remove {} instead",
            sentences.join("; "),
            names.join(" and ")
        ))
    }
}

const DATABASE_ADVICE: &str = "this server stores all data in its data directory and does not use an external database. To import the \
     data, run `rnacos import mysql URL` (docs/guides/migrate-from-nacos.md)";
const IDENTITY_ADVICE: &str = "rnacos nodes do not need a server identity header to authenticate each other. For scripts, set \
     RNACOS_SERVER_IDENTITY_KEY and RNACOS_SERVER_IDENTITY_VALUE";

const NACOS_ENV_VARIABLES: &[NacosVariable] = &[
    NacosVariable {
        names: &["NACOS_AUTH_ENABLE", "NACOS_CORE_AUTH_ENABLED"],
        needs_warning: is_true,
        replacements: &["RNACOS_ENABLE_OPEN_API_AUTH"],
        effect: NacosVariableHandling::Refused,
        advice: "set RNACOS_ENABLE_OPEN_API_AUTH=true to require client authentication, and RNACOS_INIT_ADMIN_PASSWORD \
             to create the first administrator",
    },
    NacosVariable {
        names: &["NACOS_AUTH_ADMIN_ENABLE", "NACOS_CORE_AUTH_ADMIN_ENABLED"],
        needs_warning: is_true,
        replacements: &["RNACOS_ENABLE_ADMIN_AUTH", "RNACOS_INIT_ADMIN_PASSWORD"],
        effect: NacosVariableHandling::Refused,
        advice: "set RNACOS_ENABLE_ADMIN_AUTH=true to require authentication for the admin API, and \
             RNACOS_INIT_ADMIN_PASSWORD to create the first administrator",
    },
    NacosVariable {
        names: &["NACOS_AUTH_CONSOLE_ENABLE", "NACOS_CORE_AUTH_CONSOLE_ENABLED"],
        needs_warning: is_false,
        replacements: &["RNACOS_ENABLE_CONSOLE_AUTH"],
        effect: NacosVariableHandling::Warned,
        advice: "the console requires a login. RNACOS_ENABLE_CONSOLE_AUTH=false disables the login if RNACOS_SDK_HOST is \
             a loopback address",
    },
    NacosVariable {
        names: &["NACOS_AUTH_TOKEN"],
        needs_warning: is_set,
        replacements: &["RNACOS_TOKEN_SECRET_KEY"],
        effect: NacosVariableHandling::Warned,
        advice: "the cluster generates a secret for login tokens automatically. To use your own, set \
             RNACOS_TOKEN_SECRET_KEY",
    },
    NacosVariable {
        names: &["NACOS_AUTH_TOKEN_EXPIRE_SECONDS"],
        needs_warning: |text| text != "18000",
        replacements: &["RNACOS_API_LOGIN_TIMEOUT"],
        effect: NacosVariableHandling::Warned,
        advice: "set RNACOS_API_LOGIN_TIMEOUT",
    },
    NacosVariable {
        names: &["NACOS_AUTH_IDENTITY_KEY"],
        needs_warning: is_set,
        replacements: &["RNACOS_SERVER_IDENTITY_KEY"],
        effect: NacosVariableHandling::Warned,
        advice: IDENTITY_ADVICE,
    },
    NacosVariable {
        names: &["NACOS_AUTH_IDENTITY_VALUE"],
        needs_warning: is_set,
        replacements: &["RNACOS_SERVER_IDENTITY_VALUE"],
        effect: NacosVariableHandling::Warned,
        advice: IDENTITY_ADVICE,
    },
    NacosVariable {
        names: &["NACOS_AUTH_SYSTEM_TYPE"],
        needs_warning: |text| !text.eq_ignore_ascii_case("nacos"),
        replacements: &["RNACOS_LDAP_URL", "RNACOS_OIDC_ISSUER"],
        effect: NacosVariableHandling::Warned,
        advice: "users log in with local accounts, or with SSO and LDAP accounts as described in docs/guides/sso.md and docs/guides/ldap.md",
    },
    NacosVariable {
        names: &["NACOS_CORE_AUTH_LDAP_URL", "NACOS_PLUGIN_AUTH_LDAP_URL"],
        needs_warning: is_set,
        replacements: &["RNACOS_LDAP_URL"],
        effect: NacosVariableHandling::Warned,
        advice: "set RNACOS_LDAP_URL. docs/guides/ldap.md lists the replacement for each LDAP setting",
    },
    NacosVariable {
        names: &[
            "NACOS_PLUGIN_AUTH_OIDC_ISSUER_URI",
            "NACOS_CORE_AUTH_PLUGIN_OIDC_ISSUER_URI",
        ],
        needs_warning: is_set,
        replacements: &["RNACOS_OIDC_ISSUER"],
        effect: NacosVariableHandling::Warned,
        advice: "set RNACOS_OIDC_ISSUER. docs/guides/sso.md lists the replacement for each OIDC setting",
    },
    NacosVariable {
        names: &["NACOS_SERVERS"],
        needs_warning: has_multiple_entries,
        replacements: &[
            "RNACOS_RAFT_MEMBERS",
            "RNACOS_RAFT_JOIN_ADDR",
            "RNACOS_RAFT_AUTO_INIT",
        ],
        effect: NacosVariableHandling::Refused,
        advice: "set RNACOS_RAFT_MEMBERS to the gRPC addresses of all nodes",
    },
    NacosVariable {
        names: &["MEMBER_LIST"],
        needs_warning: has_multiple_entries,
        replacements: &[
            "RNACOS_RAFT_MEMBERS",
            "RNACOS_RAFT_JOIN_ADDR",
            "RNACOS_RAFT_AUTO_INIT",
        ],
        effect: NacosVariableHandling::Warned,
        advice: "if this variable lists the nodes of this cluster, set RNACOS_RAFT_MEMBERS to the gRPC addresses of \
            all nodes",
    },
    NacosVariable {
        names: &["NACOS_SERVER_IP"],
        needs_warning: is_set,
        replacements: &["RNACOS_RAFT_NODE_ADDR", "RNACOS_SDK_HOST"],
        effect: NacosVariableHandling::Warned,
        advice: "in a cluster, set RNACOS_RAFT_NODE_ADDR",
    },
    NacosVariable {
        names: &["NACOS_APPLICATION_PORT"],
        needs_warning: |text| text != "8848",
        replacements: &["RNACOS_HTTP_PORT"],
        effect: NacosVariableHandling::Warned,
        advice: "set RNACOS_HTTP_PORT",
    },
    NacosVariable {
        names: &[
            "SERVER_SERVLET_CONTEXTPATH",
            "SERVER_SERVLET_CONTEXT_PATH",
            "NACOS_SERVER_CONTEXTPATH",
            "NACOS_CONSOLE_CONTEXTPATH",
        ],
        needs_warning: |text| !matches!(text.trim_matches('/'), "" | "nacos"),
        replacements: &["RNACOS_CONTEXT_PATH"],
        effect: NacosVariableHandling::Warned,
        advice: "set RNACOS_CONTEXT_PATH",
    },
    NacosVariable {
        names: &["NACOS_CONSOLE_PORT"],
        needs_warning: is_set,
        replacements: &["RNACOS_HTTP_CONSOLE_PORT"],
        effect: NacosVariableHandling::Warned,
        advice: "the console is served on the HTTP port and on RNACOS_HTTP_CONSOLE_PORT",
    },
    NacosVariable {
        names: &["NACOS_CONSOLE_UI_ENABLED"],
        needs_warning: is_false,
        replacements: &[],
        effect: NacosVariableHandling::Warned,
        advice: "the console cannot be disabled. It requires a login",
    },
    NacosVariable {
        names: &["NACOS_CORE_PARAM_CHECK_ENABLED"],
        needs_warning: is_false,
        replacements: &["RNACOS_PARAM_CHECK"],
        effect: NacosVariableHandling::Warned,
        advice: "set RNACOS_PARAM_CHECK=false",
    },
    NacosVariable {
        names: &["NACOS_EXT_PLUGIN_DIRS"],
        needs_warning: is_set,
        replacements: &[],
        effect: NacosVariableHandling::Warned,
        advice: "this server does not support plugins",
    },
    NacosVariable {
        names: &["SPRING_DATASOURCE_PLATFORM"],
        needs_warning: |text| !text.eq_ignore_ascii_case("derby"),
        replacements: &["RNACOS_INIT_DATA"],
        effect: NacosVariableHandling::Warned,
        advice: DATABASE_ADVICE,
    },
    NacosVariable {
        names: &["MYSQL_SERVICE_HOST"],
        needs_warning: is_set,
        replacements: &["RNACOS_INIT_DATA"],
        effect: NacosVariableHandling::Warned,
        advice: DATABASE_ADVICE,
    },
    NacosVariable {
        names: &["MYSQL_SERVICE_DB_NAME"],
        needs_warning: is_set,
        replacements: &["RNACOS_INIT_DATA"],
        effect: NacosVariableHandling::Warned,
        advice: DATABASE_ADVICE,
    },
    NacosVariable {
        names: &["MYSQL_SERVICE_USER"],
        needs_warning: is_set,
        replacements: &["RNACOS_INIT_DATA"],
        effect: NacosVariableHandling::Warned,
        advice: DATABASE_ADVICE,
    },
];

pub(super) fn is_listed(name: &str) -> bool {
    NACOS_ENV_VARIABLES
        .iter()
        .flat_map(|it| it.names)
        .flat_map(|it| name_spellings(it))
        .any(|it| it == name)
}

/// Reports the Nacos variables that have no effect. The compatible mode expects them, and mentions them only at startup.
pub(super) fn check_sources(sources: &mut Sources) -> NacosVariableReport {
    let report = check_nacos_variables(|name| sources.value(name));
    if sources.read(&RNACOS_NACOS_COMPAT) {
        report
            .warnings
            .into_iter()
            .for_each(|warning| sources.warn_once(warning));
        return NacosVariableReport {
            warnings: Vec::new(),
            ..report
        };
    }
    if !report.warnings.is_empty() {
        sources.warn_once("to use the settings of a Nacos container, set RNACOS_NACOS_COMPAT=true (docs/guides/migrate-from-docker-compose.md)".to_owned());
    }
    report
}

/// Looks for Nacos variables. `given` returns the value of any variable.
fn check_nacos_variables(given: impl Fn(&str) -> Option<String>) -> NacosVariableReport {
    // Kubernetes sets MYSQL_SERVICE_HOST, together with MYSQL_PORT, in each pod whose namespace has a Service
    // named `mysql`.
    let has_service_link = given("MYSQL_PORT").is_some_and(|text| text.starts_with("tcp://"));
    let mut found: Vec<(Vec<String>, &NacosVariable)> = Vec::new();
    for variable in NACOS_ENV_VARIABLES {
        if variable.replacements.iter().any(|name| given(name).is_some()) {
            continue;
        }
        for name in variable.names.iter().flat_map(|name| name_spellings(name)) {
            let asks = given(&name).filter(|text| (variable.needs_warning)(text.trim()));
            let Some(text) = asks.filter(|_| !(has_service_link && name == "MYSQL_SERVICE_HOST")) else {
                continue;
            };
            let is_switch = value_parsers::parse_boolean(&text).is_ok();
            let shown = if is_switch { format!("{name}={text}") } else { name };
            // One warning for all variables with the same advice.
            match found
                .iter_mut()
                .find(|(_, other)| other.advice == variable.advice)
            {
                Some((names, _)) => names.push(shown),
                None => found.push((vec![shown], variable)),
            }
        }
    }
    let mut report = NacosVariableReport::default();
    for (names, variable) in found {
        let verb = if names.len() == 1 { "has" } else { "have" };
        let sentence = format!("{} {verb} no effect: {}", names.join(", "), variable.advice);
        if variable.effect == NacosVariableHandling::Refused {
            report.refusals.push((sentence.clone(), names.join(" and ")));
        }
        report.warnings.push(sentence);
    }
    report
}

/// The names under which Spring, and thus Nacos, finds a variable: `NACOS_CORE_AUTH_ENABLED`, `nacos_core_auth_enabled`
/// and `nacos.core.auth.enabled`.
fn name_spellings(name: &str) -> [String; 3] {
    let small = name.to_ascii_lowercase();
    let dotted = small.replace('_', ".");
    [name.to_owned(), small, dotted]
}

/// Renders the variables as a Markdown table, for docs/reference/settings.md.
pub fn nacos_variables_markdown() -> String {
    let mut text = String::from("| Nacos image variable | Reason, or replacement |\n|---|---|\n");
    for same in NACOS_ENV_VARIABLES.chunk_by(|one, next| one.advice == next.advice) {
        let names = same.iter().flat_map(|variable| variable.names);
        let names: Vec<_> = names.map(|name| format!("`{name}`")).collect();
        let rejection = match same {
            [
                NacosVariable {
                    effect: NacosVariableHandling::Refused,
                    ..
                },
                ..,
            ] => "; otherwise the server refuses to bootstrap a cluster",
            _ => "",
        };
        let advice = same.first().map_or("", |variable| variable.advice);
        text.push_str(&format!("| {} | {advice}{rejection} |\n", names.join(", ")));
    }
    text
}

fn is_set(_: &str) -> bool {
    true
}

fn has_multiple_entries(text: &str) -> bool {
    let servers = text.split([',', ' ', ';', '\n']);
    servers.filter(|server| !server.is_empty()).count() > 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report_for_variables(pairs: &[(&str, &str)]) -> NacosVariableReport {
        check_nacos_variables(|name| {
            let pair = pairs.iter().find(|(known, _)| *known == name);
            pair.map(|(_, text)| (*text).to_owned())
        })
    }

    #[test]
    fn auth_variables_prevent_bootstrapping_open_cluster() {
        for name in [
            "NACOS_AUTH_ENABLE",
            "NACOS_CORE_AUTH_ENABLED",
            "nacos.core.auth.enabled",
            "nacos_core_auth_enabled",
            "NACOS_AUTH_ADMIN_ENABLE",
        ] {
            let found = report_for_variables(&[(name, "true")]);
            assert_eq!(found.refusals.len(), 1, "{name}");
            assert!(found.warnings[0].starts_with(&format!("{name}=true has no effect: set RNACOS_")));
            assert_eq!(
                found.refusals,
                [(found.warnings[0].clone(), format!("{name}=true"))]
            );
            assert!(
                found
                    .bootstrap_refusal_reason()
                    .expect("a reason")
                    .ends_with(&format!("remove {name}=true instead"))
            );
            assert_eq!(
                report_for_variables(&[(name, "false")]),
                NacosVariableReport::default()
            );
        }
        let answered = [
            ("NACOS_AUTH_ENABLE", "true"),
            ("RNACOS_ENABLE_OPEN_API_AUTH", "false"),
        ];
        assert_eq!(report_for_variables(&answered), NacosVariableReport::default());
    }

    #[test]
    fn custom_context_path_is_reported() {
        assert_eq!(
            report_for_variables(&[("SERVER_SERVLET_CONTEXTPATH", "/registry")])
                .warnings
                .len(),
            1
        );
        assert_eq!(
            report_for_variables(&[("SERVER_SERVLET_CONTEXTPATH", "/nacos")]),
            NacosVariableReport::default()
        );
    }

    #[test]
    fn nacos_server_list_variable_warns_with_replacement_setting() {
        let servers = ("NACOS_SERVERS", "nacos1:8848 nacos2:8848 nacos3:8848");
        assert_eq!(report_for_variables(&[servers]).warnings.len(), 1);
        assert_eq!(
            report_for_variables(&[("NACOS_SERVERS", "nacos1:8848")]),
            NacosVariableReport::default()
        );
        assert_eq!(
            report_for_variables(&[servers, ("RNACOS_RAFT_MEMBERS", "a:1,b:1")]),
            NacosVariableReport::default()
        );
    }

    #[test]
    fn database_variables_produce_one_warning_without_secrets() {
        let found = report_for_variables(&[
            ("SPRING_DATASOURCE_PLATFORM", "mysql"),
            ("MYSQL_SERVICE_HOST", "db"),
            ("MYSQL_SERVICE_USER", "nacos"),
            ("MYSQL_SERVICE_PASSWORD", "hidden"),
            ("NACOS_AUTH_TOKEN", "hidden"),
            ("NACOS_AUTH_IDENTITY_VALUE", "hidden"),
        ]);
        assert!(found.refusals.is_empty());
        assert_eq!(found.warnings.len(), 3);
        let text = found.warnings.join("\n");
        assert!(text.contains("SPRING_DATASOURCE_PLATFORM, MYSQL_SERVICE_HOST, MYSQL_SERVICE_USER have"));
        assert!(!text.contains("hidden"), "{text}");
    }

    #[test]
    fn client_variables_and_service_links_are_ignored() {
        let found = report_for_variables(&[
            ("NACOS_SERVER_ADDR", "nacos:8848"),
            ("NACOS_USERNAME", "nacos"),
            ("MYSQL_SERVICE_HOST", "10.0.0.1"),
            ("MYSQL_SERVICE_PORT", "3306"),
            ("MYSQL_PORT", "tcp://10.0.0.1:3306"),
            ("MODE", "standalone"),
            ("JVM_XMS", "512m"),
        ]);
        assert_eq!(found, NacosVariableReport::default());
    }
}
