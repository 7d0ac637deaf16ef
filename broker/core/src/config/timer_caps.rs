//! The internal settings with which tests shorten fixed timers.

use std::time::Duration;

use super::values::Values;

/// An upper bound for each of these timers. It is [`Duration::MAX`] unless its setting is set, so the timer keeps its length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimerCaps {
    /// `internal.authentication.step.max.ms`
    pub authentication_step: Duration,
    /// `internal.handover.silence.max.ms`
    pub handover_silence: Duration,
    /// `internal.mirror.hold.warning.max.ms`
    pub mirror_hold_warning: Duration,
    /// `internal.schema.registry.read.max.ms`
    pub schema_registry_read: Duration,
    /// `internal.symptom.silence.max.ms`
    pub symptom_silence: Duration,
}

impl TimerCaps {
    pub(super) fn from_values(values: &Values) -> TimerCaps {
        let cap = |name: &str| {
            values.optional_long(name).map_or(Duration::MAX, |ms| Duration::from_millis(ms.unsigned_abs()))
        };
        TimerCaps {
            authentication_step: cap("internal.authentication.step.max.ms"),
            handover_silence: cap("internal.handover.silence.max.ms"),
            mirror_hold_warning: cap("internal.mirror.hold.warning.max.ms"),
            schema_registry_read: cap("internal.schema.registry.read.max.ms"),
            symptom_silence: cap("internal.symptom.silence.max.ms"),
        }
    }
}
