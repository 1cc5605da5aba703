//! A connection to one LDAP server, and the entries that it returns.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, LdapError, LdapResult, Scope, SearchEntry, StdStream};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use client::http::{Tls, open_socket};
use engine::error::with_causes;
use settings::LdapUrl;

/// Timeout for connecting to one LDAP server, including the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Attributes with the stable ID of an entry. Active Directory uses `objectGUID`.
pub(super) const ENTRY_UUID: &str = "entryUUID";
pub(super) const OBJECT_GUID: &str = "objectGUID";

/// Requests no attributes in a search.
pub(super) const NO_ATTRIBUTES: &str = "1.1";

/// LDAP result codes for a search base that is on another server, is missing, is not a DN, or is not readable.
pub(super) const ENTRY_NOT_FOUND_CODES: [u32; 4] = [10, 32, 34, 50];

/// Result of an LDAP operation. The error describes why the server did not respond.
pub(super) type LdapCallResult<T> = Result<T, String>;

/// An open connection to an LDAP server.
pub(super) struct Connection {
    pub(super) ldap: Ldap,
    _driver: AbortOnDropHandle<()>,
}

/// An LDAP entry returned by a search.
pub(super) struct Entry(pub(super) SearchEntry);

impl Connection {
    pub(super) async fn open(url: &LdapUrl, starttls: bool, tls: Option<&Tls>) -> LdapCallResult<Connection> {
        let host = url.host.trim_matches(['[', ']']);
        let mut settings = LdapConnSettings::new().set_starttls(starttls);
        let mut named = url.clone();
        match (tls, host.parse::<Ipv6Addr>()) {
            // The LDAP library would treat IPv6 brackets as part of the TLS server name, so pass it a placeholder host,
            // to which it never connects.
            (Some(tls), Ok(address)) => {
                "0.0.0.0".clone_into(&mut named.host);
                settings = settings.set_config(tls.config_for_ip(IpAddr::V6(address)));
            }
            (Some(tls), Err(_)) => settings = settings.set_config(tls.config()),
            (None, _) => {}
        }
        let connect = async {
            let socket = open_socket(host, url.port).await;
            let socket = socket.and_then(|socket| socket.into_std());
            let socket = StdStream::Tcp(socket.map_err(|error| error.to_string())?);
            let opened =
                LdapConnAsync::with_settings(settings.set_std_stream(socket), &named.to_string()).await;
            opened.map_err(describe_error)
        };
        let connected = timeout(CONNECT_TIMEOUT, Box::pin(connect)).await;
        let (connection, ldap) = connected
            .map_err(|_| format!("connection timed out after {} s", CONNECT_TIMEOUT.as_secs()))??;
        let driver = tokio::task::spawn(async move {
            // A connection error can be ignored here, because the query in progress also reports it.
            let _ended = connection.drive().await;
        });
        Ok(Connection {
            ldap,
            _driver: AbortOnDropHandle::new(driver),
        })
    }

    /// True if there is an LDAP entry with this DN, and it matches the filter.
    pub(super) async fn entry_matches_filter(&mut self, dn: &str, filter: &str) -> LdapCallResult<bool> {
        let search = self.ldap.search(dn, Scope::Base, filter, vec![NO_ATTRIBUTES]);
        let ldap3::SearchResult(entries, result) = search.await.map_err(describe_error)?;
        match result.rc {
            0 => Ok(!entries.is_empty()),
            code if ENTRY_NOT_FOUND_CODES.contains(&code) => Ok(false),
            _ => Err(describe_result(&result)),
        }
    }

    /// True if the server reports that there is no such entry. It may report the same for an entry that is not
    /// readable.
    pub(super) async fn is_entry_missing(&mut self, dn: &str) -> LdapCallResult<bool> {
        let search = self
            .ldap
            .search(dn, Scope::Base, "(objectClass=*)", vec![NO_ATTRIBUTES]);
        Ok(ENTRY_NOT_FOUND_CODES.contains(&search.await.map_err(describe_error)?.1.rc))
    }
}

impl Entry {
    /// The string values of an attribute. The name is matched ignoring case, which varies between servers.
    pub(super) fn string_values(&self, name: &str) -> Vec<String> {
        let found = self
            .0
            .attrs
            .iter()
            .find(|(one, _)| one.eq_ignore_ascii_case(name));
        found.map(|(_, values)| values.clone()).unwrap_or_default()
    }

    /// The stable ID of the entry.
    pub(super) fn id(&self) -> Option<String> {
        self.id_from_attribute(ENTRY_UUID)
            .or_else(|| self.id_from_attribute(OBJECT_GUID))
    }

    /// Reads a stable ID from an attribute. Active Directory IDs are binary, but may happen to be valid text.
    pub(super) fn id_from_attribute(&self, name: &str) -> Option<String> {
        let text = self.string_values(name).into_iter().next();
        if name == ENTRY_UUID {
            return text.map(|text| text.to_ascii_lowercase());
        }
        let binary = self
            .0
            .bin_attrs
            .iter()
            .find(|(one, _)| one.eq_ignore_ascii_case(name));
        let binary = binary.and_then(|(_, values)| values.first().cloned());
        let bytes = binary.or_else(|| text.map(String::into_bytes))?;
        Some(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
    }
}

/// Formats a library error without exposing any password.
pub(super) fn describe_error(error: LdapError) -> String {
    match error {
        // The error message would contain the request, and thus the password.
        LdapError::OpSend { .. } | LdapError::ResultRecv { .. } | LdapError::EndOfStream => {
            "the LDAP server closed the connection".to_owned()
        }
        error => with_causes(&error),
    }
}

/// Formats an LDAP result code and message as one line.
pub(super) fn describe_result(result: &LdapResult) -> String {
    let text: String = result
        .text
        .chars()
        .filter(|sign| !sign.is_control())
        .take(200)
        .collect();
    if text.is_empty() {
        format!("LDAP code {}", result.rc)
    } else {
        format!("LDAP code {}: {text}", result.rc)
    }
}
