//! Every released public path still resolves. This program only has to compile.
//!
//! If it fails after a move or a rename, add the old path to the crate's `compat` module.
//!
//! `tests/cargo/tidy/surface.rs` reads the same two lists. It checks the members and `signatures.txt` too, and that no
//! documented name is left out. An entry has all paths of a module, and then its items, each with its members:
//!
//! ```text
//! krate::module, krate::alias { function, Struct(.field method), Enum(Variant Variant.0) }
//! ```
//!
//! A type with several paths has its members under one of them. `*` is a glob re-export of a third-party module.

#![allow(unused_imports, deprecated, reason = "the imports are the test")]

/// Imports the names of each module in a scope of their own, because different modules use the same names.
macro_rules! listed {
    (@import $($module:ident)::+ { $(*,)? $($name:ident $(($($member:tt)*))?),* }) => {
        const _: () = { use $($module)::+::{$($name),*}; };
    };
    (@each $($($module:ident)::+),+; $items:tt) => {
        $(listed!(@import $($module)::+ $items);)+
    };
    ($($($($module:ident)::+),+ { $($items:tt)* })*) => {
        $(listed!(@each $($($module)::+),+; { $($items)* });)*
    };
}

mod added;
mod released;

/// Methods that exist only in `compat`.
#[test]
fn released_methods_exist() {
    use jackdaw_broker::Broker;
    use jackdaw_broker::net::{Answers, Registry};
    use jackdaw_broker::partition::{Partition, View};

    let _ = (Answers::ready_bytes, Broker::request_budget_permits, Registry::rest, Registry::stay_empty);
    let _ = (Partition::follower_gets, Partition::look_at_replicas, Partition::surely_leads);
    let _ = (View::duties, View::wishes, View::wishes_now);
}

#[test]
fn released_functions_take_btree_maps() {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use jackdaw_broker::authentication::tokens::{Known, Tokens};
    use jackdaw_broker::topics::Topics;
    use jackdaw_security::Principal;

    let _ = |topics: &Topics| topics.has_acls(&Arc::new(BTreeMap::new()));
    let _ = |tokens: &Tokens, who: &Principal| {
        let known: Known = BTreeMap::new();
        tokens.renew(&known, who, (&[], 0), 0).is_ok()
            && tokens.expire(&known, who, (&[], 0), 0).is_ok()
            && tokens.describe(&known, who, None, |_, _| true).is_ok()
    };
}

/// These fields were released as `Arc<BTreeMap>`.
#[test]
fn released_maps_read_like_btree_maps() {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use jackdaw_broker::metadata::image::Image;

    fn len<K, V>(map: &BTreeMap<K, V>) -> usize {
        map.len()
    }

    let image = Image::default();
    let access = &image.access;
    assert_eq!(len(&access.acls) + len(&access.scram) + len(&access.quotas.0) + len(&access.tokens), 0);
    assert_eq!(len(&image.group_configs) + len(&image.client_metrics), 0);
    assert!(Arc::ptr_eq(&access.acls, &access.acls.clone()) && *access.acls == BTreeMap::new());
    assert!(!access.scram.contains_key("alice") && access.tokens.first_key_value().is_none());
    assert_eq!((&*image.group_configs).into_iter().chain(image.client_metrics.range("a".to_owned()..)).count(), 0);
    assert_eq!(BTreeMap::clone(&access.acls).into_values().count(), 0);
}

#[test]
fn released_maps_change_like_btree_maps() {
    use std::sync::Arc;

    let mut image = jackdaw_broker::metadata::image::Image::default();
    let users = Arc::make_mut(&mut image.access.scram);
    users.entry("alice".to_owned()).or_default().clear();
    assert!(users.get_mut("alice").is_some() && users.values_mut().all(|credentials| credentials.is_empty()));
    assert!(image.access.scram.contains_key("alice"));
}
