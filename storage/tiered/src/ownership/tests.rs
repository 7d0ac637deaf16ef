//! Explores every sequence of up to [`DEPTH`] actions by two clusters on two buckets, after each of three histories.
//! The model records which cluster really
//! wrote each object and was given each bucket, which the rule cannot see.

use std::collections::BTreeSet;

use super::*;

const DEPTH: usize = 5;

type ClusterId = u64;

fn cluster_of(claim: Claim) -> ClusterId {
    claim.token.as_u64_pair().0
}

fn claim(number: u32, cluster: ClusterId, store: usize) -> Claim {
    Claim { number, token: Uuid::from_u64_pair(cluster, store as u64) }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Bucket {
    owners: Owners,
    /// The writers of checkpoints, and whether their restore was confirmed.
    checkpoints: BTreeMap<Claim, bool>,
    /// The writers of offsets and schemas.
    copies: BTreeSet<Claim>,
    /// The clusters that were given the bucket, in order.
    given_to: Vec<ClusterId>,
    /// The one of them that has uploaded last.
    last_writer: Option<ClusterId>,
}

impl Bucket {
    fn selected(&self) -> Option<Claim> {
        self.checkpoints.keys().rev().copied().find(|writer| self.owners.counts(*writer))
    }

    fn fallbacks(&self, of: Claim) -> Vec<Claim> {
        self.owners.fallbacks(of, |claim| self.checkpoints.get(&claim) == Some(&true))
    }

    fn give(&mut self, claim: Claim) {
        assert!(self.owners.0.insert(claim.number, Some(claim.token)).is_none(), "an owner object is replaced");
        self.given_to.push(cluster_of(claim));
    }

    fn take_over(&mut self, token: Uuid) -> Claim {
        let claim = Claim { number: self.owners.next_number(self.copies.iter().map(|it| it.number)).unwrap(), token };
        self.give(claim);
        claim
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Cluster {
    claim: Claim,
    bucket: usize,
    is_confirmed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct World {
    buckets: [Bucket; 2],
    clusters: [Option<Cluster>; 2],
    created: ClusterId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Action {
    /// The controller checks its bucket, and uploads if it may.
    Run,
    /// A restore from this bucket replaces the cluster.
    Restore(usize),
    /// An empty cluster with the same id replaces it.
    Recreate,
    Confirm,
    Undo,
    /// The undo of earlier releases.
    DeleteOwner,
    Abandon,
    ChangeUrl,
    ClaimEmpty,
    CopyBucket,
}

const ACTIONS: [Action; 11] = {
    use Action::*;
    [Run, Restore(0), Restore(1), Recreate, Confirm, Undo, DeleteOwner, Abandon, ChangeUrl, ClaimEmpty, CopyBucket]
};

impl World {
    /// None if the action does not apply.
    fn after(mut self, actor: usize, action: Action) -> Option<World> {
        if matches!(action, Action::Restore(_) | Action::Recreate) {
            self.created += 1;
            let mut new = Cluster { claim: claim(0, self.created, 0), bucket: 0, is_confirmed: true };
            if let Action::Restore(index) = action {
                let bucket = &mut self.buckets[index];
                bucket.selected()?;
                new = Cluster { claim: bucket.take_over(new.claim.token), bucket: index, is_confirmed: false };
                bucket.copies.insert(new.claim);
            }
            self.clusters[actor] = Some(new);
            return Some(self);
        }
        let cluster = self.clusters[actor].as_mut()?;
        let (own, index) = (cluster.claim, cluster.bucket);
        let bucket = &mut self.buckets[index];
        let is_fenced = matches!(bucket.owners.standing(own), Standing::Fenced(_));
        match action {
            Action::Run => run(cluster, bucket)?,
            Action::Confirm => cluster.is_confirmed = true,
            Action::Undo if bucket.fallbacks(bucket.owners.current()?).contains(&own) => {
                let mut undone = bucket.owners.claims().filter(|it| it.number > own.number);
                assert!(undone.all(|it| bucket.checkpoints.get(&it) != Some(&true)), "a confirmed restore is undone");
                drop(undone);
                let returned = bucket.take_over(own.token);
                assert_eq!(bucket.fallbacks(returned), [], "a repeated undo would reverse the first");
            }
            Action::DeleteOwner
                if bucket.owners.current() == Some(own) && bucket.given_to.len() > 1 && !cluster.is_confirmed =>
            {
                if bucket.owners.has_returned_to(own) {
                    return None;
                }
                bucket.owners.0.pop_last();
                let removed = bucket.given_to.pop();
                bucket.last_writer.take_if(|writer| Some(*writer) == removed);
            }
            Action::Abandon if is_fenced => {
                bucket.take_over(own.token);
            }
            Action::ChangeUrl => cluster.bucket = 1 - index,
            Action::ClaimEmpty if bucket.owners.is_empty() => {
                bucket.give(claim(own.number + 1, cluster_of(own), index))
            }
            Action::CopyBucket if actor == 0 && self.buckets[1] == Bucket::default() => {
                self.buckets[1] = self.buckets[0].clone();
            }
            _ => return None,
        }
        Some(self)
    }

    fn violation(&self) -> Option<&'static str> {
        for bucket in &self.buckets {
            for cluster in self.clusters.iter().flatten() {
                let is_entitled = bucket.given_to.last().is_none_or(|id| *id == cluster_of(cluster.claim));
                if is_entitled == matches!(bucket.owners.standing(cluster.claim), Standing::Fenced(_)) {
                    return Some("exactly the clusters that were not given the bucket last must be fenced");
                }
            }
            if bucket.last_writer.is_some_and(|id| bucket.selected().map(cluster_of) != Some(id)) {
                return Some("a restore must select the last owner that has uploaded");
            }
            let Some(selected) = bucket.selected() else { continue };
            if !bucket.given_to.contains(&cluster_of(selected)) {
                return Some("a restore must not select an undone one");
            }
            let mut copies = bucket.copies.iter().filter(|it| bucket.owners.is_written_by(it.number, selected));
            if copies.any(|it| cluster_of(*it) != cluster_of(selected)) {
                return Some("offsets and schemas must be of the checkpoint's cluster");
            }
            let mut turns = (0..).zip(&bucket.given_to).filter(|(_, id)| **id == cluster_of(selected));
            let has_replaced_another = turns.next().is_some_and(|(turn, _)| turn > 0) && turns.next().is_none();
            if has_replaced_another && bucket.checkpoints[&selected] != bucket.fallbacks(selected).is_empty() {
                return Some("exactly an unconfirmed restore must require a choice");
            }
        }
        None
    }
}

fn run(cluster: &mut Cluster, bucket: &mut Bucket) -> Option<()> {
    match bucket.owners.standing(cluster.claim) {
        Standing::Fenced(_) => return None,
        Standing::Offered(offered) => cluster.claim = offered,
        Standing::Unclaimed => {
            if !bucket.owners.is_empty() {
                let used = bucket.copies.iter().map(|it| it.number).chain([cluster.claim.number]);
                cluster.claim.number = bucket.owners.next_number(used).unwrap();
            }
            cluster.claim = claim(cluster.claim.number, cluster_of(cluster.claim), cluster.bucket);
            bucket.give(cluster.claim);
        }
        Standing::Owner => {}
    }
    assert_eq!(bucket.owners.standing(cluster.claim), Standing::Owner);
    bucket.checkpoints.insert(cluster.claim, cluster.is_confirmed);
    bucket.copies.insert(cluster.claim);
    bucket.last_writer = Some(cluster_of(cluster.claim));
    Some(())
}

#[test]
fn every_short_sequence_of_two_clusters_keeps_the_invariants() {
    let empty = World { buckets: Default::default(), clusters: [None; 2], created: 0 };
    let first = empty.after(0, Action::Recreate).unwrap().after(0, Action::Run).unwrap();
    let (mut seen, mut applied, mut frontier) = (BTreeSet::new(), BTreeSet::new(), vec![(first.clone(), Vec::new())]);
    for next in [Action::Run, Action::DeleteOwner] {
        let path = vec![(1, Action::Restore(0)), (1, next)];
        frontier.push((path.iter().fold(first.clone(), |world, step| world.after(step.0, step.1).unwrap()), path));
    }
    for _ in 0..DEPTH {
        for (world, path) in std::mem::take(&mut frontier) {
            for step in ACTIONS.into_iter().flat_map(|action| [(0, action), (1, action)]) {
                let Some(next) = world.clone().after(step.0, step.1) else { continue };
                assert_eq!(next.violation(), None, "after {path:?} and {step:?}: {next:?}");
                applied.insert(step.1);
                if seen.insert(next.clone()) {
                    frontier.push((next, [&path[..], &[step]].concat()));
                }
            }
        }
    }
    assert_eq!(applied, BTreeSet::from(ACTIONS));
}

#[test]
fn a_corrupt_owner_object_fences_nodes_but_hides_no_checkpoint() {
    let (old, new) = (claim(0, 1, 0), claim(1, 2, 0));
    let owners = Owners([(0, Some(old.token)), (1, None)].into());
    assert_eq!(owners.standing(old), Standing::Fenced(Fenced::Restored(1)));
    assert!(owners.counts(new));
}

#[test]
fn a_checkpoint_counts_after_its_owner_objects_have_expired() {
    let (old, restored) = (claim(3, 1, 0), claim(4, 2, 0));
    assert!(Owners::default().counts(old));
    assert!(Owners([(4, Some(restored.token))].into()).counts(old));
}
