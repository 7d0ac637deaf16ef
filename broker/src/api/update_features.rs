//! UpdateFeatures, 0 to 2 (KIP-584): the levels that the cluster agrees on. The updates of a request apply together or not
//! at all; errors have Kafka's wording.
//!
//! Version 1 names the kind of a downgrade and may only validate; the response of version 2 has no result for each feature.

use jackdaw_broker_core::controller::features::{self as levels, Generations};
use jackdaw_broker_core::metadata::features;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::messages::update_features_request::FeatureUpdateKey;
use jackdaw_protocol::messages::update_features_response::UpdatableFeatureResult;
use jackdaw_protocol::messages::{ResponseError, StrBytes, UpdateFeaturesRequest, UpdateFeaturesResponse};
use jackdaw_security::acl::Operation;

use super::{Context, Forwarded, Handler, Reply, errors};

const NAMES_KINDS_SINCE: i16 = 1;
/// Kafka's numbers of a downgrade that loses nothing, and of any other.
const DOWNGRADES: [i8; 2] = [2, 3];

impl Handler for UpdateFeaturesRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<UpdateFeaturesResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::Alter) {
            return Reply::Now(self.refuse(ctx.api_version, denied.error, &denied.message.unwrap_or_default()));
        }
        let (version, controller) = (ctx.api_version, ctx.broker.channel.controller_id().unwrap_or(-1));
        let only_checks = version >= NAMES_KINDS_SINCE && self.validate_only;
        let changed = ctx.broker.blocking(|| {
            ctx.broker.topics.change(|catalog| {
                let image = catalog.image();
                let nodes = levels::generations(image, ctx.broker.topics.quorum().voters_read());
                let records =
                    self.feature_updates.iter().map(|update| check(update, version, controller, image, &nodes));
                match records.collect::<Result<Vec<_>, _>>() {
                    Ok(_) if only_checks => (Vec::new(), Ok(())),
                    Ok(records) => (records.into_iter().flatten().collect(), Ok(())),
                    Err(reason) => (Vec::new(), Err(reason)),
                }
            })
        });
        Reply::Now(match changed {
            Err(error) => {
                let failure = errors::change(&error);
                self.refuse(version, failure.error, &failure.message.unwrap_or_default())
            }
            Ok(Err(reason)) => {
                let reason =
                    format!("The update failed for all features since the following feature had an error: {reason}");
                self.refuse(version, ResponseError::InvalidUpdateVersion, &reason)
            }
            Ok(Ok(())) => {
                let stands = |update: FeatureUpdateKey| UpdatableFeatureResult::default().with_feature(update.feature);
                let results = self.feature_updates.into_iter().map(stands).collect();
                UpdateFeaturesResponse::default().with_results(results)
            }
        })
    }
}

impl Forwarded for UpdateFeaturesRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> UpdateFeaturesResponse {
        UpdateFeaturesResponse::default()
            .with_error_code(error.code())
            .with_error_message(Some(StrBytes::from_string(message.to_owned())))
    }
}

/// The record of an update, if it changes anything.
fn check(
    update: &FeatureUpdateKey,
    version: i16,
    controller: i32,
    image: &Image,
    nodes: &Generations,
) -> Result<Option<Record>, String> {
    let (name, level) = (update.feature.as_str(), update.max_version_level);
    let invalid = |reason: String| Err(format!("Invalid update version {level} for feature {name}. {reason}"));
    let downgrades = match version {
        NAMES_KINDS_SINCE.. => DOWNGRADES.contains(&update.upgrade_type),
        _ => update.allow_downgrade,
    };
    let Some(feature) = features::find(name).filter(|feature| feature.is_supported()) else {
        return invalid(format!("Local controller {controller} does not support this feature."));
    };
    let current = feature.level(image);
    if !(feature.min..=feature.max).contains(&level) {
        invalid(format!("Local controller {controller} only supports versions {}-{}", feature.min, feature.max))
    } else if level < current && !downgrades {
        invalid(
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
                .to_owned(),
        )
    } else if level < current && !feature.may_fall {
        Err(format!("Unsupported {name} downgrade from {current} to {level}."))
    } else if let Some(node) = levels::node_without(feature, nodes).filter(|_| level > current) {
        invalid(format!(
            "Node {node} does not support this feature, or has not reported that it does: upgrade it, or remove it from the cluster."
        ))
    } else {
        Ok(levels::set(image, feature, level))
    }
}
