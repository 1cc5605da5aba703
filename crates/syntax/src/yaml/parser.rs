//! Checks the token order of a YAML document, its anchors, and that mapping keys are unique.

use super::SourcePosition;
use super::scanner::{Scanner, Span, Style, Token};
use crate::PositionedError;
use crate::hash::HashSet;

/// Maximum nesting depth. SnakeYAML rejects more than 50 levels.
const DEPTH_MAX: usize = 1_000;

type Result<T> = std::result::Result<T, PositionedError>;

/// Parser state: the construct expected next. The states to return to are on a stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// A document that may begin without `---`.
    FirstDocument,
    Document,
    DocumentContent,
    DocumentEnd,
    BlockEntry,
    /// An entry of a sequence that is not indented more than its key.
    IndentlessEntry,
    BlockKey,
    BlockValue,
    /// An entry of a flow sequence. True for the first entry, which has no preceding comma.
    FlowEntry(bool),
    /// A pair in a flow sequence: `[a: b]`.
    PairKey,
    PairValue,
    FlowKey(bool),
    FlowValue,
}

/// The context of a value, which determines its allowed syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NodeContext {
    Block,
    /// A key or value of a mapping, where a sequence need not be indented.
    InMapping,
    Flow,
}

/// A mapping key, normalized for duplicate detection. Applications treat keys with equal normalized forms as
/// duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum MappingKey<'a> {
    Text(&'a [char]),
    /// A number, a boolean, a timestamp or null.
    Other(&'a [char]),
    /// A key with escape sequences, which are compared without decoding.
    Escaped(Style, &'a [char]),
}

/// A YAML mapping whose end has not been reached yet.
#[derive(Debug, Default)]
struct Mapping<'a> {
    keys: HashSet<MappingKey<'a>>,
    /// Whether the parser is at or inside the value of a merge key (`<<`). Merged keys are not checked for duplicates,
    /// as in SnakeYAML.
    is_merging: bool,
}

struct Parser<'s, 'a> {
    scanner: &'s mut Scanner<'a>,
    states: Vec<State>,
    mappings: Vec<Mapping<'a>>,
    /// Number of open mappings whose `is_merging` is set.
    merging: usize,
    /// Anchors of the document so far.
    anchors: HashSet<&'a [char]>,
    /// Tag handles declared by directives.
    handles: HashSet<&'a [char]>,
}

pub(super) fn check(scanner: &mut Scanner<'_>) -> Result<()> {
    let mut parser = Parser {
        scanner,
        states: vec![State::FirstDocument],
        mappings: Vec::new(),
        merging: 0,
        anchors: HashSet::default(),
        handles: HashSet::default(),
    };
    while let Some(state) = parser.states.pop() {
        parser.step(state)?;
    }
    Ok(())
}

impl Parser<'_, '_> {
    fn step(&mut self, state: State) -> Result<()> {
        match state {
            State::FirstDocument => self.parse_first_document(),
            State::Document => self.parse_document(),
            State::DocumentContent => self.parse_document_content(),
            State::DocumentEnd => self.parse_document_end(),
            State::BlockEntry => self.parse_block_entry(),
            State::IndentlessEntry => self.parse_indentless_entry(),
            State::BlockKey => self.parse_block_key(),
            State::BlockValue => self.parse_block_value(),
            State::FlowEntry(is_first) => self.parse_flow_entry(is_first),
            State::PairKey => self.parse_pair_key(),
            State::PairValue => self.parse_pair_value(),
            State::FlowKey(is_first) => self.parse_flow_key(is_first),
            State::FlowValue => self.parse_flow_value(),
        }
    }

    fn parse_first_document(&mut self) -> Result<()> {
        match self.next()? {
            Token::Version(_)
            | Token::TagHandle(_)
            | Token::Directive
            | Token::DocumentStart
            | Token::StreamEnd => self.parse_document(),
            _ => {
                self.states.push(State::DocumentEnd);
                self.parse_node(NodeContext::Block, false)
            }
        }
    }

    fn parse_document(&mut self) -> Result<()> {
        while self.next()? == Token::DocumentEnd {
            self.scanner.take()?;
        }
        if self.next()? == Token::StreamEnd {
            return Ok(());
        }
        self.parse_directives()?;
        match self.scanner.take()? {
            (Token::DocumentStart, _) => {
                self.states.extend([State::DocumentEnd, State::DocumentContent]);
                Ok(())
            }
            (Token::StreamEnd, _) => Ok(()),
            (other, place) => {
                let found = other.name();
                Err(place.error(format!("expected the end of the document, found {found}")))
            }
        }
    }

    fn parse_directives(&mut self) -> Result<()> {
        let mut has_version = false;
        loop {
            let (token, place) = self.scanner.peek()?;
            match token {
                Token::Version(1) if !has_version => has_version = true,
                Token::Version(_) if has_version => return Err(place.error("a second %YAML")),
                Token::Version(_) => return Err(place.error("the YAML version must be 1.1")),
                Token::TagHandle(handle) => {
                    let handle = self.scanner.span_chars(handle);
                    if !self.handles.insert(handle) {
                        return Err(place.error("duplicate tag handle"));
                    }
                }
                Token::Directive => {}
                _ => return Ok(()),
            }
            self.scanner.take()?;
        }
    }

    fn parse_document_content(&mut self) -> Result<()> {
        match self.next()? {
            Token::Version(_)
            | Token::TagHandle(_)
            | Token::Directive
            | Token::DocumentStart
            | Token::DocumentEnd
            | Token::StreamEnd => Ok(()),
            _ => self.parse_node(NodeContext::Block, false),
        }
    }

    fn parse_document_end(&mut self) -> Result<()> {
        self.anchors.clear();
        if self.next()? == Token::DocumentEnd {
            self.scanner.take()?;
        }
        self.states.push(State::Document);
        Ok(())
    }

    fn parse_block_entry(&mut self) -> Result<()> {
        match self.scanner.take()? {
            (Token::BlockEntry, _) => {
                self.states.push(State::BlockEntry);
                match self.next()? {
                    Token::BlockEntry | Token::BlockEnd => Ok(()),
                    _ => self.parse_node(NodeContext::Block, false),
                }
            }
            (Token::BlockEnd, _) => Ok(()),
            (other, place) => Err(unexpected_token(other, place, "a list item starting with `-`")),
        }
    }

    fn parse_indentless_entry(&mut self) -> Result<()> {
        if self.next()? != Token::BlockEntry {
            return Ok(());
        }
        self.scanner.take()?;
        self.states.push(State::IndentlessEntry);
        match self.next()? {
            Token::BlockEntry | Token::Key | Token::Value | Token::BlockEnd => Ok(()),
            _ => self.parse_node(NodeContext::Block, false),
        }
    }

    fn parse_block_key(&mut self) -> Result<()> {
        self.end_merge_key_value();
        match self.scanner.take()? {
            (Token::Key, _) => {
                self.states.push(State::BlockValue);
                match self.next()? {
                    Token::Key | Token::Value | Token::BlockEnd => Ok(()),
                    _ => self.parse_node(NodeContext::InMapping, true),
                }
            }
            (Token::BlockEnd, _) => {
                self.mappings.pop();
                Ok(())
            }
            (other, place) => Err(unexpected_token(other, place, "a key")),
        }
    }

    fn parse_block_value(&mut self) -> Result<()> {
        self.states.push(State::BlockKey);
        match self.next()? {
            Token::Value => {
                self.scanner.take()?;
                match self.next()? {
                    Token::Key | Token::Value | Token::BlockEnd => Ok(()),
                    _ => self.parse_node(NodeContext::InMapping, false),
                }
            }
            // SnakeYAML treats a scalar without a preceding `:` as the value.
            Token::Scalar(..) => self.parse_node(NodeContext::InMapping, false),
            _ => Ok(()),
        }
    }

    fn parse_flow_entry(&mut self, is_first: bool) -> Result<()> {
        if !self.consume_flow_separator(Token::FlowSequenceEnd, is_first)? {
            return Ok(());
        }
        self.states.push(State::FlowEntry(false));
        if self.next()? == Token::Key {
            self.scanner.take()?;
            self.states.push(State::PairKey);
            return Ok(());
        }
        self.parse_node(NodeContext::Flow, false)
    }

    /// Consumes a comma, unless this is the first entry. Returns false at the closing bracket, which is also consumed.
    fn consume_flow_separator(&mut self, end: Token, is_first: bool) -> Result<bool> {
        let (mut next, place) = self.scanner.peek()?;
        if next != end && !is_first {
            if next != Token::FlowEntry {
                return Err(unexpected_token(next, place, &format!("`,` or `{}`", end.name())));
            }
            self.scanner.take()?;
            next = self.next()?;
        }
        if next == end {
            self.scanner.take()?;
        }
        Ok(next != end)
    }

    fn parse_pair_key(&mut self) -> Result<()> {
        self.states.push(State::PairValue);
        match self.next()? {
            Token::Value | Token::FlowEntry | Token::FlowSequenceEnd => Ok(()),
            _ => self.parse_node(NodeContext::Flow, false),
        }
    }

    fn parse_pair_value(&mut self) -> Result<()> {
        if self.next()? != Token::Value {
            return Ok(());
        }
        self.scanner.take()?;
        match self.next()? {
            Token::FlowEntry | Token::FlowSequenceEnd => Ok(()),
            _ => self.parse_node(NodeContext::Flow, false),
        }
    }

    fn parse_flow_key(&mut self, is_first: bool) -> Result<()> {
        self.end_merge_key_value();
        if !self.consume_flow_separator(Token::FlowMappingEnd, is_first)? {
            self.mappings.pop();
            return Ok(());
        }
        if self.next()? != Token::Key {
            // A key without a value.
            self.states.push(State::FlowKey(false));
            return self.parse_node(NodeContext::Flow, true);
        }
        self.scanner.take()?;
        self.states.push(State::FlowValue);
        match self.next()? {
            Token::Value | Token::FlowEntry | Token::FlowMappingEnd => Ok(()),
            _ => self.parse_node(NodeContext::Flow, true),
        }
    }

    fn parse_flow_value(&mut self) -> Result<()> {
        self.states.push(State::FlowKey(false));
        if self.next()? != Token::Value {
            return Ok(());
        }
        self.scanner.take()?;
        match self.next()? {
            Token::FlowEntry | Token::FlowMappingEnd => Ok(()),
            _ => self.parse_node(NodeContext::Flow, false),
        }
    }

    /// Parses a node with its anchor and tag. For a sequence or mapping, only the start is consumed.
    fn parse_node(&mut self, position: NodeContext, is_key: bool) -> Result<()> {
        if let (Token::Alias(name), place) = self.scanner.peek()? {
            self.scanner.take()?;
            if !self.anchors.contains(self.scanner.span_chars(name)) {
                return Err(place.error("undefined anchor: quote the value if it is a string"));
            }
            return Ok(());
        }
        let (has_properties, has_tag) = self.parse_node_properties()?;
        let (token, place) = self.scanner.peek()?;
        let started = match (token, position) {
            (Token::BlockEntry, NodeContext::InMapping) => {
                self.states.push(State::IndentlessEntry);
                return Ok(());
            }
            (Token::Scalar(style, span), _) => {
                self.scanner.take()?;
                return if is_key && !has_tag {
                    self.record_key(style, span, place)
                } else {
                    Ok(())
                };
            }
            (Token::FlowSequenceStart, _) => State::FlowEntry(true),
            (Token::FlowMappingStart, _) => State::FlowKey(true),
            (Token::BlockSequenceStart, NodeContext::Block | NodeContext::InMapping) => State::BlockEntry,
            (Token::BlockMappingStart, NodeContext::Block | NodeContext::InMapping) => State::BlockKey,
            // Nothing follows the anchor or the tag: the value is empty.
            _ if has_properties => return Ok(()),
            _ => return Err(unexpected_token(token, place, "a value")),
        };
        if self.states.len() >= DEPTH_MAX {
            return Err(place.error(format!("the values are nested more than {DEPTH_MAX} levels deep")));
        }
        self.scanner.take()?;
        if matches!(started, State::FlowKey(_) | State::BlockKey) {
            self.mappings.push(Mapping::default());
        }
        self.states.push(started);
        Ok(())
    }

    /// Consumes an anchor and a tag, in any order. Returns whether the node has an anchor or a tag, and
    /// whether it has a tag.
    fn parse_node_properties(&mut self) -> Result<(bool, bool)> {
        let mut has_anchor = false;
        let mut has_tag = false;
        loop {
            match self.scanner.peek()? {
                (Token::Anchor(name), _) if !has_anchor => {
                    self.anchors.insert(self.scanner.span_chars(name));
                    has_anchor = true;
                }
                (Token::Tag(handle), place) if !has_tag => {
                    let handle = self.scanner.span_chars(handle);
                    if !matches!(handle, [] | ['!'] | ['!', '!']) && !self.handles.contains(handle) {
                        return Err(place.error("the tag handle is not declared by a %TAG directive"));
                    }
                    has_tag = true;
                }
                _ => return Ok((has_anchor || has_tag, has_tag)),
            }
            self.scanner.take()?;
        }
    }

    /// Records a key of the innermost mapping.
    fn record_key(&mut self, style: Style, span: Span, place: SourcePosition) -> Result<()> {
        let text = self.scanner.span_chars(span);
        let is_merged = self.merging > 0;
        let Some(mapping) = self.mappings.last_mut() else {
            return Ok(());
        };
        let key = match style {
            Style::Plain if text == ['<', '<'] => {
                mapping.is_merging = true;
                self.merging += 1;
                return Ok(());
            }
            Style::Plain if may_be_non_string(text) => MappingKey::Other(text),
            Style::Single if text.contains(&'\'') => MappingKey::Escaped(style, text),
            Style::Double if text.contains(&'\\') => MappingKey::Escaped(style, text),
            Style::Plain | Style::Single | Style::Double => MappingKey::Text(text),
            Style::Long => return Ok(()),
        };
        if is_merged || mapping.keys.insert(key) {
            return Ok(());
        }
        let name: String = text.iter().take(100).collect();
        Err(place.error(format!("duplicate key {name} in this mapping")))
    }

    fn end_merge_key_value(&mut self) {
        if let Some(mapping) = self.mappings.last_mut()
            && std::mem::take(&mut mapping.is_merging)
        {
            self.merging -= 1;
        }
    }

    fn next(&mut self) -> Result<Token> {
        Ok(self.scanner.peek()?.0)
    }
}

/// Whether a plain scalar may resolve to a type other than string. `1` and `"1"` are different keys.
fn may_be_non_string(text: &[char]) -> bool {
    const NON_STRING_KEYWORDS: [&str; 7] = ["yes", "no", "true", "false", "on", "off", "null"];
    let is = |word: &&str| {
        let mut pairs = text.iter().zip(word.chars());
        text.len() == word.len() && pairs.all(|(one, other)| one.eq_ignore_ascii_case(&other))
    };
    text.first().is_none_or(|first| !first.is_alphabetic()) || NON_STRING_KEYWORDS.iter().any(is)
}

fn unexpected_token(found: Token, place: SourcePosition, expected: &str) -> PositionedError {
    let found = found.name();
    place.error(format!("expected {expected}, found {found}"))
}
