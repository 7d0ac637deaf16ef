//! The macros that expand a description. They only list the fields; the logic is in `value` and `spec`.

/// Generates structures and their codecs. [`codec`](crate::codec) describes the syntax.
///
/// Omit `flexible` if no version is flexible.
#[macro_export]
macro_rules! structs {
    (versions $min:literal..=$max:literal; $($structs:tt)*) => {
        $crate::structs! { versions $min..=$max, flexible 0x7fff; $($structs)* }
    };
    (
        versions $min:literal..=$max:literal, flexible $flexible:literal;
        $($(#[$meta:meta])* $vis:vis struct $name:ident {$(
            $(#[$field_meta:meta])*
            $field:ident: $type:ty $([$($word:ident $($number:literal)?),*])? $(= $default:expr)?,
        )*})*
    ) => {$(
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq)]
        #[allow(missing_docs, reason = "the names are those of Kafka's schemas")]
        $vis struct $name {
            $($(#[$field_meta])* $vis $field: $type,)*
            /// The tagged fields that the description does not have.
            $vis unknown_tagged_fields: $crate::codec::support::BTreeMap<i32, $crate::codec::support::Bytes>,
        }

        #[allow(dead_code, missing_docs, non_upper_case_globals, reason = "each field has a `Spec` and a builder")]
        const _: () = {
            use $crate::codec::{self as codec, support};

            impl $name {
                $(const $field: codec::Spec = codec::Spec::new(stringify!($field))$($(.$word($($number)?))*)?;)*

                support::paste! {$(
                    #[inline]
                    $vis fn [<with_ $field>](mut self, value: $type) -> Self {
                        self.$field = value;
                        self
                    }
                )*}

                #[inline]
                $vis fn with_unknown_tagged_fields(mut self, fields: support::BTreeMap<i32, support::Bytes>) -> Self {
                    self.unknown_tagged_fields = fields;
                    self
                }

                #[inline]
                $vis fn with_unknown_tagged_field(mut self, tag: i32, content: support::Bytes) -> Self {
                    self.unknown_tagged_fields.insert(tag, content);
                    self
                }
            }

            impl Default for $name {
                #[inline]
                fn default() -> Self {
                    Self {
                        $($field: $crate::structs!(@default $type $(, $default)?),)*
                        unknown_tagged_fields: support::BTreeMap::new(),
                    }
                }
            }

            // A branch that a `const` block rules out is not instantiated. That saves most of the code of a field.
            impl codec::Value for $name {
                const HOLDS: support::Holds = support::Holds::Object(<Self as codec::Described>::FIELDS);

                #[inline]
                fn read<B: support::ByteBuf>(buf: &mut B, format: codec::Format) -> Result<Self, codec::CodecError> {
                    let mut value = Self {
                        $($field: if const { Self::$field.is_unconditional() } || Self::$field.is_untagged_in(format) {
                            Self::$field.read(buf, format)?
                        } else {
                            $crate::structs!(@default $type $(, $default)?)
                        },)*
                        unknown_tagged_fields: support::BTreeMap::new(),
                    };
                    let tags = if format.is_flexible { codec::read_varint(buf)? } else { 0 };
                    for _ in 0..tags {
                        let (tag, content) = codec::read_tag(buf)?;
                        $(if const { Self::$field.is_tagged() } && Self::$field.has_tag(tag) {
                            value.$field = Self::$field.read_tagged(content, format)?;
                            continue;
                        })*
                        codec::keep_unknown_tag(&mut value.unknown_tagged_fields, tag, content);
                    }
                    Ok(value)
                }

                #[inline]
                fn write<S: codec::Sink>(&self, out: &mut S, format: codec::Format) -> Result<(), codec::CodecError> {
                    // Whether each field goes into the tagged section.
                    $(let $field = if const { Self::$field.is_unconditional() } || Self::$field.is_untagged_in(format) {
                        Self::$field.write(&self.$field, out, format)?;
                        false
                    } else {
                        let is_set = (Self::$field.is_tagged_in(format) || Self::$field.must_be_default_in(format))
                            && self.$field != $crate::structs!(@default $type $(, $default)?);
                        if is_set && Self::$field.must_be_default_in(format) {
                            return Err(Self::$field.not_in(format));
                        }
                        is_set
                    };)*
                    if !format.is_flexible {
                        return Ok(());
                    }
                    let known = 0 $(+ $field as usize)*;
                    #[allow(unused_mut, reason = "a structure may have no fields")]
                    let mut tags = codec::TagWriter::begin(known, &self.unknown_tagged_fields, out);
                    $(if const { Self::$field.is_tagged() } && $field {
                        tags.write(Self::$field, &self.$field, out, format)?;
                    })*
                    tags.finish(out)
                }
            }

            impl codec::Nullable for $name {}

            impl codec::Described for $name {
                const FLEXIBLE: i16 = $flexible;
                const FIELDS: &'static [support::Field] = &[$(Self::$field.shape::<$type>()),*];
            }

            impl support::Message for $name {
                const VERSIONS: support::VersionRange = support::VersionRange { min: $min, max: $max };
                const DEPRECATED_VERSIONS: Option<support::VersionRange> = None;
            }

            impl support::Decodable for $name {
                fn decode<B: support::ByteBuf>(buf: &mut B, version: i16) -> support::Result<Self> {
                    Ok(codec::decode(buf, version)?)
                }
            }

            impl support::Encodable for $name {
                fn encode<B: support::ByteBufMut>(&self, buf: &mut B, version: i16) -> support::Result<()> {
                    Ok(codec::encode(self, buf, version)?)
                }

                #[inline]
                fn compute_size(&self, version: i16) -> support::Result<usize> {
                    Ok(codec::encoded_size(self, version)?)
                }
            }

            codec::Spec::check_tags(<$name as codec::Described>::FIELDS);
        };
    )*};
    (@default $type:ty) => { <$type as $crate::codec::Value>::initial() };
    (@default $type:ty, $default:expr) => { ::std::convert::identity::<$type>($default) };
}

/// Generates an API `Foo`: the modules `foo_request` and `foo_response`, and its shape `FOO`. The structures of the
/// modules must include `FooRequest` and `FooResponse`, and may use every type that is in scope.
macro_rules! api {
    (
        $name:ident, key $key:literal $(, flexible $flexible:literal)?;
        request $min:literal..=$max:literal { $($request:tt)* }
        response $response_min:literal..=$response_max:literal { $($response:tt)* }
    ) => { pastey::paste! {
        #[doc = concat!("The request of ", stringify!($name), ".")]
        pub mod [<$name:snake _request>] {
            #[allow(unused_imports, reason = "a message may have only numbers")]
            use super::*;
            $crate::structs! { versions $min..=$max $(, flexible $flexible)?; $($request)* }
        }

        #[doc = concat!("The response of ", stringify!($name), ".")]
        pub mod [<$name:snake _response>] {
            #[allow(unused_imports, reason = "a message may have only numbers")]
            use super::*;
            $crate::structs! { versions $response_min..=$response_max $(, flexible $flexible)?; $($response)* }
        }

        $crate::codec::api!(
            @traits $name, $key, [<$name:snake:upper>],
            [<$name:snake _request>]::[<$name Request>], [<$name:snake _response>]::[<$name Response>]
        );
    }};
    (@traits $name:ident, $key:literal, $shape:ident, $request:ty, $response:ty) => {
        pub(super) const $shape: $crate::guard::shape::Api = $crate::guard::shape::Api {
            key: $key,
            name: stringify!($name),
            request: <$request as $crate::codec::Described>::SHAPE,
            response: <$response as $crate::codec::Described>::SHAPE,
        };

        impl $crate::messages::Request for $request {
            const KEY: i16 = $key;
            type Response = $response;
        }

        impl $crate::messages::HeaderVersion for $request {
            #[inline]
            fn header_version(version: i16) -> i16 {
                $shape.request_header_version(version)
            }
        }

        impl $crate::messages::HeaderVersion for $response {
            #[inline]
            fn header_version(version: i16) -> i16 {
                $shape.response_header_version(version)
            }
        }
    };
}

pub(crate) use api;
