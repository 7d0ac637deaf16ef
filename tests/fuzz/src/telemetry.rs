//! The OTLP payload of PushTelemetry.

use jackdaw_protocol::otlp::{self, Error, Value};
use jackdaw_protocol::wire::Writer;

/// A length-delimited field of Protocol Buffers.
fn field(number: u32, content: &[&[u8]]) -> Vec<u8> {
    let (mut head, content) = (Writer::new(true), content.concat());
    head.varint((number << 3) | 2);
    head.varint(content.len() as u32);
    [head.finish(), content].concat()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let fixed = |number: u8| [&[(number << 3) | 1][..], &1.5_f64.to_le_bytes()].concat();
    let mut seeds = Vec::new();
    for value in [field(1, &[b"text"]), vec![2 << 3, 1], vec![3 << 3, 42], fixed(4)] {
        let attribute = |number| field(number, &[&field(1, &[b"key"]), &field(2, &[&value])]);
        let point = |number| field(1, &[&fixed(number), &attribute(7)]);
        let (gauge, sum) = (field(5, &[&point(4)]), field(7, &[&point(6), &[2 << 3, 1, 3 << 3, 1]]));
        for data in [gauge, sum] {
            let metric = field(2, &[&field(1, &[b"name"]), &data]);
            seeds.push(field(1, &[&field(1, &[&attribute(1)]), &field(2, &[&metric])]));
        }
    }
    seeds
}

pub(crate) fn run(input: &[u8]) {
    // Concatenated messages are merged, unless a field reads past the end of the first.
    if let Ok(points) = count_points(input) {
        assert_eq!(count_points(&input.repeat(2)).ok(), Some(2 * points));
    }
}

fn count_points(payload: &[u8]) -> Result<usize, Error> {
    let format = |_: &str, value: Value<'_>| drop(value.to_string());
    let mut points = 0;
    otlp::resources(payload, |resource| {
        resource.attributes(format)?;
        resource.metrics(|metric| {
            metric.points().try_for_each(|point| {
                let point = point?;
                points += usize::from(point.value()?.is_some());
                point.attributes(format)
            })
        })
    })?;
    Ok(points)
}
