//! Looks up accounts by their stable IDs, with the service account.

use std::collections::HashMap;
use std::time::Duration;

use ldap3::{Scope, SearchEntry, ldap_escape};
use tokio::time::timeout;

use super::connection::{
    Connection, ENTRY_UUID, Entry, LdapCallResult, OBJECT_GUID, describe_error, describe_result,
};
use engine::clock;

/// Number of accounts in one search. It is far below the size limits of directories, and a directory without an index
/// of the IDs scans its entries only once for all of them.
const ACCOUNTS_PER_SEARCH: usize = 50;

/// Timeout of each request to the LDAP server.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The flags of an account in Active Directory, and the flag of a disabled one.
const USER_ACCOUNT_CONTROL: &str = "userAccountControl";
const ACCOUNT_DISABLED_FLAG: i64 = 2;

/// The expiry of an account in Active Directory, in units of 100 ns since 1601; 0 for none.
const ACCOUNT_EXPIRES: &str = "accountExpires";
const MS_FROM_1601_TO_1970: i64 = 11_644_473_600_000;

/// `true` for a disabled account in 389 Directory Server.
const ACCOUNT_LOCK: &str = "nsAccountLock";

/// The state of an account that the directory has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountState {
    /// The flags of the account show that it is enabled.
    Enabled,
    /// Nothing shows that the account is disabled. An attribute that the service account may not read looks the same.
    Unmarked,
    /// The account is disabled or has expired.
    Disabled,
    /// The service account may not read whether the account is disabled.
    Unknown,
}

/// The accounts that the directory has, by ID.
pub type FoundAccounts = HashMap<String, AccountState>;

/// Finds the accounts with these IDs below `base` that match the user filter. An incomplete result is an error.
pub(super) async fn find_accounts(
    connection: &mut Connection,
    base: &str,
    user_filter: &str,
    ids: &[String],
) -> LdapCallResult<FoundAccounts> {
    let mut found = FoundAccounts::new();
    for ids in ids.chunks(ACCOUNTS_PER_SEARCH) {
        let filter = accounts_filter(ids, user_filter);
        let attributes = [
            ENTRY_UUID,
            OBJECT_GUID,
            USER_ACCOUNT_CONTROL,
            ACCOUNT_EXPIRES,
            ACCOUNT_LOCK,
        ];
        let search = connection.ldap.search(base, Scope::Subtree, &filter, attributes);
        let response = timeout(REQUEST_TIMEOUT, search).await;
        let response = response.map_err(|_| "request timed out".to_owned())?;
        let ldap3::SearchResult(entries, result) = response.map_err(describe_error)?;
        if result.rc != 0 {
            return Err(describe_result(&result));
        }

        for entry in entries {
            let entry = Entry(SearchEntry::construct(entry));
            let id = entry.id().ok_or_else(|| {
                format!(
                    "attribute {ENTRY_UUID} or {OBJECT_GUID} of {} is not readable",
                    entry.0.dn
                )
            })?;
            found.insert(id, account_state(&entry));
        }
    }
    Ok(found)
}

/// The filter for the accounts with these IDs, whatever their names. It includes the configured user filter, because
/// that may exclude disabled accounts.
pub(super) fn accounts_filter(ids: &[impl AsRef<str>], user_filter: &str) -> String {
    let by_id: String = ids.iter().map(|id| id_filters(id.as_ref())).collect();
    let any_name = user_filter.replace("%s", "*");
    format!("(&(|{by_id}){any_name})")
}

/// One filter for each attribute that can have this ID.
fn id_filters(id: &str) -> String {
    let by_uuid = format!("({ENTRY_UUID}={})", ldap_escape(id));
    let is_guid = id.len() == 32 && id.bytes().all(|digit| digit.is_ascii_hexdigit());
    if !is_guid {
        return by_uuid;
    }
    let pairs = id.as_bytes().chunks(2);
    let bytes: String = pairs
        .flat_map(|pair| ["\\".into(), String::from_utf8_lossy(pair)])
        .collect();
    format!("{by_uuid}({OBJECT_GUID}={bytes})")
}

/// Reads the attributes that make a directory reject a login as that of a disabled account.
fn account_state(entry: &Entry) -> AccountState {
    let number = |name| entry.string_values(name).first()?.parse::<i64>().ok();
    let flags = number(USER_ACCOUNT_CONTROL);
    let expires = number(ACCOUNT_EXPIRES);
    let locks = entry.string_values(ACCOUNT_LOCK);

    let is_disabled = flags.is_some_and(|flags| flags & ACCOUNT_DISABLED_FLAG != 0);
    let has_expired =
        expires.is_some_and(|at| at > 0 && at / 10_000 - MS_FROM_1601_TO_1970 <= clock::wall_ms());
    let is_locked = locks.iter().any(|value| value.eq_ignore_ascii_case("true"));
    if is_disabled || has_expired || is_locked {
        return AccountState::Disabled;
    }

    // Every user of Active Directory has both attributes.
    let is_active_directory = entry.id_from_attribute(OBJECT_GUID).is_some();
    if !is_active_directory {
        AccountState::Unmarked
    } else if flags.is_none() || expires.is_none() {
        AccountState::Unknown
    } else {
        AccountState::Enabled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_matches_either_form_of_an_id_and_any_name() {
        let guid = "0123456789abcdef0123456789abcdef";
        let bytes = r"\01\23\45\67\89\ab\cd\ef".repeat(2);
        assert_eq!(
            accounts_filter(&["a*", guid], "(uid=%s)"),
            format!(r"(&(|(entryUUID=a\2a)(entryUUID={guid})(objectGUID={bytes}))(uid=*))")
        );
    }

    #[test]
    fn state_is_read_from_the_attributes_of_each_directory() {
        use AccountState::{Disabled, Enabled, Unknown, Unmarked};
        let guid = (OBJECT_GUID, "1");
        let normal = (USER_ACCOUNT_CONTROL, "512");
        let never = (ACCOUNT_EXPIRES, "9223372036854775807");
        for (attributes, expected) in [
            (vec![(ENTRY_UUID, "1")], Unmarked),
            (vec![(ENTRY_UUID, "1"), (ACCOUNT_LOCK, "TRUE")], Disabled),
            (vec![guid, normal, never], Enabled),
            (vec![guid, normal, (ACCOUNT_EXPIRES, "0")], Enabled),
            (
                vec![guid, normal, (ACCOUNT_EXPIRES, "132000000000000000")],
                Disabled,
            ),
            (vec![guid, (USER_ACCOUNT_CONTROL, "514"), never], Disabled),
            (vec![guid, never], Unknown),
            (vec![guid, normal], Unknown),
        ] {
            let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), vec![(*value).to_owned()]);
            let entry = Entry(SearchEntry {
                dn: String::new(),
                attrs: attributes.iter().map(owned).collect(),
                bin_attrs: HashMap::new(),
            });
            assert_eq!(account_state(&entry), expected, "{attributes:?}");
        }
    }
}
