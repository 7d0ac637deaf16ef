//! A copy of the znodes that the bridge manages, and the writes that change them. Pure.

use std::collections::BTreeMap;

/// One node in ZooKeeper.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Znode {
    pub(super) data: Vec<u8>,
    pub(super) version: i32,
    /// The session that owns an ephemeral node; 0 for a persistent one.
    pub(super) owner: i64,
}

/// One operation of a transaction. It fails if the node has changed since it was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Write {
    Create { path: String, data: String, ephemeral: bool },
    Set { path: String, data: String, version: i32 },
    Delete { path: String, version: i32 },
}

impl Write {
    pub(super) fn path(&self) -> &str {
        let (Write::Create { path, .. } | Write::Set { path, .. } | Write::Delete { path, .. }) = self;
        path
    }

    /// An upper bound of its size in a request, without the chroot.
    pub(super) fn size(&self) -> usize {
        const HEADER_AND_ACL: usize = 64;
        let data = match self {
            Write::Create { data, .. } | Write::Set { data, .. } => data.len(),
            Write::Delete { .. } => 0,
        };
        HEADER_AND_ACL + self.path().len() + data
    }
}

/// Znodes by their path below the chroot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Tree(BTreeMap<String, Znode>);

impl Tree {
    pub(super) fn get(&self, path: &str) -> Option<&Znode> {
        self.0.get(path)
    }

    /// Records a node or its absence. Returns whether that is a change.
    pub(super) fn update(&mut self, path: &str, node: Option<Znode>) -> bool {
        let changed = self.0.get(path) != node.as_ref();
        match node {
            Some(node) => self.0.insert(path.to_owned(), node),
            None => self.0.remove(path),
        };
        changed
    }

    /// The paths of all nodes below `path`, parents before their children.
    pub(super) fn descendants<'a>(&'a self, path: &str) -> impl Iterator<Item = (&'a str, &'a Znode)> + use<'a> {
        // '0' is the character after '/'.
        self.0.range(format!("{path}/")..format!("{path}0")).map(|(path, node)| (path.as_str(), node))
    }

    /// The names of the nodes directly below `path`.
    pub(super) fn children<'a>(&'a self, path: &str) -> impl Iterator<Item = (&'a str, &'a Znode)> + use<'a> {
        let prefix = path.len() + 1;
        let relative = self.descendants(path).map(move |(path, node)| (&path[prefix..], node));
        relative.filter(|(name, _)| !name.contains('/'))
    }

    /// The write that gives a persistent node this data, unless it has it.
    pub(super) fn put(&self, path: &str, data: String) -> Option<Write> {
        match self.get(path) {
            None => Some(Write::Create { path: path.to_owned(), data, ephemeral: false }),
            Some(node) if node.data == data.as_bytes() => None,
            Some(node) => Some(Write::Set { path: path.to_owned(), data, version: node.version }),
        }
    }

    /// The write that creates an empty node, unless the path exists.
    pub(super) fn ensure(&self, path: &str) -> Option<Write> {
        self.get(path).is_none().then(|| Write::Create { path: path.to_owned(), data: String::new(), ephemeral: false })
    }

    /// The writes that delete a node and its descendants, children first.
    pub(super) fn delete(&self, path: &str) -> Vec<Write> {
        let nodes = self.get(path).map(|node| (path, node)).into_iter();
        let delete = |path: &str, node: &Znode| Write::Delete { path: path.to_owned(), version: node.version };
        let mut writes: Vec<Write> = nodes.map(|(path, node)| delete(path, node)).collect();
        writes.extend(self.descendants(path).map(|(path, node)| delete(path, node)));
        writes.reverse();
        writes
    }
}
