//! The bucket of the mock server, and S3's requests on it.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;

use bytes::Bytes;
use hyper::http::request::Parts;
use hyper::{Response, StatusCode};
use jiff::Timestamp;

pub(super) const BUCKET: &str = "bucket";

/// The limit on the entries in one page of a listing, as in S3.
const PAGE_ENTRIES: usize = 1000;
/// The least size of each part but the last, as in S3.
const MIN_PART_BYTES: usize = 5 << 20;

/// A request in path style.
pub(super) struct S3Request {
    head: Parts,
    bucket: String,
    key: String,
    query: HashMap<String, String>,
    body: Bytes,
}

impl S3Request {
    pub(super) fn new(head: Parts, body: Bytes) -> S3Request {
        // The client percent-encodes `&`, `=` and `+`, so the path decodes like the name of a form field.
        let path: String = form_urlencoded::parse(head.uri.path().as_bytes()).map(|(name, _)| name).collect();
        let path = path.trim_start_matches('/');
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        let query = form_urlencoded::parse(head.uri.query().unwrap_or("").as_bytes()).into_owned().collect();
        S3Request { head, bucket: bucket.to_owned(), key: key.to_owned(), query, body }
    }

    pub(super) fn method(&self) -> &str {
        self.head.method.as_str()
    }

    pub(super) fn is_listing(&self) -> bool {
        self.key.is_empty()
    }

    pub(super) fn key_or_prefix(&self) -> &str {
        self.parameter("prefix").unwrap_or(&self.key)
    }

    fn parameter(&self, name: &str) -> Option<&str> {
        self.query.get(name).map(String::as_str)
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }
}

struct Object {
    bytes: Bytes,
    modified: Timestamp,
    version: u64,
}

#[derive(Default)]
pub(super) struct Bucket {
    pub(super) ignores_conditions: bool,
    pub(super) listed_entries: usize,
    objects: BTreeMap<String, Object>,
    /// The parts of each multipart upload, by number.
    uploads: HashMap<String, BTreeMap<u32, Bytes>>,
    /// The source of ETags and upload ids.
    version: u64,
}

impl Bucket {
    pub(super) fn keys(&self) -> impl Iterator<Item = &String> {
        self.objects.keys()
    }

    pub(super) fn open_uploads(&self) -> usize {
        self.uploads.len()
    }

    pub(super) fn object(&self, key: &str) -> Option<Bytes> {
        self.objects.get(key).map(|object| object.bytes.clone())
    }

    pub(super) fn set(&mut self, key: String, bytes: Option<Bytes>) {
        self.version += 1;
        match bytes {
            Some(bytes) => {
                self.objects.insert(key, Object { bytes, modified: Timestamp::now(), version: self.version })
            }
            None => self.objects.remove(&key),
        };
    }

    pub(super) fn apply(&mut self, request: &S3Request) -> Response<Bytes> {
        if request.bucket != BUCKET {
            return error(StatusCode::NOT_FOUND, "NoSuchBucket");
        }
        if let Some(id) = request.parameter("uploadId") {
            return self.continue_upload(id, request);
        }
        match request.method() {
            "GET" if request.is_listing() => self.list(request),
            "GET" | "HEAD" => self.get(request),
            "PUT"
                if !self.ignores_conditions
                    && request.header("if-none-match") == Some("*")
                    && self.objects.contains_key(&request.key) =>
            {
                error(StatusCode::PRECONDITION_FAILED, "PreconditionFailed")
            }
            "PUT" => {
                // The copy releases the connection's buffer, which the body may share.
                self.set(request.key.clone(), Some(Bytes::copy_from_slice(&request.body)));
                respond(StatusCode::OK, self.version, Bytes::new())
            }
            "POST" if request.parameter("uploads").is_some() => {
                self.version += 1;
                self.uploads.insert(self.version.to_string(), BTreeMap::new());
                xml("InitiateMultipartUploadResult", &format!("<UploadId>{}</UploadId>", self.version))
            }
            "DELETE" => {
                self.set(request.key.clone(), None);
                respond(StatusCode::NO_CONTENT, 0, Bytes::new())
            }
            _ => error(StatusCode::METHOD_NOT_ALLOWED, "MethodNotAllowed"),
        }
    }

    fn continue_upload(&mut self, id: &str, request: &S3Request) -> Response<Bytes> {
        let Some(parts) = self.uploads.get_mut(id) else { return error(StatusCode::NOT_FOUND, "NoSuchUpload") };
        match (request.method(), request.parameter("partNumber").and_then(|number| number.parse::<u32>().ok())) {
            ("PUT", Some(number)) => {
                parts.insert(number, request.body.clone());
                respond(StatusCode::OK, number.into(), Bytes::new())
            }
            ("POST", _) if parts.values().rev().skip(1).any(|part| part.len() < MIN_PART_BYTES) => {
                error(StatusCode::BAD_REQUEST, "EntityTooSmall")
            }
            ("POST", _) => {
                let bytes = parts.values().cloned().collect::<Vec<_>>().concat();
                self.uploads.remove(id);
                self.set(request.key.clone(), Some(bytes.into()));
                xml("CompleteMultipartUploadResult", &format!("<ETag>\"{}\"</ETag>", self.version))
            }
            ("DELETE", _) => {
                self.uploads.remove(id);
                respond(StatusCode::NO_CONTENT, 0, Bytes::new())
            }
            _ => error(StatusCode::METHOD_NOT_ALLOWED, "MethodNotAllowed"),
        }
    }

    fn get(&self, request: &S3Request) -> Response<Bytes> {
        let Some(object) = self.objects.get(&request.key) else { return error(StatusCode::NOT_FOUND, "NoSuchKey") };
        let modified = object.modified.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
        let mut response = respond(StatusCode::OK, object.version, object.bytes.clone());
        response.headers_mut().insert("last-modified", modified.parse().expect("a date is valid in a header"));
        let Some(range) = request.header("range") else { return response };
        let len = object.bytes.len();
        let bounds = range.strip_prefix("bytes=").and_then(|range| range.split_once('-'));
        let bounds = bounds.and_then(|(first, last)| Some((first.parse::<usize>().ok()?, last.parse::<usize>().ok()?)));
        let Some((first, last)) = bounds.filter(|&(first, last)| first <= last && first < len) else {
            return error(StatusCode::RANGE_NOT_SATISFIABLE, "InvalidRange");
        };
        let last = last.min(len - 1);
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        *response.body_mut() = object.bytes.slice(first..=last);
        let value = format!("bytes {first}-{last}/{len}").parse().expect("numbers are valid in a header");
        response.headers_mut().insert("content-range", value);
        response
    }

    fn list(&mut self, request: &S3Request) -> Response<Bytes> {
        let prefix = request.parameter("prefix").unwrap_or("");
        let from = match (request.parameter("continuation-token"), request.parameter("start-after")) {
            (None, Some(after)) if after >= prefix => Bound::Excluded(after),
            (token, _) => Bound::Included(token.unwrap_or(prefix)),
        };
        let (mut objects, mut directories, mut next) = (String::new(), String::new(), String::new());
        let (mut entries, mut last_directory) = (0, None);
        let range = self.objects.range::<str, _>((from, Bound::Unbounded));
        for (key, object) in range.take_while(|(key, _)| key.starts_with(prefix)) {
            let slash = request.parameter("delimiter").and_then(|_| key[prefix.len()..].find('/'));
            let directory = slash.map(|slash| &key[..=prefix.len() + slash]);
            if directory.is_some() && directory == last_directory {
                continue;
            }
            if entries == PAGE_ENTRIES {
                next = format!("<NextContinuationToken>{}</NextContinuationToken>", escape(key));
                break;
            }
            (entries, last_directory) = (entries + 1, directory);
            match directory {
                Some(name) => {
                    directories += &format!("<CommonPrefixes><Prefix>{}</Prefix></CommonPrefixes>", escape(name))
                }
                None => {
                    let (key, size, modified) = (escape(key), object.bytes.len(), object.modified);
                    objects += &format!(
                        "<Contents><Key>{key}</Key><Size>{size}</Size><LastModified>{modified}</LastModified></Contents>"
                    );
                }
            }
        }
        self.listed_entries += entries;
        xml("ListBucketResult", &format!("{objects}{directories}{next}"))
    }
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

fn respond(status: StatusCode, version: u64, body: Bytes) -> Response<Bytes> {
    let response = Response::builder().status(status).header("etag", format!("\"{version}\""));
    response.body(body).expect("a number is valid in a header")
}

fn xml(element: &str, contents: &str) -> Response<Bytes> {
    respond(StatusCode::OK, 0, format!("<{element}>{contents}</{element}>").into())
}

pub(super) fn error(status: StatusCode, code: &str) -> Response<Bytes> {
    respond(status, 0, format!("<Error><Code>{code}</Code></Error>").into())
}
