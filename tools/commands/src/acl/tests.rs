#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

fn acl(resource: &str, permission: Permission) -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        resource: resource.to_owned(),
        pattern: PatternType::Literal,
        principal: "User:alice".parse().unwrap(),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission,
    }
}

#[test]
fn many_or_large_acls_are_split_with_denials_first() {
    let mut rules = vec![acl("t", Permission::Allow); MAX_PER_REQUEST];
    assert_eq!(creation_requests(&rules).len(), 1);
    rules.push(acl("t", Permission::Deny));
    let requests = creation_requests(&rules);
    assert_eq!(requests.iter().map(Vec::len).collect::<Vec<_>>(), [MAX_PER_REQUEST, 1]);
    assert_eq!(requests[0][0].permission, Permission::Deny);

    let large = vec![acl(&"t".repeat(30_000), Permission::Allow); 400];
    assert!(creation_requests(&large).iter().all(|request| request.len() * 30_000 < 5 << 20));
}

#[test]
fn a_filter_that_matches_too_many_acls_becomes_exact_filters() {
    let allowed = AclDescription::default().with_permission_type(Permission::Allow.code());
    let entry = |n: usize| allowed.clone().with_principal(text(&format!("User:{n}")));
    let found = |count: usize| vec![DescribeAclsResource::default().with_acls((0..count).map(entry).collect())];
    let any = Filter::any();
    assert_eq!(deletion_requests(&[(&any, found(MAX_PER_REQUEST))]), [[deletion_filter(&any)]]);
    let requests = deletion_requests(&[(&any, found(MAX_PER_REQUEST + 1))]);
    assert_eq!(requests.iter().map(Vec::len).collect::<Vec<_>>(), [MAX_PER_REQUEST, 1]);
    assert_eq!(requests[1][0].principal_filter.as_deref(), Some("User:10000"));
}
