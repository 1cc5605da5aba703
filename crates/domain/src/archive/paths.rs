//! Paths of the entries of an archive.

use std::borrow::Cow;

/// Standard path of a config's entry, as used by all servers.
pub(super) fn standard_entry_path(group: &str, data_id: &str) -> String {
    format!("{group}/{data_id}")
}

/// Path of a config's entry. It differs from the standard path for names that have a special meaning in a path.
pub(super) fn entry_path(group: &str, data_id: &str) -> String {
    standard_entry_path(&escape_path_segment(group), &escape_path_segment(data_id))
}

/// Escapes path separators in a name, and the special names `.` and `..`.
fn escape_path_segment(name: &str) -> String {
    match name {
        "." => "%2E".to_owned(),
        ".." => "%2E%2E".to_owned(),
        name => name.replace('%', "%25").replace('/', "%2F").replace('\\', "%5C"),
    }
}

/// Decodes the name of an entry; `None` if its encoding cannot be detected. `western` is the name decoded as code page
/// 437.
///
/// Windows encodes names in the code page of its locale, without recording which one. In GBK, common Chinese characters
/// are pairs of bytes of 0xA1 or higher. In Western code pages, accented letters are single bytes between ASCII
/// letters.
pub(crate) fn decode_entry_name<'a>(raw: &'a [u8], western: &'a str) -> Option<Cow<'a, str>> {
    if let Ok(name) = std::str::from_utf8(raw) {
        return Some(name.into());
    }
    let mut runs = raw.split(u8::is_ascii);
    let is_chinese = |run: &[u8]| run.len().is_multiple_of(2) && run.iter().all(|byte| *byte >= 0xa1);
    if runs.clone().all(is_chinese) {
        return encoding_rs::GBK.decode_without_bom_handling_and_without_replacement(raw);
    }
    let is_letter = |byte: &u8| matches!(byte, 0x80..=0x9a | 0xa0..=0xa5 | 0xe1);
    let is_western = runs.all(|run| run.len() <= 2 && run.iter().all(is_letter));
    is_western.then_some(western.into())
}

/// Normalises a path. Some Windows tools use `\` as the separator, and some tools start paths with `./`.
pub(crate) fn normalize_path(path: &str) -> String {
    let path = if path.contains('/') {
        path.to_owned()
    } else {
        path.replace('\\', "/")
    };
    path.strip_prefix("./").unwrap_or(&path).to_owned()
}

/// Whether Windows, macOS or `rnacos config pull` added this file to the directory or archive.
pub(super) fn is_tool_metadata(path: &str) -> bool {
    let mut parts = path.split('/');
    parts.any(|part| {
        matches!(
            part,
            "__MACOSX" | ".DS_Store" | "Thumbs.db" | super::STATE_FILE_NAME
        )
    })
}

/// The directory that contains the groups, with a trailing `/`; empty if the groups are at the top level.
///
/// This is the directory of the manifest. Without a manifest, it is the common parent directory, if all files are
/// nested too deeply to be configs.
pub(super) fn find_root_directory<'a>(paths: impl Iterator<Item = &'a str> + Clone) -> String {
    let paths = paths.filter(|path| !is_tool_metadata(path) && !path.ends_with(super::SKIPPED_CONFIGS_ENTRY));
    let folder = |path: &str| path.rfind('/').map_or(0, |end| end + 1);
    let is_list = |path: &&str| super::ManifestFormat::from_file_name(&path[folder(path)..]).is_some();
    let lists = paths.clone().filter(is_list);
    if let Some(list) = lists.min_by_key(|path| path.matches('/').count()) {
        return list[..folder(list)].to_owned();
    }
    let mut root = String::new();
    loop {
        let mut inside = paths
            .clone()
            .map(|path| path.strip_prefix(&*root).unwrap_or_default());
        let Some(first) = inside
            .clone()
            .next()
            .and_then(|path| path.split_inclusive('/').next())
        else {
            return root;
        };
        if !inside.all(|path| path.starts_with(first) && path.matches('/').count() > 1) {
            return root;
        }
        root.push_str(first);
    }
}
