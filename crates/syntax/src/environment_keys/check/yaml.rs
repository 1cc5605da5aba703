//! Reads YAML with `saphyr`, and expands aliases and merge keys as SnakeYAML does.

use std::borrow::Cow;

use saphyr_parser::{Event, Parser, ScalarStyle, Tag};

use super::readers::{Collector, DEPTH_MAX, Kind};
use crate::hash::{HashMap, HashSet};
use crate::yaml::with_strict_spacing;

/// A node, whose children are given by their numbers.
struct Node<'a> {
    tag: Option<Cow<'a, Tag>>,
    body: Body<'a>,
}

enum Body<'a> {
    Scalar(Cow<'a, str>, ScalarStyle),
    List(Vec<usize>),
    /// Keys and values in turn.
    Map(Vec<usize>),
}

struct Stream<'a> {
    nodes: Vec<Node<'a>>,
    documents: Vec<usize>,
}

pub(super) fn read(text: &str, collector: &mut Collector<'_>) -> Option<()> {
    let spaced;
    let stream = match Stream::parse(text) {
        Some(stream) => stream,
        None => {
            // The parser follows YAML 1.2, and applications follow 1.1.
            spaced = with_strict_spacing(text)?;
            Stream::parse(&spaced)?
        }
    };
    for (number, document) in stream.documents.iter().enumerate() {
        collector.document = number;
        stream.flatten(*document, 0, collector)?;
    }
    Some(())
}

impl<'a> Stream<'a> {
    fn parse(text: &'a str) -> Option<Stream<'a>> {
        let mut nodes: Vec<Node<'a>> = Vec::with_capacity(text.len() / 8);
        let mut documents = Vec::new();
        let mut open: Vec<usize> = Vec::new();
        let mut anchors = HashMap::default();
        for event in Parser::new_from_str(text) {
            let parent = open.last().copied();
            let mut add = |body, anchor, tag| {
                if anchor != 0 {
                    anchors.insert(anchor, nodes.len());
                }
                nodes.push(Node { tag, body });
                nodes.len() - 1
            };
            let number = match event.ok()?.0 {
                Event::Scalar(text, style, anchor, tag) => add(Body::Scalar(text, style), anchor, tag),
                Event::SequenceStart(anchor, tag) => *open.push_mut(add(Body::List(Vec::new()), anchor, tag)),
                Event::MappingStart(anchor, tag) => *open.push_mut(add(Body::Map(Vec::new()), anchor, tag)),
                Event::Alias(anchor) => *anchors.get(&anchor)?,
                Event::SequenceEnd | Event::MappingEnd => {
                    open.pop();
                    continue;
                }
                _ => continue,
            };
            match parent.map(|parent| &mut nodes[parent].body) {
                Some(Body::List(children) | Body::Map(children)) => children.push(number),
                _ => documents.push(number),
            }
        }
        Some(Stream { nodes, documents })
    }

    fn flatten(&self, number: usize, depth: usize, collector: &mut Collector<'_>) -> Option<()> {
        collector.charge(0).filter(|()| depth <= DEPTH_MAX)?;
        let node = &self.nodes[number];
        if let Some(tag) = &node.tag {
            collector.add(&tag.to_string(), Kind::Tag)?;
        }
        match &node.body {
            Body::Scalar(text, ScalarStyle::Plain) => collector.add(text, Kind::Plain),
            Body::Scalar(text, _) => collector.add(text, Kind::Quoted),
            Body::List(items) if items.is_empty() => collector.add("[]", Kind::Plain),
            Body::Map(children) if children.is_empty() => collector.add("{}", Kind::Plain),
            Body::List(items) => items.iter().enumerate().try_for_each(|(index, item)| {
                let length = collector.push_index(index);
                self.flatten(*item, depth + 1, collector)?;
                collector.key.truncate(length);
                Some(())
            }),
            Body::Map(_) => {
                let mut fields = Vec::new();
                if self.collect_fields(number, depth, &mut fields, collector)? {
                    let mut names = HashSet::default();
                    fields.retain(|(name, _)| names.insert(*name));
                }
                fields.into_iter().try_for_each(|(name, value)| {
                    let length = collector.push_field(name);
                    self.flatten(value, depth + 1, collector)?;
                    collector.key.truncate(length);
                    Some(())
                })
            }
        }
    }

    /// Collects the fields of a map or of a list of maps, in the order of their precedence. Returns whether there was a
    /// merge key.
    fn collect_fields<'s>(
        &'s self,
        number: usize,
        depth: usize,
        fields: &mut Vec<(&'s str, usize)>,
        collector: &mut Collector<'_>,
    ) -> Option<bool> {
        let mut merged = Vec::new();
        match &self.nodes[number].body {
            Body::Scalar(..) => return None,
            Body::List(maps) => merged.extend(maps),
            Body::Map(children) => {
                for [key, value] in children.as_chunks().0 {
                    collector.charge(0)?;
                    match &self.nodes[*key].body {
                        Body::Scalar(name, ScalarStyle::Plain) if name == "<<" => merged.push(*value),
                        Body::Scalar(name, _) => fields.push((name, *value)),
                        _ => return None,
                    }
                }
            }
        }
        for other in &merged {
            collector.charge(0).filter(|()| depth < DEPTH_MAX)?;
            self.collect_fields(*other, depth + 1, fields, collector)?;
        }
        Some(!merged.is_empty())
    }
}
