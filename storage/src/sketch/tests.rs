use super::*;

const END: End = End { offset: 900, size: 77 };

fn of(keys: impl Iterator<Item = u64>) -> KeySketch {
    let mut sketch = KeySketch::default();
    keys.for_each(|key| sketch.add(Some(format!("user-{key}").as_bytes())));
    sketch
}

fn error(sketch: &KeySketch, keys: u64) -> f64 {
    (sketch.keys() as f64 - keys as f64).abs() / keys as f64
}

#[test]
fn the_estimate_is_within_two_percent_from_one_key_to_ten_million() {
    let mut sketch = KeySketch::default();
    let (mut next, mut key) = (1u64, 0u64);
    while key < 10_000_000 {
        sketch.add(Some(&key.to_be_bytes()));
        key += 1;
        if key == next {
            assert!(error(&sketch, key) <= 0.02, "{key} keys, estimated {}", sketch.keys());
            next += (next / 4).max(1);
        }
    }
    assert!(error(&sketch, key) <= 0.02, "{key} keys, estimated {}", sketch.keys());
}

#[test]
fn up_to_1024_keys_are_counted_exactly_and_no_key_is_none() {
    assert_eq!(KeySketch::default().keys(), 0);
    for keys in [1, 2, 97, 1024] {
        assert_eq!(of(0..keys).keys(), keys);
    }
    let mut none = KeySketch::default();
    none.add(None);
    assert_eq!((none.records(), none.keyed(), none.keys()), (1, 0, 0));
}

#[test]
fn the_error_spreads_as_the_theory_says() {
    // Of 60 different sets: the mean near 0, and the standard deviation near 0.6 %.
    let errors: Vec<f64> = (0..60u64)
        .map(|set| {
            let keys = 30_000 + set * 500;
            of((0..keys).map(|key| set << 32 | key)).keys() as f64 / keys as f64 - 1.0
        })
        .collect();
    let mean = errors.iter().sum::<f64>() / errors.len() as f64;
    let spread = (errors.iter().map(|e| e * e).sum::<f64>() / errors.len() as f64).sqrt();
    assert!(mean.abs() < 0.003 && spread < 0.008, "mean {mean}, spread {spread}");
}

#[test]
fn merged_sketches_count_a_common_key_once() {
    let mut merged = of(0..60_000);
    merged.merge(&of(30_000..90_000));
    assert_eq!((merged.records(), merged.keyed()), (120_000, 120_000));
    assert_eq!(merged.keys(), {
        let mut whole = of(0..90_000);
        whole.keyed = 120_000;
        whole.keys()
    });
    assert!(error(&merged, 90_000) <= 0.02);
}

#[test]
fn a_sketch_survives_its_file_small_and_large() {
    for keys in [0, 1, 1000, 2000, 200_000] {
        let sketch = of(0..keys);
        let bytes = sketch.encode(5, END);
        assert!(bytes.len() <= HEAD + REGISTERS, "{}", bytes.len());
        assert!(KeySketch::decode(&bytes, 5, END).is_some_and(|back| back == sketch));
    }
    assert!(of(0..100).encode(5, END).len() < 900, "few keys make a small file");
}

#[test]
fn damage_and_the_sketch_of_another_segment_are_told() {
    let bytes = of(0..50).encode(5, END);
    for at in 0..bytes.len() {
        let mut bad = bytes.clone();
        bad[at] ^= 1;
        assert!(KeySketch::decode(&bad, 5, END).is_none(), "byte {at}");
        assert!(KeySketch::decode(&bytes[..at], 5, END).is_none(), "cut to {at}");
    }
    assert!(KeySketch::decode(&bytes, 6, END).is_none());
    assert!(KeySketch::decode(&bytes, 5, End { offset: 901, ..END }).is_none());
    assert!(KeySketch::decode(&bytes, 5, End { size: 78, ..END }).is_none(), "compacted since");
    let mut lie = of(0..2000).encode(5, END);
    let last = lie.len() - 1;
    lie[last] = 200;
    let crc = crc32fast::hash(&lie[4..]);
    lie[..4].copy_from_slice(&crc.to_be_bytes());
    assert!(KeySketch::decode(&lie, 5, END).is_none(), "a value that no hash gives");
}
