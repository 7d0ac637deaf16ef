//! `jackdaw feature`.

use serde_json::json;

use super::*;

fn level(cli: &Cli, name: &str) -> Value {
    let listed = cli.entries("feature list");
    listed.iter().find(|it| it["feature"] == name).unwrap_or_else(|| panic!("{name} in {listed:?}"))["level"].clone()
}

fn own_broker() -> Cli {
    let cli = Cli { broker: Arc::new(Broker::start()) };
    cli.broker.wait_for("finalized features", || level(&cli, "share.version") == 2);
    cli
}

#[test]
fn a_feature_is_downgraded_disabled_and_upgraded() {
    let cli = own_broker();
    let downgraded = cli.line("feature downgrade share.version=1 --yes").expect(0).out;
    assert_eq!(downgraded, "downgraded share.version from 2 to 1\n");
    cli.line("feature disable share.version streams.version --yes").expect(0);
    assert_eq!([level(&cli, "share.version"), level(&cli, "streams.version")], [0, 0]);
    let table = cli.line("feature list").expect(0).out;
    assert!(table.lines().any(|line| line.split_whitespace().eq(["share.version", "0", "0-2"])), "{table}");

    let upgraded = json!({"feature": "share.version", "from": 0, "to": 2, "result": "upgraded"});
    assert_eq!(cli.entries("feature upgrade share.version --yes"), [upgraded]);
    assert_eq!(cli.entries("feature upgrade share.version=2 --yes")[0]["result"], "unchanged");
}

#[test]
fn dry_runs_and_rejected_updates_change_no_level() {
    let cli = own_broker();
    cli.line("feature downgrade transaction.version=1 --yes").expect(0);
    let before = cli.entries("feature list");
    assert_eq!(cli.entries("feature disable share.version --dry-run")[0]["result"], "would downgrade");
    assert!(cli.on_terminal("feature disable share.version", "n\n").expect(1).out.contains("from 2 to 0? [y/N]"));
    for (arguments, code, message) in [
        ("disable share.version", 2, "--yes"),
        ("disable share.version share.version -y", 2, "more than once"),
        ("downgrade share.version -y", 2, "a level from 0"),
        ("downgrade share.version=-1 -y", 2, "a level from 0"),
        ("disable share.version shared.version -y", 1, "shared.version does not exist"),
        ("upgrade transaction.version=0 -y", 1, "feature downgrade transaction.version=0"),
        ("downgrade transaction.version=2 -y", 1, "feature upgrade transaction.version=2"),
        ("upgrade transaction.version=9 --dry-run", 1, "only supports versions 0-2"),
        ("downgrade share.version=1 metadata.version=7 --unsafe -y", 1, "Unsupported metadata.version downgrade"),
    ] {
        cli.fails(&format!("feature {arguments}"), code, message);
    }
    assert_eq!(cli.entries("feature list"), before);
}
