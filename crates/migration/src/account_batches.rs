//! Divides users, roles and permissions into batches that the server imports within the timeout of a request.
//!
//! The server keeps no state between requests. So a user is in the same batch as its roles, and a permission is in the
//! batch of the last user who has its role.

use std::collections::{BTreeMap, BTreeSet};

use crate::item::{ADMIN_ROLE_NAME, Item};

/// Maximum work of a batch. The unit is the work of one write.
const WORK_MAX: usize = 500;
/// The work of checking whether a password with the bcrypt cost of Nacos is publicly known.
const PASSWORD_CHECK_WORK: usize = 50;
/// The bcrypt cost that Nacos uses. Each additional step doubles the work.
const NACOS_BCRYPT_COST: u32 = 10;
/// Maximum number of items that the server accepts in a request.
const ITEMS_MAX: usize = 10_000;

/// An item with its position in the source.
type Numbered = (usize, Item);

/// Returns the batches in the order in which they must be imported.
pub fn split(accounts: Vec<Item>, is_dry_run: bool) -> Vec<Vec<Item>> {
    let mut batches = Vec::new();
    let mut batch = Vec::new();
    let mut work = 0;
    for group in group_by_user(accounts) {
        let group_work: usize = group.iter().map(|(_, item)| work_of(item)).sum();
        if work + group_work > WORK_MAX && !batch.is_empty() {
            batches.push(std::mem::take(&mut batch));
            work = 0;
        }
        work += group_work;
        batch.extend(group);
    }
    batches.push(batch);

    // One user's group can exceed the limit. A dry run needs it in one request, and writes nothing.
    let items_max = if is_dry_run { ITEMS_MAX } else { WORK_MAX };
    let mut limited = Vec::new();
    for mut batch in batches {
        batch.sort_by_key(|(position, _)| *position);
        let items = Vec::from_iter(batch.into_iter().map(|(_, item)| item));
        limited.extend(items.chunks(items_max).map(<[Item]>::to_vec));
    }
    limited
}

/// Administrators come first: one of them may be left out, and must not decide about the permissions of other users.
fn group_by_user(accounts: Vec<Item>) -> Vec<Vec<Numbered>> {
    let mut administrators = BTreeSet::new();
    for item in &accounts {
        if let Item::Role(binding) = item
            && binding.role == ADMIN_ROLE_NAME
        {
            administrators.insert(binding.user.clone());
        }
    }

    let mut users = BTreeMap::<_, Vec<Numbered>>::new();
    let mut permissions = BTreeMap::<_, Vec<Numbered>>::new();
    for (position, item) in accounts.into_iter().enumerate() {
        let group_key = |user: &String| (!administrators.contains(user), user.clone());
        let group = match &item {
            Item::User(user) => users.entry(group_key(&user.user)).or_default(),
            Item::Role(binding) => users.entry(group_key(&binding.user)).or_default(),
            Item::Permission(permission) => permissions.entry(permission.role.clone()).or_default(),
            _ => continue,
        };
        group.push((position, item));
    }

    let mut groups = Vec::from_iter(users.into_values());
    for group in groups.iter_mut().rev() {
        let mut granted = Vec::new();
        for (_, item) in &*group {
            if let Item::Role(binding) = item {
                granted.extend(permissions.remove(&binding.role).unwrap_or_default());
            }
        }
        group.extend(granted);
    }
    groups.extend(permissions.into_values());
    groups
}

fn work_of(item: &Item) -> usize {
    let Item::User(user) = item else { return 1 };
    let cost = user.password.split('$').nth(2).and_then(|cost| cost.parse().ok());
    let doublings = cost.unwrap_or(0_u32).saturating_sub(NACOS_BCRYPT_COST);
    PASSWORD_CHECK_WORK << doublings.min(WORK_MAX.ilog2())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::{Permission, Role, User};

    fn accounts(users: usize, cost: u32, permissions: usize) -> Vec<Item> {
        let names = || (0..users).map(|number| format!("user{number:03}"));
        let password = format!("$2a${cost}$hash");
        let mut items = Vec::from_iter(names().map(|user| {
            let password = password.clone();
            Item::User(User { user, password })
        }));
        items.extend(names().map(|user| {
            let role = "team".to_owned();
            Item::Role(Role { role, user })
        }));
        items.extend((0..permissions).map(|number| {
            Item::Permission(Permission {
                role: "team".to_owned(),
                resource: format!("ns{number}:*:*"),
                action: "r".to_owned(),
            })
        }));
        items
    }

    fn sizes(items: Vec<Item>, is_dry_run: bool) -> Vec<usize> {
        split(items, is_dry_run).iter().map(Vec::len).collect()
    }

    #[test]
    fn few_accounts_keep_their_order_in_one_batch() {
        assert_eq!(split(accounts(3, 10, 2), false), [accounts(3, 10, 2)]);
        assert_eq!(sizes(Vec::new(), false), [0_usize; 0]);
    }

    #[test]
    fn batches_are_limited_by_the_cost_of_hashes() {
        assert_eq!(sizes(accounts(20, 10, 1), false), [18, 18, 5]);
        assert_eq!(sizes(accounts(3, 14, 1), false), [2, 2, 3]);
    }

    #[test]
    fn only_a_dry_run_keeps_a_large_role_together() {
        assert_eq!(sizes(accounts(1, 10, 700), true), [702]);
        assert_eq!(sizes(accounts(1, 10, 700), false), [500, 202]);
    }
}
