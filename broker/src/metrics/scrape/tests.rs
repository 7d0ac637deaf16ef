use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Unit;

use super::*;

fn samples(scrape: Scrape) -> Vec<String> {
    scrape.finish().unwrap().lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
}

#[test]
fn a_counter_family_has_the_suffix_only_in_the_text_format() {
    let render = |format| {
        let mut scrape = Scrape::new(format);
        scrape.counter("direct_total", "Written directly", 3);
        let counter: Counter = Counter::default();
        counter.inc_by(7);
        scrape.registry().register_with_unit("read", "Registered", Unit::Bytes, counter);
        scrape.finish().unwrap()
    };
    let text = render(Format::Text);
    assert!(text.starts_with("# HELP direct_total Written directly\n# TYPE direct_total counter\ndirect_total 3\n"));
    let registered = "# HELP jackdaw_read_bytes_total Registered.\n# TYPE jackdaw_read_bytes_total counter\n\
                      jackdaw_read_bytes_total 7\n";
    assert!(text.ends_with(registered), "{text}");
    let open = render(Format::OpenMetrics);
    assert!(open.starts_with("# HELP direct Written directly\n# TYPE direct counter\ndirect_total 3\n"), "{open}");
    assert!(open.ends_with("jackdaw_read_bytes_total 7\n# EOF\n"), "{open}");
}

#[test]
fn label_values_stay_text() {
    let mut scrape = Scrape::new(Format::Text);
    scrape.gauges("m", "Help").add(&Labels::new(&[("group", &"a\"} 1\n\\\u{1b}é")]).with("partition", &0), 1.5);
    assert_eq!(samples(scrape), [r#"m{group="a\"} 1\\n\\\\u{1b}é",partition="0"} 1.5"#]);
}

#[test]
fn an_unknown_value_has_no_series() {
    let mut scrape = Scrape::new(Format::Text);
    scrape.gauge("unknown", "Help", None::<i64>);
    scrape.gauge("known", "Help", Some(0));
    assert_eq!(samples(scrape), ["known 0"]);
}

#[test]
fn series_past_the_limit_are_omitted_and_counted() {
    let mut scrape = Scrape::new(Format::Text);
    let rows: Vec<_> = (0..MAX_SERIES + 3).map(|index| (Labels::new(&[("index", &index)]), index)).collect();
    scrape.gauge_rows("many", "Help", &rows, |index| *index);
    let samples = samples(scrape);
    assert_eq!(samples[MAX_SERIES..], ["jackdaw_metrics_omitted_series{metric=\"many\"} 3"]);
}

#[test]
fn long_label_values_are_truncated_and_stay_distinct() {
    let label = |value: String| Labels::new(&[("id", &value)]).0;
    let longest = "é".repeat(MAX_LABEL_BYTES / 2);
    assert_eq!(label(longest.clone()), format!("id=\"{longest}\""));
    let [one, again, other] = ["1", "1", "2"].map(|end| label(longest.repeat(60) + end));
    assert!(one == again && one != other && one.len() < MAX_LABEL_BYTES + 30, "{one}");
}
