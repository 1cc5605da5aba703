//! `domain::ai::skill`: untrusted skill uploads.
//!
//! * For any bytes, unpacking yields files or an error. The files are within the size limits, their paths stay inside
//!   the skill's directory, and memory usage stays near the total size limit.
//! * A stored skill round-trips with the same files, and packing it again gives the same bytes.

use domain::ai::skill::{self, FILES_MAX, File, Files, SKILL_MD_FILE_NAME, Skill, UNPACKED_BYTES_MAX};

use crate::alloc::assert_memory_limit;
use crate::damage::FileCorruption;
use crate::input::FuzzInput;

/// Memory allowed in addition to the input: the unpacked files, plus the overhead of a vector that grows by doubling.
const UNPACK_MEMORY_BYTES_MAX: usize = 3 * UNPACKED_BYTES_MAX;

/// Checks that unpacking a skill archive respects the size and path limits, and that skills round-trip.
pub fn check(data: &[u8]) {
    unpack(data);
    let mut input = FuzzInput::new(data);
    let files = arbitrary_skill_files(&mut input);
    let mut packed = skill::pack_files(&files, "tidy/").expect("a few small files");
    if let Some(found) = unpack(&packed).and_then(|files| Skill::from_files(files).ok()) {
        let stored = found.pack().expect("a few small files");
        assert_eq!(found.pack().as_ref(), Ok(&stored), "packed again");
        let again = Skill::from_files(unpack(&stored).expect("files")).expect("a skill");
        assert_eq!(again, found);
    }
    if let Some(damage) = FileCorruption::from_input(&mut input, packed.len()) {
        damage.apply(&mut packed);
        unpack(&packed);
    }
}

fn unpack(packed: &[u8]) -> Option<Files> {
    let unpacked = assert_memory_limit("a skill", 8 * packed.len() + UNPACK_MEMORY_BYTES_MAX, || {
        skill::unpack(packed)
    });
    let files = unpacked.ok()?;
    assert!(files.len() <= FILES_MAX);
    assert!(files.values().map(|file| file.content.len()).sum::<usize>() <= UNPACKED_BYTES_MAX);
    for path in files.keys() {
        let is_name = |part: &str| !matches!(part, "" | "." | "..") && !part.contains(['\\', ':', '\0']);
        assert!(path.split('/').all(is_name), "{path:?}");
    }
    Some(files)
}

/// Generates a skill with typical front matter, and other files.
fn arbitrary_skill_files(input: &mut FuzzInput<'_>) -> Files {
    let mut files = Files::new();
    let head = input.read_string();
    let main = format!(
        "---\nname: tidy\ndescription: {head}\n---\n{}",
        input.read_string()
    );
    files.insert(SKILL_MD_FILE_NAME.to_owned(), File::non_executable(main));
    for _ in 0..input.number_below(4) {
        files.insert(
            input.read_string(),
            File::non_executable(input.length_prefixed_bytes()),
        );
    }
    files
}

/// A minimal zip writer, without compression.
fn build_zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let (mut out, mut index) = (Vec::new(), Vec::new());
    for (path, content) in files {
        let size = (content.len() as u32).to_le_bytes();
        // Zip header fields: version 2.0, no flags, no compression, and the earliest supported date.
        let mut head = vec![20, 0, 0, 0, 0, 0, 0, 0, 0x21, 0];
        head.extend(crc32fast::hash(content).to_le_bytes());
        head.extend([size, size].concat());
        head.extend((path.len() as u16).to_le_bytes());
        head.extend([0; 2]);
        index.extend([&b"PK\x01\x02\x14\0"[..], &head[..], &[0; 10]].concat());
        index.extend((out.len() as u32).to_le_bytes());
        index.extend(path.as_bytes());
        out.extend([&b"PK\x03\x04"[..], &head[..], path.as_bytes(), content].concat());
    }
    let (count, at) = (
        (files.len() as u16).to_le_bytes(),
        (out.len() as u32).to_le_bytes(),
    );
    let length = (index.len() as u32).to_le_bytes();
    out.extend(index);
    out.extend(
        [
            &b"PK\x05\x06\0\0\0\0"[..],
            &count[..],
            &count,
            &length,
            &at,
            &[0; 2],
        ]
        .concat(),
    );
    out
}

/// Seed inputs: a valid skill, archives with path traversal, and corrupted archives.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let main = (
        "tidy/SKILL.md",
        &b"---\nname: tidy\ndescription: Tidies\n---\nSort files.\n"[..],
    );
    let whole = build_zip(&[main, ("tidy/scripts/run.sh", b"ls\n")]);
    let seeds = [
        ("seed-cut", whole[..whole.len() - 10].to_vec()),
        ("seed-whole", whole),
        ("seed-out", build_zip(&[main, ("tidy/../../x", b"x")])),
        ("seed-absolute", build_zip(&[main, ("/etc/x", b"x")])),
        (
            "seed-written",
            b"\x05Tidy:\x04Sort\x02\x08a/run.sh\x02ls".to_vec(),
        ),
        ("seed-empty", Vec::new()),
    ];
    seeds.map(|(name, data)| (name.to_owned(), data)).into()
}
