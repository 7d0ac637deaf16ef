//! Shapes: authentication, access rules, delegation tokens and quotas.

use crate::guard::shape::{Api, array, bool, bytes, float64, int8, int16, int32, int64, message, string, strings};

pub(super) const APIS: &[Api] = &[
    Api {
        key: 17,
        name: "SaslHandshake",
        request: message(0..=1).of(&[string("mechanism")]),
        response: message(0..=1).of(&[int16("error_code"), strings("mechanisms")]),
    },
    Api {
        key: 36,
        name: "SaslAuthenticate",
        request: message(0..=2).flexible(2).of(&[bytes("auth_bytes")]),
        response: message(0..=2).flexible(2).of(&[
            int16("error_code"),
            string("error_message").nullable(),
            bytes("auth_bytes"),
            int64("session_lifetime_ms").since(1),
        ]),
    },
    Api {
        key: 48,
        name: "DescribeClientQuotas",
        request: message(0..=1).flexible(1).of(&[
            array("components").of(&[string("entity_type"), int8("match_type"), string("match").nullable()]),
            bool("strict"),
        ]),
        response: message(0..=1).flexible(1).of(&[
            int32("throttle_time_ms"),
            int16("error_code"),
            string("error_message").nullable(),
            array("entries").nullable().of(&[
                array("entity").of(&[string("entity_type"), string("entity_name").nullable()]),
                array("values").of(&[string("key"), float64("value")]),
            ]),
        ]),
    },
    Api {
        key: 49,
        name: "AlterClientQuotas",
        request: message(0..=1).flexible(1).of(&[
            array("entries").of(&[
                array("entity").of(&[string("entity_type"), string("entity_name").nullable()]),
                array("ops").of(&[string("key"), float64("value"), bool("remove")]),
            ]),
            bool("validate_only"),
        ]),
        response: message(0..=1).flexible(1).of(&[
            int32("throttle_time_ms"),
            array("entries").of(&[
                int16("error_code"),
                string("error_message").nullable(),
                array("entity").of(&[string("entity_type"), string("entity_name").nullable()]),
            ]),
        ]),
    },
    Api {
        key: 50,
        name: "DescribeUserScramCredentials",
        request: message(0..=0).flexible(0).of(&[array("users").nullable().of(&[string("name")])]),
        response: message(0..=0).flexible(0).of(&[
            int32("throttle_time_ms"),
            int16("error_code"),
            string("error_message").nullable(),
            array("results").of(&[
                string("user"),
                int16("error_code"),
                string("error_message").nullable(),
                array("credential_infos").of(&[int8("mechanism"), int32("iterations")]),
            ]),
        ]),
    },
    Api {
        key: 51,
        name: "AlterUserScramCredentials",
        request: message(0..=0).flexible(0).of(&[
            array("deletions").of(&[string("name"), int8("mechanism")]),
            array("upsertions").of(&[
                string("name"),
                int8("mechanism"),
                int32("iterations"),
                bytes("salt"),
                bytes("salted_password"),
            ]),
        ]),
        response: message(0..=0).flexible(0).of(&[
            int32("throttle_time_ms"),
            array("results").of(&[string("user"), int16("error_code"), string("error_message").nullable()]),
        ]),
    },
];
