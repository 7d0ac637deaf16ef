use super::*;

#[test]
fn producers_are_told_what_their_version_knows() {
    let told = |error, version| refusal(error, version).error;
    for version in 3..=13 {
        assert_eq!(told(ResponseError::ProducerFenced, version), ResponseError::InvalidProducerEpoch);
        assert_eq!(told(ResponseError::ConcurrentTransactions, version), ResponseError::NotEnoughReplicas);
        assert_eq!(told(ResponseError::NotCoordinator, version), ResponseError::NotEnoughReplicas);
        assert_eq!(told(ResponseError::OperationNotAttempted, version), ResponseError::NotEnoughReplicas);
        let abortable = if version < 11 { ResponseError::InvalidTxnState } else { ResponseError::TransactionAbortable };
        assert_eq!(told(ResponseError::TransactionAbortable, version), abortable);
        let unknown = ResponseError::InvalidProducerIdMapping;
        assert_eq!(told(unknown, version), unknown);
    }
}
