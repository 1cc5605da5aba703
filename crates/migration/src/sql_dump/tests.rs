//! `tests/suites/migration/dumps` also loads the sample into MariaDB, and compares the results.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::{Dump, DumpOptions, STATEMENT_BYTES_MAX};
use crate::batcher::ImportFilter;
use crate::item::{Item, SourceEvent};

const SAMPLE: &str = include_str!("../../../../fuzz/corpus/sql_dump/seed-sample");
const SCHEMA: &str =
    "CREATE TABLE config_info (id bigint, data_id text, content text, UNIQUE KEY k (data_id));\n";

async fn contents(mut file: &[u8]) -> Result<BTreeMap<String, String>, String> {
    let dump = Dump::load(&mut file, &std::env::temp_dir(), DumpOptions::default())
        .map_err(|error| error.to_string())?;
    let (sender, mut receiver) = tokio::sync::mpsc::channel(100);
    dump.read(&ImportFilter::default(), sender).await.unwrap();
    let mut contents = BTreeMap::new();
    while let Some(event) = receiver.recv().await {
        if let SourceEvent::Item(Item::Config(config)) = event {
            contents.insert(config.name.name, config.content);
        }
    }
    Ok(contents)
}

#[tokio::test]
async fn sample_is_the_same_in_every_encoding() {
    let expected = [
        ("app.yaml", "host: db\nname: '商店'; /* kept */\n# 2"),
        ("escapes", "C:appfiles \\% \"\t\r\n"),
        ("hex", "a=1"),
        ("replaced", "new"),
    ];
    let expected = Ok(expected
        .map(|(name, text)| (name.to_owned(), text.to_owned()))
        .into());
    let windows = format!("\u{feff}{}", SAMPLE.replace('\n', "\r\n"));
    let utf16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(windows.encode_utf16().flat_map(bytes));
    for file in [
        SAMPLE.as_bytes(),
        windows.as_bytes(),
        &utf16(u16::to_le_bytes),
        &utf16(u16::to_be_bytes),
    ] {
        assert_eq!(contents(file).await, expected);
    }
}

#[tokio::test]
async fn utf16_without_byte_order_mark_or_with_invalid_bytes_is_rejected() {
    for (file, reason) in [
        (&b"-\0-\0"[..], "without a byte order mark"),
        (b"\0-\0-", "without a byte order mark"),
        (b"\xff\xfe#\0\x00\xd8\n\0", "not valid UTF-16"),
    ] {
        let error = contents(file).await.unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

#[tokio::test]
async fn changes_that_are_not_executed_are_rejected_with_their_line() {
    let cases: &[(&[u8], &str)] = &[
        (b"INSERT INTO config_info VALUES (1, 'a', 'b')", "ends inside"),
        (b"/* comment", "ends inside"),
        (
            b"BEGIN; INSERT INTO config_info VALUES (1, 'a', 'b');",
            "never committed",
        ),
        (
            b"SET autocommit=0; DELETE FROM config_info; ROLLBACK; COMMIT;",
            "never committed",
        ),
        (
            b"INSERT INTO config_info VALUES (1, 'a', 'b'), (2, 'A ', 'c');",
            "duplicate",
        ),
        (b"INSERT INTO config_info VALUES (1, 'a');", "number of values"),
        (
            b"INSERT INTO config_info VALUES (1, 'a', '\xc9\xcc');",
            "not UTF-8",
        ),
        (
            "SET NAMES latin1; INSERT INTO config_info VALUES (1, 'a', 'é');".as_bytes(),
            "not UTF-8",
        ),
        (
            b"INSERT INTO config_info VALUES (1, 'a', 'b') ON DUPLICATE KEY UPDATE id = 2;",
            "`on`",
        ),
        (b"INSERT INTO config_info SELECT * FROM other;", "`select`"),
        (b"INSERT INTO users VALUES ('a', 'b', 1);", "order of the columns"),
        (b"DELETE FROM config_info LIMIT 1;", "`limit`"),
        (b"UPDATE other JOIN config_info SET content = 'x';", "`update`"),
        (
            b"SET @a = 1; SELECT 2 INTO @a; DELETE FROM config_info WHERE id = @a;",
            "`@a`",
        ),
        (b"ALTER TABLE config_info ADD a int FIRST;", "`first`"),
        (b"RENAME TABLE other TO config_info;", "`rename`"),
        (b"LOAD DATA INFILE 'a' INTO TABLE config_info;", "`load`"),
        (b"ALTER TABLE IF EXISTS config_info RENAME TO other;", "`rename`"),
        (b"-- MariaDB dump 10.19", "incomplete"),
        (b"SET NAMES utf8 DELETE FROM config_info;", "lacks its `;`"),
        (
            b"DROP TABLE other INSERT INTO config_info VALUES (1, 'a', 'b');",
            "lacks its `;`",
        ),
        (b"DELETE FROM nacos.config_info;", "USE statement"),
        (b"CALL change_all();", "`call`"),
        (b"source other.sql;", "`source`"),
    ];
    for (statement, reason) in cases {
        let error = contents(&[SCHEMA.as_bytes(), statement].concat())
            .await
            .unwrap_err();
        assert!(
            error.starts_with("line 2: ") && error.contains(reason),
            "{reason}: {error}"
        );
    }
}

#[tokio::test]
async fn computed_mode_and_quoted_character_set_apply() {
    let file = format!(
        "{SCHEMA}--note\nSET NAMES 'UTF8', sql_mode = CONCAT(@@sql_mode, ',NO_BACKSLASH_ESCAPES'); INSERT INTO config_info VALUES (1, 'a', '配\\n');"
    );
    assert_eq!(contents(file.as_bytes()).await.unwrap()["a"], "配\\n");
}

#[tokio::test]
async fn comments_and_use_end_with_any_line_break() {
    for line_break in ["\n", "\r\n", "\r"] {
        let file = format!("use my-db \n{SCHEMA}-- note\nINSERT INTO config_info VALUES (1, 'a', 'b');\n");
        let found = contents(file.replace('\n', line_break).as_bytes()).await;
        assert_eq!(found.unwrap()["a"], "b", "{line_break:?}");
    }
}

#[test]
fn times_need_no_padding() {
    for time in ["2024-05-06 07:08:09", "2024-5-6 7:8:9", "2024/5/6 7:08:09.0"] {
        assert_eq!(super::unix_ms(time).as_deref(), Some("1714979289000"), "{time}");
    }
}

#[tokio::test]
async fn unusable_files_are_rejected() {
    for (file, reason) in [
        ("CREATE TABLE users (a int);".to_owned(), "no Nacos tables"),
        (format!("USE a; {SCHEMA} USE b; {SCHEMA}"), "--database"),
        (format!("SELECT '{}';", "a".repeat(STATEMENT_BYTES_MAX)), "64 MiB"),
        (
            format!("DELETE FROM config_info WHERE {};", "(".repeat(100_000)),
            "exceeds a limit",
        ),
    ] {
        assert!(
            contents(file.as_bytes()).await.unwrap_err().contains(reason),
            "{reason}"
        );
    }
}

#[tokio::test]
async fn random_statements_match_a_model_and_truncation_is_detected() {
    let pieces = [
        ("''", "'"),
        ("\\'", "'"),
        ("\\\\", "\\"),
        (";", ";"),
        ("/*", "/*"),
        ("-- ", "-- "),
        ("\r\n", "\n"),
        ("\\r", "\r"),
        ("\"`", "\"`"),
        ("配😀", "配😀"),
    ];
    for seed in 0..100 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut model = BTreeMap::<String, String>::new();
        // The padding puts the end of the first buffer among the statements.
        let mut file = format!("#{}\n{SCHEMA}", " ".repeat(random.random_range(64_000..65_500)));
        let mut last = 0;
        for _ in 0..20 {
            let name = random.random_range(0..5).to_string();
            let (sql, text): (String, String) = (0..8)
                .map(|_| pieces[random.random_range(0..pieces.len())])
                .unzip();
            last = file.len();
            file += &match random.random_range(0..4) {
                0 => {
                    model.insert(name.clone(), text);
                    format!("REPLACE config_info VALUES (NULL, '{name}', '{sql}');")
                }
                1 => {
                    model.entry(name.clone()).or_insert(text);
                    format!("insert ignore into `config_info`(content,data_id) value('{sql}',{name});")
                }
                2 => {
                    model.entry(name.clone()).and_modify(|it| it.push_str(&text));
                    format!(
                        "UPDATE config_info SET content = CONCAT(content, '{sql}') WHERE data_id IN ('{name}');"
                    )
                }
                _ => {
                    model.remove(&name);
                    format!("/*!40000 DELETE FROM config_info WHERE data_id = '{name}' */;")
                }
            };
        }
        assert_eq!(contents(file.as_bytes()).await, Ok(model), "seed {seed}");
        let end = random.random_range(last + 1..file.len());
        assert!(contents(&file.as_bytes()[..end]).await.is_err(), "seed {seed}");
    }
}

#[tokio::test]
async fn indexed_searches_follow_every_change() {
    for seed in 0..20 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut script = SCHEMA.to_owned();
        let mut expected = BTreeMap::new();
        for id in 1..60 {
            let name = format!("n{}", random.random_range(0..6));
            let content = format!("c{}", random.random_range(0..3));
            let statement = match random.random_range(0..4) {
                0 => {
                    expected.remove(&name);
                    format!("DELETE FROM config_info WHERE data_id = '{name}';")
                }
                1 => {
                    expected.retain(|_, stored| *stored != content);
                    format!("DELETE FROM config_info WHERE content = '{content}';")
                }
                _ => {
                    expected.insert(name.clone(), content.clone());
                    format!("REPLACE INTO config_info VALUES ({id}, '{name}', '{content}');")
                }
            };
            script.push_str(&statement);
        }
        assert_eq!(contents(script.as_bytes()).await, Ok(expected), "seed {seed}");
    }
}
