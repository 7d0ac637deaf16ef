//! The search in the values and headers of records. A value is searched as the page shows it: decoded, if it has a schema.

use std::pin::Pin;
use std::sync::OnceLock;

use jackdaw_admin::records::Filter;
use jackdaw_protocol::records::Record;
use jackdaw_schemas::framing::{Framed, VALUE_HEADER};
use tokio::sync::Mutex;

use crate::decoding::Decoding;
use crate::payload::{self, Encoding};

const MAX_TERM_BYTES: usize = 1024;
/// The largest value that is decoded, as on a record's own page.
const MAX_DECODED_BYTES: usize = 1 << 20;

/// What to search for. It is not empty.
pub(crate) enum Term {
    /// Alternative spellings, in lowercase.
    Text(Vec<String>),
    Bytes(Vec<u8>),
}

impl Term {
    /// `None` for an empty field.
    pub(crate) fn parse(text: &str, view: Encoding) -> Result<Option<Term>, String> {
        if text.len() > MAX_TERM_BYTES {
            return Err(format!("the limit is {MAX_TERM_BYTES} bytes"));
        }
        if view == Encoding::Hex {
            return Ok(Some(payload::parse(text, view)?).filter(|bytes| !bytes.is_empty()).map(Term::Bytes));
        }
        // A member that is copied from indented JSON has a space that the record may lack.
        let mut spellings = vec![text.to_lowercase(), text.to_lowercase().replace("\": ", "\":")];
        spellings.dedup();
        Ok((!text.is_empty()).then_some(Term::Text(spellings)))
    }

    fn is_in(&self, data: &[u8]) -> bool {
        match self {
            Term::Bytes(bytes) => data.windows(bytes.len()).any(|window| window == bytes),
            Term::Text(spellings) => data.utf8_chunks().any(|chunk| {
                let text = chunk.valid().to_lowercase();
                spellings.iter().any(|spelling| text.contains(spelling))
            }),
        }
    }
}

/// The filter of one page.
pub(crate) struct Contents<'a> {
    term: Term,
    /// The scans of all leaders share it. Locking it also yields now and then, so other requests proceed.
    decoding: Mutex<Option<Decoding<'a>>>,
    undecoded: OnceLock<String>,
}

impl<'a> Contents<'a> {
    pub(crate) fn new(term: Term, decoding: Option<Decoding<'a>>) -> Contents<'a> {
        Contents { term, decoding: Mutex::new(decoding), undecoded: OnceLock::new() }
    }

    /// Returns the decoding with its schemas, and why only the bytes of some values were searched.
    pub(crate) fn finish(self) -> (Option<Decoding<'a>>, Option<String>) {
        (self.decoding.into_inner(), self.undecoded.into_inner())
    }

    async fn decoded(&self, record: &Record<'_>) -> Option<String> {
        let mut decoding = self.decoding.lock().await;
        let (decoding, value) = (decoding.as_mut()?, record.value?);
        let header = record.headers().filter(|it| it.key == VALUE_HEADER.as_bytes()).last().and_then(|it| it.value);
        let id = Framed::parse(value, header)?.id;
        let result = match value.len() {
            ..=MAX_DECODED_BYTES => decoding.decode(id, value, header).await,
            _ => Err("a value is too large to decode".to_owned()),
        };
        result.map_err(|reason| self.undecoded.get_or_init(|| reason)).ok()?.ok()
    }
}

impl Filter for Contents<'_> {
    fn matches<'a>(
        &'a self,
        record: &'a Record<'_>,
        budget: &'a mut usize,
    ) -> Pin<Box<dyn Future<Output = bool> + Send + 'a>> {
        Box::pin(async move {
            let json = self.decoded(record).await;
            *budget = budget.saturating_sub(json.as_ref().map_or(0, String::len));
            let has_term = |data: &[u8]| self.term.is_in(data);
            json.as_ref().map(String::as_bytes).or(record.value).is_some_and(has_term)
                || record.headers().any(|header| has_term(header.key) || header.value.is_some_and(has_term))
        })
    }
}
