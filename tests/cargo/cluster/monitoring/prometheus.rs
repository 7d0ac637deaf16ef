//! The metrics, the alert rules and the dashboard, with a real Prometheus.

use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use jackdaw_test_support::broker::repository;
use jackdaw_test_support::scrape::{self, Scrape};
use jackdaw_test_support::{Cluster, PATIENCE, requests};
use serde_json::Value;
use tempfile::TempDir;

use super::{create_groups, options};
use crate::numbered;

const INSTALL: &str = "this test needs Prometheus: apt-get install prometheus";

fn packaged(name: &str) -> PathBuf {
    repository().join("packaging/monitoring").join(name)
}

/// A Prometheus server that scrapes a cluster. It is killed when dropped.
struct Prometheus {
    process: Child,
    address: String,
    directory: TempDir,
}

impl Prometheus {
    fn start(cluster: &Cluster) -> Prometheus {
        let directory = TempDir::new().unwrap();
        let address = |id| scrape::address(&cluster.said(id)).unwrap().to_owned();
        let targets: Vec<String> = cluster.ids().into_iter().map(address).collect();
        // Only the alert for a dead node has this delay.
        let rules = std::fs::read_to_string(packaged("alerts.yml")).unwrap().replace("for: 15s", "for: 4s");
        std::fs::write(directory.path().join("alerts.yml"), rules).unwrap();
        // JSON is YAML.
        let config = serde_json::json!({
            "global": { "scrape_interval": "1s", "evaluation_interval": "1s" },
            "rule_files": ["alerts.yml"],
            "scrape_configs": [{ "job_name": "jackdaw", "static_configs": [{ "targets": targets }] }],
        });
        std::fs::write(directory.path().join("prometheus.yml"), config.to_string()).unwrap();
        let process = Command::new("prometheus")
            .args(["--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:0"])
            .current_dir(directory.path())
            .stderr(File::create(directory.path().join("log")).unwrap())
            .spawn()
            .expect(INSTALL);
        let mut prometheus = Prometheus { process, address: String::new(), directory };
        prometheus.address = cluster.wait_for("Prometheus to listen", |_| {
            let log = prometheus.log();
            let line = log.lines().find(|line| line.contains("Listening on"))?;
            Some(line.split("address=").nth(1)?.split_whitespace().next()?.to_owned())
        });
        prometheus
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("log")).unwrap()
    }

    /// The series that a query returns now, without those whose value is NaN.
    fn query(&self, query: &str) -> Vec<Value> {
        let encoded: Vec<String> = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
        let (status, body) = scrape::get(&self.address, &format!("/api/v1/query?query={}", encoded.concat()));
        if status == 503 {
            return Vec::new(); // still starting
        }
        assert_eq!(status, 200, "{query}: {body}");
        let response: Value = serde_json::from_str(&body).unwrap();
        let series = response["data"]["result"].as_array().unwrap().iter();
        series.filter(|series| series["value"][1] != "NaN").cloned().collect()
    }

    /// Repeats `meanwhile` until each query has returned data.
    fn wait_for_data(&self, mut queries: Vec<String>, within: Duration, mut meanwhile: impl FnMut()) {
        let deadline = Instant::now() + within;
        while !queries.is_empty() {
            assert!(Instant::now() < deadline, "no data for {queries:#?}\n{}", self.log());
            meanwhile();
            std::thread::sleep(Duration::from_millis(250));
            queries.retain(|query| self.query(query).is_empty());
        }
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn promtool(arguments: &[&str], input: &str) -> (Option<i32>, String) {
    let mut command = Command::new("promtool");
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = command.spawn().expect(INSTALL);
    process.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let Output { status, stdout, stderr } = process.wait_with_output().unwrap();
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

/// The queries of all panels and variables, with the variables replaced as Grafana would.
fn dashboard_queries() -> Vec<String> {
    let dashboard: Value = serde_json::from_slice(&std::fs::read(packaged("dashboard.json")).unwrap()).unwrap();
    let targets = dashboard["panels"].as_array().unwrap().iter().filter_map(|panel| panel["targets"].as_array());
    let panels = targets.flatten().map(|target| target["expr"].as_str().unwrap());
    let variables =
        dashboard["templating"]["list"].as_array().unwrap().iter().filter_map(|variable| {
            Some(variable["query"].as_str()?.strip_prefix("label_values(")?.rsplit_once(',')?.0)
        });
    let replace =
        |query: &str| query.replace("$job", "jackdaw").replace("$topic", ".*").replace("$__rate_interval", "1m");
    panels.chain(variables).map(replace).collect()
}

#[test]
fn each_fault_of_a_mirror_fires_its_alert_and_a_healthy_mirror_none() {
    // Each series belongs to a mirror of its own, and has a value for every minute.
    let cases = [
        ("JackdawMirrorFailed", "topic_state", r#",topic="t",state="failed""#, "1+0x15"),
        ("JackdawMirrorInterrupted", "poll_failing", "", "1+0x15"),
        ("JackdawMirrorInterrupted", "fetch_failing", r#",topic="t",partition="0""#, "1+0x15"),
        ("JackdawMirrorLagging", "lag_seconds", r#",topic="t",partition="0""#, "200+60x15"),
        ("JackdawMirrorIncomplete", "offsets_failing", "", "1+0x15"),
        ("JackdawMirrorIncomplete", "skipped_topics", "", "2+0x15"),
        ("", "topic_state", r#",topic="t",state="mirroring""#, "1+0x15"),
        ("", "fetch_failing", r#",topic="t",partition="0""#, "0+0x13 1 1"),
        ("", "lag_seconds", r#",topic="t",partition="0""#, "3000-200x15"),
    ];
    let (mut series, mut expected) = (Vec::new(), Vec::new());
    for (mirror, (alert, metric, labels, values)) in cases.into_iter().enumerate() {
        let name = format!(r#"jackdaw_mirror_{metric}{{job="jackdaw",mirror="{mirror}"{labels}}}"#);
        series.push(serde_json::json!({ "series": name, "values": values }));
        if !alert.is_empty() {
            let labels = format!(r#"{{alertname="{alert}",mirror="{mirror}"}}"#);
            expected.push(serde_json::json!({ "labels": labels, "value": 1 }));
        }
    }
    let firing = r#"count by (alertname, mirror) (ALERTS{alertstate="firing", alertname=~"JackdawMirror.*"})"#;
    assert_rules_yield(&series, firing, &expected);
}

#[test]
fn each_fault_of_tiered_storage_fires_its_alert_and_a_brief_one_none() {
    // Each series belongs to a job of its own.
    let cases = [
        ("JackdawTieredUploadsFailing", "upload_failing", "1+0x15"),
        ("JackdawTieredUploadsLagging", "upload_lag_seconds", "900+60x15"),
        ("JackdawTieredStoreErrors", "store_errors_total", "0+3x15"),
        ("JackdawTieredObjectCorrupt", "store_corrupt_reads_total", "0+0x13 1 1"),
        ("JackdawTieredCheckpointFailing", "checkpoint_failing", "1+0x15"),
        ("JackdawTieredFenced", "fenced", "0+0x14 1"),
        ("", "upload_failing", "0+0x13 1 1"),
        ("", "upload_lag_seconds", "3000-200x15"),
        ("", "store_errors_total", "0+0x12 5 5 5"),
        ("", "store_corrupt_reads_total", "1+0x15"),
        ("", "fenced", "0+0x15"),
    ];
    let (mut series, mut expected) = (Vec::new(), Vec::new());
    for (job, (alert, metric, values)) in cases.into_iter().enumerate() {
        series.push(
            serde_json::json!({ "series": format!(r#"jackdaw_tiered_{metric}{{job="{job}"}}"#), "values": values }),
        );
        if !alert.is_empty() {
            expected
                .push(serde_json::json!({ "labels": format!(r#"{{alertname="{alert}",job="{job}"}}"#), "value": 1 }));
        }
    }
    let firing = r#"count by (alertname, job) (ALERTS{alertstate="firing", alertname=~"JackdawTiered.*"})"#;
    assert_rules_yield(&series, firing, &expected);
}

#[test]
fn overdue_backups_and_lasting_faults_of_diskless_topics_fire_their_alerts() {
    let series = [
        ("late", "restore_loss_seconds", "4500+60x15"),
        ("late", "restore_loss_target_seconds", "3600+0x15"),
        ("on time", "restore_loss_seconds", "3000+60x15"),
        ("on time", "restore_loss_target_seconds", "3600+0x15"),
        ("uncovered", "restore_loss_seconds", &["Inf"; 16].join(" ")),
        ("lasting", "diskless_fallback_bytes_total", "0+1000x15"),
        ("lasting", "diskless_uploaded_bytes_total", "0+0x15"),
        ("slight", "diskless_fallback_bytes_total", "0+10x15"),
        ("slight", "diskless_uploaded_bytes_total", "0+1000x15"),
        ("brief", "diskless_uploaded_bytes_total", "0+0x15"),
        ("lasting", "diskless_sweep_errors_total", "0+1x15"),
        ("brief", "diskless_fallback_bytes_total", "0+0x3 50+0x9 90 90"),
        ("brief", "diskless_sweep_errors_total", "0+0x12 1 1 1"),
    ]
    .map(|(job, name, values)| serde_json::json!({ "series": format!("jackdaw_{name}{{job={job:?}}}"), "values": values }));
    let expected =
        [("late", "RestoreLossHigh"), ("lasting", "DisklessFallback"), ("lasting", "DisklessDeletionFailing")]
            .map(|(job, alert)| format!(r#"{{alertname="Jackdaw{alert}",job="{job}"}}"#))
            .map(|labels| serde_json::json!({ "labels": labels, "value": 1 }));
    assert_rules_yield(&series, r#"count by (alertname, job) (ALERTS{alertstate="firing"})"#, &expected);
}

#[test]
fn dropped_share_records_fire_an_alert_and_dead_letters_do_not() {
    let archived =
        r#"jackdaw_sharegroup_archived_records_total{job="kept",dead_letter="true",reason="delivery_limit"}"#;
    let series = [
        serde_json::json!({ "series": r#"jackdaw_sharegroup_dropped_records{job="dropped"}"#, "values": "200+0x15" }),
        serde_json::json!({ "series": archived, "values": "0+10x15" }),
    ];
    let firing =
        serde_json::json!({ "labels": r#"{alertname="JackdawShareRecordsDropped",job="dropped"}"#, "value": 1 });
    assert_rules_yield(&series, r#"count by (alertname, job) (ALERTS{alertstate="firing"})"#, &[firing]);
}

#[test]
fn a_failed_task_fires_an_alert_even_if_it_failed_before_the_first_scrape() {
    let series = [
        ("later", "failures_total", "0+0x10 1+0x4"),
        ("at startup", "failures_total", "1+0x15"),
        ("stopped", "stopped", "1+0x15"),
        ("healthy", "failures_total", "0+0x15"),
        ("healthy", "stopped", "0+0x15"),
    ]
    .map(|(job, name, values)| serde_json::json!({ "series": format!("jackdaw_task_{name}{{job={job:?}}}"), "values": values }));
    let expected = [("later", "Failed"), ("at startup", "Failed"), ("stopped", "Stopped")]
        .map(|(job, alert)| format!(r#"{{alertname="JackdawTask{alert}",job="{job}"}}"#))
        .map(|labels| serde_json::json!({ "labels": labels, "value": 1 }));
    assert_rules_yield(&series, r#"count by (alertname, job) (ALERTS{alertstate="firing"})"#, &expected);
}

#[test]
fn a_nearly_full_budget_fires_one_alert_for_all_brokers() {
    let series = [("a", "ACLs", 0.85), ("b", "ACLs", 0.85), ("a", "quotas", 0.7)].map(|(instance, contents, ratio)| {
        let series = format!("jackdaw_budget_used_ratio{{instance={instance:?},contents={contents:?}}}");
        serde_json::json!({ "series": series, "values": format!("{ratio}+0x15") })
    });
    let expected =
        serde_json::json!({ "labels": r#"{alertname="JackdawBudgetNearlyFull",contents="ACLs"}"#, "value": 1 });
    assert_rules_yield(&series, r#"count by (alertname, contents) (ALERTS{alertstate="firing"})"#, &[expected]);
}

#[test]
fn a_late_transaction_and_a_rejected_certificate_fire_their_alerts_unless_they_are_brief() {
    let names = ["kafka_server_replicamanager_partitionswithlatetransactionscount", "jackdaw_certificate_rejected"];
    let series = names.iter().flat_map(|name| {
        [("lasting", "1+0x15"), ("brief", "0+0x13 1 1")]
            .map(|(job, values)| serde_json::json!({ "series": format!("{name}{{job={job:?}}}"), "values": values }))
    });
    let expected = ["TransactionHanging", "CertificateRejected"]
        .map(|alert| format!(r#"{{alertname="Jackdaw{alert}",job="lasting"}}"#))
        .map(|labels| serde_json::json!({ "labels": labels, "value": 1 }));
    assert_rules_yield(
        &Vec::from_iter(series),
        r#"count by (alertname, job) (ALERTS{alertstate="firing"})"#,
        &expected,
    );
}

/// Evaluates the alert rules over series with a value for every minute, and checks the query's result after 15 minutes.
fn assert_rules_yield(series: &[Value], query: &str, expected: &[Value]) {
    let test = serde_json::json!({
        "rule_files": [packaged("alerts.yml")],
        "tests": [{
            "interval": "1m",
            "input_series": series,
            "promql_expr_test": [{ "expr": query, "eval_time": "15m", "exp_samples": expected }],
        }],
    });
    let directory = TempDir::new().unwrap();
    let file = directory.path().join("test.yml");
    std::fs::write(&file, test.to_string()).unwrap();
    let (status, output) = promtool(&["test", "rules", file.to_str().unwrap()], "");
    assert_eq!(status, Some(0), "{output}");
}

#[test]
fn the_dashboard_has_data_and_the_alert_for_a_dead_node_fires() {
    let mut cluster = options().start();
    let prometheus = Prometheus::start(&cluster);
    let (status, output) = promtool(&["check", "rules", packaged("alerts.yml").to_str().unwrap()], "");
    assert_eq!(status, Some(0), "{output}");
    cluster.create_topic("orders", 3, 3, &[]);
    for partition in 0..3 {
        cluster.produce("orders", partition, &numbered(0, 10));
    }
    create_groups(&cluster, "orders");

    let mut queries = dashboard_queries();
    assert!(queries.len() > 30, "{queries:?}");
    queries.push("count(up == 1) == 3".to_owned());
    prometheus.wait_for_data(queries, PATIENCE, || {
        for partition in 0..3 {
            cluster.produce("orders", partition, &numbered(0, 10));
        }
        cluster.read_all("orders", 0);
        cluster.ask(1, 7, &requests::list_offsets_request("missing", 0, -1));
    });
    assert_eq!(prometheus.query("ALERTS{alertstate=\"firing\", severity=\"critical\"}"), Vec::<Value>::new());

    let dead = crate::another(&cluster, cluster.controller());
    let scrapes: Vec<Scrape> = cluster.ids().into_iter().map(|id| Scrape::of(&cluster.said(id))).collect();
    cluster.kill(dead);
    for Scrape(text) in scrapes {
        // Status 3 means naming advice only, which the names that Kafka's dashboards query do not follow.
        let (status, advice) = promtool(&["check", "metrics"], &text);
        assert!(matches!(status, Some(0 | 3)) && advice.lines().all(|line| line.starts_with("kafka_")), "{advice}");
    }
    let firing = "ALERTS{alertname=\"JackdawNodeDown\", alertstate=\"firing\"}";
    prometheus.wait_for_data(vec![firing.to_owned()], 2 * PATIENCE, || {});
    let nodes: Vec<Value> = prometheus.query(firing).iter().map(|alert| alert["metric"]["node_id"].clone()).collect();
    assert_eq!(nodes, [Value::from(dead.to_string())]);
    let pending = ["JackdawNodeUnreachable", "JackdawPartitionsUnderReplicated"];
    prometheus.wait_for_data(pending.map(|name| format!("ALERTS{{alertname=\"{name}\"}}")).into(), PATIENCE, || {});
    let log = prometheus.log();
    assert!(!log.contains("Error on ingesting") && !log.contains("Evaluating rule failed"), "{log}");
}
