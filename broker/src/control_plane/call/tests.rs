use jackdaw_protocol::messages::IncrementalAlterConfigsResponse;
use jackdaw_protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;

use super::*;

#[test]
fn the_next_controller_is_asked_only_if_the_former_one_carried_out_nothing() {
    let (gone, invalid) = (ResponseError::NotController.code(), ResponseError::InvalidConfig.code());
    for (codes, error) in [([gone, gone], gone), ([invalid, gone], gone), ([0, gone], 0), ([invalid, invalid], 0)] {
        let responses = codes.map(|code| AlterConfigsResourceResponse::default().with_error_code(code)).to_vec();
        let answer = IncrementalAlterConfigsResponse::default().with_responses(responses);
        assert_eq!(IncrementalAlterConfigsRequest::error_code(&answer), error, "{codes:?}");
    }
}
