//! Tests with a corrupt block in the table that stores the row range of each config history.

use std::fs;

use super::*;

/// Enough configs for their history row ranges to fill several blocks.
const CONFIG_COUNT: usize = 2_000;

const DAY_MS: i64 = 86_400_000;

fn config_name(number: usize) -> String {
    format!("{number:04}-a-name-that-is-long-enough-to-fill-blocks")
}

fn apply(node: &mut Node, log: &mut Log, commands: impl Iterator<Item = Command>) {
    let entries: Vec<_> = commands.map(|command| log.append_command(command)).collect();
    node.state_mut().apply(&entries).map(drop).expect("applies");
}

fn publish_all(node: &mut Node, log: &mut Log, day: i64) {
    let publish = |number| publish_command(&config_name(number), &format!("day {day}"), day * DAY_MS);
    apply(node, log, (0..CONFIG_COUNT).map(publish));
}

/// Creates a node whose config histories span two days. Every third config is deleted.
fn node_with_histories(voters: &[u64]) -> (Node, Log) {
    let (mut node, mut log) = Node::with_session();
    let members = log.append_entry(EntryKind::Configuration, support::members(voters).encode());
    node.state_mut().apply(&[members]).map(drop).expect("applies");
    publish_all(&mut node, &mut log, 1);
    publish_all(&mut node, &mut log, 2);
    let remove = |number| {
        Command::ConfigRemove(Removal {
            key: key(&config_name(number)),
            gray_name: None,
            authorship: authorship(2 * DAY_MS),
        })
    };
    apply(&mut node, &mut log, (0..CONFIG_COUNT).step_by(3).map(remove));
    node.state().sync().expect("syncs");
    (node, log)
}

/// Flips a bit in the middle of the table of history row ranges. The position is found by searching the files for
/// uncompressed keys, which start with the table ID.
fn corrupt_history_range_table(node: &Node) {
    let any = key("x");
    let start = [
        &[row_codec::HISTORY_RANGES.0],
        any.as_bytes().strip_suffix(b"x").expect("a name"),
    ]
    .concat();
    for file in fs::read_dir(node.data_dir().join("state/keyspaces/1/tables")).expect("tables") {
        let path = file.expect("a table").path();
        let mut bytes = fs::read(&path).expect("readable");
        let places: Vec<usize> = (0..bytes.len())
            .filter(|place| bytes[*place..].starts_with(&start))
            .collect();
        if let Some(place) = places.get(places.len() / 2) {
            bytes[*place] ^= 1;
            fs::write(&path, bytes).expect("writable");
        }
    }
    let mut heads = node.state().tables().scan(row_codec::HISTORY_RANGES, &[]);
    assert!(heads.any(|row| row.is_err()), "no head is damaged");
}

#[test]
fn sole_voter_rebuilds_corrupt_history_ranges() {
    let [intact, damaged] = [false, true].map(|is_damaged| {
        let (mut node, mut log) = node_with_histories(&[1]);
        if is_damaged {
            corrupt_history_range_table(&node);
        }
        node.state_mut().reload().expect("loads");
        assert_eq!(
            node.reader().config_count(),
            CONFIG_COUNT - CONFIG_COUNT.div_ceil(3)
        );
        // Publish on an earlier day, so that the result depends on the day stored with each history's row
        // range.
        publish_all(&mut node, &mut log, 0);
        let scan = |table| node.state().tables().scan(table, &[]);
        let rows = scan(row_codec::HISTORY).chain(scan(row_codec::HISTORY_DAY_INDEX));
        rows.collect::<Result<Vec<_>, _>>().expect("readable")
    });
    assert!(intact == damaged);
}

#[test]
fn cluster_member_fails_to_load_corrupt_history_ranges() {
    let (mut node, _log) = node_with_histories(&[1, 2, 3]);
    corrupt_history_range_table(&node);
    assert!(matches!(node.state_mut().reload(), Err(OpenError::Storage(_))));
}
