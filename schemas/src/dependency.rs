//! How a parser receives the references of a schema.

/// A schema that another one references.
#[derive(Clone, Copy, Debug)]
pub struct Dependency<'a> {
    /// The name in the reference: an Avro type's full name, the path of a Protobuf import, or the URL of a `$ref`.
    pub name: &'a str,
    pub text: &'a str,
}
