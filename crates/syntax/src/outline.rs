//! The keys of a content, with their values and their places in the text.
//!
//! Values stay text. Parsers disagree on what `010` and `"010"` mean, so only equal text is an equal value.

pub mod properties;
mod toml;

use std::collections::HashSet;
use std::fmt;
use std::rc::Rc;

use super::{Format, SyntaxError, check, without_comments, yaml};

/// Larger content has no outline.
pub const CONTENT_BYTES_MAX: usize = 1 << 20;
/// Maximum number of documents in one content.
const DOCUMENTS_MAX: usize = 100;
/// Maximum number of fields and list indexes in a key.
const DEPTH_MAX: usize = 64;
/// Maximum total size of all nodes, and of all values. Aliases and long parent keys can multiply a small content.
const EXPANDED_BYTES_MAX: usize = 32 << 20;
/// The size that each node and value counts in addition to its text.
const OVERHEAD_BYTES: usize = 100;

/// The name of a value, such as `spring.datasource.url` or `rules[0].path`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Key {
    /// Number of the document, starting at 0.
    pub document: usize,
    /// The key within the document; empty for the document itself.
    pub path: Rc<str>,
}

impl Key {
    /// Another key of the same document.
    pub(crate) fn with_path(&self, path: &str) -> Key {
        Key {
            document: self.document,
            path: path.into(),
        }
    }

    /// The key of an item of this list.
    pub(crate) fn item(&self, index: usize) -> Key {
        self.with_path(&format!("{}[{index}]", self.path))
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.document {
            0 => f.write_str(&self.path),
            document => write!(f, "{} ({})", self.path, document + 1),
        }
    }
}

/// What a node contains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A value as it is written, without the indentation of its lines.
    Scalar(Rc<str>),
    /// A YAML alias for the node with this number.
    Alias(usize),
    /// A map with one key per line.
    BlockMap,
    /// A map in braces.
    FlowMap,
    /// A list.
    List,
    /// A TOML table. Its place is that of its header.
    Table,
}

/// A document, a key with its value, or a list item. Places are byte offsets.
#[derive(Clone, Debug)]
pub struct Node {
    /// Its full key.
    pub key: Key,
    /// The number of the enclosing node; `None` for a document.
    pub parent: Option<usize>,
    /// The numbers of the nodes directly within it.
    pub children: Vec<usize>,
    /// The start of its name, or of the value of a list item.
    pub start: usize,
    /// The end of its name. The separator belongs to the value.
    pub name_end: usize,
    /// The end of its value.
    pub end: usize,
    /// What it contains.
    pub shape: Shape,
    /// The YAML tag of a map or a list. That of a scalar is part of its text.
    pub tag: Option<Rc<str>>,
}

/// A value as applications see it, with aliases and merge keys expanded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// Its key.
    pub key: Key,
    /// The text of a scalar or a tag, `{}` or `[]`.
    pub text: Rc<str>,
    /// Whether this is the YAML tag of the map or list with this key. Applications select a class by it.
    pub is_tag: bool,
}

impl Value {
    /// The text without its quotes.
    pub fn unquoted(&self) -> &str {
        let inner = |quote| self.text.strip_prefix(quote)?.strip_suffix(quote);
        inner('"').or_else(|| inner('\'')).unwrap_or(&self.text)
    }
}

/// The structure of a content.
#[derive(Debug)]
pub struct Outline<'a> {
    /// The format of the content.
    pub format: Format,
    /// The byte order mark, or an empty string.
    pub byte_order_mark: &'a str,
    /// The content after the byte order mark.
    pub text: &'a str,
    /// All nodes, in the order of the text.
    pub nodes: Vec<Node>,
    /// All values. A key can be repeated, as in two lines of a properties file, or in `"a.b"` and `a: {b}`.
    pub values: Vec<Value>,
}

/// Why a content has no outline. The text completes a sentence that starts with the content's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutlineError {
    /// It has a syntax error.
    Syntax(SyntaxError),
    /// It exceeds [`CONTENT_BYTES_MAX`].
    TooLarge,
    /// It is valid, but has no keys, has keys that are not text, or exceeds another limit.
    Unsupported(Format),
}

impl fmt::Display for OutlineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OutlineError::Syntax(error) => write!(f, "contains {error}"),
            OutlineError::TooLarge => write!(f, "is larger than {} MiB", CONTENT_BYTES_MAX >> 20),
            OutlineError::Unsupported(format) => {
                write!(f, "is {} that cannot be split into keys", format.as_str())
            }
        }
    }
}

impl<'a> Outline<'a> {
    /// Parses a content.
    ///
    /// # Errors
    /// The content has a syntax error, exceeds a limit, or does not consist of keys and values.
    pub fn parse(format: Format, content: &'a str) -> Result<Outline<'a>, OutlineError> {
        let text = content.strip_prefix('\u{feff}').unwrap_or(content);
        if text.len() > CONTENT_BYTES_MAX {
            return Err(OutlineError::TooLarge);
        }
        let explain = || match check(format, content) {
            Ok(()) => OutlineError::Unsupported(format),
            Err(error) => OutlineError::Syntax(error),
        };
        let tree = read_tree(format, text).ok_or_else(explain)?;
        let values = Expansion::run(format, &tree.nodes).ok_or(OutlineError::Unsupported(format))?;
        Ok(Outline {
            format,
            byte_order_mark: &content[..content.len() - text.len()],
            text,
            nodes: tree.nodes,
            values,
        })
    }

    /// The outline of a config that does not exist.
    pub(crate) fn empty(format: Format) -> Outline<'a> {
        Outline {
            format,
            byte_order_mark: "",
            text: "",
            nodes: Vec::new(),
            values: Vec::new(),
        }
    }

    /// The end of a node. Unlike [`Node::end`], it includes the fields of a TOML table.
    pub(crate) fn end_of(&self, node: &Node) -> usize {
        let last = node.children.last().filter(|_| node.shape == Shape::Table);
        last.map_or(node.end, |last| self.nodes[*last].end)
    }
}

fn read_tree(format: Format, text: &str) -> Option<Tree> {
    let has_bare_carriage_return = text.split('\r').skip(1).any(|rest| !rest.starts_with('\n'));
    if has_bare_carriage_return {
        return None;
    }
    match format {
        Format::Yaml => yaml::outline::read(text, &yaml::checked_tokens(text)?),
        Format::Xml => None,
        _ if check(format, text).is_err() => None,
        Format::Json => {
            // Without comments and tabs, JSON is YAML.
            let plain = String::from_utf8(without_comments(text)).ok()?.replace('\t', " ");
            yaml::outline::read(&plain, &yaml::tokens(&plain)?)
        }
        Format::Toml => toml::read(text),
        Format::Properties => properties::read(text),
    }
}

/// The nodes that a parser has found so far. Its methods return `None` at a limit.
#[derive(Debug, Default)]
pub(super) struct Tree {
    nodes: Vec<Node>,
    documents: usize,
    bytes: usize,
    /// A buffer for building keys.
    path: String,
}

impl Tree {
    /// Adds a document that starts at `start`, and returns its number as a node.
    pub(super) fn add_document(&mut self, start: usize) -> Option<usize> {
        let key = Key {
            document: self.documents,
            path: Rc::default(),
        };
        self.documents += 1;
        if self.documents > DOCUMENTS_MAX {
            return None;
        }
        self.add(None, key, start, start)
    }

    /// Adds a key whose name is at `start..name_end`.
    pub(super) fn add_field(
        &mut self,
        parent: usize,
        name: &str,
        start: usize,
        name_end: usize,
    ) -> Option<usize> {
        let parent_key = &self.nodes[parent].key;
        self.path.clear();
        self.path.push_str(&parent_key.path);
        if !self.path.is_empty() {
            self.path.push('.');
        }
        self.path.push_str(name);

        let key = parent_key.with_path(&self.path);
        if key.path.is_empty() {
            return None;
        }
        self.add(Some(parent), key, start, name_end)
    }

    /// Adds the next item of a list.
    pub(super) fn add_item(&mut self, parent: usize, start: usize) -> Option<usize> {
        let list = &self.nodes[parent];
        let key = list.key.item(list.children.len());
        self.add(Some(parent), key, start, start)
    }

    fn add(&mut self, parent: Option<usize>, key: Key, start: usize, name_end: usize) -> Option<usize> {
        self.bytes += key.path.len() + OVERHEAD_BYTES;
        if self.bytes > EXPANDED_BYTES_MAX || is_too_deep(&key.path) {
            return None;
        }
        let number = self.nodes.len();
        if let Some(parent) = parent {
            self.nodes[parent].children.push(number);
        }
        self.nodes.push(Node {
            key,
            parent,
            children: Vec::new(),
            start,
            name_end,
            end: name_end,
            shape: Shape::BlockMap,
            tag: None,
        });
        Some(number)
    }

    /// Records the value of a node.
    pub(super) fn finish(&mut self, node: usize, shape: Shape, end: usize) {
        self.nodes[node].shape = shape;
        self.nodes[node].end = end;
    }

    /// Records the tag of a map or a list.
    pub(super) fn set_tag(&mut self, node: usize, tag: &str) {
        self.nodes[node].tag = Some(tag.into());
    }

    /// The end of the last child of a node.
    pub(super) fn end_of_children(&self, node: usize) -> Option<usize> {
        let last = self.nodes[node].children.last()?;
        Some(self.nodes[*last].end)
    }
}

fn field_path(parent: &str, name: &str) -> String {
    if parent.is_empty() {
        name.to_owned()
    } else {
        format!("{parent}.{name}")
    }
}

fn is_too_deep(path: &str) -> bool {
    path.len() > DEPTH_MAX && path.bytes().filter(|byte| matches!(byte, b'.' | b'[')).count() > DEPTH_MAX
}

/// A value of several lines, without the indentation that depends on its place.
pub(super) fn without_indentation(text: &str) -> Rc<str> {
    if !text.contains('\n') {
        return text.trim_start_matches([' ', '\t']).into();
    }
    let lines = text.lines().map(|line| line.trim_start_matches([' ', '\t']));
    Vec::from_iter(lines).join("\n").into()
}

/// Collects the values of all nodes. Its methods return `None` at a limit.
struct Expansion<'a> {
    format: Format,
    nodes: &'a [Node],
    values: Vec<Value>,
    bytes: usize,
}

impl<'a> Expansion<'a> {
    fn run(format: Format, nodes: &'a [Node]) -> Option<Vec<Value>> {
        let mut expansion = Expansion {
            format,
            nodes,
            values: Vec::with_capacity(nodes.len()),
            bytes: 0,
        };
        for document in nodes.iter().filter(|node| node.parent.is_none()) {
            match &document.shape {
                Shape::Scalar(text) if !text.is_empty() => return None,
                _ if document.children.is_empty() => {}
                _ => expansion.visit(document, document.key.clone())?,
            }
        }
        Some(expansion.values)
    }

    fn visit(&mut self, node: &'a Node, key: Key) -> Option<()> {
        self.charge(key.path.len())?;
        if is_too_deep(&key.path) {
            return None;
        }
        let node = self.resolve(node);
        if let Some(tag) = &node.tag {
            self.add(key.clone(), Rc::clone(tag), true)?;
        }

        let nodes = self.nodes;
        let mut children = node.children.iter().map(|child| &nodes[*child]);
        match &node.shape {
            Shape::Scalar(text) => self.add(key, Rc::clone(text), false),
            Shape::List if node.children.is_empty() => self.add(key, "[]".into(), false),
            // A header such as `[a]` may only introduce `[a.b]`.
            Shape::Table if node.children.is_empty() && !key.path.ends_with(']') => Some(()),
            _ if node.children.is_empty() => self.add(key, "{}".into(), false),
            // Without aliases and merge keys, the values share the keys of their nodes.
            _ if key == node.key && !children.clone().any(|child| child.key.path.ends_with("<<")) => {
                children.try_for_each(|child| self.visit(child, child.key.clone()))
            }
            Shape::List => children
                .enumerate()
                .try_for_each(|(index, item)| self.visit(item, key.item(index))),
            _ => {
                let mut fields = Vec::new();
                self.collect_fields(node, &mut HashSet::new(), &mut fields, 0)?;
                fields.into_iter().try_for_each(|(name, field)| {
                    self.visit(field, key.with_path(&field_path(&key.path, name)))
                })
            }
        }
    }

    /// Collects the fields of a map, and then those of its merge key `<<` that it does not override.
    fn collect_fields(
        &mut self,
        map: &'a Node,
        names: &mut HashSet<&'a str>,
        fields: &mut Vec<(&'a str, &'a Node)>,
        depth: usize,
    ) -> Option<()> {
        if depth > DEPTH_MAX {
            return None;
        }
        let name_start = map.key.path.len() + usize::from(!map.key.path.is_empty());
        let mut merged = Vec::new();
        for child in map.children.iter().map(|child| &self.nodes[*child]) {
            self.charge(0)?;
            if map.shape == Shape::List {
                merged.push(child);
                continue;
            }
            let name = &child.key.path[name_start..];
            if name == "<<" && self.format == Format::Yaml {
                merged.push(child);
            } else if names.insert(name) || depth == 0 {
                fields.push((name, child));
            }
        }
        merged
            .into_iter()
            .try_for_each(|other| self.collect_fields(self.resolve(other), names, fields, depth + 1))
    }

    fn resolve(&self, node: &'a Node) -> &'a Node {
        match node.shape {
            Shape::Alias(anchored) => &self.nodes[anchored],
            _ => node,
        }
    }

    fn add(&mut self, key: Key, text: Rc<str>, is_tag: bool) -> Option<()> {
        self.charge(text.len())?;
        self.values.push(Value { key, text, is_tag });
        Some(())
    }

    fn charge(&mut self, bytes: usize) -> Option<()> {
        self.bytes += bytes + OVERHEAD_BYTES;
        (self.bytes <= EXPANDED_BYTES_MAX).then_some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(format: Format, content: &str) -> Option<Vec<String>> {
        let outline = Outline::parse(format, content).ok()?;
        let lines = outline
            .values
            .iter()
            .map(|value| format!("{}={}", value.key, value.text));
        Some(lines.collect())
    }

    #[test]
    fn all_formats_are_parsed_into_keys_and_values() {
        #[rustfmt::skip]
        let cases: &[(Format, &str, &[&str])] = &[
            (Format::Yaml, "a:\n  b: 1\n  c: [x, {d: y}]\n", &["a.b=1", "a.c[0]=x", "a.c[1].d=y"]),
            (Format::Yaml, "a:\n- 1\n-\n- b: !!str 2\n'c''': \"x\"", &["a[0]=1", "a[1]=", "a[2].b=!!str 2", "c'=\"x\""]),
            (Format::Yaml, "a: 1\n---\na: 9007199254740993\n", &["a=1", "a (2)=9007199254740993"]),
            (Format::Yaml, "a: &a {x: 1, y: 2}\nb: {<<: [*a], y: 3}", &["a.x=1", "a.y=2", "b.y=3", "b.x=1"]),
            (Format::Yaml, "\u{feff}名: 值\r\nb: |\r\n  x\r\n   y\r\n\r\n", &["名=值", "b=|\nx\n y\n"]),
            (Format::Yaml, "# nothing\n", &[]),
            (Format::Yaml, "a: !!x.Pool\n  b: !LIST [1]\n", &["a=!!x.Pool", "a.b=!LIST", "a.b[0]=1"]),
            (Format::Json, "{\"a\": {\"b\": 1}, \"a.b\": 2}", &["a.b=1", "a.b=2"]),
            (Format::Json, "\t{\"a\": {/* é */ \"\\u0062\": null}, \"c\": []}", &["a.b=null", "c=[]"]),
            (Format::Toml, "a = 1\n[b]\nc.'d' = \"x\"", &["a=1", "b.c.d=\"x\""]),
            (Format::Toml, "[[a]]\nb = [1, {c = 2}]\n[[a]]\nb = 3\n[a.d]\ne = 4", &["a[0].b[0]=1", "a[0].b[1].c=2", "a[1].b=3", "a[1].d.e=4"]),
            (Format::Properties, "# a=1\nb.c = 2\nd: x=y\n\nd 3", &["b.c=2", "d=x=y", "d=3"]),
            (Format::Properties, "a\\:\\u4e2d=1\\\n  2\nb\n#---\nb=1", &["a:中=1\\\n2", "b=", "b (2)=1"]),
        ];
        for (format, content, expected) in cases {
            assert_eq!(values(*format, content).expect(content), *expected);
        }
    }

    #[test]
    fn content_without_certain_keys_has_no_outline() {
        let doubling = (1..40).map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}]\n", level - 1));
        let alias_bomb = format!("a0: &a0 x\n{}", String::from_iter(doubling));
        let deep_list = "[".repeat(900) + &"]".repeat(900);
        let cases = [
            (Format::Yaml, "a: [\n"),
            (Format::Yaml, "text"),
            (Format::Yaml, "a: &a [*a]"),
            (Format::Yaml, "{url:\"x\"}"),
            (Format::Yaml, "{/* primary */ \"url\": 1}"),
            (Format::Yaml, &alias_bomb),
            (Format::Json, &deep_list),
            (Format::Json, "{"),
            (Format::Toml, &format!("a = {deep_list}")),
            (Format::Properties, "a=1\rb=2"),
            (Format::Xml, "<a>1</a>"),
        ];
        for (format, content) in cases {
            assert_eq!(values(format, content), None, "{content}");
        }
    }
}
