//! BrokerRegistration, 0 to 4: a broker that starts asks to be one of the cluster. Controller listener only.
//!
//! Version notes: 2 adds log directories (KIP-858), 3 the epoch of the last clean stop (KIP-966). [Our own fields](fields)
//! carry what Kafka's messages have no field for, above all the settings of the size rule.

use jackdaw_broker_core::controller::log_election::awaits_recovery;
use jackdaw_broker_core::controller::registration::{Extras, RegistrationRequest};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage, TopicImage};
use jackdaw_broker_core::metadata::record::Endpoint;
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::{BrokerRegistrationRequest, BrokerRegistrationResponse};
use jackdaw_security::acl::Operation;

use super::{Context, Handler, Reply, errors};
use crate::control_plane::{members, write_times};

impl Handler for BrokerRegistrationRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<BrokerRegistrationResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::ClusterAction) {
            return Reply::Now(BrokerRegistrationResponse::default().with_error_code(denied.error.code()));
        }
        let request = registration_request(&self);
        let connection = (ctx.connection.id != 0).then_some(ctx.connection.id);
        let response = BrokerRegistrationResponse::default();
        let suspects = self.field(fields::SUSPECTS).unwrap_or_default();
        let result = ctx.broker.blocking(|| {
            let granted = members::register(ctx.broker, &request, &suspects, connection)?;
            if let Ok(epoch) = &granted
                && let Some(reported) = self.field(fields::RESUME)
            {
                members::resume_replicas(ctx.broker, request.broker, *epoch, &reported)?;
            }
            Ok(granted)
        });
        let failure = match result {
            Ok(Ok(epoch)) => {
                tracing::info!(broker = request.broker, epoch, "broker registered");
                tell_of_orphans(&ctx.broker.topics.image(), request.broker);
                let recorded = write_times::recorded(ctx.broker, request.broker).as_ref().map(Json::of);
                return Reply::Now(
                    response.with_broker_epoch(epoch).with_field(fields::RECORDED_WRITE_TIMES, recorded),
                );
            }
            Ok(Err(refused)) => {
                tracing::warn!(broker = request.broker, reason = %refused, "rejected a broker registration");
                errors::registration(&refused)
            }
            Err(error) => errors::change(&error),
        };
        let refused = response.with_error_code(failure.error.code()).with_broker_epoch(-1);
        Reply::Now(refused.with_field(fields::REJECTION, failure.message.unwrap_or_default().into_owned()))
    }
}

fn tell_of_orphans(image: &Image, broker: i32) {
    for (topic, partitions) in orphans(image, broker) {
        tracing::error!(
            topic,
            partitions,
            broker,
            "partitions have no leader: this broker may have had the best log, and restarted without its data or awaits \
             another replica after a crash. Start the other replicas, and if this broker's old disk is available, stop \
             it and restore the disk; otherwise elect an out-of-sync replica, \
             which can lose records: kafka-leader-election --election-type unclean"
        );
    }
}

/// Topics with the number of their partitions that have no leader because this broker, the last in sync, has come back without its
/// disk or is suspended.
fn orphans(image: &Image, broker: i32) -> impl Iterator<Item = (&str, usize)> {
    let is_orphan = move |partition: &&PartitionImage| {
        let (known, has_nobody) = (partition.last_known_elr(), partition.isr.is_empty() && partition.elr().is_empty());
        let has_lost_it = partition.replicas.contains(&broker) && !known.is_empty() && !known.contains(&broker);
        has_nobody && has_lost_it && !awaits_recovery(partition)
    };
    let of_topic = move |topic: &TopicImage| topic.partitions.iter().filter(is_orphan).count();
    image.topics().map(move |topic| (&*topic.name, of_topic(topic))).filter(|(_, partitions)| *partitions > 0)
}

fn registration_request(request: &BrokerRegistrationRequest) -> RegistrationRequest {
    let endpoint = |listener: &jackdaw_protocol::messages::broker_registration_request::Listener| Endpoint {
        name: listener.name.to_string(),
        host: listener.host.to_string(),
        port: listener.port,
        security_protocol: listener.security_protocol,
    };
    RegistrationRequest {
        broker: request.broker_id.0,
        cluster_id: request.cluster_id.to_string(),
        incarnation: request.incarnation_id,
        rack: request.rack.as_ref().map(ToString::to_string),
        listeners: request.listeners.iter().map(endpoint).collect(),
        dirs: request.log_dirs.clone(),
        previous_epoch: request.previous_broker_epoch,
        // An unreadable field leaves the settings out, and the registration is refused for that.
        extras: request.field(fields::EXTRAS).and_then(|json| json.parse::<Extras>().ok()).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests;
