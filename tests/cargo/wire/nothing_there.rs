//! What there is none of yet: access rules, credentials, tokens, quotas, transactions. The answers are those of an Apache Kafka
//! that has none either, so that consoles and MirrorMaker go on, and nobody takes something for stored that was not.

use jackdaw_test_support::messages::create_acls_request::AclCreation;
use jackdaw_test_support::messages::delete_acls_request::DeleteAclsFilter;
use jackdaw_test_support::messages::describe_client_quotas_request::ComponentData;
use jackdaw_test_support::messages::describe_user_scram_credentials_request::UserName;
use jackdaw_test_support::messages::update_features_request::FeatureUpdateKey;
use jackdaw_test_support::messages::*;
use jackdaw_test_support::requests::text;

use crate::client;

const INVALID_REQUEST: i16 = 42;
const SECURITY_DISABLED: i16 = 54;
const TOKEN_REQUEST_NOT_ALLOWED: i16 = 64;
const RESOURCE_NOT_FOUND: i16 = 91;
const DUPLICATE_RESOURCE: i16 = 92;
const INVALID_UPDATE_VERSION: i16 = 95;

#[test]
fn access_rules_are_neither_told_nor_taken() {
    let mut client = client();
    // Any rule about anything.
    let any = DescribeAclsRequest::default().with_resource_type_filter(1).with_pattern_type_filter(1).with_operation(1);
    let described = client.call(3, &any.with_permission_type(1));
    assert_eq!((described.error_code, described.resources.len()), (SECURITY_DISABLED, 0));
    let rules = vec![
        AclCreation::default()
            .with_resource_type(2)
            .with_resource_name(text("t"))
            .with_resource_pattern_type(3)
            .with_principal(text("User:a"))
            .with_host(text("*"))
            .with_operation(3)
            .with_permission_type(3);
        2
    ];
    let created = client.call(3, &CreateAclsRequest::default().with_creations(rules)).results;
    assert_eq!(created.iter().map(|rule| rule.error_code).collect::<Vec<_>>(), [SECURITY_DISABLED; 2]);
    let any = DeleteAclsFilter::default().with_resource_type_filter(1).with_pattern_type_filter(1).with_operation(1);
    let deleted = client.call(3, &DeleteAclsRequest::default().with_filters(vec![any.with_permission_type(1)]));
    assert_eq!(deleted.filter_results[0].error_code, SECURITY_DISABLED);
}

#[test]
fn no_user_has_credentials_and_nobody_gets_a_token() {
    let mut client = client();
    let asked = |names: &[&str]| {
        let users = names.iter().map(|name| UserName::default().with_name(text(name))).collect();
        DescribeUserScramCredentialsRequest::default().with_users(Some(users))
    };
    assert!(client.call(0, &DescribeUserScramCredentialsRequest::default().with_users(None)).results.is_empty());
    assert!(client.call(0, &asked(&[])).results.is_empty());
    let mut named = client.call(0, &asked(&["a", "b", "b"])).results;
    named.sort_by_key(|user| user.user.clone());
    let errors: Vec<_> = named.iter().map(|user| (user.user.as_str(), user.error_code)).collect();
    assert_eq!(errors, [("a", RESOURCE_NOT_FOUND), ("b", DUPLICATE_RESOURCE)]);

    assert_eq!(client.call(3, &CreateDelegationTokenRequest::default()).error_code, TOKEN_REQUEST_NOT_ALLOWED);
    assert_eq!(client.call(2, &RenewDelegationTokenRequest::default()).error_code, TOKEN_REQUEST_NOT_ALLOWED);
    assert_eq!(client.call(2, &ExpireDelegationTokenRequest::default()).error_code, TOKEN_REQUEST_NOT_ALLOWED);
    assert_eq!(client.call(3, &DescribeDelegationTokenRequest::default()).error_code, TOKEN_REQUEST_NOT_ALLOWED);
}

#[test]
fn no_client_has_a_quota() {
    let mut client = client();
    let mut ask = |kinds: &[&str]| {
        let any =
            |kind: &&str| ComponentData::default().with_entity_type(text(kind)).with_match_type(2).with_match(None);
        let found =
            client.call(1, &DescribeClientQuotasRequest::default().with_components(kinds.iter().map(any).collect()));
        (found.error_code, found.entries.map(|entries| entries.len()))
    };
    assert_eq!(ask(&[]), (0, Some(0)));
    assert_eq!(ask(&["user", "client-id"]), (0, Some(0)));
    assert_eq!(ask(&["user", "ip"]), (INVALID_REQUEST, None));
}

#[test]
fn the_level_of_a_feature_stands_or_is_refused() {
    let mut client = client();
    let asked =
        ApiVersionsRequest::default().with_client_software_name(text("test")).with_client_software_version(text("1"));
    let features = client.call(3, &asked).finalized_features;
    let level = features.iter().find(|feature| feature.name.as_str() == "metadata.version").unwrap().max_version_level;
    for (name, level, expected) in [
        ("metadata.version", level, 0),
        ("metadata.version", level - 1, INVALID_UPDATE_VERSION),
        ("metadata.version", 99, INVALID_UPDATE_VERSION),
        ("telepathy", 1, INVALID_UPDATE_VERSION),
    ] {
        let update =
            FeatureUpdateKey::default().with_feature(text(name)).with_max_version_level(level).with_upgrade_type(1);
        let answer = client.call(2, &UpdateFeaturesRequest::default().with_feature_updates(vec![update]));
        assert_eq!(answer.error_code, expected, "{name} {level}: {:?}", answer.error_message);
    }
}
