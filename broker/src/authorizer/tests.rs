use jackdaw_security::acl::PatternType;

use super::*;

#[test]
fn a_denial_reads_as_in_kafkas_audit_log_and_forges_no_line() {
    let principal = Principal::user("eve\nPrincipal = User:bob");
    let requester = Requester { principal: &principal, host: "10.0.0.1".parse().expect("an address"), api_key: 0 };
    let action = Action { operation: Operation::Write, resource_type: ResourceType::TransactionalId, name: "orders" };
    let acl = Acl {
        resource_type: ResourceType::TransactionalId,
        resource: "or".into(),
        pattern: PatternType::Prefixed,
        principal: Principal::user("*"),
        host: "*".into(),
        operation: Operation::All,
        permission: Permission::Deny,
    };
    let rules = &Index::new([&acl]);
    let line = |basis| AuditEntry { requester, action, result: (false, basis), rules }.to_string();
    let begin = "Principal = User:eve\\nPrincipal = User:bob is Denied operation = WRITE from host = 10.0.0.1 on resource = \
                 TransactionalId:LITERAL:orders for request = Produce with resourceRefCount = 1 based on rule ";
    assert_eq!(line(Basis::Default), format!("{begin}DefaultDeny"));
    let rule = "MatchingAcl(DENY ALL on TRANSACTIONAL_ID:PREFIXED:or for User:* from host *)";
    assert_eq!(line(Basis::Rule), format!("{begin}{rule}"));
}
