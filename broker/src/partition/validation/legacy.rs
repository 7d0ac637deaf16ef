//! Converts a produced message set of magic 0 or 1 to one batch, and validates that like any other.

use jackdaw_broker_core::config::{CompressionType, TopicConfig};
use jackdaw_broker_core::limits;
use jackdaw_protocol::records::legacy::{Converted, LegacyError, convert_produced};
use jackdaw_protocol::records::{Batch, Codec, CompressionError, records, repack};

use super::{IntakeError, LARGE, check, check_record_sizes, target};

/// A request worker compresses at most this many bytes of one set, which takes about a millisecond.
const INLINE_COMPRESSED_BYTES: usize = 128 * 1024;

/// Why a message set is rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetError {
    #[error(transparent)]
    Conversion(#[from] LegacyError),
    #[error(transparent)]
    Intake(#[from] IntakeError),
    #[error("a message has timestamp type LogAppendTime, which only the broker may set")]
    LogAppendTime,
    #[error("the messages form a batch of {size} bytes, max.message.bytes is {max}: send fewer messages at once")]
    TooLarge { size: usize, max: usize },
}

/// Converts a message set to the batch that the topic stores. `None` if that takes too long for a request worker; the caller must
/// then use [`convert`].
pub(crate) fn convert_inline(set: &[u8], config: &TopicConfig, now_ms: i64) -> Option<Result<Batch, SetError>> {
    if set.len() > limits::UNPACKED_INLINE_BYTES {
        return None;
    }
    match convert_produced(set, config.max_message_bytes, INLINE_COMPRESSED_BYTES) {
        Err(error) if exceeds_cap(&error) => None,
        Err(error) => Some(Err(error.into())),
        Ok(converted) => {
            let is_plain = converted.codec == Codec::None && target(&converted.batch, config).is_none();
            let is_quick = is_plain || converted.batch.size_in_bytes() <= INLINE_COMPRESSED_BYTES;
            is_quick.then(|| validate(&converted, config, now_ms))
        }
    }
}

/// Converts a message set to the batch that the topic stores. Large sets are converted one at a time, which bounds their memory.
pub(crate) fn convert(set: &[u8], config: &TopicConfig, now_ms: i64) -> Result<Batch, SetError> {
    let (max, small) = (config.max_message_bytes, limits::UNPACKED_AT_ONCE_BYTES);
    if set.len() <= small {
        match convert_produced(set, max, small) {
            Err(error) if exceeds_cap(&error) => {}
            converted => return validate(&converted?, config, now_ms),
        }
    }
    let _alone = LARGE.lock();
    validate(&convert_produced(set, max, limits::UNPACKED_BATCH_BYTES.max(max))?, config, now_ms)
}

fn exceeds_cap(error: &LegacyError) -> bool {
    matches!(error, LegacyError::Compression(CompressionError::TooLarge { .. }))
}

/// Checks the records, and compresses them as the topic requires.
fn validate(converted: &Converted, config: &TopicConfig, now_ms: i64) -> Result<Batch, SetError> {
    let (plain, max) = (&converted.batch, config.max_message_bytes);
    if plain.header().is_log_append_time() {
        return Err(SetError::LogAppendTime);
    }
    if converted.codec != Codec::None {
        check_record_sizes(plain, config, usize::MAX)?;
    }
    check(plain, config, now_ms, usize::MAX)?;
    let compress = |codec, level| {
        let decoded = records(plain, 0).map_err(IntakeError::Malformed)?;
        repack(&decoded, codec, level, plain.header().max_timestamp()).map_err(IntakeError::Codec)
    };
    let batch = match target(plain, config) {
        Some((codec, level)) => compress(codec, level)?,
        None if config.compression_type == CompressionType::Uncompressed => plain.clone(),
        None => match converted.compressed().map_err(IntakeError::Codec)? {
            // Retry at gzip's default level, so that the batch is not rejected only because the fast level compresses less.
            fast if fast.size_in_bytes() > max && converted.codec == Codec::Gzip => compress(Codec::Gzip, None)?,
            fast => fast,
        },
    };
    let size = batch.size_in_bytes();
    if size > max { Err(SetError::TooLarge { size, max }) } else { Ok(batch) }
}
