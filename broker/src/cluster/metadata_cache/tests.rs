use super::*;
use crate::testing::TestBroker;

const BYTES: usize = 1_000;

fn variant(version: i16, alive: &[i32]) -> Variant {
    Variant { version, alive: alive.into(), unreachable: Vec::new(), shows_elr: true }
}

/// Caches all topics, as a response does, and returns the number of hits.
fn scan(cache: &MetadataCache, test: &TestBroker, variant: &Variant) -> usize {
    let registry = test.broker().topics.registry();
    cache.evict_deleted(&registry.image);
    let entries = cache.entries(variant);
    let (hits, misses): (Vec<_>, Vec<_>) = registry.topics().partition(|topic| entries.get(topic).is_some());
    misses.into_iter().for_each(|topic| cache.insert(variant, topic, vec![0; BYTES].into()));
    hits.len()
}

fn stored(cache: &MetadataCache) -> usize {
    cache.variants.lock().iter().map(|(_, entries)| entries.memory).sum::<usize>() / (BYTES + ENTRY_BYTES)
}

async fn with_topics(count: usize) -> TestBroker {
    let test = TestBroker::start(&[]).await;
    (0..count).for_each(|number| test.create(&format!("t{number}"), 1, &[]));
    test
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_invalidates_only_its_topic_and_a_deletion_frees_its_entry() {
    let (test, cache, both) = (with_topics(4).await, MetadataCache::default(), variant(10, &[1, 2]));
    assert_eq!([scan(&cache, &test, &both), scan(&cache, &test, &both)], [0, 4]);
    let topics = &test.broker().topics;
    test.configure("t0", "retention.ms", "1000");
    assert_eq!((scan(&cache, &test, &both), stored(&cache)), (3, 4));
    let deleted = topics.topic("t1").unwrap();
    topics.delete(&[deleted.id()]).remove(0).unwrap();
    assert_eq!((scan(&cache, &test, &both), stored(&cache)), (3, 3));
    cache.insert(&both, &deleted, vec![0; BYTES].into());
    assert_eq!(stored(&cache), 3, "a response that began before the deletion");
    assert_eq!((scan(&cache, &test, &variant(10, &[1])), stored(&cache)), (0, 3), "a broker was fenced");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_cache_keeps_its_hits_and_evicts_the_least_recently_used_variant() {
    let cache = MetadataCache { max_bytes: 3 * (BYTES + ENTRY_BYTES), ..MetadataCache::default() };
    let (test, old, new) = (with_topics(5).await, variant(9, &[1]), variant(10, &[1]));
    assert_eq!([scan(&cache, &test, &old), scan(&cache, &test, &old), stored(&cache)], [0, 3, 3]);
    assert_eq!([scan(&cache, &test, &new), scan(&cache, &test, &new), stored(&cache)], [0, 3, 3]);
    assert_eq!(scan(&cache, &test, &old), 0);
}
