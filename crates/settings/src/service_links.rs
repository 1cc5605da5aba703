//! Variables that Kubernetes sets in each pod for every Service of its namespace, unless `enableServiceLinks` is false.
//!
//! For a Service `rnacos-http` these are `RNACOS_HTTP_SERVICE_HOST`, `RNACOS_HTTP_SERVICE_PORT`,
//! `RNACOS_HTTP_PORT=tcp://10.96.0.17:8848`, and others like `RNACOS_HTTP_PORT_8848_TCP`. Some have the name of a
//! setting, but none is meant for this server.

use std::collections::BTreeMap;

const SERVICE_HOST_SUFFIX: &str = "_SERVICE_HOST";

/// Removes the service link variables. Returns a warning for each that has the name of a setting.
pub(super) fn remove_service_link_variables(environment: &mut BTreeMap<String, String>) -> Vec<String> {
    let services: Vec<String> = environment
        .keys()
        .filter_map(|name| name.strip_suffix(SERVICE_HOST_SUFFIX))
        // The Nacos image reads MYSQL_SERVICE_HOST and MYSQL_SERVICE_PORT, whoever sets them.
        .filter(|service| *service != "MYSQL")
        .filter(|service| environment.contains_key(&format!("{service}_SERVICE_PORT")))
        .map(str::to_owned)
        .collect();
    let mut remarks = Vec::new();
    environment.retain(|name, value| {
        let is_link = |service: &String| match name.strip_prefix(service.as_str()) {
            Some("_PORT") => value.contains("://"),
            Some(rest) => rest.starts_with("_SERVICE_") || is_port_link_suffix(rest),
            None => false,
        };
        let Some(service) = services.iter().find(|service| is_link(service)) else {
            return true;
        };
        if super::definitions::find(name).is_some() {
            remarks.push(format!(
                "{name}={value} was set by Kubernetes for the Service {} and is ignored. To avoid this, set \
                 enableServiceLinks: false in the pod",
                service.to_ascii_lowercase().replace('_', "-")
            ));
        }
        false
    });
    remarks
}

/// Whether the suffix of a variable name begins with a port link such as `_PORT_8848_TCP`.
fn is_port_link_suffix(rest: &str) -> bool {
    let mut parts = rest.strip_prefix("_PORT_").unwrap_or_default().split('_');
    let port = parts.next().unwrap_or_default();
    let is_protocol = parts
        .next()
        .is_some_and(|protocol| ["TCP", "UDP", "SCTP"].contains(&protocol));
    port.parse::<u16>().is_ok() && is_protocol
}

#[cfg(test)]
mod tests {
    use super::*;

    fn environment(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        pairs.iter().map(owned).collect()
    }

    #[test]
    fn service_links_are_removed_and_settings_kept() {
        let mut all = environment(&[
            ("RNACOS_HTTP_SERVICE_HOST", "10.96.0.17"),
            ("RNACOS_HTTP_SERVICE_PORT", "8848"),
            ("RNACOS_HTTP_SERVICE_PORT_WEB", "8848"),
            ("RNACOS_HTTP_PORT", "tcp://10.96.0.17:8848"),
            ("RNACOS_HTTP_PORT_8848_TCP", "tcp://10.96.0.17:8848"),
            ("RNACOS_HTTP_PORT_8848_TCP_ADDR", "10.96.0.17"),
            ("RNACOS_HTTP_WORKERS", "3"),
            ("RNACOS_GRPC_PORT", "9849"),
        ]);
        let remarks = remove_service_link_variables(&mut all);
        let stays = environment(&[("RNACOS_HTTP_WORKERS", "3"), ("RNACOS_GRPC_PORT", "9849")]);
        assert_eq!(all, stays);
        assert_eq!(remarks.len(), 1);
        assert!(remarks[0].contains("the Service rnacos-http"), "{remarks:?}");
    }

    #[test]
    fn database_variables_of_nacos_are_kept() {
        let mut all = environment(&[("MYSQL_SERVICE_HOST", "db"), ("MYSQL_SERVICE_PORT", "3306")]);
        remove_service_link_variables(&mut all);
        assert_eq!(all.len(), 2);
    }

    #[test]
    fn port_setting_is_kept_despite_service_of_same_name() {
        let mut all = environment(&[
            ("RNACOS_HTTP_SERVICE_HOST", "10.96.0.17"),
            ("RNACOS_HTTP_SERVICE_PORT", "8848"),
            ("RNACOS_HTTP_PORT", "8850"),
        ]);
        assert!(remove_service_link_variables(&mut all).is_empty());
        assert_eq!(all, environment(&[("RNACOS_HTTP_PORT", "8850")]));
        let mut wrong = environment(&[("RNACOS_HTTP_PORT", "tcp://10.96.0.17:8848")]);
        assert!(remove_service_link_variables(&mut wrong).is_empty());
        assert_eq!(
            wrong.len(),
            1,
            "without the Service it is a mistake of the operator"
        );
    }
}
