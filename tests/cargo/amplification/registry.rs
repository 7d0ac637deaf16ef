//! The cost of the Schema Registry's routes, with inflated paths, queries and bodies.

use jackdaw_test_support::registry::{LISTENER, Registry, Response, SERVING, avro};
use libtest_mimic::Failed;
use serde_json::{Value, json};

use crate::process::Process;
use crate::report::{Check, Report};

/// Parsers build trees, so they cost more than the decoders of Kafka's requests. Only two run at a time.
const PEAK_PER_BYTE: usize = 400;
const ENTRIES: usize = 1_000;

/// `$` is a subject, an id or a version.
const ROUTES: &str = "GET /; GET /$; GET /contexts; GET /contexts/$/subjects; GET /v1/metadata/id; GET /v1/metadata/version; \
    GET /schemas; GET /schemas/types; GET /schemas/ids/$; GET /schemas/ids/$/schema; GET /schemas/ids/$/subjects; \
    GET /schemas/ids/$/versions; GET /schemas/guids/$; GET /schemas/guids/$/ids; GET /subjects; POST /subjects/$; \
    GET /subjects/$/metadata; GET /subjects/$/versions; POST /subjects/$/versions; GET /subjects/1/versions/$; \
    GET /subjects/$/versions/1/schema; GET /subjects/$/versions/1/referencedby; POST /compatibility/subjects/$/versions; \
    POST /compatibility/subjects/$/versions/1; PUT /config/$; GET /config/$; DELETE /config/$; PUT /mode/$; GET /mode/$; \
    DELETE /mode/$; DELETE /subjects/$/versions/1; DELETE /subjects/$";

struct Probe {
    process: Process,
    registry: Registry,
    report: Report,
}

impl Probe {
    /// `size` is the number of bytes that the cost may follow.
    fn measure(&mut self, case: &str, request: &str, body: &str, size: usize) -> Response {
        let (before, logged) = (self.process.heap().current, self.process.output_bytes());
        let response = self.registry.try_call(request, body).unwrap();
        let after = self.process.heap();
        let checks = [
            ("peak", after.peak.saturating_sub(before), PEAK_PER_BYTE * size + (2 << 20)),
            ("retained", after.current.saturating_sub(before), 4 * size + (256 << 10)),
            ("response", response.as_ref().map_or(0, |it| it.to_string().len()), 8 * size + (64 << 10)),
            ("log", self.process.output_bytes() - logged, 16 << 10),
        ];
        self.report.add(case, &checks.map(|(what, actual, limit)| Check { what, actual, limit }));
        response
    }
}

fn repeated(entry: impl Fn(usize) -> String, separator: &str) -> String {
    Vec::from_iter((1..=ENTRIES).map(entry)).join(separator)
}

/// The name of each case, its format and text, and whether it is valid.
fn schemas() -> Vec<(&'static str, &'static str, String, bool)> {
    let nested = |open: &str, close: &str| open.repeat(10_000) + &close.repeat(10_000);
    let fields = repeated(|n| format!(r#"{{"name":"f{n}","type":{{"type":"fixed","name":"t{n}","size":1}}}}"#), ",");
    let record = |space: &str| format!(r#"{{"type":"record","name":"{space}.R","fields":[{fields}]}}"#);
    let maps = repeated(|n| format!("map<string,M> f{n}={n};"), "");
    let message = |package: &str| format!(r#"syntax="proto3";package {package};message M{{{maps}}}"#);
    let properties = repeated(|n| format!(r#""p{n}":{{"minimum":{n}}}"#), ",");
    let long = "x".repeat(60_000);
    vec![
        ("deep", "AVRO", nested("[", "]"), false),
        ("deep", "JSON", nested(r#"{"allOf":["#, "]}"), false),
        ("deep", "PROTOBUF", nested("message M{", "}"), false),
        ("wide", "AVRO", record("a"), true),
        ("wide", "JSON", format!(r#"{{"properties":{{{properties}}}}}"#), true),
        ("wide", "PROTOBUF", message("a"), true),
        ("prefixed", "AVRO", record(&long), false),
        ("prefixed", "JSON", format!(r#"{{"properties":{{"{long}":{{"properties":{{{properties}}}}}}}}}"#), true),
        ("prefixed", "PROTOBUF", message(&long), false),
    ]
}

pub(crate) fn test(report: Report) -> Result<(), Failed> {
    let (directory, setting) = (tempfile::tempdir().unwrap(), format!("{}={}", LISTENER.0, LISTENER.1));
    let path = directory.path().to_str().unwrap();
    let arguments = ["serve", "--listen", "127.0.0.1:0", "--data-dir", path, "--override", &setting];
    let mut process = Process::spawn(&arguments.map(str::to_owned));
    process.wait_for_line(SERVING);
    let registry = Registry::of(&process.output());
    registry.register("1", &avro("A")).unwrap();
    // The first schema of a format loads its built-in definitions.
    for (format, text) in [("JSON", r#"{"minimum":1}"#), ("PROTOBUF", "message M{}")] {
        let body = json!({ "schemaType": format, "schema": text }).to_string();
        registry.try_call(&format!("POST /subjects/{format}/versions"), &body).unwrap().unwrap();
    }
    let mut probe = Probe { process, registry, report };

    let (long, zeros) = ("%1B".repeat(3_000), json!({ "tags": vec![0; 10 * ENTRIES] }));
    let references = vec![json!({ "name": "A", "subject": "1", "version": 1 }); ENTRIES];
    let unknown = repeated(|n| format!(r#""m{n}":null"#), ",");
    // A route rejects the members and parameters of others before it does any work.
    for route in ROUTES.split("; ") {
        let body = match route {
            "PUT /config/$" => format!(r#"{{"defaultMetadata":{zeros},{unknown}}}"#),
            "PUT /mode/$" => json!({ "mode": long }).to_string(),
            _ if route.starts_with('P') => {
                json!({ "schema": "\"int\"", "references": references, "metadata": zeros }).to_string()
            }
            _ => String::new(),
        };
        let query = match route {
            "GET /subjects/$/metadata" => "&key=a&value=b".repeat(40),
            "GET /schemas" | "GET /subjects" | "GET /contexts/$/subjects" => format!("subjectPrefix={long}"),
            _ if route.contains("ids/$") => format!("subject={long}"),
            _ => "verbose=true".to_owned(),
        };
        let short = route.replace('$', "1");
        for request in [route.replace('$', &long), format!("{short}?{query}"), format!("{short}?{long}={long}")] {
            let _ = probe.measure(route, &request, &body, body.len());
        }
    }
    for (name, format, text, is_valid) in schemas() {
        let body = json!({ "schemaType": format, "schema": text }).to_string();
        for route in ["subjects", "compatibility/subjects"] {
            let request = format!("POST /{route}/{name}-{format}/versions");
            let error = probe.measure(&request, &request, &body, body.len()).err();
            assert_eq!(error, (!is_valid).then_some(42201), "{request}");
        }
    }
    assert_eq!(
        probe.measure("100 MB", "POST /subjects/a/versions", &" ".repeat(100_000_000), 0),
        Err::<Value, _>(42209)
    );
    probe.process.assert_no_panic();
    probe.report.finish()
}
