//! Tests of reading archives written by this module or by other programs, or repacked by users.

use std::io::Cursor;

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;

fn open(file: Bytes) -> Result<Archive, ArchiveError> {
    Archive::open(Box::new(Cursor::new(file)))
}

fn config_descriptor(group: &str, data_id: &str) -> ConfigDescriptor {
    ConfigDescriptor {
        group: group.to_owned(),
        data_id: data_id.to_owned(),
        attributes: Attributes {
            kind: ConfigType::from_file_name(data_id),
            ..Attributes::default()
        },
        ..ConfigDescriptor::default()
    }
}

fn write_archive(form: ManifestFormat, configs: &[(ConfigDescriptor, &str)]) -> Bytes {
    let mut file = Vec::new();
    let mut writer = Writer::new(&mut file, form);
    for (about, content) in configs {
        writer.add(about, content.as_bytes()).expect("a Vec takes all");
    }
    writer.finish().expect("a Vec takes all");
    file.into()
}

fn read_archive(file: Bytes) -> Vec<(ConfigDescriptor, String)> {
    let mut archive = open(file).expect("an archive");
    assert_eq!(archive.unrecognized_entries(), [] as [&str; 0]);
    let count = archive.configs().len();
    (0..count)
        .map(|position| archive.read_config(position, 1 << 20).expect("a content"))
        .collect()
}

/// An archive with exactly these entries, as another program could write it.
fn archive_from_entries(entries: &[(&str, &str)]) -> Bytes {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in entries {
        if name.ends_with('/') {
            zip.add_directory(*name, SimpleFileOptions::default())
                .expect("a directory");
            continue;
        }
        zip.start_file(*name, SimpleFileOptions::default())
            .expect("an entry");
        zip.write_all(content.as_bytes()).expect("a content");
    }
    zip.finish().expect("a file").into_inner().into()
}

/// Strings that YAML or a zip file could alter.
const EDGE_CASE_STRINGS: [&str; 26] = [
    "",
    "plain",
    "true",
    "123",
    "0o17",
    "=",
    "a: b",
    "- x",
    "it's",
    "a\nb\t\u{1}",
    "\u{2028}x\u{85}",
    " blanks ",
    "名 前",
    "#x",
    "\"q\"",
    "~",
    "null",
    "a,b",
    "2024-01-01",
    "\\",
    "\u{feff}bom",
    "|",
    "%",
    "!!binary x",
    "trailing:",
    "{\"type\":\"object\"}",
];

/// Valid groups and Data IDs, including those with a special meaning in a path or an archive.
const EDGE_CASE_NAMES: [&str; 12] = [
    "G",
    "a.yaml",
    "a",
    "..",
    ".",
    ".metadata.yml",
    ".meta.yml",
    "com.x:y-z_1.json",
    "a/b",
    "a\\b",
    "true",
    "0o17",
];

/// Property: an export and its import give the same configs, whatever their names and attributes are.
#[test]
fn configs_round_trip_with_all_attributes() {
    // By default, each number of configs occurs once.
    let seeds: u64 = std::env::var("SEEDS").map_or(144, |seeds| seeds.parse().expect("a number"));
    for seed in 0..seeds {
        let mut random = StdRng::seed_from_u64(seed);
        let mut text = || EDGE_CASE_STRINGS[random.random_range(0..EDGE_CASE_STRINGS.len())];
        let mut attributes = || Attributes {
            kind: ConfigType::from_file_name(text()),
            app_name: text().into(),
            tags: Attributes::parse_distinct_tags(text()),
            description: Some(text()).filter(|text| *text != "~").map(Into::into),
            purpose: Some(text().into()),
            effect: Some(text().into()),
            schema: Some(text().into()),
            encrypted_data_key: text().into(),
            secret_versions: Default::default(),
        };
        let mut configs = Vec::new();
        for group in EDGE_CASE_NAMES {
            for data_id in EDGE_CASE_NAMES {
                let attributes = attributes();
                configs.push((
                    ConfigDescriptor {
                        attributes,
                        ..config_descriptor(group, data_id)
                    },
                    "content\r\n",
                ));
            }
        }
        let count = seed as usize % configs.len() + 1;
        let configs = &configs[configs.len() - count..];
        let read = read_archive(write_archive(ManifestFormat::V2, configs));
        for ((about, content), (read, read_content)) in configs.iter().zip(&read) {
            assert_eq!((about, *content), (read, read_content.as_str()), "seed {seed}");
        }
        assert_eq!(read.len(), count, "seed {seed}");
    }
}

#[test]
fn v1_manifest_keeps_applications_and_lists_skipped_configs() {
    let with = |attributes: Attributes, about: ConfigDescriptor| ConfigDescriptor { attributes, ..about };
    let app = Attributes {
        app_name: "a=b: c".into(),
        kind: ConfigType::Yaml,
        ..Attributes::default()
    };
    let encrypted = Attributes {
        encrypted_data_key: "key".into(),
        ..Attributes::default()
    };
    let configs = [
        (with(app, config_descriptor("g.h", "x.y.yml")), "1"),
        (config_descriptor("g", "plain"), "2"),
        (with(encrypted, config_descriptor("g", "cipher-aes-db")), "AAAA"),
        (config_descriptor("..", ".."), "3"),
    ];
    let file = write_archive(ManifestFormat::V1, &configs);
    let archive = open(file.clone()).expect("an archive");
    assert_eq!(archive.unrecognized_entries(), [SKIPPED_CONFIGS_ENTRY]);
    let reported = entry_content(file, SKIPPED_CONFIGS_ENTRY);
    assert!(
        reported.ends_with("\r\n\r\ng/cipher-aes-db\r\n../..\r\n"),
        "{reported}"
    );
    let found: Vec<_> = archive.configs().iter().map(|(_, about)| about.clone()).collect();
    assert_eq!(
        found,
        configs[..2]
            .iter()
            .map(|(about, _)| about.clone())
            .collect::<Vec<_>>()
    );
}

fn entry_content(file: Bytes, name: &str) -> String {
    let mut zip = ZipArchive::new(Cursor::new(file)).expect("a zip file");
    let mut text = String::new();
    let mut entry = zip.by_name(name).expect("an entry");
    entry.read_to_string(&mut text).expect("a text");
    text
}

/// An export that was unpacked, edited and packed again.
#[test]
fn repacked_archives_are_read() {
    let list = "metadata:\n- dataId: a.yaml\n  desc: about\n  group: G\n  type: yml\n";
    let wanted = ConfigDescriptor {
        attributes: Attributes {
            kind: ConfigType::Yaml,
            description: Some("about".into()),
            ..Attributes::default()
        },
        ..config_descriptor("G", "a.yaml")
    };
    let packed = [
        archive_from_entries(&[
            ("export/", ""),
            ("export/.metadata.yml", list),
            ("export/G/a.yaml", "1"),
        ]),
        archive_from_entries(&[("one/two/G/a.yaml", "1"), ("one/two/.metadata.yml", list)]),
        archive_from_entries(&[("G\\a.yaml", "1"), (".metadata.yml", list)]),
        archive_from_entries(&[("export\\G\\a.yaml", "1"), ("export\\.metadata.yml", list)]),
        archive_from_entries(&[("./G/a.yaml", "1"), ("./.metadata.yml", list)]),
    ];
    for (number, file) in packed.into_iter().enumerate() {
        assert_eq!(
            read_archive(file),
            [(wanted.clone(), "1".to_owned())],
            "archive {number}"
        );
    }
    let without_list = [
        archive_from_entries(&[("G/a.yaml", "1")]),
        archive_from_entries(&[("export/G/a.yaml", "1")]),
        archive_from_entries(&[("one\\two\\G\\a.yaml", "1")]),
    ];
    for file in without_list {
        assert_eq!(
            read_archive(file),
            [(config_descriptor("G", "a.yaml"), "1".to_owned())]
        );
    }
    // Files that macOS and Windows add.
    let file = archive_from_entries(&[
        ("export/G/a.yaml", "1"),
        ("__MACOSX/export/._G", "x"),
        ("export/.DS_Store", "x"),
        ("export/G/Thumbs.db", "x"),
    ]);
    let archive = open(file).expect("an archive");
    assert_eq!(archive.configs().len(), 1);
    assert_eq!(archive.unrecognized_entries().len(), 3);
}

#[test]
fn archive_without_configs_is_rejected() {
    let list = "metadata:\n- dataId: a\n  group: G\n";
    let loose = [
        archive_from_entries(&[("a.yaml", "1"), ("b.yaml", "2")]),
        archive_from_entries(&[(".metadata.yml", list), ("a", "1")]),
        archive_from_entries(&[("export/.metadata.yml", list), ("G/a", "1")]),
    ];
    for file in loose {
        let rejected = open(file);
        assert!(
            matches!(&rejected, Err(ArchiveError::Empty { unrecognized }) if !unrecognized.is_empty()),
            "{rejected:?}"
        );
    }
}

#[test]
fn archives_of_other_servers_are_read() {
    // Archives of r-nacos have entries for directories, and no manifest.
    let read = read_archive(archive_from_entries(&[
        ("g/", ""),
        ("g/a.json", "{}"),
        ("g/b", ""),
    ]));
    assert_eq!(
        read,
        [
            (config_descriptor("g", "a.json"), "{}".to_owned()),
            (config_descriptor("g", "b"), String::new())
        ]
    );
    let empty = open(archive_from_entries(&[(".ignore", "empty config")]));
    assert_eq!(empty.unwrap_err(), ArchiveError::Empty { unrecognized: vec![] });
    // Archives of the Java server may have folded or binary descriptions, and configs without a type.
    let list = "metadata:\n- appName: ''\n  dataId: a\n  desc: one two\n    three\n  group: g\n- dataId: b\n  desc: !!binary |-\n    YQE=\n  group: g\n  type: text\n";
    let read = read_archive(archive_from_entries(&[
        ("g/a", "1"),
        ("g/b", "2"),
        (".metadata.yml", list),
    ]));
    let reported: Vec<_> = read
        .iter()
        .map(|(about, _)| about.attributes.description.as_deref())
        .collect();
    assert_eq!(reported, [Some("one two three"), Some("a\u{1}")]);
}

#[test]
fn unrecognized_entries_are_reported() {
    let list = "metadata:\n- {dataId: a, group: g}\n- {dataId: gone, group: g}\n";
    let file = archive_from_entries(&[
        ("g/a", "1"),
        ("g/more", "2"),
        ("noslash", "3"),
        ("a/b/c", "4"),
        (".metadata.yml", list),
    ]);
    let archive = open(file).expect("an archive");
    assert_eq!(archive.configs().len(), 1);
    assert_eq!(
        archive.unrecognized_entries(),
        ["g/more", "noslash", "a/b/c", "g/gone"]
    );
    for wrong in [
        "metadata:\n- dataId: a\n",
        "metadata:\n- {dataId: [], group: g}\n",
        "metadata: [",
        "metadata:\n- &x {dataId: a, group: g}\n- *x\n",
        "metadata: []\n",
        "",
        "metadata:\n- {dataId: a, group: g}\n- {dataId: a, group: g, desc: x}\n",
    ] {
        let opened = open(archive_from_entries(&[("g/a", "1"), (".metadata.yml", wrong)]));
        assert!(
            matches!(opened, Err(ArchiveError::Manifest(_))),
            "{wrong}: {opened:?}"
        );
    }
}

#[test]
fn empty_export_differs_from_lost_manifest() {
    let told = |entries: &[(&str, &str)]| open(archive_from_entries(entries)).unwrap_err().to_string();
    let list = (".metadata.yml", "metadata: []\n");
    assert_eq!(told(&[list]), ".metadata.yml: it lists no configs");
    let lost = told(&[("g/a", "1"), (".metadata.yml", "")]);
    assert_eq!(
        lost,
        ".metadata.yml: the manifest lists none of the files in the archive"
    );
}

#[test]
fn corruption_and_zip_bombs_are_reported() {
    for file in [&b""[..], b"hello", b"PK\x05\x06"] {
        let opened = open(Bytes::from_static(file));
        assert!(matches!(opened, Err(ArchiveError::InvalidZip(_))), "{opened:?}");
    }
    let file = write_archive(
        ManifestFormat::V2,
        &[(config_descriptor("g", "a"), &"x".repeat(10_000))],
    );
    let mut archive = open(file.clone()).expect("an archive");
    let reported = archive.read_config(0, 9_999).unwrap_err();
    assert!(reported.contains("exceeds 9999 bytes"), "{reported}");
    // Property: after changing any single byte, reading gives the same contents or an error.
    for place in 0..file.len() {
        let mut damaged = file.to_vec();
        damaged[place] ^= 0x10;
        let Ok(mut archive) = open(damaged.into()) else {
            continue;
        };
        let count = archive.configs().len();
        for position in 0..count {
            if let Ok((_, content)) = archive.read_config(position, 1 << 20) {
                assert_eq!(content, "x".repeat(10_000), "byte {place}");
            }
        }
    }
}

#[test]
fn content_with_nul_character_is_rejected() {
    let configs = [(config_descriptor("g", "a"), "timeout: 5000\nb\0")];
    let mut archive = open(write_archive(ManifestFormat::V2, &configs)).expect("an archive");
    let reported = archive.read_config(0, 1 << 20).unwrap_err();
    assert!(reported.starts_with("NUL character in line 2,"), "{reported}");
}

#[test]
fn manifest_in_unsupported_encoding_is_rejected() {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let entries: [(&str, &[u8]); 2] = [
        ("g/a", b"1"),
        (
            ".metadata.yml",
            b"metadata:\n- {dataId: a, group: g, desc: \xc5\xe4\xd6\xc3}\n",
        ),
    ];
    for (name, content) in entries {
        zip.start_file(name, SimpleFileOptions::default())
            .expect("an entry");
        zip.write_all(content).expect("a content");
    }
    let opened = open(zip.finish().expect("a file").into_inner().into());
    assert_eq!(
        opened.unwrap_err(),
        ArchiveError::Manifest(".metadata.yml: invalid UTF-8 in line 2; save the file as UTF-8".to_owned())
    );
}

#[test]
fn utf_16_manifest_is_read() {
    let list = "metadata:\r\n- dataId: a\r\n  group: g\r\n  desc: 订单\r\n";
    let marked: Vec<_> = std::iter::once(0xfeff).chain(list.encode_utf16()).collect();
    let little: Vec<_> = marked.iter().flat_map(|unit| unit.to_le_bytes()).collect();
    let big: Vec<_> = marked.iter().flat_map(|unit| unit.to_be_bytes()).collect();
    for bytes in [little, big] {
        let read = read_manifest(&bytes).expect("a list");
        assert_eq!(read["g/a"].attributes.description.as_deref(), Some("订单"));
    }
}

#[test]
fn type_parsing_is_lenient() {
    let kinds = ["yml", "YAML", "'yml '", "htm", "''"];
    let list: String = kinds
        .iter()
        .enumerate()
        .fold("metadata:\n".to_owned(), |list, (number, kind)| {
            list + &format!("- dataId: {number}.json\n  group: g\n  type: {kind}\n")
        });
    let names: Vec<_> = (0..kinds.len())
        .map(|number| format!("g/{number}.json"))
        .collect();
    let mut entries: Vec<_> = names.iter().map(|name| (name.as_str(), "{}")).collect();
    entries.push((".metadata.yml", &list));
    let read = read_archive(archive_from_entries(&entries));
    let read: Vec<_> = read
        .iter()
        .map(|(about, _)| about.attributes.kind.as_str())
        .collect();
    assert_eq!(read, ["yaml", "yaml", "yaml", "html", "json"]);
}

#[test]
fn description_keeps_yaml_1_1_line_breaks_and_bom() {
    let description = |written: &str| {
        let list = format!("metadata:\n- dataId: a\n  desc: {written}  group: g\n  type: text\n");
        let mut configs = read_archive(archive_from_entries(&[("g/a", "1"), (".metadata.yml", &list)]));
        configs.remove(0).0.attributes.description.expect("a description")
    };
    // Line breaks in the form that Nacos writes.
    assert_eq!(&*description("|\n    a\u{2028}"), "a\u{2028}");
    assert_eq!(
        &*description("|-\n    a\u{85}    b\n\u{2029}    c\n"),
        "a\u{85}b\n\u{2029}c"
    );
    assert_eq!(&*description("\"a \\Lb\\N\"\n"), "a \u{2028}b\u{85}");
    assert_eq!(&*description("a\u{feff}b\n"), "a\u{feff}b");
    // Line breaks in the form that YAML 1.2 allows.
    assert_eq!(&*description("a\u{2028}b\n"), "a\u{2028}b");
}
