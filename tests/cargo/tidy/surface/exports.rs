//! Resolves imports, and finds every path that another crate can name.

use std::collections::{BTreeMap, BTreeSet};

use super::definitions::{Definitions, Id, Import, Namespace};

/// A public name in a module.
pub(super) struct Export {
    name: String,
    /// None for an item of a third-party crate, and for a variant.
    pub(super) target: Option<Id>,
    pub(super) is_hidden: bool,
}

impl Definitions {
    pub(super) fn public_paths(&self, crates: &BTreeSet<&str>) -> BTreeMap<String, Vec<Export>> {
        let mut paths: BTreeMap<String, Vec<Export>> = BTreeMap::new();
        let roots = self.crates.iter().filter(|(name, _)| crates.contains(name.as_str()));
        let mut queue: Vec<_> = roots.map(|(name, root)| (name.clone(), vec![*root], false)).collect();
        while let Some((prefix, modules, is_hidden)) = queue.pop() {
            for mut export in self.exports(modules[0], &[]) {
                let path = format!("{prefix}::{}", export.name);
                export.is_hidden |= is_hidden;
                if let Some(inner) = export.target.filter(|inner| !modules.contains(inner)) {
                    queue.push((path.clone(), [&[inner], &modules[..]].concat(), export.is_hidden));
                }
                paths.entry(path).or_default().push(export);
            }
        }
        paths
    }

    /// `importers` are the modules whose globs led here.
    fn exports(&self, module: Id, importers: &[Id]) -> Vec<Export> {
        if importers.contains(&module) {
            return Vec::new();
        }
        let export = |name: &str, target: Option<Id>| Export {
            name: name.to_owned(),
            target,
            is_hidden: target.is_some_and(|id| self.all[id].is_hidden),
        };
        let public = self.all[module].children.iter().filter(|id| self.all[**id].is_public);
        let mut exports: Vec<Export> = public.map(|id| export(&self.all[*id].name, Some(*id))).collect();
        for import in self.all[module].imports.iter().filter(|import| import.is_public) {
            let targets = [Namespace::Type, Namespace::Value, Namespace::Macro]
                .map(|namespace| self.follow(module, import, namespace, &[]));
            let imported: Vec<Export> = match targets {
                [None, None, None] => vec![export(&import.name, None)],
                [Some(source), ..] if import.name == "*" => {
                    let is_shadowed = |it: &Export| {
                        let namespace = it.target.map_or(Namespace::Type, |id| self.all[id].namespace);
                        it.name != "*" && self.declared(module, &it.name, namespace, &[]).is_some()
                    };
                    let all = self.exports(source, &[importers, &[module]].concat());
                    all.into_iter().filter(|it| !is_shadowed(it)).collect()
                }
                _ => targets.into_iter().flatten().map(|id| export(&import.name, Some(id))).collect(),
            };
            exports.extend(imported.into_iter().map(|it| Export { is_hidden: it.is_hidden || import.is_hidden, ..it }));
        }
        exports
    }

    /// The definition that `path` names in `module`. `pending` are the imports that are being resolved.
    pub(super) fn resolve(&self, module: Id, path: &[String], namespace: Namespace, pending: &[&Import]) -> Option<Id> {
        let (name, prefix) = path.split_last()?;
        let scope = if prefix.is_empty() { module } else { self.resolve(module, prefix, Namespace::Type, pending)? };
        match name.as_str() {
            "crate" => Some(self.root(scope)),
            "self" => Some(scope),
            "super" => self.all[scope].parent,
            _ if prefix.is_empty() && self.crates.contains_key(name) => Some(self.crates[name]),
            _ => self.lookup(scope, name, namespace, pending).map(|(id, _)| id),
        }
    }

    fn follow(&self, module: Id, import: &Import, namespace: Namespace, pending: &[&Import]) -> Option<Id> {
        if pending.iter().any(|other| std::ptr::eq(*other, import)) {
            return None;
        }
        self.resolve(module, &import.path, namespace, &[pending, &[import]].concat())
    }

    /// The item that a module defines or imports by this name, and whether the name is public.
    fn declared(&self, module: Id, name: &str, namespace: Namespace, pending: &[&Import]) -> Option<(Id, bool)> {
        let mut children = self.all[module].children.iter().map(|id| (*id, &self.all[*id]));
        if let Some((id, child)) = children.find(|(_, child)| child.name == name && child.namespace == namespace) {
            return Some((id, child.is_public));
        }
        let mut imports = self.all[module].imports.iter().filter(|import| import.name == name);
        imports.find_map(|import| Some((self.follow(module, import, namespace, pending)?, import.is_public)))
    }

    /// Like [`Self::declared`], and then through globs.
    fn lookup(&self, module: Id, name: &str, namespace: Namespace, pending: &[&Import]) -> Option<(Id, bool)> {
        self.declared(module, name, namespace, pending).or_else(|| {
            self.all[module].imports.iter().filter(|import| import.name == "*").find_map(|glob| {
                let source = self.follow(module, glob, Namespace::Type, pending)?;
                let (id, is_public) = self.lookup(source, name, namespace, &[pending, &[glob]].concat())?;
                (is_public || !glob.is_public).then_some((id, glob.is_public))
            })
        })
    }

    pub(super) fn root(&self, id: Id) -> Id {
        self.all[id].parent.map_or(id, |parent| self.root(parent))
    }

    /// The type of ours that an alias stands for; any other definition itself.
    pub(super) fn unaliased(&self, id: Id) -> Id {
        let alias = self.all[id].parent.zip(self.all[id].alias.as_ref());
        let target = alias.and_then(|(module, path)| self.resolve(module, path, Namespace::Type, &[]));
        target.map_or(id, |target| self.unaliased(target))
    }
}
