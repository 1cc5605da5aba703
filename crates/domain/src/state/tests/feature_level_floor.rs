//! The commands of this version take effect only from the floor on.

use super::support::{Node, key, publish_command};
use crate::state::{Command, FEATURE_LEVEL_FLOOR, InvalidCommand, Outcome};

#[test]
fn only_sessions_and_raises_are_applied_below_floor() {
    let (mut node, mut log) = Node::new_bootstrapped();
    let mut run = |command: Command| {
        let entry = log.append_current_command(&command);
        let done = node.state_mut().apply(&[entry]).expect("applies");
        done.applied[0].outcome
    };
    assert_eq!(run(Command::OpenSession), Outcome::SessionOpened);
    for level in 1..FEATURE_LEVEL_FLOOR {
        assert_eq!(
            run(Command::RaiseFeatureLevel(level)),
            Outcome::FeatureLevel(level)
        );
        let early = run(publish_command("early", "text", 1));
        assert_eq!(early, Outcome::Refused(InvalidCommand::FeatureLevel));
    }
    let raise = Command::RaiseFeatureLevel(FEATURE_LEVEL_FLOOR);
    assert!(raise.is_allowed_on_full_disk());
    assert_eq!(run(raise), Outcome::FeatureLevel(FEATURE_LEVEL_FLOOR));
    assert!(run(publish_command("late", "text", 2)).is_change_applied());
    assert!(node.reader().get(&key("early")).is_none());
}
