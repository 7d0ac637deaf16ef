use super::*;
use crate::controller::testing::{Cluster, registered, registration};
use crate::metadata::image::Configs;
use crate::metadata::record::Registration;

fn minimum(value: &str) -> Configs {
    Configs::from([(MIN_ISR.to_owned(), value.to_owned())])
}

#[test]
fn factor_follows_the_brokers_up_to_three_unless_it_is_set() {
    let image = Image::default();
    for (brokers, factor, has_min_isr) in [(0, 1, false), (1, 1, false), (2, 2, false), (3, 3, true), (9, 3, true)] {
        assert_eq!(of_new_topics(&image, &Config::default(), brokers), DefaultReplication { factor, has_min_isr });
    }
    for factor in [1, 3] {
        let config =
            Config { default_replication_factor: factor, is_default_replication_factor_set: true, ..Config::default() };
        assert_eq!(of_new_topics(&image, &config, 3), DefaultReplication { factor, has_min_isr: false });
    }
}

#[test]
fn default_minimum_applies_unless_an_operators_minimum_is_in_effect() {
    let cases = [
        (Some("1"), None, true),
        (Some("1"), Some("2"), true),
        (Some("1"), Some("1"), false),
        (Some("+01"), None, false),
        (Some("3"), None, false),
        (None, None, true),
        (None, Some("1"), false),
        (None, Some("3"), false),
    ];
    for (stored, in_file, has_min_isr) in cases {
        let mut cluster = Cluster::of(2);
        let third = Registration { settings: in_file.map(minimum).unwrap_or_default(), ..registration(3, 3) };
        registered(3, third).iter().for_each(|record| cluster.apply(record));
        cluster.apply(&Record::BrokerConfigsChanged { broker: None, configs: stored.map(minimum).unwrap_or_default() });
        let replication = of_new_topics(cluster.image(), &Config::default(), 3);
        assert_eq!(replication.has_min_isr, has_min_isr, "stored {stored:?}, in a file {in_file:?}");
    }
}
