//! `--throttle`: overrides the recovery rate of all brokers while partitions are reassigned.

use indicatif::HumanBytes;
use jackdaw_admin::{balancer, members};
use jackdaw_balancer::THROTTLE;
use jackdaw_client::configs::RESOURCE_BROKER;
use jackdaw_client::{Client, human};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;

const LOWEST: u64 = 1024;

pub(super) fn parse(text: &str) -> Result<u64, String> {
    let rate = human::bytes(text.strip_suffix("/s").unwrap_or(text))?;
    if rate < LOWEST {
        return Err(format!("{rate} bytes per second is below 1KiB; add a unit, as in 50MiB"));
    }
    Ok(rate.min(i64::MAX.unsigned_abs()))
}

pub(super) async fn set(client: &Client, rate: u64, report: &Report) -> Result<(), CliError> {
    // Apache Kafka would store the setting, and ignore it.
    if balancer::status(client).await?.is_none() {
        let cause = "the cluster runs Apache Kafka or an earlier release, which lack --throttle";
        return Err(CliError::Failed(format!("nothing was moved: {cause}; use kafka-reassign-partitions.sh")));
    }
    client.alter_configs((RESOURCE_BROKER, ""), &[(THROTTLE.to_owned(), rate.to_string())], &[], false).await?;
    report.say(format!(
        "limited the recovery traffic of each broker to {}/s until all reassignments end",
        HumanBytes(rate)
    ))
}

/// Deletes the override, unless other reassignments are in progress. The active controller deletes it after those.
pub(super) async fn remove(client: &Client) {
    if members::reassignments(client).await.is_ok_and(|it| it.topics.is_empty())
        && let Err(error) = client.alter_configs((RESOURCE_BROKER, ""), &[], &[THROTTLE.to_owned()], false).await
    {
        output::complain(&format!("the throttle stays until the active controller deletes it: {error}"));
    }
}
