use jackdaw_protocol::messages::*;

use super::*;

fn refused_in_every_version<R: Forwarded + Default>() {
    for version in R::MIN..=R::MAX {
        let refused = R::default().refuse(version, ResponseError::NotController, "why");
        let written = <R as Handler>::encode(refused, 1, version, &mut Outgoing::default());
        assert_eq!(written, Ok(()), "API key {} version {version}", R::KEY);
    }
}

#[test]
fn a_refusal_has_a_form_in_every_version() {
    refused_in_every_version::<CreateTopicsRequest>();
    refused_in_every_version::<DeleteTopicsRequest>();
    refused_in_every_version::<AlterClientQuotasRequest>();
    refused_in_every_version::<AlterConfigsRequest>();
    refused_in_every_version::<CreateAclsRequest>();
    refused_in_every_version::<DeleteAclsRequest>();
    refused_in_every_version::<CreatePartitionsRequest>();
    refused_in_every_version::<ElectLeadersRequest>();
    refused_in_every_version::<IncrementalAlterConfigsRequest>();
    refused_in_every_version::<AlterPartitionReassignmentsRequest>();
    refused_in_every_version::<ListPartitionReassignmentsRequest>();
    refused_in_every_version::<DescribeQuorumRequest>();
    refused_in_every_version::<UnregisterBrokerRequest>();
    refused_in_every_version::<UnregisterControllerRequest>();
    refused_in_every_version::<AddRaftVoterRequest>();
    refused_in_every_version::<RemoveRaftVoterRequest>();
    refused_in_every_version::<AlterUserScramCredentialsRequest>();
    refused_in_every_version::<CreateDelegationTokenRequest>();
    refused_in_every_version::<RenewDelegationTokenRequest>();
    refused_in_every_version::<ExpireDelegationTokenRequest>();
}
