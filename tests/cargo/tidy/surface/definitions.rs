//! Parses crates into their modules, items, members and imports.

use std::collections::{BTreeMap, BTreeSet};

use syn::{Attribute, Fields, Ident, ImplItem, Item, TraitItem, Type, UseTree, Visibility};

use super::{Files, macros, signatures};
use crate::tree::names;

/// An index into [`Definitions::all`].
pub(super) type Id = usize;

#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Namespace {
    #[default]
    Type,
    Value,
    Macro,
}

/// A module or another item.
#[derive(Default)]
pub(super) struct Definition {
    pub(super) name: String,
    pub(super) namespace: Namespace,
    /// The enclosing module; a crate has none.
    pub(super) parent: Option<Id>,
    pub(super) is_public: bool,
    pub(super) is_hidden: bool,
    /// A struct or an enum without `#[non_exhaustive]`.
    pub(super) is_exhaustive: bool,
    /// The path that a type alias stands for.
    pub(super) alias: Option<Vec<String>>,
    pub(super) signature: String,
    pub(super) members: BTreeMap<String, Member>,
    pub(super) children: Vec<Id>,
    pub(super) imports: Vec<Import>,
}

/// A public field, variant or associated item.
pub(super) struct Member {
    pub(super) is_hidden: bool,
    /// Another crate must name it to build, match or implement its owner.
    pub(super) is_required: bool,
    pub(super) signature: String,
}

/// One name of a `use`.
pub(super) struct Import {
    /// `*` for a glob.
    pub(super) name: String,
    pub(super) path: Vec<String>,
    pub(super) is_public: bool,
    pub(super) is_hidden: bool,
}

#[derive(Default)]
pub(super) struct Definitions {
    pub(super) all: Vec<Definition>,
    pub(super) crates: BTreeMap<String, Id>,
    /// Macros that contain `pub`, and that [`macros::expand`] does not know.
    pub(super) unknown_macros: BTreeSet<String>,
    /// Inherent `impl` blocks with their modules, until their types can be resolved.
    impls: Vec<(Id, syn::ItemImpl)>,
}

impl Definitions {
    /// Reads the `wanted` crates, and those that they re-export from. `sources` has the source directory of each crate.
    pub(super) fn read(files: &Files, sources: &BTreeMap<String, String>, wanted: &BTreeSet<&str>) -> Definitions {
        let mut read = Definitions::default();
        let mut queue: Vec<String> = wanted.iter().map(ToString::to_string).collect();
        while let Some(name) = queue.pop() {
            let Some(directory) = sources.get(&name).filter(|_| !read.crates.contains_key(&name)) else { continue };
            let root = read.all.len();
            read.all.push(Definition::default());
            read.crates.insert(name, root);
            read.add_file(files, root, &format!("{directory}/lib.rs"), directory);
            let imports = read.all[root..].iter().flat_map(|module| &module.imports);
            queue.extend(imports.filter(|import| import.is_public).map(|import| import.path[0].clone()));
        }
        for (module, block) in std::mem::take(&mut read.impls) {
            let members = impl_members(&block);
            if !members.is_empty() {
                let path = type_path(&block.self_ty).expect("an `impl` with public items names its type by a path");
                let owner = read.resolve(module, &path, Namespace::Type, &[]);
                let owner =
                    read.unaliased(owner.unwrap_or_else(|| panic!("cannot resolve `impl {}`", path.join("::"))));
                read.all[owner].members.extend(members);
            }
        }
        read
    }

    fn add_file(&mut self, files: &Files, module: Id, path: &str, directory: &str) {
        let text = files.get(path).unwrap_or_else(|| panic!("{path} is missing"));
        let file = syn::parse_file(text).unwrap_or_else(|error| panic!("{path}: {error}"));
        self.all[module].is_hidden |= is_hidden(&file.attrs);
        self.add_items(files, module, file.items, directory);
    }

    /// `directory` has the files of the module's submodules.
    fn add_items(&mut self, files: &Files, module: Id, items: Vec<Item>, directory: &str) {
        for item in items {
            let defined = definition(&item).map(|definition| self.add(module, definition));
            match (item, defined) {
                (Item::Mod(item), Some(id)) => {
                    let directory = format!("{directory}/{}", item.ident);
                    match item.content {
                        Some((_, items)) => self.add_items(files, id, items, &directory),
                        None => self.add_file(files, id, &format!("{directory}.rs"), &directory),
                    }
                }
                (Item::Use(item), _) if !is_for_tests(&item.attrs) => {
                    self.all[module].imports.extend(imports(&item, &item.tree, Vec::new()));
                }
                (Item::Impl(item), _) if item.trait_.is_none() && !is_for_tests(&item.attrs) => {
                    self.impls.push((module, item));
                }
                (Item::Macro(item), _) if !is_for_tests(&item.attrs) => match macros::expand(&item) {
                    Ok(items) => self.add_items(files, module, items, directory),
                    Err(name) => self.unknown_macros.extend([name]),
                },
                _ => {}
            }
        }
    }

    fn add(&mut self, module: Id, definition: Definition) -> Id {
        let parent = if definition.namespace == Namespace::Macro { self.root(module) } else { module };
        let id = self.all.len();
        self.all.push(Definition { parent: Some(parent), ..definition });
        self.all[parent].children.push(id);
        id
    }
}

fn definition(item: &Item) -> Option<Definition> {
    let exported = Visibility::Public(syn::token::Pub::default());
    let (name, visibility, attributes, namespace) = match item {
        Item::Const(it) => (&it.ident, &it.vis, &it.attrs, Namespace::Value),
        Item::Static(it) => (&it.ident, &it.vis, &it.attrs, Namespace::Value),
        Item::Fn(it) => (&it.sig.ident, &it.vis, &it.attrs, Namespace::Value),
        Item::Enum(it) => (&it.ident, &it.vis, &it.attrs, Namespace::Type),
        Item::Struct(it) => (&it.ident, &it.vis, &it.attrs, Namespace::Type),
        Item::Union(it) => (&it.ident, &it.vis, &it.attrs, Namespace::Type),
        Item::Trait(it) => (&it.ident, &it.vis, &it.attrs, Namespace::Type),
        Item::Type(it) => (&it.ident, &it.vis, &it.attrs, Namespace::Type),
        Item::Mod(it) => (&it.ident, &it.vis, &it.attrs, Namespace::Type),
        Item::Macro(it) if has(&it.attrs, "macro_export") => {
            (it.ident.as_ref()?, &exported, &it.attrs, Namespace::Macro)
        }
        _ => return None,
    };
    let is_exhaustive = matches!(item, Item::Struct(_) | Item::Enum(_)) && !has(attributes, "non_exhaustive");
    (!is_for_tests(attributes)).then(|| Definition {
        name: name.to_string(),
        namespace,
        is_public: is_public(visibility),
        is_hidden: is_hidden(attributes),
        is_exhaustive,
        alias: if let Item::Type(alias) = item { type_path(&alias.ty) } else { None },
        signature: signatures::of_item(item),
        members: members(item, is_exhaustive).into_iter().collect(),
        ..Definition::default()
    })
}

fn member(
    name: &dyn ToString,
    signature: String,
    attributes: &[&[Attribute]],
    is_required: bool,
) -> Option<(String, Member)> {
    let member = Member { is_hidden: attributes.iter().copied().any(is_hidden), is_required, signature };
    (!attributes.iter().copied().any(is_for_tests)).then(|| (name.to_string(), member))
}

fn members(item: &Item, is_exhaustive: bool) -> Vec<(String, Member)> {
    let mut members = Vec::new();
    match item {
        Item::Struct(item) => {
            let is_required = is_exhaustive && item.fields.iter().all(|field| is_public(&field.vis));
            let public = named(&item.fields).filter(|(_, field)| is_public(&field.vis));
            members.extend(
                public.filter_map(|(name, field)| {
                    member(&name, signatures::text(&field.ty), &[&field.attrs], is_required)
                }),
            );
        }
        Item::Enum(item) => {
            for syn::Variant { ident, attrs, fields, .. } in &item.variants {
                members.extend(member(ident, String::new(), &[attrs], is_exhaustive));
                let is_required = !has(attrs, "non_exhaustive") && !is_hidden(attrs);
                for (name, field) in named(fields) {
                    members.extend(member(
                        &format!("{ident}{name}"),
                        signatures::text(&field.ty),
                        &[attrs, &field.attrs],
                        is_required,
                    ));
                }
            }
        }
        Item::Trait(item) => members.extend(item.items.iter().filter_map(|item| match item {
            TraitItem::Fn(it) => {
                member(&it.sig.ident, signatures::of_function(&it.sig), &[&it.attrs], it.default.is_none())
            }
            TraitItem::Const(it) => member(&it.ident, signatures::text(&it.ty), &[&it.attrs], it.default.is_none()),
            TraitItem::Type(it) => member(&it.ident, signatures::text(&it.bounds), &[&it.attrs], true),
            _ => None,
        })),
        _ => {}
    }
    members
}

/// Each field as `.name` or `.0`.
fn named(fields: &Fields) -> impl Iterator<Item = (String, &syn::Field)> {
    let name = |index: usize, field: &syn::Field| field.ident.as_ref().map_or(index.to_string(), Ident::to_string);
    fields.iter().enumerate().map(move |(index, field)| (format!(".{}", name(index, field)), field))
}

fn impl_members(block: &syn::ItemImpl) -> Vec<(String, Member)> {
    let public = |item: &ImplItem| match item {
        ImplItem::Fn(it) if is_public(&it.vis) => {
            member(&it.sig.ident, signatures::of_function(&it.sig), &[&block.attrs, &it.attrs], false)
        }
        ImplItem::Const(it) if is_public(&it.vis) => {
            member(&it.ident, signatures::text(&it.ty), &[&block.attrs, &it.attrs], false)
        }
        _ => None,
    };
    block.items.iter().filter_map(public).collect()
}

fn imports(item: &syn::ItemUse, tree: &UseTree, mut path: Vec<String>) -> Vec<Import> {
    let (last, name) = match tree {
        UseTree::Group(group) => {
            return group.items.iter().flat_map(|tree| imports(item, tree, path.clone())).collect();
        }
        UseTree::Path(next) => {
            path.push(next.ident.to_string());
            return imports(item, &next.tree, path);
        }
        UseTree::Name(name) => (Some(&name.ident), None),
        UseTree::Rename(name) => (Some(&name.ident), Some(name.rename.to_string())),
        UseTree::Glob(_) => (None, Some("*".to_owned())),
    };
    path.extend(last.filter(|last| *last != "self").map(Ident::to_string));
    let name = name.unwrap_or_else(|| path.last().unwrap().clone());
    vec![Import { name, path, is_public: is_public(&item.vis), is_hidden: is_hidden(&item.attrs) }]
}

fn type_path(of: &Type) -> Option<Vec<String>> {
    let path = match of {
        Type::Path(of) => &of.path,
        Type::TraitObject(of) => match of.bounds.first()? {
            syn::TypeParamBound::Trait(bound) => &bound.path,
            _ => return None,
        },
        _ => return None,
    };
    Some(path.segments.iter().map(|segment| segment.ident.to_string()).collect())
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn has(attributes: &[Attribute], name: &str) -> bool {
    attributes.iter().any(|attribute| attribute.path().is_ident(name))
}

fn arguments(attributes: &[Attribute], name: &str) -> impl Iterator<Item = String> {
    attributes.iter().filter_map(move |attribute| match &attribute.meta {
        syn::Meta::List(list) if list.path.is_ident(name) => Some(list.tokens.to_string()),
        _ => None,
    })
}

pub(super) fn is_hidden(attributes: &[Attribute]) -> bool {
    arguments(attributes, "doc").any(|text| text == "hidden")
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    arguments(attributes, "cfg").any(|text| names(&text, "test") && !names(&text, "not"))
}
