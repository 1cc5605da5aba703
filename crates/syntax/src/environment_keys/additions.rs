//! Adds nodes of the target to the source, together with the maps and lists around them that the source does not have.

use super::alignment::Alignment;
use super::editor::{Addition, Editor};
use super::{Failure, path};
use crate::outline::{Key, Node, Outline, Shape};

/// What to do with a node of the target.
pub(super) enum Selection {
    Skip,
    /// Selects among its children.
    Descend,
    /// Adds it under this key. A list item goes before the item `next` of the source, or else to the end.
    Add {
        key: Key,
        next: Option<Key>,
    },
}

/// Adds the nodes that `select` chooses by their number.
pub(super) fn add_nodes(
    editor: &mut Editor<'_>,
    alignment: &Alignment<'_>,
    select: &dyn Fn(usize) -> Selection,
) -> Result<(), Failure> {
    let target = alignment.target.outline;
    for (number, node) in target.nodes.iter().enumerate() {
        if node.parent.is_none()
            && let Some(addition) = collect_children(target, number, select)
        {
            let document = alignment.source.node_number(&addition.key);
            let document = document.ok_or_else(|| Failure::at(&addition.children[0].key))?;
            insert_children(editor, alignment, document, &addition)?;
        }
    }
    Ok(())
}

/// `None` if nothing within the node is selected.
fn collect_children(
    target: &Outline<'_>,
    number: usize,
    select: &dyn Fn(usize) -> Selection,
) -> Option<Addition> {
    let node = &target.nodes[number];
    let children = node.children.iter().filter_map(|child| match select(*child) {
        Selection::Skip => None,
        Selection::Descend => collect_children(target, *child, select),
        Selection::Add { key, next } => Some(Addition {
            node: *child,
            key,
            next,
            children: Vec::new(),
        }),
    });
    let children = Vec::from_iter(children);

    let first = &children.first()?.key;
    let indexes = path::indexes(&first.path).map(|(_, index)| index);
    Some(Addition {
        node: number,
        key: first.with_path(&path::with_indexes(&node.key.path, indexes)),
        next: None,
        children,
    })
}

/// Adds the children of `addition` to a node of the source. A field goes before the same neighbor as in the target.
fn insert_children(
    editor: &mut Editor<'_>,
    alignment: &Alignment<'_>,
    parent_number: usize,
    addition: &Addition,
) -> Result<(), Failure> {
    let source = &alignment.source;
    let parent = &source.outline.nodes[parent_number];
    let target_nodes = &alignment.target.outline.nodes;
    let target_parent = &target_nodes[addition.node];
    if target_parent.shape == Shape::List && is_empty_list(parent) {
        return editor.fill_list(parent, addition);
    }

    let mut additions = addition.children.iter().peekable();
    let mut pending = Vec::new();
    for number in &target_parent.children {
        let sibling = &target_nodes[*number];
        if let Some(child) = additions.next_if(|child| child.node == *number) {
            let next = child.next.as_ref().and_then(|next| source.node(next));
            match source
                .node_number(&child.key)
                .filter(|_| !child.children.is_empty())
            {
                Some(existing) => insert_children(editor, alignment, existing, child)?,
                None if sibling.shape == Shape::Table => editor.insert_table(next, child)?,
                None if target_parent.shape == Shape::List => editor.insert_item(parent, next, child)?,
                None => {
                    pending.push(child);
                    continue;
                }
            }
        }
        if pending.is_empty() {
            continue;
        }

        let name = &sibling.key.path[target_parent.key.path.len()..];
        let neighbor = source.node(&addition.key.with_path(&format!("{}{name}", addition.key.path)));
        if neighbor.is_some_and(|node| node.parent == Some(parent_number) && node.shape != Shape::Table) {
            for child in pending.drain(..) {
                editor.insert_field(parent, neighbor, child)?;
            }
        }
    }
    pending
        .into_iter()
        .try_for_each(|child| editor.insert_field(parent, None, child))
}

/// Whether a node is `[]`, or has no value at all.
pub(super) fn is_empty_list(node: &Node) -> bool {
    match &node.shape {
        Shape::List => node.children.is_empty(),
        Shape::Scalar(text) => matches!(&**text, "" | "~" | "null"),
        _ => false,
    }
}
