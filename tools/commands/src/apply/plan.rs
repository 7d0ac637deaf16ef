//! The changes that turn a cluster's state into the declared one. Pure.

use std::collections::BTreeSet;

use jackdaw_admin::retention::{PROTECTION, may_delete_records};
use jackdaw_client::human;
use jackdaw_client::topics::NewTopic;
use jackdaw_security::acl::Acl;
use jackdaw_security::sasl::scram::MIN_ITERATIONS;
use serde_json::{Value, json};

use super::declared::{self, Declared};
use super::schema::AUTOMATIC_CONFIGS;
use super::state::{self, State};
use crate::acl::Shown;
use crate::user::Mechanism;

/// Which credentials a plan sets.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Passwords {
    /// All that are missing, whether or not the files have their passwords.
    Missing,
    /// Those that are missing and whose passwords the files have.
    MissingAndGiven,
    /// All whose passwords the files have.
    Given,
}

#[derive(Default)]
pub(super) struct Plan<'a> {
    pub(super) new_topics: Vec<NewTopic>,
    pub(super) configs: Vec<(&'a str, Vec<Change<String>>)>,
    /// Topics with their current and their declared number of partitions.
    pub(super) partitions: Vec<(&'a str, usize, i32)>,
    pub(super) quotas: Vec<(&'a str, Vec<Change<f64>>)>,
    pub(super) new_acls: Vec<Acl>,
    pub(super) removed_acls: Vec<Acl>,
    /// Users with the mechanism and the iterations of a credential to set.
    pub(super) credentials: Vec<(&'a str, Mechanism, i32)>,
    pub(super) removed_credentials: Vec<(&'a str, Mechanism)>,
    /// The users that lack a declared credential, and whose password is in none of the files.
    pub(super) without_password: BTreeSet<&'a str>,
    /// The differences that `apply` cannot remove.
    pub(super) conflicts: Vec<String>,
    /// The changes in `configs` that may delete records: the topic and a message.
    pub(super) deletions: Vec<(&'a str, String)>,
}

/// The change of a config or a quota. Without `to`, it is removed.
pub(super) struct Change<T> {
    pub(super) key: String,
    from: Option<T>,
    pub(super) to: Option<T>,
}

impl<T: ToString> Change<T> {
    fn text(&self) -> String {
        let shown = |value: &Option<T>| {
            value.as_ref().map_or("the default".to_owned(), |it| human::with_unit(&self.key, &it.to_string()))
        };
        format!("{} from {} to {}", self.key, shown(&self.from), shown(&self.to))
    }
}

impl<'a> Plan<'a> {
    pub(super) fn new(declared: &'a Declared, state: &State, passwords: Passwords) -> Plan<'a> {
        let mut plan = Plan::default();
        for (name, wanted) in &declared.topics {
            match state.topics.get(name) {
                Some(_) if !wanted.has_spec => {}
                Some(topic) => {
                    plan.compare_counts(name, wanted, topic);
                    plan.compare_configs(name, wanted, topic);
                }
                None => plan.new_topics.push(NewTopic {
                    partitions: wanted.partitions.as_ref().map(|(count, _)| *count),
                    replication_factor: wanted.replicas.as_ref().map(|(count, _)| *count),
                    configs: wanted.configs.iter().map(|(key, (value, _))| (key.clone(), value.clone())).collect(),
                    ..NewTopic::named(name)
                }),
            }
        }
        let missing = state::User::default();
        for (name, wanted) in &declared.users {
            let user = state.users.get(name).unwrap_or(&missing);
            let has_password = passwords == Passwords::Missing || declared.password(wanted) != Ok(None);
            plan.compare_credentials(name, wanted, user, has_password.then_some(passwords));
            plan.compare_user(name, wanted, user);
        }
        plan
    }

    fn compare_counts(&mut self, name: &'a str, wanted: &declared::Topic, topic: &state::Topic) {
        let state::Topic { partitions, replicas, .. } = *topic;
        match &wanted.partitions {
            Some((count, _)) if *count as usize > partitions => self.partitions.push((name, partitions, *count)),
            Some((count, at)) if partitions > *count as usize => self.conflicts.push(at.message(format!(
                "topic {name} has {partitions} partitions, which cannot be reduced to {count}: correct the file"
            ))),
            _ => {}
        }
        if let Some((count, at)) = wanted.replicas.as_ref().filter(|(count, _)| *count as usize != replicas) {
            self.conflicts.push(at.message(format!(
                "topic {name} has replication factor {replicas}, not {count}: correct the file, or use `jackdaw topic reassign`"
            )));
        }
    }

    fn compare_configs(&mut self, name: &'a str, wanted: &declared::Topic, topic: &state::Topic) {
        let mut changes = Vec::new();
        for key in BTreeSet::from_iter(wanted.configs.keys().chain(topic.overrides.keys())) {
            let (to, at) = wanted.configs.get(key).map_or((None, &wanted.at), |(value, at)| (Some(value.as_str()), at));
            let from = topic.overrides.get(key);
            let is_kept = match to {
                Some(to) => from.is_some_and(|from| is_same(from, to)),
                None => key == PROTECTION || AUTOMATIC_CONFIGS.contains(&key.as_str()),
            };
            if is_kept {
                continue;
            }
            let change = Change { key: key.clone(), from: from.cloned(), to: to.map(str::to_owned) };
            let before = from.or(topic.defaults.get(key)).map(String::as_str);
            let is_true = |value: Option<&str>| value.is_some_and(|value| is_same(value, "true"));
            let deletes_backup = key == "remote.backup.enable" && is_true(before) && !is_true(to);
            if deletes_backup || may_delete_records(key, before, to) {
                self.deletions
                    .push((name, at.message(format!("topic {name}: changing {} may delete records", change.text()))));
            }
            changes.push(change);
        }
        self.configs.extend((!changes.is_empty()).then_some((name, changes)));
    }

    /// `passwords` is `None` if this user's password is unknown.
    fn compare_credentials(
        &mut self,
        name: &'a str,
        wanted: &declared::User,
        user: &state::User,
        passwords: Option<Passwords>,
    ) {
        for mechanism in Mechanism::ALL {
            match user.credentials.iter().find(|(known, _)| *known == mechanism) {
                Some(_) if wanted.loses_credentials => self.removed_credentials.push((name, mechanism)),
                // Also an undeclared mechanism, with which the old password would stay valid.
                Some(&(_, iterations)) if passwords == Some(Passwords::Given) => {
                    self.credentials.push((name, mechanism, iterations))
                }
                None if wanted.mechanisms.contains(&mechanism) => match passwords {
                    Some(_) => self.credentials.push((name, mechanism, MIN_ITERATIONS)),
                    None => self.without_password.extend([name]),
                },
                _ => {}
            }
        }
    }

    fn compare_user(&mut self, name: &'a str, wanted: &declared::User, user: &state::User) {
        self.new_acls.extend(wanted.acls.difference(&user.acls).cloned());
        self.removed_acls.extend(user.acls.difference(&wanted.acls).cloned());
        let keys = BTreeSet::from_iter(wanted.quotas.keys().chain(user.quotas.keys()));
        let change = |key: &String| Change {
            key: key.clone(),
            from: user.quotas.get(key).copied(),
            to: wanted.quotas.get(key).copied(),
        };
        let changes = Vec::from_iter(keys.into_iter().map(change).filter(|change| change.from != change.to));
        self.quotas.extend((!changes.is_empty()).then_some((name, changes)));
    }

    /// Moves the changes that may delete records or passwords into plans of their own, one for each topic and one for all users.
    /// A topic's configs move together, because a part of their changes may be invalid alone.
    pub(super) fn take_deletions(&mut self) -> Vec<Plan<'a>> {
        let mut taken =
            vec![Plan { removed_credentials: std::mem::take(&mut self.removed_credentials), ..Plan::default() }];
        for (name, changes) in std::mem::take(&mut self.configs) {
            let deletions = Vec::from_iter(self.deletions.extract_if(.., |(topic, _)| *topic == name));
            if deletions.is_empty() {
                self.configs.push((name, changes));
            } else {
                taken.push(Plan { configs: vec![(name, changes)], deletions, ..Plan::default() });
            }
        }
        taken
    }

    /// Each change as a line and as JSON, in the order in which they are applied.
    pub(super) fn entries(&self) -> Vec<(String, Value)> {
        let mut entries = Vec::new();
        for topic @ NewTopic { name, partitions, replication_factor: replicas, configs, .. } in &self.new_topics {
            let configs = Value::from_iter(configs.iter().cloned());
            let entry = json!({"action": "create_topic", "topic": name, "partitions": partitions, "replicas": replicas, "configs": configs});
            entries.push((creation_line(topic), entry));
        }
        for (name, it) in self.configs.iter().flat_map(|(name, all)| all.iter().map(move |it| (name, it))) {
            let entry = json!({"action": "alter_config", "topic": name, "key": it.key, "from": it.from, "to": it.to});
            entries.push((format!("alter topic {name}: {}", it.text()), entry));
        }
        for (name, from, to) in &self.partitions {
            let entry = json!({"action": "add_partitions", "topic": name, "from": from, "to": to});
            entries.push((format!("alter topic {name}: partitions from {from} to {to}"), entry));
        }
        for (name, it) in self.quotas.iter().flat_map(|(name, all)| all.iter().map(move |it| (name, it))) {
            let entry = json!({"action": "alter_quota", "user": name, "key": it.key, "from": it.from, "to": it.to});
            entries.push((format!("alter user {name}: {}", it.text()), entry));
        }
        for (verb, acls) in [("add", &self.new_acls), ("remove", &self.removed_acls)] {
            let entry = |acl| json!({"action": format!("{verb}_acl"), "acl": Shown::of(acl)});
            entries.extend(acls.iter().map(|acl| (format!("{verb} ACL {acl}"), entry(acl))));
        }
        for (name, mechanism, _) in &self.credentials {
            let entry = json!({"action": "set_password", "user": name, "mechanism": mechanism.name()});
            entries.push((format!("set the {} password of user {name}", mechanism.name()), entry));
        }
        for (name, mechanism) in &self.removed_credentials {
            let entry = json!({"action": "remove_password", "user": name, "mechanism": mechanism.name()});
            entries.push((format!("remove the {} password of user {name}", mechanism.name()), entry));
        }
        entries
    }
}

pub(super) fn creation_line(topic: &NewTopic) -> String {
    let mut words = vec![format!("create topic {}", topic.name)];
    words.extend(topic.partitions.map(|count| format!("partitions={count}")));
    words.extend(topic.replication_factor.map(|count| format!("replicas={count}")));
    words.extend(topic.configs.iter().map(|(key, value)| format!("{key}={value}")));
    words.join(" ")
}

/// Brokers return a value in its canonical form: `0.5` for `0.50`, `true` for `True`, and lists without spaces.
fn is_same(one: &str, other: &str) -> bool {
    // Large integers differ where their nearest floating-point numbers do not.
    if let (Ok(one), Ok(other)) = (one.parse::<i64>(), other.parse::<i64>()) {
        return one == other;
    }
    one.parse::<f64>().is_ok_and(|one| other.parse() == Ok(one))
        || ["true", "false"].iter().any(|word| one.eq_ignore_ascii_case(word) && other.eq_ignore_ascii_case(word))
        || BTreeSet::from_iter(one.split(',').map(str::trim)) == BTreeSet::from_iter(other.split(',').map(str::trim))
}
