//! The shapes of requests, and of the structures that they carry as bytes.

use jackdaw_broker::api::{self, Row};
use jackdaw_protocol::extensions::QUORUM_KEY;
use jackdaw_protocol::guard;
use jackdaw_protocol::guard::shape::{Field, Holds, Message, Scalar};

use crate::wire::Format;

pub(crate) struct Shape {
    pub(crate) format: Format,
    pub(crate) fields: &'static [Field],
    pub(crate) version: i16,
}

impl Shape {
    /// The body of a request.
    pub(crate) fn of_request(row: &Row, version: i16) -> Shape {
        if row.key == QUORUM_KEY {
            return Shape { format: Format::Json, fields: QUORUM_USERS, version };
        }
        let message = &guard::api(row.key).expect("an API has a shape").request;
        Shape { format: Format::Kafka { is_flexible: version >= message.flexible }, fields: message.fields, version }
    }

    /// The shape that `{embed: NAME}` selects.
    pub(crate) fn embedded(name: &str) -> Shape {
        let consumer =
            |message: &Message| (Format::Consumer { version: message.newest }, message.fields, message.newest);
        let (format, fields, version) = match name {
            "subscription" => consumer(guard::consumer_subscription()),
            "assignment" => consumer(guard::consumer_assignment()),
            "batch" => (Format::RecordBatch, BATCH, 0),
            "otlp" => (Format::Protobuf, OTLP, 0),
            _ => {
                let row = row_named(name);
                let (key, version) = (row.key, row.max);
                let is_flexible = api::is_flexible(key, version).unwrap();
                (Format::Request { key, version, is_flexible }, Shape::of_request(row, version).fields, version)
            }
        };
        Shape { format, fields, version }
    }
}

pub(crate) fn row_named(name: &str) -> &'static Row {
    api::supported().find(|row| row.name == name).unwrap_or_else(|| panic!("no API or request is named {name:?}"))
}

/// `tag` is the field's number in Protobuf; other formats go by the order.
pub(crate) const fn field(tag: i32, name: &'static str, holds: Holds) -> Field {
    Field { name, since: 0, until: i16::MAX, null_since: i16::MAX, tag, holds }
}

const fn array(fields: &'static [Field]) -> Holds {
    Holds::Array { fields, least: 1 }
}

const KEY: Field = field(1, "key", Holds::String);
const VALUE: Field = field(2, "value", Holds::String);
const BATCH: &[Field] = &[field(1, "batch", array(&[KEY, VALUE, field(3, "headers", array(&[KEY, VALUE]))]))];

const NAME: Field = field(1, "name", Holds::String);
const QUORUM_USERS: &[Field] = &[field(1, "users", array(&[NAME, field(2, "mechanism", Holds::String)]))];

const ATTRIBUTES: Holds = array(&[KEY, field(2, "value", Holds::Object(&[field(1, "text", Holds::String)]))]);
const POINTS: Holds = array(&[field(6, "as_int", Holds::Scalar(Scalar::Int64)), field(7, "attributes", ATTRIBUTES)]);
const GAUGES: Holds = array(&[NAME, field(5, "gauge", Holds::Object(&[field(1, "points", POINTS)]))]);
const RESOURCES: Holds = array(&[
    field(1, "resource", Holds::Object(&[field(1, "attributes", ATTRIBUTES)])),
    field(2, "scopes", array(&[field(2, "gauges", GAUGES)])),
]);
const OTLP: &[Field] = &[field(1, "resources", RESOURCES)];
