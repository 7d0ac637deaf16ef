use jackdaw_protocol::messages::Encodable;

use super::*;

#[test]
fn a_refusal_can_be_told_in_every_version() {
    for (asked, kind) in [(BROKERS, CONTROLLER_ENDPOINTS), (CONTROLLER_ENDPOINTS, BROKERS), (9, CONTROLLER_ENDPOINTS)] {
        for version in 0..=2 {
            let answer = refused(asked, kind, version).encode(&mut bytes::BytesMut::new(), version);
            assert!(answer.is_ok(), "{answer:?} in version {version}");
        }
    }
}
