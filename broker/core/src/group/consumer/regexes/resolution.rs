//! Matches the regular expressions of a group against all topic names, in slices of bounded work.

use std::collections::VecDeque;
use std::sync::Arc;

use super::{Names, TopicFilter};
use crate::group::regex::TopicRegex;
use crate::metadata::image::Image;

/// The most matches of all expressions of a group together, which bounds the memory of a resolution.
const MAX_MATCHES: usize = 1 << 20;
/// The bytes of topic names that one slice matches.
const SLICE_BYTES: usize = 4096;
/// Compiling an expression counts as this many bytes.
const COMPILE_BYTES: usize = 256;

pub(super) struct Resolution {
    pub(super) image: Arc<Image>,
    /// The expressions that are not started yet. They stay unresolved after [`MAX_MATCHES`] matches.
    pub(super) pending: VecDeque<Arc<str>>,
    /// The visible topics that match each finished expression.
    pub(super) results: Vec<(Arc<str>, Names)>,
    current: Option<Scan>,
    /// All topic names, once the first slice has listed them.
    names: Vec<Arc<str>>,
    is_visible: TopicFilter,
    matches: usize,
}

/// The progress of one expression.
struct Scan {
    pattern: Arc<str>,
    /// An imported expression may use syntax that this broker rejects. It matches nothing.
    regex: Option<TopicRegex>,
    next_name: usize,
    matched: Vec<Arc<str>>,
}

impl Resolution {
    /// `matches` is the number of matches of the group's other expressions.
    pub(super) fn new(
        patterns: Vec<Arc<str>>,
        matches: usize,
        image: Arc<Image>,
        is_visible: TopicFilter,
    ) -> Resolution {
        let (results, current, names) = Default::default();
        Resolution { image, pending: patterns.into(), results, current, names, is_visible, matches }
    }

    pub(super) fn is_finished(&self) -> bool {
        self.current.is_none() && (self.pending.is_empty() || self.matches >= MAX_MATCHES)
    }

    /// Runs one slice.
    pub(super) fn advance(mut self) -> Resolution {
        if self.names.is_empty() {
            self.names = self.image.topics().map(|topic| topic.name.clone()).collect();
        }
        let mut spent = 0;
        while spent < SLICE_BYTES && !self.is_finished() {
            let Some(scan) = &mut self.current else {
                self.current = self.pending.pop_front().map(Scan::new);
                spent += COMPILE_BYTES;
                continue;
            };
            if let Some(name) = self.names.get(scan.next_name) {
                if scan.regex.as_ref().is_some_and(|regex| regex.matches(name)) && (self.is_visible)(name) {
                    scan.matched.push(name.clone());
                }
                scan.next_name += 1;
                spent += name.len();
            } else if let Some(Scan { pattern, matched, .. }) = self.current.take() {
                self.matches += matched.len();
                self.results.push((pattern, matched.into()));
            }
        }
        self
    }
}

impl Scan {
    fn new(pattern: Arc<str>) -> Scan {
        Scan { regex: TopicRegex::new(&pattern).ok(), pattern, next_name: 0, matched: Vec::new() }
    }
}
