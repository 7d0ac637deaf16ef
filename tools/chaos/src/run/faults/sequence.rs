//! Runs the scheduled faults in order. Some start before the previous one is healed.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use jackdaw_checker::entry::Mark;

use super::nemesis::{Done, Nemesis};
use super::schedule::{Fault, Kind, Schedule};
use crate::run::exit::RunError;
use crate::run::report::timeline::{Happened, millis};
use crate::run::session::{HEAL_MAX, say, settle};
use crate::run::workloads::history::Recorder;

/// A fault that lasts while the next one comes.
struct Lasting {
    fault: Fault,
    done: Done,
    /// Its place among those that happened.
    at: usize,
}

/// What happens, and has happened.
pub(crate) struct Course<'a> {
    pub(crate) nemesis: &'a mut Nemesis,
    pub(crate) recorder: &'a Recorder,
    pub(crate) bar: &'a ProgressBar,
    lasting: Option<Lasting>,
    /// The first of those that were not all healed yet.
    first_open: usize,
    happened: Vec<Happened>,
}

impl<'a> Course<'a> {
    pub(crate) fn new(nemesis: &'a mut Nemesis, recorder: &'a Recorder, bar: &'a ProgressBar) -> Course<'a> {
        Course { nemesis, recorder, bar, lasting: None, first_open: 0, happened: Vec::new() }
    }

    /// Goes through the schedule until time is up.
    pub(crate) async fn run(mut self, schedule: Schedule, seconds: u64) -> Result<Vec<Happened>, RunError> {
        let (started, duration) = (Instant::now(), Duration::from_secs(seconds));
        for fault in schedule {
            if started.elapsed() >= duration && self.lasting.is_none() {
                break;
            }
            self.bar.set_position(started.elapsed().as_secs());
            self.bar.set_message(format!(
                "{} ({} acknowledged, {} polled)",
                fault.kind.name(),
                self.recorder.acknowledged.load(Ordering::Relaxed),
                self.recorder.polled.load(Ordering::Relaxed)
            ));
            let goes_on = fault.overlaps && started.elapsed() < duration;
            self.one(&fault, goes_on).await?;
            if !goes_on {
                tokio::time::sleep(fault.rest()).await;
            }
        }
        Ok(self.happened)
    }

    /// One fault; the one before it is healed half way through. It is healed too, unless it goes on.
    async fn one(&mut self, fault: &Fault, goes_on: bool) -> Result<(), RunError> {
        let name = fault.kind.name();
        self.nemesis.look(&name, &self.may_die(None));
        let began = self.recorder.mark(Mark::Fault, &format!("{name}: {fault:?}"));
        if fault.kind.needs_all()
            && self.lasting.is_none()
            && let Err(missing) = self.nemesis.settle(HEAL_MAX).await
        {
            // What is taken away now might be all there is.
            self.happened.push(Happened::not_done(name, millis(began), missing));
            self.first_open = self.happened.len();
            return Ok(());
        }
        let fault = &self.make_way(fault).await?;
        let beside = self.lasting.as_ref().map(|lasting| lasting.done.nodes.clone());
        let before = self.nemesis.look_before(beside.as_deref().unwrap_or_default()).await;
        let mut done = self.nemesis.inject(fault, beside.as_deref()).await?;
        if self.lasting.is_some() {
            let half = Fault { lasts_ms: fault.lasts_ms / 2, ..fault.clone() };
            self.nemesis.last(&half, &mut done).await?;
            self.nemesis.look(&name, &self.may_die(Some(&done)));
            self.heal_last(Some((fault, &done)))?;
            self.nemesis.last(&half, &mut done).await?;
        } else {
            self.nemesis.last(fault, &mut done).await?;
        }
        if let Some(proof) = self.nemesis.prove(fault.kind, &before, &done).await {
            done.tell_more(proof);
        }
        let missed = if done.bit == Some(false) { "no effect: " } else { "" };
        self.happened.push(Happened {
            kind: name.clone(),
            nodes: done.nodes.clone(),
            began_ms: millis(began),
            healed_ms: millis(began),
            back_after_ms: None,
            slowest_send_ms: 0,
            clients_noticed: false,
            bit: done.bit,
            is_judged_by_clients: fault.kind.shows_to_clients_only(),
            note: format!("{missed}{}", done.note),
        });
        self.nemesis.look(&name, &self.may_die(Some(&done)));
        let at = self.happened.len() - 1;
        if goes_on {
            self.lasting = Some(Lasting { fault: fault.clone(), done, at });
            return Ok(());
        }
        self.heal_all(&name, &done).await?;
        if self.happened[at].back_after_ms.is_some() && fault.kind.starves() {
            let mut useless = self.nemesis.each_is_of_use().await;
            self.nemesis.complaints.append(&mut useless);
        }
        Ok(())
    }

    /// The fault as it can be done now. Where a node loses its vote, which takes a majority, the fault that lasts is
    /// healed first, unless the cluster can do without a disk as it is.
    async fn make_way(&mut self, fault: &Fault) -> Result<Fault, RunError> {
        let spared = match &self.lasting {
            Some(lasting) if fault.kind == Kind::Wipe => {
                self.nemesis.whose_disk_can_go(fault.node, &lasting.done.nodes).await
            }
            _ => None,
        };
        if spared.is_none() && fault.kind.takes_a_vote() {
            self.heal_last(None)?;
        }
        Ok(Fault { node: spared.unwrap_or(fault.node), ..fault.clone() })
    }

    /// Nodes that may end by themselves: their disks fail.
    fn may_die(&self, done: Option<&Done>) -> Vec<usize> {
        let both = self.lasting.iter().map(|lasting| &lasting.done).chain(done);
        both.filter(|done| done.may_die).flat_map(|done| done.nodes.clone()).collect()
    }

    /// Heals the fault that lasted into this one.
    fn heal_last(&mut self, beside: Option<(&Fault, &Done)>) -> Result<(), RunError> {
        let Some(Lasting { fault, done, at }) = self.lasting.take() else { return Ok(()) };
        self.nemesis.heal_one(&fault, &done, beside)?;
        let healed = self.recorder.mark(Mark::Fault, &format!("{} healed", fault.kind.name()));
        self.happened[at].healed_ms = millis(healed);
        Ok(())
    }

    /// Heals everything, and waits for it: for all faults since the last time it was so.
    async fn heal_all(&mut self, name: &str, done: &Done) -> Result<(), RunError> {
        let may_die = self.may_die(Some(done));
        self.nemesis.heal()?;
        let healed = self.recorder.mark(Mark::Fault, &format!("{name} healed"));
        let settled = settle(self.nemesis, name, &may_die, Some((self.recorder, healed))).await;
        if settled.is_ok() {
            self.recorder.mark(Mark::Whole, "");
        }
        let open = self.first_open..self.happened.len();
        self.first_open = open.end;
        let last = open.end - 1;
        for at in open {
            let one = &mut self.happened[at];
            if at == last {
                one.healed_ms = millis(healed);
            }
            match &settled {
                Ok(took) => one.back_after_ms = Some(u64::try_from(took.as_millis()).unwrap_or(u64::MAX)),
                Err(missing) => one.note = [one.note.as_str(), missing].join("; "),
            }
            tell(self.bar, one);
        }
        Ok(())
    }
}

fn tell(bar: &ProgressBar, one: &Happened) {
    let back = one.back_after_ms.map_or_else(|| "NOT RECOVERED".to_owned(), |ms| format!("recovered after {ms} ms"));
    let at = one.began_ms as f64 / 1000.0;
    let note = if one.note.is_empty() { String::new() } else { format!(" ({})", one.note) };
    let lasted = one.healed_ms - one.began_ms;
    say(bar, &format!("{at:>7.1} s  {:<18} {:?} {lasted} ms, {back}{note}", one.kind, one.nodes));
}
