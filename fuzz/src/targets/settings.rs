//! `settings`: settings files with any content.
//!
//! * The file is accepted, or an error lists every problem and names the lines that cannot be parsed.
//! * The result depends only on the file content.
//! * `--print-settings` does not print secrets.

use std::collections::BTreeMap;
use std::path::Path;

use settings::{LoadedSettings, SettingErrors, read};

/// Checks that parsing a settings file is deterministic and that secrets are not printed.
pub fn check(data: &[u8]) {
    let found = read_file(data);
    let again = read_file(data);
    match (found, again) {
        (Ok(found), Ok(again)) => {
            assert_eq!(found.printed, again.printed);
            assert_eq!(found.warnings, again.warnings);
            assert_no_secret_printed(&String::from_utf8_lossy(data), &found);
        }
        (Err(found), Err(again)) => {
            let sentence = found.to_string();
            assert!(!sentence.trim().is_empty(), "refused without a word");
            assert_eq!(sentence, again.to_string());
        }
        (found, again) => panic!("one text, two readings: {found:?} and {again:?}"),
    }
}

fn read_file(data: &[u8]) -> Result<LoadedSettings, SettingErrors> {
    let file = Some(Path::new("settings.env"));
    read(BTreeMap::new(), BTreeMap::new(), file, |_| Ok(data.to_vec()))
}

/// If the cluster token occurs only once in the file, as a plain value, the printed settings must not contain it.
fn assert_no_secret_printed(text: &str, found: &LoadedSettings) {
    let mut lines = text
        .lines()
        .filter_map(|line| line.strip_prefix("RNACOS_CLUSTER_TOKEN="));
    let Some(secret) = lines.next_back() else { return };
    let is_plain = secret.len() >= 16 && secret.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if is_plain && text.matches(secret).count() == 1 {
        assert!(!found.printed.contains(secret), "a secret is printed");
        assert!(!found.warnings.iter().any(|warning| warning.contains(secret)));
    }
}

/// Seed inputs: files in every format, and with every kind of error.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let seeds = [
        (
            "seed-nacos",
            "RNACOS_NACOS_COMPAT=true\nMEMBER_LIST=a:1?b,c\nspring.datasource.platform=${A:${B:mysql}}\n\
             db.url.0=jdbc:mysql://db/n?serverTimezone=UTC\ndb.user=${C}\nC=${D}${D}\nD=${C}\n",
        ),
        ("seed-plain", "RNACOS_HTTP_PORT=8850\nRNACOS_DATA_DIR=/tmp/x\n"),
        (
            "seed-cluster",
            "RNACOS_RAFT_NODE_ID=2\nRNACOS_RAFT_NODE_ADDR=127.0.0.1:9849\n\
             RNACOS_RAFT_JOIN_ADDR=127.0.0.1:9848\nRNACOS_CLUSTER_TOKEN=abcdefghijklmnopqrstuvwxyz012345\n",
        ),
        (
            "seed-both",
            "RNACOS_RAFT_AUTO_INIT=true\nRNACOS_RAFT_JOIN_ADDR=127.0.0.1:9848\n",
        ),
        (
            "seed-quotes",
            "export A = 1\nB=\"x\\\"y\\n\" # c\nC='x\\n$Y'\nD=a # b\n",
        ),
        (
            "seed-malformed",
            "A=1\nnonsense\n=1\nB=\"open\nC='x' y\nD=\"\\q\"\n",
        ),
        (
            "seed-numbers",
            "RNACOS_HTTP_PORT=99999\nRNACOS_RAFT_NODE_ID=-1\nRNACOS_HTTP_WORKERS=\n",
        ),
        ("seed-unknown", "RNACOS_NO_SUCH_THING=1\nRUST_LOG=debug\n"),
        ("seed-bom", "\u{feff}# c\r\nRNACOS_HTTP_PORT=1\r\n"),
        ("seed-empty", ""),
    ];
    seeds
        .map(|(name, text)| (name.to_owned(), text.as_bytes().to_vec()))
        .into()
}
