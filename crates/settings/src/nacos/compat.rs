//! The Nacos-compatible mode: derives settings from those of a Nacos container, or refuses to start if that would lose
//! data or protection.

mod protections;

use std::io::ErrorKind;

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::properties::{Properties, Property, ReadFile};
use crate::access::{TOKEN_TTL_MAX_S, TOKEN_TTL_MIN_S};
use crate::definitions::{RNACOS_API_LOGIN_TIMEOUT, RNACOS_NACOS_COMPAT};
use crate::{GRPC_PORT_OFFSET, Sources, value_parsers};
use domain::model::address::split_host_port;
use domain::model::time_zone::parse_time_zone;

/// The origin of the defaults of this mode.
const GUIDE: &str = "docs/guides/migrate-from-docker-compose.md";
const CHART_GUIDE: &str = "docs/operations/kubernetes.md#migrate-from-the-nacos-chart";

/// Settings, and the properties that have the same meaning.
const EQUIVALENTS: &[(&str, &[&str])] = &[
    ("RNACOS_HTTP_PORT", &["nacos.server.main.port", "server.port"]),
    ("RNACOS_HTTP_CONSOLE_PORT", &["nacos.console.port"]),
    (
        "RNACOS_CONTEXT_PATH",
        &["nacos.server.contextPath", "server.servlet.contextPath"],
    ),
    ("RNACOS_ENABLE_OPEN_API_AUTH", &["nacos.core.auth.enabled"]),
    ("RNACOS_ENABLE_ADMIN_AUTH", &["nacos.core.auth.admin.enabled"]),
    (
        RNACOS_API_LOGIN_TIMEOUT.name,
        &[
            "nacos.plugin.auth.nacos.token.expire.seconds",
            "nacos.core.auth.plugin.nacos.token.expire.seconds",
            "nacos.core.auth.default.token.expire.seconds",
        ],
    ),
    ("RNACOS_PARAM_CHECK", &["nacos.core.param.check.enabled"]),
];
/// The names of the database type, from Nacos 3.3 back to Nacos 1.
const DATABASE_TYPES: &[&str] = &[
    "nacos.plugin.datasource-dialect.type",
    "spring.sql.init.platform",
    "spring.datasource.platform",
];
/// Properties that contain or locate further properties, which are not read.
const UNREAD_SOURCES: &[&str] = &[
    "spring.application.json",
    "spring.config.location",
    "spring.config.additional-location",
    "spring.config.import",
];
/// Logged if a new node in this mode has no initial data. The settings of Nacos may be built into its image.
pub(crate) const EMPTY_START_WARNING: &str = "no database is configured, so a new cluster starts empty. To import one, stop the server, empty the data \
     directory, and set RNACOS_INIT_DATA (docs/guides/migrate-from-docker-compose.md)";

/// Reasons why a server must not start.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    pub(crate) always: Vec<String>,
    pub(crate) without_data: Vec<String>,
    /// Settings that protect or locate data, and have no effect here. They only prevent the creation of a cluster.
    pub(crate) bootstrap: Vec<String>,
}

/// Adds the settings of Nacos to the sources. Outside this mode, only warns about them.
pub(crate) fn adopt(sources: &mut Sources, read_file: ReadFile<'_>) -> Refusals {
    let nacos = Properties::load(sources, read_file);
    if !sources.is_nacos_mode() {
        let members = Some(nacos.home.join("conf/cluster.conf")).filter(|file| read_file(file).is_ok());
        let variables = EQUIVALENTS
            .iter()
            .filter(|(setting, _)| !sources.is_set(setting))
            .map(|(_, names)| *names);
        let variables = variables
            .chain([&["db.url.0"][..], &["nacos.member.list"]])
            .filter_map(|names| nacos.get(names));
        let variables = Vec::from_iter(
            variables
                .map(|it| it.origin)
                .filter(|name| sources.is_set(name) && !super::is_listed(name)),
        );
        for source in nacos
            .indirect_sources
            .into_iter()
            .chain(variables)
            .chain(members.map(|it| it.display().to_string()))
        {
            sources.warn_once(format!(
                "the Nacos settings in {source} have no effect without {RNACOS_NACOS_COMPAT}=true"
            ));
        }
        return Refusals::default();
    }
    for (setting, names) in EQUIVALENTS {
        // A Kubernetes Service named `nacos-console` sets NACOS_CONSOLE_PORT to a URL.
        if let Some(Property { value, origin }) =
            nacos.get(names).filter(|it| !it.value.starts_with("tcp://"))
        {
            if *setting == RNACOS_API_LOGIN_TIMEOUT.name {
                adopt_token_lifetime(sources, &value, &origin);
            } else {
                sources.adopt(setting, &value, &origin);
            }
        }
    }
    let is_taken = [
        ("RNACOS_HTTP_PORT", "8080"),
        ("RNACOS_HTTP_PORT", "7080"),
        ("RNACOS_GRPC_PORT", "8080"),
    ]
    .iter()
    .any(|(name, port)| sources.value(name).is_some_and(|it| it == *port));
    sources.adopt(
        "RNACOS_HTTP_CONSOLE_PORT",
        if is_taken { "0" } else { "8080" },
        RNACOS_NACOS_COMPAT.name,
    );
    sources.adopt("RNACOS_ENABLE_ADMIN_AUTH", "true", RNACOS_NACOS_COMPAT.name);
    if !sources.is_set("RNACOS_DATA_DIR") && !sources.is_set("RNACOS_CONFIG_DB_DIR") {
        sources.adopt(
            "RNACOS_DATA_DIR",
            &nacos.home.join("data/rnacos").to_string_lossy(),
            RNACOS_NACOS_COMPAT.name,
        );
        sources.adopt("RNACOS_REQUIRE_VOLUME", "true", RNACOS_NACOS_COMPAT.name);
    }
    let mut bootstrap = Vec::from_iter(adopt_database(sources, &nacos, read_file).err());
    bootstrap.extend(protections::find_dropped(sources, &nacos));
    let mut without_data = Vec::new();
    let auth = auth_refusal(sources, &nacos);
    let topology = topology_refusal(sources, &nacos, read_file);
    if topology.is_none() && !has_explicit_topology(sources, &nacos) {
        without_data.extend(cluster_sign(sources, &nacos, read_file).map(|sign| {
            format!(
                "{sign}, so this may be one node of a Nacos cluster, and each node would become a \
             separate registry. For one node, set MODE=standalone. For a cluster, see \
             {CHART_GUIDE}"
            )
        }));
        sources.warn_once(
            "MODE=standalone is not set, but this node has no cluster settings and runs alone".to_owned(),
        );
    }
    Refusals {
        always: nacos.errors.into_iter().chain(auth).chain(topology).collect(),
        without_data,
        bootstrap,
    }
}

fn auth_refusal(sources: &Sources, nacos: &Properties) -> Option<String> {
    let kind = nacos.get(&["nacos.core.auth.system.type", "nacos.plugin.auth.type"]);
    if let Some(Property { value, origin }) = kind.filter(|it| !it.value.eq_ignore_ascii_case("nacos"))
        && !["RNACOS_LDAP_URL", "RNACOS_OIDC_ISSUER"]
            .iter()
            .any(|name| sources.is_set(name))
    {
        return Some(format!(
            "the authentication type {value} ({origin}) cannot be adopted: see docs/guides/ldap.md and docs/guides/sso.md"
        ));
    }
    let Property { origin, .. } = nacos.get(UNREAD_SOURCES)?;
    (!sources.is_explicit("RNACOS_ENABLE_OPEN_API_AUTH")).then(|| {
        format!(
            "{origin} may enable authentication or name a database, but is not read: set \
             RNACOS_ENABLE_OPEN_API_AUTH=true or false, and RNACOS_INIT_DATA for a database"
        )
    })
}

fn is_standalone(sources: &Sources, nacos: &Properties) -> bool {
    sources.value("MODE").is_some_and(|mode| mode == "standalone")
        || nacos
            .get(&["nacos.standalone"])
            .is_some_and(|property| value_parsers::is_true(&property.value))
}

fn has_explicit_topology(sources: &Sources, nacos: &Properties) -> bool {
    let cluster_settings = [
        "RNACOS_RAFT_MEMBERS",
        "RNACOS_RAFT_JOIN_ADDR",
        "RNACOS_RAFT_AUTO_INIT",
    ];
    is_standalone(sources, nacos) || cluster_settings.iter().any(|name| sources.is_set(name))
}

/// Describes a sign that Nacos would look for other members: a list, an address server, or the plugin for Kubernetes.
fn cluster_sign(sources: &Sources, nacos: &Properties, read_file: ReadFile<'_>) -> Option<String> {
    if sources.value("MODE").is_some_and(|mode| mode == "cluster") {
        return Some("MODE=cluster is set".to_owned());
    }
    let variables = [
        "NACOS_REPLICAS",
        "NACOS_SERVERS",
        "address_server_domain",
        "KUBERNETES_SERVICE_HOST",
    ];
    if let Some(name) = variables.into_iter().find(|name| sources.is_set(name)) {
        return Some(format!("{name} is set"));
    }
    if let Some(property) = nacos.get(&[
        "nacos.member.list",
        "nacos.core.member.lookup.type",
        "address.server.domain",
    ]) {
        return Some(format!("{} configures the discovery of members", property.origin));
    }
    let paths = ["conf/cluster.conf", "plugins/peer-finder"].map(|path| nacos.home.join(path));
    let found = paths
        .iter()
        .find(|path| !read_file(path).is_err_and(|error| error.kind() == ErrorKind::NotFound))?;
    Some(format!("{} exists", found.display()))
}

fn topology_refusal(sources: &Sources, nacos: &Properties, read_file: ReadFile<'_>) -> Option<String> {
    if nacos
        .get(&["nacos.deployment.type"])
        .is_some_and(|it| it.value == "console")
    {
        return Some(
            "the console is part of the server: remove this service, and publish port 8080 of the server"
                .to_owned(),
        );
    }
    if has_explicit_topology(sources, nacos) {
        return None;
    }
    let file = read_file(&nacos.home.join("conf/cluster.conf"))
        .ok()
        .map(|it| String::from_utf8_lossy(&it).into_owned());
    let lists = [
        sources.value("NACOS_SERVERS"),
        file,
        nacos.get(&["nacos.member.list"]).map(|it| it.value),
    ];
    let port = sources
        .value("RNACOS_HTTP_PORT")
        .and_then(|port| port.parse().ok())
        .unwrap_or(8848);
    let members = lists
        .iter()
        .flatten()
        .map(|list| grpc_addresses(list, port))
        .find(|members| members.len() > 1)?;
    let nodes = (1..)
        .zip(&members)
        .map(|(id, address)| format!("\n  RNACOS_RAFT_NODE_ID={id} RNACOS_RAFT_NODE_ADDR={address}"));
    Some(format!(
        "the settings describe a Nacos cluster. For one node, set MODE=standalone. For a cluster, set on every node\n  \
         RNACOS_RAFT_MEMBERS={}\n  RNACOS_CLUSTER_TOKEN=(one random secret for all)\nand on each node its line:{}\nOn Kubernetes, see {CHART_GUIDE}",
        members.join(","),
        String::from_iter(nodes)
    ))
}

fn grpc_addresses(list: &str, default_port: u16) -> Vec<String> {
    let members = list
        .lines()
        .filter_map(|line| line.split('#').next())
        .flat_map(|line| line.split([',', ';', ' ', '\t']));
    let members = members
        .filter_map(|member| member.split('?').next())
        .filter(|member| !member.is_empty());
    let address = |member: &str| {
        let port = split_host_port(member).1;
        let host = port
            .and_then(|port| member.strip_suffix(&format!(":{port}")))
            .unwrap_or(member);
        let port = port.unwrap_or(default_port);
        format!("{host}:{}", port.saturating_add(GRPC_PORT_OFFSET))
    };
    members.map(address).collect()
}

/// A property of the first database. Nacos 3.3 has added a prefix to the names.
fn database_property(nacos: &Properties, name: &str) -> Option<Property> {
    nacos.get(&[
        &format!("nacos.plugin.datasource.db.{name}.0"),
        &format!("nacos.plugin.datasource.db.{name}"),
        &format!("db.{name}.0"),
        &format!("db.{name}"),
    ])
}

/// Makes the database of Nacos the initial data.
fn adopt_database(sources: &mut Sources, nacos: &Properties, read_file: ReadFile<'_>) -> Result<(), String> {
    if sources.is_set("RNACOS_INIT_DATA") {
        return Ok(());
    }
    let advice = format!(
        "set RNACOS_INIT_DATA=none, and run `rnacos import nacos URL` against the old server ({GUIDE})"
    );
    let url = database_property(nacos, "url");
    let derby = nacos.home.join("data/derby-data");
    match nacos.get(DATABASE_TYPES) {
        Some(platform) if platform.value.eq_ignore_ascii_case("mysql") => {}
        // In cluster mode, Nacos uses MySQL by default.
        None if url.is_some() && !is_standalone(sources, nacos) && !sources.is_set("EMBEDDED_STORAGE") => {}
        Some(Property { value, origin })
            if !["derby", "embedded", "\"\""].contains(&value.to_lowercase().as_str()) =>
        {
            return Err(format!(
                "the database type {value} ({origin}) cannot be imported: {advice}"
            ));
        }
        _ if read_file(&derby).is_err_and(|error| error.kind() == ErrorKind::NotFound) => {
            if let Some(Property { origin, .. }) = url {
                sources.warn_once(format!("the database of {origin} is not imported, because Nacos ignores it without SPRING_DATASOURCE_PLATFORM=mysql"));
            }
            return Ok(());
        }
        _ => {
            return Err(format!(
                "{} has the embedded database of Nacos, which rnacos cannot read or change: {advice}",
                derby.display()
            ));
        }
    }
    adopt_mysql(sources, nacos, url)
}

fn adopt_mysql(sources: &mut Sources, nacos: &Properties, url: Option<Property>) -> Result<(), String> {
    let incomplete =
        "the MySQL database is not specified: set MYSQL_SERVICE_HOST and MYSQL_SERVICE_DB_NAME, or db.url.0";
    let Property { value: url, origin } = url.filter(|url| !url.value.contains("${")).ok_or(incomplete)?;
    let (place, parameters) = url.split_once('?').unwrap_or((&url, ""));
    let place = place
        .strip_prefix("jdbc:mysql://")
        .or(place.strip_prefix("jdbc:mariadb://"));
    let needs_tls = ["requiressl=true", "sslmode=required", "sslmode=verify"]
        .iter()
        .any(|it| parameters.to_lowercase().contains(it));
    let Some(place) = place.filter(|place| !needs_tls && !place.contains([',', '(', '@'])) else {
        return Err(format!(
            "only a single MySQL host without TLS can be imported ({origin}): set RNACOS_INIT_DATA to a dump of it"
        ));
    };
    let parameter = |name: &str| {
        parameters
            .split('&')
            .find_map(|it| it.strip_prefix(name)?.strip_prefix('='))
            .map(|it| percent_decode_str(it).decode_utf8_lossy().into_owned())
    };
    let [user, password] = ["user", "password"].map(|name| {
        let value = database_property(nacos, name)
            .map(|it| it.value)
            .or_else(|| parameter(name));
        utf8_percent_encode(&value.unwrap_or_default(), NON_ALPHANUMERIC).to_string()
    });
    sources.adopt(
        "RNACOS_INIT_DATA",
        &format!("mysql://{user}:{password}@{place}"),
        &origin,
    );
    if let Some(zone) = parameter("serverTimezone") {
        adopt_time_zone(sources, &zone, &origin);
    }
    Ok(())
}

/// The zone affects only the times in the history, so one that only Java understands does not prevent the start.
fn adopt_time_zone(sources: &mut Sources, zone: &str, origin: &str) {
    const SETTING: &str = "RNACOS_INIT_DATA_TIMEZONE";
    // CTT is Java's abbreviation.
    let zone = if zone == "CTT" { "Asia/Shanghai" } else { zone };
    if parse_time_zone(zone).is_ok() {
        sources.adopt(SETTING, zone, origin);
    } else if !sources.is_set(SETTING) {
        sources.warn_once(format!(
            "serverTimezone={zone} ({origin}) is not a known time zone, so the times in the imported history are read \
             in the zone of the database server: to choose another, set {SETTING}, such as Asia/Shanghai"
        ));
    }
}

/// Replaces a lifetime of tokens that is not allowed here with the nearest one that is, or else with the default.
fn adopt_token_lifetime(sources: &mut Sources, value: &str, origin: &str) {
    let requested = value.trim().parse::<u64>().ok().filter(|seconds| *seconds > 0);
    let seconds = requested.map_or(RNACOS_API_LOGIN_TIMEOUT.default_value(), |seconds| {
        seconds.clamp(TOKEN_TTL_MIN_S, TOKEN_TTL_MAX_S)
    });
    if requested != Some(seconds) && !sources.is_set(RNACOS_API_LOGIN_TIMEOUT.name) {
        sources.warn_once(format!(
            "the token lifetime {value} ({origin}) is not from {TOKEN_TTL_MIN_S} to {TOKEN_TTL_MAX_S} seconds, so \
             tokens are valid for {seconds} seconds: to choose another, set {RNACOS_API_LOGIN_TIMEOUT}"
        ));
    }
    sources.adopt(RNACOS_API_LOGIN_TIMEOUT.name, &seconds.to_string(), origin);
}

#[cfg(test)]
mod tests;
