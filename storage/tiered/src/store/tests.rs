use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use object_store::aws::AmazonS3Builder;

use super::config::check_s3_variables;
use super::{Store, StoreConfig};
use crate::error::Error;
use crate::mock::{Fault, MockS3, Op};

/// A service account that needs no token, so its client contacts only the endpoint.
const GOOGLE_KEY: &str = r#"{"private_key": "", "private_key_id": "", "client_email": "", "disable_oauth": true}"#;

fn mock() -> (MockS3, Store) {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&s3.config()).unwrap();
    (s3, store)
}

async fn keys(store: &Store, dir: &str) -> Vec<String> {
    store.list(dir).await.unwrap().into_iter().map(|object| object.key).collect()
}

async fn check_contract(store: &Store) {
    assert_eq!(keys(store, "").await, [""; 0]);
    assert_eq!(store.list_dirs("").await.unwrap(), [""; 0]);
    for key in ["a/x/2", "a/1", "ab/3"] {
        store.put(key, key.into()).await.unwrap();
    }
    assert_eq!(store.get("a/1").await.unwrap(), "a/1");
    assert_eq!(store.get("a/9").await, Err(Error::NotFound { key: "a/9".to_owned() }));
    assert_eq!(store.get_range("a/x/2", 5, 1..4).await.unwrap(), "/x/");
    for (object_len, range) in [(6, 0..2), (20, 10..20)] {
        let error = store.get_range("a/x/2", object_len, range).await.unwrap_err();
        assert!(matches!(error, Error::Corrupt { .. }), "a truncated object is corrupt: {error}");
    }
    assert_eq!(keys(store, "a").await, ["a/1", "a/x/2"]);
    assert_eq!(keys(&store.within("a"), "").await, ["1", "x/2"]);
    assert_eq!(store.list_dirs("").await.unwrap(), ["a", "ab"]);
    assert!(store.list("ab").await.unwrap().iter().all(|object| object.size == 4 && object.modified_ms > 1 << 40));

    let racing = join_all(["1", "2", "3"].map(|body| store.create("owner", body.into()))).await;
    assert_eq!(racing.iter().filter(|result| result.is_ok()).count(), 1, "{racing:?}");
    assert!(racing.iter().all(|result| matches!(result, Ok(()) | Err(Error::AlreadyExists { .. }))), "{racing:?}");

    store.delete("ab/3").await.unwrap();
    store.delete("ab/3").await.unwrap();
    assert_eq!(store.list_dirs("").await.unwrap(), ["a"]);
    assert!(matches!(store.put("../outside", Bytes::new()).await, Err(Error::Invalid(_))));
    assert_eq!((store.stats().errors, store.stats().deletes), (0, 2));
}

#[tokio::test]
async fn a_directory_behaves_like_a_bucket() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().join("new store");
    check_contract(&Store::open(&StoreConfig::new(format!("file://{}/", root.display()))).unwrap()).await;
    assert!(root.join("a/x/2").is_file());
    let (_s3, store) = mock();
    check_contract(&store).await;
}

/// Simple uploads and downloads are alike at all providers, so the mock can serve them.
#[tokio::test]
async fn google_and_azure_use_the_configured_endpoint_and_keys() {
    let s3 = MockS3::start().unwrap();
    for (scheme, secret_key) in [("gs", GOOGLE_KEY), ("az", "c2VjcmV0")] {
        let (url, secret_key) = (format!("{scheme}://bucket/prefix"), Some(secret_key.to_owned()));
        let store = Store::open(&StoreConfig { url, secret_key, ..s3.config() }).unwrap();
        store.put(scheme, "value".into()).await.unwrap();
        assert_eq!(s3.object(scheme).unwrap(), "value");
        assert_eq!(store.get_range(scheme, 5, 1..3).await.unwrap(), "al");
        assert!(matches!(store.get("missing").await, Err(Error::NotFound { .. })));
    }
}

#[tokio::test]
async fn google_objects_are_deleted_at_an_endpoint_without_the_batch_api() {
    let s3 = MockS3::start().unwrap();
    let secret_key = Some(GOOGLE_KEY.to_owned());
    let store = Store::open(&StoreConfig { url: "gs://bucket/prefix".to_owned(), secret_key, ..s3.config() }).unwrap();
    for key in ["deleted", "kept"] {
        store.put(key, "value".into()).await.unwrap();
    }
    store.delete("deleted").await.unwrap();
    store.delete("missing").await.unwrap();
    assert!(s3.object("deleted").is_none() && s3.object("kept").is_some());
}

#[tokio::test]
async fn a_google_key_is_accepted_as_a_file_and_as_a_properties_file_yields_it() {
    let (s3, file) = (MockS3::start().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let key = "{\n\"private_key\": \"a\\nb\\n\",\n\"private_key_id\": \"\", \"client_email\": \"\", \"disable_oauth\": true}\n";
    std::io::Write::write_all(&mut file.as_file(), key.as_bytes()).unwrap();
    let open =
        |key| Store::open(&StoreConfig { url: "gs://bucket/prefix".to_owned(), secret_key: Some(key), ..s3.config() });
    for key in [key.to_owned(), key.replace("\\n", "\n"), file.path().display().to_string()] {
        open(key).unwrap().put("key", Bytes::new()).await.unwrap();
    }
    let error = open("hunter2".to_owned()).err().unwrap().to_string();
    assert!(error.contains("readable file: No such file") && !error.contains("hunter2"), "{error}");
}

#[test]
fn invalid_settings_are_rejected_without_showing_secrets() {
    for url in ["s3://b", "s3://b/p/q/", "gs://b/p", "az://c/p", "file:///var/tiered"] {
        assert_eq!(StoreConfig::new(url).validate(), Ok(()), "{url}");
    }
    let valid = || StoreConfig::new("s3://b/p");
    let urls =
        ["", "b/p", "ftp://b", "s3://", "s3://a b", "s3://b/../p", "s3://b/p//q", "file://relative/p", "file:///"];
    let others = [
        StoreConfig::new("s3://key:hunter2@b/p"),
        StoreConfig::new("az://c/p?sig=hunter2"),
        StoreConfig { secret_key: Some("hunter2".to_owned()), ..valid() },
        StoreConfig { access_key: Some("key\n".to_owned()), secret_key: Some("hunter2".to_owned()), ..valid() },
        StoreConfig { endpoint: Some("127.0.0.1:9000".to_owned()), ..valid() },
        StoreConfig { endpoint: Some("http://key:hunter2@127.0.0.1".to_owned()), ..valid() },
        StoreConfig { region: Some("us east".to_owned()), ..valid() },
        StoreConfig { timeout: Duration::ZERO, ..valid() },
    ];
    for config in urls.map(StoreConfig::new).into_iter().chain(others) {
        let error = config.validate().unwrap_err();
        assert!(matches!(&error, Error::Config(message) if !message.contains("hunter2")), "{error}");
    }
    assert!(!format!("{:?}", StoreConfig { secret_key: Some("hunter2".to_owned()), ..valid() }).contains("hunter2"));
}

#[tokio::test]
async fn brief_faults_are_retried() {
    let (s3, store) = mock();
    for fault in [Fault::Down, Fault::Throttle, Fault::LoseResponse] {
        s3.inject_times(Op::Put, "", fault, 1);
        s3.inject_times(Op::Get, "", fault, 1);
        store.put("key", format!("{fault:?}").into()).await.unwrap();
        assert_eq!(store.get("key").await.unwrap(), format!("{fault:?}"));
    }
    assert_eq!((s3.faults_applied(), store.stats().errors), (6, 0));
}

#[tokio::test]
async fn a_conditional_write_whose_response_is_lost_succeeds() {
    let (s3, store) = mock();
    s3.inject_times(Op::Put, "", Fault::LoseResponse, 1);
    store.create("owner", "mine".into()).await.unwrap();
    assert!(matches!(store.create("owner", "other".into()).await, Err(Error::AlreadyExists { .. })));
}

#[tokio::test]
async fn a_lasting_fault_is_reported_with_its_cause_until_a_request_succeeds() {
    let (s3, store) = mock();
    s3.inject(Op::Any, "", Fault::Throttle);
    let (got, listed) = tokio::join!(store.get("key"), store.list(""));
    assert!(matches!(got, Err(Error::Unavailable { .. })) && listed.is_err());
    assert!(store.stats().last_error.unwrap().contains("SlowDown"));
    s3.heal();
    store.put("key", Bytes::new()).await.unwrap();
    assert_eq!((store.stats().errors, store.stats().last_error), (2, None));
}

#[tokio::test]
async fn a_command_retries_until_the_deadline_and_then_reports_the_cause() {
    let s3 = MockS3::start().unwrap();
    let config = StoreConfig { retries_until_deadline: true, ..s3.config() };
    s3.inject_times(Op::Put, "", Fault::Throttle, 6);
    Store::open(&config).unwrap().put("key", Bytes::new()).await.unwrap();
    s3.inject(Op::Get, "", Fault::Throttle);
    let store = Store::open(&StoreConfig { timeout: Duration::from_secs(6), ..config }).unwrap();
    assert!(store.get("key").await.unwrap_err().to_string().contains("SlowDown"));
}

#[tokio::test]
async fn a_download_or_replacement_of_an_archived_object_is_reported_with_its_cause() {
    let (s3, store) = mock();
    s3.inject(Op::Any, "", Fault::Archived);
    assert!(matches!(store.get("key").await, Err(Error::Unavailable { .. })));
    assert!(store.stats().last_error.unwrap().contains("BlobArchived"));
    assert!(matches!(store.put("key", Bytes::new()).await, Err(Error::Unavailable { .. })));
    assert!(store.stats().last_error.unwrap().contains("BlobArchived"));
}

#[tokio::test]
async fn a_missing_bucket_is_not_a_missing_object() {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&StoreConfig { url: "s3://other/prefix".to_owned(), ..s3.config() }).unwrap();
    let errors = [store.get("key").await.err(), store.delete("key").await.err(), store.list("").await.err()];
    for error in errors {
        assert!(
            matches!(&error, Some(Error::Unavailable { reason, .. }) if reason.contains("NoSuchBucket")),
            "{error:?}"
        );
    }
}

#[tokio::test]
async fn a_listing_continues_over_pages() {
    let (s3, store) = mock();
    (0..1001).for_each(|n| s3.set_object(&format!("{n:04}/object"), Some(Bytes::new())));
    assert_eq!(keys(&store, "").await, s3.keys());
    assert_eq!((store.list_dirs("").await.unwrap().len(), s3.requests(Op::List)), (1001, 4));
}

#[tokio::test]
async fn a_large_upload_gets_more_time_than_a_small_one() {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&StoreConfig { timeout: Duration::from_millis(800), ..s3.config() }).unwrap();
    s3.inject(Op::Put, "", Fault::Slow(Duration::from_secs(1)));
    let (small, large) = tokio::join!(store.put("small", "value".into()), store.put("large", vec![0; 2 << 20].into()));
    assert!(small.is_err() && large.is_ok(), "{small:?} {large:?}");
}

#[test]
fn a_malformed_google_key_is_not_quoted_in_the_error() {
    let s3 = MockS3::start().unwrap();
    let secret_key = Some(r#""{\"private_key\": \"hunter2\"}""#.to_owned());
    let error = Store::open(&StoreConfig { url: "gs://bucket".to_owned(), secret_key, ..s3.config() }).err().unwrap();
    assert!(error.to_string().ends_with("not the JSON key of a service account"), "{error}");
}

#[test]
fn a_line_break_in_an_environment_variable_is_rejected_if_the_variable_is_used() {
    let builder = AmazonS3Builder::new;
    for (builder, name) in [
        (builder().with_access_key_id("key\n"), "AWS_ACCESS_KEY_ID"),
        (builder().with_token("token\n"), "AWS_SESSION_TOKEN"),
        (builder().with_region("eu-west-1\n"), "AWS_REGION"),
        (builder().with_endpoint("http://127.0.0.1:1\n"), "AWS_ENDPOINT_URL"),
    ] {
        assert!(check_s3_variables(&builder, false).unwrap_err().to_string().contains(name));
    }
    assert_eq!(check_s3_variables(&builder().with_token("token\n"), true), Ok(()));
}
