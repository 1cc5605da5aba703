//! Tests with real-world skills and malicious zip files.

use super::*;

const SAMPLE_SKILL_MD: &str = "---\nname: pdf-forms\ndescription: >\n  Fills in forms.\nversion: 1.0\nmetadata:\n  name: other\n---\n# PDF\n";

fn build_zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let options = SimpleFileOptions::default();
    for (path, content) in files {
        zip.start_file(*path, options).expect("an entry");
        zip.write_all(content).expect("room");
    }
    zip.finish().expect("a file").into_inner()
}

#[test]
fn skill_round_trips_through_zip() {
    let packed = build_zip(&[
        ("pdf-forms/SKILL.md", SAMPLE_SKILL_MD.as_bytes()),
        ("pdf-forms/references/guide.md", b"guide"),
        ("pdf-forms/scripts/a/b.bin", &[0xff, 0]),
        ("__MACOSX/pdf-forms/._SKILL.md", b"x"),
        ("pdf-forms/.DS_Store", b"x"),
    ]);
    let skill = Skill::from_files(unpack(&packed).expect("files")).expect("a skill");
    assert_eq!(
        (&*skill.name, &*skill.description),
        ("pdf-forms", "Fills in forms.")
    );
    assert_eq!(
        (&skill.version, skill.files.len()),
        (&Ok(Version::parse("1.0.0")), 3)
    );
    let again = skill.pack().expect("a file");
    assert_eq!(
        skill.pack().as_ref(),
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
    assert_eq!(files["pdf-forms/SKILL.md"].content, SAMPLE_SKILL_MD.as_bytes());
    let card = skill.to_skill_card_json();
    assert_eq!(card["resource"]["references::guide.md"]["content"], "guide");
    let card = card.as_object().expect("an object");
    assert_eq!(Skill::from_skill_card_json(card).expect("a skill").files.len(), 3);
}

fn skill_from_markdown(main: impl Into<Vec<u8>>) -> Result<Skill, InvalidSkill> {
    Skill::from_files(Files::from([(
        SKILL_MD_FILE_NAME.to_owned(),
        File::non_executable(main),
    )]))
}

#[test]
fn nul_character_is_rejected_in_an_upload_but_not_in_a_stored_skill() {
    let main = "---\nname: a\ndescription: b\n---\nc\0\n\0";
    assert_eq!(skill_from_markdown(main).err(), Some(InvalidSkill::Encoding(5)));

    let stored = build_zip(&[(SKILL_MD_FILE_NAME, main.as_bytes())]);
    assert_eq!(Skill::from_zip(&stored).expect("a skill").name, "a");
}

#[test]
fn every_upload_entry_is_imported_or_reported() {
    let other = SAMPLE_SKILL_MD.replace("pdf-forms", "xlsx");
    let files = unpack(&build_zip(&[
        ("all/one/SKILL.md", SAMPLE_SKILL_MD.as_bytes()),
        ("all/one/examples/SKILL.md", b"a part of the skill around it"),
        ("all/office/two/SKILL.md", other.as_bytes()),
        ("all/same/SKILL.md", SAMPLE_SKILL_MD.as_bytes()),
        ("all/three/readme.md", b"x"),
        ("LICENSE", b"x"),
    ]));
    let files = files.expect("files");
    assert!(matches!(
        Skill::from_files(files.clone()),
        Err(InvalidSkill::MultipleSkills(_))
    ));
    let (skills, failed) = Skill::all_from_files(files);
    let names: Vec<_> = skills
        .iter()
        .map(|skill| (&*skill.name, skill.files.len()))
        .collect();
    assert_eq!(names, [("xlsx", 1), ("pdf-forms", 2)]);
    let failed: Vec<_> = failed.iter().map(|(path, _)| path).collect();
    assert_eq!(failed, ["LICENSE", "all/three", "all/same"]);

    let at_top = unpack(&build_zip(&[
        (SKILL_MD_FILE_NAME, SAMPLE_SKILL_MD.as_bytes()),
        ("scripts/run", b"x"),
    ]));
    let (skills, failed) = Skill::all_from_files(at_top.expect("files"));
    assert_eq!((skills[0].files.len(), failed), (2, vec![]));
}

#[test]
fn front_matter_parsing_is_lenient() {
    for block in [
        "  name: a\n  description: 'Use when: asked'\n  version: 2.1.0\n",
        "name: a\ndescription:\n  'Use when: asked'\nversion:\n  '2.1'\n",
        "{name: a, description: 'Use when: asked', version: v2.1}\n",
        "base: &x 1\nother: *x\nname: a\ntools:\n- name: b\ndescription: 'Use when: asked'\nmetadata: {version: 2.1}\n",
        "name: 'a'\n# note\ndescription: Use when:\n  asked\nhint: [a] [b]\nmetadata:\n  by: a: b\n  version: 2.1.0\n",
        // An indented block as stored by rnacos 0.3.
        "  name: a\n  description: 'Use when: asked'\nversion: 2.1.0\n",
    ] {
        let main = format!("---\n{block}---\nText\n");
        for main in [
            format!("\u{feff}{}", main.replace('\n', "\r\n")),
            main.replace('\n', "\r"),
            main,
        ] {
            let skill = skill_from_markdown(main.clone()).expect(&main);
            assert_eq!(
                (&*skill.name, &*skill.description),
                ("a", "Use when: asked"),
                "{main}"
            );
            assert_eq!(skill.version, Ok(Version::parse("2.1.0")), "{main}");
            assert_eq!(Skill::from_zip(&skill.pack().expect("a file")), Ok(skill));
        }
    }
}

#[test]
fn comparison_ignores_inserted_version_line() {
    let main = "---\r\nname: a\r\ndescription: b\r\n---\r\nversion: 1\r\n";
    let skill = skill_from_markdown(main).expect("a skill");
    let like = |main: String| skill.has_same_contents_and_modes(&skill_from_markdown(main).expect("a skill"));
    assert!(like(main.replace("b\r\n", "b\r\nversion: 0.0.1\n")));
    assert!(!like(main.replace("version: 1", "version: 2")));
    let mut script = skill.clone();
    script
        .files
        .values_mut()
        .for_each(|file| file.is_executable = true);
    assert!(skill.has_same_contents(&script) && !skill.has_same_contents_and_modes(&script));
}

#[test]
fn platform_specific_file_names_are_decoded() {
    let read = |name: &[u8]| {
        let blank = "X".repeat(name.len());
        let mut packed = build_zip(&[(&blank, b"x")]);
        while let Some(at) = packed
            .windows(name.len())
            .position(|bytes| bytes == blank.as_bytes())
        {
            packed[at..at + name.len()].copy_from_slice(name);
        }
        unpack(&packed).map(|files| files.into_keys().collect::<String>())
    };
    for (name, path) in [
        (&b"a\\b\\c.md"[..], "a/b/c.md"),
        (b"./a/c.md", "a/c.md"),
        (b"a/\xcb\xb5\xc3\xf7.md", "a/说明.md"),
        ("a/说明.md".as_bytes(), "a/说明.md"),
        (b"a/Gr\x94\xe1e.md", "a/Größe.md"),
    ] {
        assert_eq!(read(name).as_deref(), Ok(path));
    }
    // A file name encoded in Shift JIS.
    assert!(matches!(
        read(b"\x90\xe0\x96\xbe.md"),
        Err(InvalidSkill::PathEncoding(_))
    ));
}

#[test]
fn error_names_missing_skill_md_field() {
    for (main, output) in [
        (&b"# PDF"[..], "line 1: the file must begin"),
        (b"---\nname: a\n", "line 1: the file must begin"),
        (b"---\ndescription: a\n---\n", "no name"),
        (b"---\nname: a\n---\n", "no description"),
        (b"---\ndescription: a\nname: A b\n---\n", "line 3: the name"),
        (
            b"---\nname: a\ndescription: one\nand two\n---\n",
            "line 4: invalid YAML",
        ),
        (
            b"---\nname: a\ndescription: caf\xe9\n---\n",
            "line 3: invalid UTF-8",
        ),
        (b"\xff\xfe-\0-\0-\0", "line 1: invalid UTF-8"),
        (b"-\0-\0-\0", "line 1: invalid UTF-8"),
        (
            b"---\nname: a\ndescription: b\nversion: 2026.03.01\n---\n",
            "line 4: version",
        ),
    ] {
        let rejected = skill_from_markdown(main)
            .and_then(|skill| skill.version)
            .expect_err(output)
            .to_string();
        assert!(rejected.contains(output), "{rejected}");
    }
    for name in ["", "a--b", "-a", "a-", "a_b", &"a".repeat(65)] {
        assert!(check_name(name).is_err(), "{name}");
    }
    assert_eq!(check_name("a-1"), Ok(()));
}

#[test]
fn path_traversal_and_links_are_rejected() {
    for path in [
        "../a",
        "a/../../b",
        "/etc/passwd",
        "a//b",
        "c:\\a",
        "a\\..\\b",
        "a/./b",
        "a\nb",
        &"a".repeat(600),
    ] {
        let rejected = unpack(&build_zip(&[(path, b"x")]));
        assert!(
            matches!(rejected, Err(InvalidSkill::Path(_))),
            "{path}: {rejected:?}"
        );
    }
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    zip.add_symlink("a", "/etc/passwd", SimpleFileOptions::default())
        .expect("a link");
    let packed = zip.finish().expect("a file").into_inner();
    assert!(matches!(unpack(&packed), Err(InvalidSkill::Path(_))));
}

/// A 10 MiB zip file can declare gigabytes of content and hundreds of thousands of entries.
#[test]
fn large_uploads_are_rejected() {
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
        build_zip(&bomb),
        build_zip(&many),
        build_zip(some),
        vec![0; ZIP_BYTES_MAX + 1],
    ] {
        assert_eq!(unpack(&packed), Err(InvalidSkill::TooLarge));
    }
    for wrong in [&b""[..], b"PK", b"no zip"] {
        assert!(matches!(unpack(wrong), Err(InvalidSkill::InvalidZip(_))));
    }
}
