//! A persistent radix tree of literal and prefixed resource names.
//!
//! One walk along a name finds its literal entry and all its prefixes. A change copies only the nodes on that walk, so the
//! cost of both depends on the name, and not on the number of entries. Nothing here recurses, because a client chooses the
//! names and so the depth.

use std::sync::Arc;

use super::PatternType;

/// Values by pattern type and name. Clones share their nodes.
#[derive(Clone)]
pub(super) struct Trie<T> {
    /// Its label is empty.
    root: Option<Arc<Node<T>>>,
}

/// Except for the root, a node has a value or at least two children.
#[derive(Clone)]
struct Node<T> {
    /// The bytes that this node adds to the name of its parent.
    label: Box<[u8]>,
    literal: Option<T>,
    prefixed: Option<T>,
    /// Sorted by the first byte of their labels.
    children: Vec<(u8, Arc<Node<T>>)>,
}

impl<T> Default for Trie<T> {
    fn default() -> Trie<T> {
        Trie { root: None }
    }
}

impl<T> Trie<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.root.is_none()
    }

    /// The nodes whose names are prefixes of `name`, shortest first, each with whether its name is all of `name`.
    fn path(&self, name: &str) -> impl Iterator<Item = (&Node<T>, bool)> {
        let mut next = self.root.as_deref().map(|root| (root, name.as_bytes()));
        std::iter::from_fn(move || {
            let (node, rest) = next?;
            next = node.descend(rest);
            Some((node, rest.is_empty()))
        })
    }

    /// The values of the prefixed patterns that match `name`, shortest first.
    pub(super) fn prefixes(&self, name: &str) -> impl Iterator<Item = &T> {
        self.path(name).filter_map(|(node, _)| node.prefixed.as_ref())
    }

    /// Visits the values of all patterns that match `name`: prefixes, shortest first, and then the literal name.
    #[inline]
    pub(super) fn for_each_match<'a>(&'a self, name: &str, mut visit: impl FnMut(&'a T)) {
        for (node, is_whole) in self.path(name) {
            if let Some(value) = &node.prefixed {
                visit(value);
            }
            if is_whole && let Some(value) = &node.literal {
                visit(value);
            }
        }
    }

    /// All values.
    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        let mut pending: Vec<&Node<T>> = self.root.as_deref().into_iter().collect();
        let nodes = std::iter::from_fn(move || {
            let node = pending.pop()?;
            pending.extend(node.children.iter().map(|(_, child)| &**child));
            Some(node)
        });
        nodes.flat_map(|node| node.literal.iter().chain(&node.prefixed))
    }
}

impl<T: Clone> Trie<T> {
    /// Lets `change` set, change or clear the value of one pattern.
    pub(super) fn update(&mut self, pattern: PatternType, name: &str, change: impl FnOnce(&mut Option<T>)) {
        let mut node = self.root.take().map_or_else(|| Node::new(&[]), Arc::unwrap_or_clone);
        // Each node of the path is detached from its parent, with its position there.
        let mut parents = Vec::new();
        let mut rest = name.as_bytes();
        while let Some(&first) = rest.first() {
            let (at, child) = match node.position(first) {
                Ok(at) => (at, Arc::unwrap_or_clone(node.children.remove(at).1).split_for(rest)),
                Err(at) => (at, Node::new(rest)),
            };
            rest = &rest[child.label.len()..];
            parents.push((std::mem::replace(&mut node, child), at));
        }
        change(match pattern {
            PatternType::Literal => &mut node.literal,
            PatternType::Prefixed => &mut node.prefixed,
        });
        while let Some((mut parent, at)) = parents.pop() {
            if let Some(child) = node.compacted() {
                parent.children.insert(at, (child.label[0], Arc::new(child)));
            }
            node = parent;
        }
        self.root = (node.has_value() || !node.children.is_empty()).then(|| Arc::new(node));
    }
}

impl<T> Node<T> {
    fn new(label: &[u8]) -> Node<T> {
        Node { label: label.into(), literal: None, prefixed: None, children: Vec::new() }
    }

    fn has_value(&self) -> bool {
        self.literal.is_some() || self.prefixed.is_some()
    }

    fn position(&self, first: u8) -> Result<usize, usize> {
        self.children.binary_search_by_key(&first, |(first, _)| *first)
    }

    /// The child whose label starts `rest`, and what follows that label.
    #[inline]
    fn descend<'a>(&self, rest: &'a [u8]) -> Option<(&Node<T>, &'a [u8])> {
        let child = &*self.children[self.position(*rest.first()?).ok()?].1;
        // Most labels are one byte, which is known to match.
        let after = if child.label.len() == 1 { &rest[1..] } else { rest.strip_prefix(&*child.label)? };
        Some((child, after))
    }

    /// This node if its label starts `rest`; otherwise a new parent of it, labeled with the bytes that both share.
    fn split_for(mut self, rest: &[u8]) -> Node<T> {
        let shared = self.label.iter().zip(rest).take_while(|(own, other)| own == other).count();
        if shared == self.label.len() {
            return self;
        }
        let mut parent = Node::new(&rest[..shared]);
        self.label = self.label[shared..].into();
        parent.children.push((self.label[0], Arc::new(self)));
        parent
    }
}

impl<T: Clone> Node<T> {
    /// A node without a value is dropped if it has no child, and merged with an only child.
    fn compacted(mut self) -> Option<Node<T>> {
        if self.has_value() || self.children.len() > 1 {
            return Some(self);
        }
        let mut child = Arc::unwrap_or_clone(self.children.pop()?.1);
        child.label = [&*self.label, &*child.label].concat().into();
        Some(child)
    }
}

impl<T> Drop for Node<T> {
    fn drop(&mut self) {
        let mut pending = std::mem::take(&mut self.children);
        while let Some((_, child)) = pending.pop() {
            if let Some(mut child) = Arc::into_inner(child) {
                pending.append(&mut child.children);
            }
        }
    }
}

impl<T: std::fmt::Debug> std::fmt::Debug for Trie<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.values()).finish()
    }
}

#[cfg(test)]
mod tests;
