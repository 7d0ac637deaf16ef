use super::*;
use crate::config::describe::{self, Source};
use crate::config::saved::SavedSettings;
use crate::config::{Config, ConfigSources};

const GROUPS: &str = "group.state.max.bytes";

fn on(memory_mib: u64, settings: &[(&str, &str)]) -> Config {
    let overrides = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let sources = ConfigSources { overrides, memory_bytes: Some(memory_mib * MIB), ..ConfigSources::default() };
    Config::load(&sources).unwrap().config
}

#[test]
fn defaults_shrink_in_proportion_below_four_gibibytes() {
    for (memory, groups) in [(1, 8), (256, 32), (2048, 256), (4096, 512), (1 << 20, 512)] {
        assert_eq!(on(memory, &[]).memory.group_bytes, groups << 20, "{memory} MiB");
    }
    assert_eq!(on(4096, &[]).values, Config::default().values);
    assert_eq!(on(256, &[(REQUESTS, "-1")]).queued_max_request_bytes, Some(32 << 20));
}

#[test]
fn static_and_dynamic_settings_override_scaled_defaults() {
    assert_eq!(on(256, &[(GROUPS, "536870912")]).memory.group_bytes, 512 << 20);
    assert_eq!(on(256, &[("node.memory.bytes", "1073741824")]).memory.group_bytes, 128 << 20);
    let raised = on(256, &[]).with_dynamic([(GROUPS.to_owned(), "99000000".to_owned())].into(), [].into()).unwrap();
    assert_eq!(raised.memory.group_bytes, 99_000_000);
    assert_eq!(raised.with_dynamic([].into(), [].into()).unwrap().memory.group_bytes, 32 << 20);
}

#[test]
fn the_smallest_defaults_are_valid() {
    let config = on(1, &[("log.cleaner.threads", "8")]);
    config.with_dynamic([].into(), [].into()).unwrap();
    for (name, given) in &config.values.fixed {
        crate::config::load::check_type(name, &given.value).unwrap();
    }
}

#[test]
fn a_scaled_default_is_described_as_a_default_and_not_saved_for_a_restore() {
    let config = on(256, &[]);
    let entry = describe::broker(&config, describe::ClusterState::default())
        .into_iter()
        .find(|entry| entry.name == GROUPS)
        .unwrap();
    assert_eq!((entry.source, entry.value.as_deref()), (Source::Default, Some("33554432")));
    assert_eq!(entry.synonyms.iter().map(|it| &it.value).collect::<Vec<_>>(), [&entry.value]);
    assert_eq!(SavedSettings::of(&config), SavedSettings::of(&Config::default()));
}
