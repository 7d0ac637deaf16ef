//! The admin library: what the commands, the console and `top` know about a cluster.
//!
//! It is an ordinary Kafka client that prints nothing and returns serializable values. It uses the connections of the
//! commands (`client`). Its futures are `Send`. An `Err` means that nothing could be learned. What a dead broker, a
//! missing permission or Apache Kafka leaves unknown is `None`, and the result's `unknown` says why.
//!
//! | call | result |
//! |---|---|
//! | `status::status(&client)` | `Status`: quorum, nodes with version and disks, partitions in trouble |
//! | `health::problems(&status)` | `Vec<Problem>`, empty if the cluster is healthy |
//! | `topics::list(&client)` | `TopicList`: all topics with record counts and sizes |
//! | `topics::describe(&client, name)` | `TopicDetail`: one topic with its partitions |
//! | `offsets::Bulk::request(&client, &topics, &lookups)` | the offsets of many topics, each with its own error |
//! | `deleted_topics::list(&client)` | `DeletedTopics`, with what each lacks; `find` selects some, and `undelete` and `purge` change one |
//! | `settings::describe(&client, Resource::Topic(name))` | `Vec<Setting>`; `Client::alter_configs` changes them |
//! | `retention::impact(&client, scope, set, unset)` | the changes of configs that may delete records |
//! | `groups::list(&client)` | `GroupList`: names, types and states |
//! | `groups::describe_all(&client)` | `Groups`: all groups with members, and lag in records and seconds |
//! | `groups::describe(&client, name)` | `GroupLag`: the same for one group |
//! | `groups::active_in(&client, topic)` | `GroupList`: the groups with members that read a topic |
//! | `groups::reset::plan(&client, &request)`, `apply(&client, &plan)` | `Plan`, and the result for each partition |
//! | `clients::list(&client)` | `Clients`: connections with their rates, and the brokers' misuse findings |
//! | `mirrors::describe(&client, names)` | `Mirrors`: states, problems and lag; `mirrors::change::send` changes one |
//! | `mirrors::verify::topics(&source, &client, &requests)` | a `Verified` for each partition: the first difference from the source |
//! | `tiering::describe(&client, brokers, topics)` | `Tiering`: local and remote sizes, upload lag, and what a restore would lose |
//! | `rates::sample(&client)`, `rates::between(&earlier, &later)` | `Sample` with each node's `NodeStats`; `Rates` |
//! | `balancer::status(&client)` | the balancer's mode, the brokers' loads, and its moves |
//! | `drain::drains(&client, &status)` | a `Drain` for each cordoned or empty broker: what is left, and whether it can be stopped |
//! | `doctor::diagnose(&client)` | `Diagnosis`: findings, and the checks that passed or could not run |
//! | `records::read(&client, topic, &scan)`, `records::produce(&client, topic, &record)` | a `Page` of records; the new offset |
//! | `schemas::diff(old, new)` | the `Hunk`s between two schemas |
//!
//! - Requests are batched for each broker and sent concurrently. A broker that times out is skipped for the rest of the
//!   call, and the result lists what is unknown and why (`survey.rs`). Requests for the controller have their own
//!   connections, because without one they stay in flight.
//! - A total of parts, some of which may be unknown, is a `Figure`: exact, a bound, stale or unknown (`figure.rs`).
//! - Lag in seconds is a bisection with ListOffsets for all groups at once, so it reads no records
//!   (`groups/age.rs`).
//! - Clients choose ids and assignments. No id is copied in full for each partition, and a group that exceeds a limit
//!   loses only its own rows (`groups/assignment.rs`).
//! - Health, rates and the doctor's checks are pure functions of gathered facts (`health.rs`, `rates.rs`,
//!   `doctor/`).
//!
//! Reading order: `survey`, which sends a request to every broker; then the modules of the table, from the top.

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

pub mod balancer;
pub mod clients;
pub mod coverage;
pub mod deleted_topics;
pub mod disks;
pub mod doctor;
pub mod drain;
pub mod elections;
pub mod figure;
pub mod groups;
pub mod health;
pub mod liveness;
pub mod members;
pub mod mirrors;
pub(crate) mod nodes;
pub mod offsets;
pub mod quorum;
pub mod rates;
pub mod records;
pub mod replicas;
pub mod retention;
pub mod schemas;
pub mod settings;
pub mod status;
pub mod survey;
pub mod tiering;
pub mod topics;

#[cfg(test)]
mod tests;
