//! Reads the gauges and sums of OpenTelemetry's `MetricsData` (OTLP), in place. Other fields are skipped.
//!
//! Each function follows one message of `metrics.proto` or `common.proto`, so the nesting is bounded.

use std::fmt;

pub use protozero::Error;
use protozero::Message;

/// `AGGREGATION_TEMPORALITY_DELTA`.
const DELTA: i32 = 1;

/// The values of a field that is a message.
fn children(message: Message<'_>, number: u64) -> impl Iterator<Item = Result<Message<'_>, Error>> {
    message.fields().filter_map(move |field| match field {
        Ok(field) => (field.number == number).then(|| field.value.get_message()),
        Err(error) => Some(Err(error)),
    })
}

/// Calls `visit` for each `ResourceMetrics`.
pub fn resources<'a>(payload: &'a [u8], mut visit: impl FnMut(Resource<'a>) -> Result<(), Error>) -> Result<(), Error> {
    children(Message::new(payload), 1).try_for_each(|resource| visit(Resource(resource?)))
}

/// `ResourceMetrics`: metrics with common attributes.
#[derive(Clone, Copy)]
pub struct Resource<'a>(Message<'a>);

impl<'a> Resource<'a> {
    /// Calls `visit` for each scalar attribute of the resource.
    pub fn attributes(self, mut visit: impl FnMut(&'a str, Value<'a>)) -> Result<(), Error> {
        children(self.0, 1).try_for_each(|resource| attributes(resource?, 1, &mut visit))
    }

    /// Calls `visit` for each gauge and sum.
    pub fn metrics(self, mut visit: impl FnMut(Metric<'a>) -> Result<(), Error>) -> Result<(), Error> {
        for scope in children(self.0, 2) {
            for metric in children(scope?, 2) {
                Metric::read(metric?)?.map_or(Ok(()), &mut visit)?;
            }
        }
        Ok(())
    }
}

/// A `Metric` whose data is a `Gauge` or a `Sum`.
#[derive(Clone, Copy)]
pub struct Metric<'a> {
    /// The metric's name.
    pub name: &'a str,
    /// Whether it is a sum that never decreases.
    pub is_monotonic: bool,
    /// Whether its values are the changes since the previous push.
    pub is_delta: bool,
    data: Message<'a>,
}

impl<'a> Metric<'a> {
    fn read(message: Message<'a>) -> Result<Option<Metric<'a>>, Error> {
        let (mut name, mut data) = ("", None);
        for field in message.fields() {
            let field = field?;
            match field.number {
                1 => name = field.value.get_string()?,
                5 | 7 => data = Some(field.value.get_message()?),
                _ => {}
            }
        }
        let Some(data) = data else { return Ok(None) };
        let mut metric = Metric { name, is_monotonic: false, is_delta: false, data };
        // Only a `Sum` has these fields.
        for field in data.fields() {
            let field = field?;
            match field.number {
                2 => metric.is_delta = field.value.get_enum()? == DELTA,
                3 => metric.is_monotonic = field.value.get_bool()?,
                _ => {}
            }
        }
        Ok(Some(metric))
    }

    /// Its data points.
    pub fn points(self) -> impl Iterator<Item = Result<Point<'a>, Error>> {
        children(self.data, 1).map(|point| point.map(Point))
    }
}

/// `NumberDataPoint`.
#[derive(Clone, Copy)]
pub struct Point<'a>(Message<'a>);

impl<'a> Point<'a> {
    /// `None` if the point has no value.
    pub fn value(self) -> Result<Option<f64>, Error> {
        self.0.fields().try_fold(None, |value, field| {
            let field = field?;
            Ok(match field.number {
                4 => Some(field.value.get_double()?),
                6 => Some(field.value.get_sfixed64()? as f64),
                _ => value,
            })
        })
    }

    /// Calls `visit` for each scalar attribute of the point.
    pub fn attributes(self, mut visit: impl FnMut(&'a str, Value<'a>)) -> Result<(), Error> {
        attributes(self.0, 7, &mut visit)
    }
}

/// An `AnyValue` that is a scalar.
#[derive(Clone, Copy)]
pub enum Value<'a> {
    /// `string_value`.
    Text(&'a str),
    /// `bool_value`.
    Bool(bool),
    /// `int_value`.
    Integer(i64),
    /// `double_value`.
    Double(f64),
}

impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Text(value) => write!(f, "{value}"),
            Value::Bool(value) => write!(f, "{value}"),
            Value::Integer(value) => write!(f, "{value}"),
            Value::Double(value) => write!(f, "{value:?}"),
        }
    }
}

/// Calls `visit` for each `KeyValue` in the field `number` that has a scalar.
fn attributes<'a>(message: Message<'a>, number: u64, visit: &mut impl FnMut(&'a str, Value<'a>)) -> Result<(), Error> {
    for pair in children(message, number) {
        let (mut key, mut value) = ("", None);
        for field in pair?.fields() {
            let field = field?;
            match field.number {
                1 => key = field.value.get_string()?,
                2 => value = scalar(field.value.get_message()?)?,
                _ => {}
            }
        }
        if let Some(value) = value {
            visit(key, value);
        }
    }
    Ok(())
}

fn scalar(any: Message<'_>) -> Result<Option<Value<'_>>, Error> {
    any.fields().try_fold(None, |value, field| {
        let field = field?;
        Ok(match field.number {
            1 => Some(Value::Text(field.value.get_string()?)),
            2 => Some(Value::Bool(field.value.get_bool()?)),
            3 => Some(Value::Integer(field.value.get_int64()?)),
            4 => Some(Value::Double(field.value.get_double()?)),
            _ => value,
        })
    })
}
