//! `--filter`, and the count of the records that it cannot judge because they are not decoded.

use jackdaw_client::filter::{Census, Doubt, Failure, FieldFilter, Fields, Reading};
use jackdaw_client::registry::Part;
use jackdaw_terminal::output::{self, CliError, Tally};

use super::decode::Decoding;
use super::format::Message;

pub(super) struct Filtering {
    filter: FieldFilter,
    census: Census,
    /// Whether the user knows that records are not decoded.
    has_warned: bool,
}

impl Filtering {
    pub(super) fn new(filter: FieldFilter) -> Filtering {
        Filtering { filter, census: Census::default(), has_warned: false }
    }

    /// It fails if the registry does.
    pub(super) async fn matches(
        &mut self,
        message: &Message<'_>,
        mut decoding: Option<&mut Decoding<'_>>,
    ) -> Result<bool, CliError> {
        let (mut readings, mut value_failure) = ([Reading::Raw, Reading::Raw], None);
        for part in [Part::Key, Part::Value] {
            let Some(data) = message.data(part).filter(|_| self.filter.reads(part.into())) else { continue };
            let (typed, is_required) = match &mut decoding {
                Some(decoding) => (decoding.typed(message, part).await?, decoding.is_required(part)),
                None => (None, false),
            };
            readings[part as usize] = match typed {
                Some(Ok(typed)) => self.census.decoded(part, typed),
                Some(Err(reason)) if is_required => {
                    self.has_warned = true;
                    value_failure = (part == Part::Value).then(|| reason.clone());
                    Reading::Undecoded(Doubt::certain(reason))
                }
                other => self.census.not_decoded(part, data, message.schema_header(part), |id| {
                    let name = part.name();
                    let hint = || format!("its {name} has schema id {id}; pass --decode, or --{name}-schema-file");
                    Failure::Undecodable(other.and_then(Result::err).unwrap_or_else(hint))
                }),
            };
        }
        let fields = Fields::new(message.key, message.value, &message.headers).with_readings(&readings);
        let is_match = self.filter.matches(&fields);
        let Some(doubt) = self.filter.doubt(&fields) else { return Ok(is_match) };
        self.census.count(&doubt);
        // Any other failure is reported when the part is decoded for the output.
        if let (Some(reason), Some(decoding), false) = (value_failure, decoding, is_match) {
            decoding.report(message, Part::Value, &reason);
        }
        // Without --exit, the count may not be printed for a long time.
        if !self.has_warned
            && let Some(undecoded) = self.census.undecoded()
        {
            self.has_warned = true;
            output::complain(&format_args!("--filter cannot read {}: {}", message.place(), undecoded.reason));
        }
        Ok(is_match)
    }

    /// Reports the count as a failure, because the output may lack matches.
    pub(super) fn finish(self, failures: &mut Tally) {
        if let Some(undecoded) = self.census.undecoded() {
            failures.failed(&undecoded);
        } else if let Some(field) = self.filter.absent_field() {
            output::complain(&output::visible(&format!(
                "--filter found the field {field} in no record that it tested"
            )));
        }
    }
}
