//! Skills that people have, and files that somebody has made to do harm.

use std::time::{Duration, Instant};

use super::*;

const SKILL: &str = "---\nname: pdf-forms\ndescription: >\n  Fills in forms.\nversion: 1.0\nmetadata:\n  name: other\n---\n# PDF\n";

fn zipped(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let options = SimpleFileOptions::default();
    for (path, content) in files {
        zip.start_file(*path, options).expect("an entry");
        zip.write_all(content).expect("room");
    }
    zip.finish().expect("a file").into_inner()
}

#[test]
fn a_skill_comes_back_from_its_file() {
    let packed = zipped(&[
        ("pdf-forms/SKILL.md", SKILL.as_bytes()),
        ("pdf-forms/references/guide.md", b"guide"),
        ("pdf-forms/scripts/a/b.bin", &[0xff, 0]),
        ("__MACOSX/pdf-forms/._SKILL.md", b"x"),
        ("pdf-forms/.DS_Store", b"x"),
    ]);
    let skill = Skill::of_files(unpack(&packed).expect("files")).expect("a skill");
    assert_eq!(
        (&*skill.name, &*skill.description),
        ("pdf-forms", "Fills in forms.")
    );
    assert_eq!((skill.version.as_deref(), skill.files.len()), (Some("1.0"), 3));
    let again = skill.pack("1.0.0").expect("a file");
    assert_eq!(
        skill.pack("1.0.0").as_ref(),
        Ok(&again),
        "the same skill gives the same bytes"
    );
    let files = unpack(&again).expect("files");
    let names: Vec<_> = files.keys().map(String::as_str).collect();
    assert_eq!(
        names,
        [
            "pdf-forms/SKILL.md",
            "pdf-forms/references/guide.md",
            "pdf-forms/scripts/a/b.bin"
        ]
    );
    let main = String::from_utf8(files["pdf-forms/SKILL.md"].clone()).expect("text");
    assert!(
        main.contains("\nversion: 1.0.0\n---\n# PDF\n") && !main.contains("version: 1.0\n"),
        "{main}"
    );
    let card = skill.card();
    assert_eq!(card["resource"]["references::guide.md"]["content"], "guide");
    let card = card.as_object().expect("an object");
    assert_eq!(Skill::of_card(card).expect("a skill").files.len(), 3);
}

#[test]
fn an_upload_can_have_several_skills() {
    let other = SKILL.replace("pdf-forms", "xlsx");
    let files = unpack(&zipped(&[
        ("one/SKILL.md", SKILL.as_bytes()),
        ("two/SKILL.md", other.as_bytes()),
        ("three/readme.md", b"x"),
    ]));
    let (skills, failed) = Skill::each_of(files.expect("files"));
    let names: Vec<_> = skills.iter().map(|skill| &*skill.name).collect();
    assert_eq!(names, ["pdf-forms", "xlsx"]);
    assert_eq!(failed, [("three".to_owned(), BadSkill::NoMain)]);
}

#[test]
fn what_skill_md_lacks_is_named() {
    let refused = |main: &str| {
        let files = Files::from([(MAIN.to_owned(), main.as_bytes().to_vec())]);
        Skill::of_files(files).expect_err("no skill").to_string()
    };
    assert!(refused("# PDF").contains("---"));
    assert!(refused("---\nname: a\n").contains("---"));
    assert!(refused("---\ndescription: a\n---\n").contains("no name"));
    assert!(refused("---\nname: a\n---\n").contains("no description"));
    assert!(refused("---\nname: A b\ndescription: a\n---\n").contains("lower-case"));
    assert!(refused("---\nname: [\n---\n").contains("YAML"));
    for name in ["", "a--b", "-a", "a-", "a_b", &"a".repeat(65)] {
        assert!(check_name(name).is_err(), "{name}");
    }
    assert_eq!(check_name("a-1"), Ok(()));
}

#[test]
fn paths_out_of_the_folder_and_links_are_refused() {
    for path in [
        "../a",
        "a/../../b",
        "/etc/passwd",
        "a//b",
        "c:\\a",
        "a\\..\\b",
        "./a",
        "a\nb",
        &"a".repeat(600),
    ] {
        let refused = unpack(&zipped(&[(path, b"x")]));
        assert!(matches!(refused, Err(BadSkill::Path(_))), "{path}: {refused:?}");
    }
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    zip.add_symlink("a", "/etc/passwd", SimpleFileOptions::default())
        .expect("a link");
    let packed = zip.finish().expect("a file").into_inner();
    assert!(matches!(unpack(&packed), Err(BadSkill::Path(_))));
}

/// A file of 10 MiB can declare gigabytes and hundreds of thousands of entries.
#[test]
fn large_uploads_are_refused_quickly() {
    let zeros = vec![0; 4 << 20];
    let bomb: Vec<_> = (0..20).map(|number| format!("f{number}")).collect();
    let bomb: Vec<_> = bomb
        .iter()
        .map(|name| (name.as_str(), zeros.as_slice()))
        .collect();
    let many: Vec<_> = (0..20_000).map(|number| format!("f{number}")).collect();
    let many: Vec<_> = many.iter().map(|name| (name.as_str(), &b""[..])).collect();
    let some = &many[..FILES_MAX + 1];
    for packed in [
        zipped(&bomb),
        zipped(&many),
        zipped(some),
        vec![0; PACKED_MAX + 1],
    ] {
        let began = Instant::now();
        assert_eq!(unpack(&packed), Err(BadSkill::TooLarge));
        assert!(began.elapsed() < Duration::from_secs(20), "{:?}", began.elapsed());
    }
    for wrong in [&b""[..], b"PK", b"no zip"] {
        assert!(matches!(unpack(wrong), Err(BadSkill::NoZip(_))));
    }
}
