//! Parameters of instances and services.

use crate::form::Params;
use engine::error::{Error, Result};
use rnacos_service::naming::NewInstance;
use rnacos_service::naming::switches::parse_bool;

/// Address and cluster of the instance in a request, with defaults for its other fields.
pub(super) fn instance_address<'a>(params: &'a Params<'_>) -> Result<NewInstance<'a>> {
    // The format of the port is checked first, as in the Java server.
    let port = instance_port(params)?;
    let ip = required_param(params, "ip")?;
    Ok(NewInstance {
        ip: ip.into(),
        port: port.ok_or(Error::Missing {
            name: "port",
            kind: "",
        })?,
        cluster: params
            .first_present(&["clusterName", "cluster"])
            .unwrap_or_default()
            .into(),
        ..NewInstance::default()
    })
}

pub(super) fn instance_port(params: &Params<'_>) -> Result<Option<u16>> {
    port_param(params, "port")
}

pub(super) fn port_param(params: &Params<'_>, name: &str) -> Result<Option<u16>> {
    match params.get(name).map(str::trim) {
        None | Some("") => Ok(None),
        Some(text) => match text.parse() {
            Ok(port) => Ok(Some(port)),
            Err(_) => Err(Error::Illegal(
                "Param 'port' is illegal, the value should be between 0 and 65535.".to_owned(),
            )),
        },
    }
}

/// A required parameter, which must not be blank.
pub(super) fn required_param<'a>(params: &'a Params<'_>, name: &'static str) -> Result<&'a str> {
    let text = params.get(name).map(str::trim).unwrap_or_default();
    if text.is_empty() {
        return Err(Error::Missing { name, kind: "" });
    }
    Ok(text)
}

/// Parses a boolean parameter that has several alternative names.
pub(super) fn flag_with_aliases(params: &Params<'_>, names: &[&str]) -> Option<bool> {
    let mut texts = names.iter().filter_map(|name| params.get(name));
    texts.find(|text| !text.trim().is_empty()).map(parse_bool)
}

/// Parses a number, with the error message of Java's `Double.parseDouble`.
pub(super) fn parse_number<T: std::str::FromStr>(text: &str) -> Result<T> {
    let number = text.trim().parse();
    number.map_err(|_| Error::Invalid(format!("For input string: \"{text}\"")))
}
