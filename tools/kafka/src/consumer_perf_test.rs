//! `kafka-consumer-perf-test`: consumes records in a group, and prints the throughput.

mod date_format;

use std::time::Duration;

use jackdaw_client::human::now_ms;
use jackdaw_records::consume::Message;
use jackdaw_records::consume::session::{self, Ended};
use jackdaw_records::consume::sink::{Destination, Sink};
use jackdaw_terminal::output::CliError;
use jackdaw_terminal::stop::Stop;

use crate::client_properties::ClientProperties;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{print, talk};
use date_format::DateFormat;

const MEBIBYTE: f64 = 1024.0 * 1024.0;
/// The headings after the first two.
const HEADINGS: &str = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, \
                        fetch.MB.sec, fetch.nMsg.sec";
/// While records keep arriving, the clock is read once for this many.
const RECORDS_PER_CHECK: u64 = 500;

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-consumer-perf-test",
    about: "Measure the throughput of a consumer",
    syntax: Syntax::Jopt,
    flags: &[&[
        Flag::value("bootstrap-server", "HOST:PORT,...", "The brokers to connect to").or(&["broker-list"]),
        Flag::value("topic", "TOPIC", "The topic to consume"),
        Flag::value("include", "REGEX", "The topics to consume"),
        Flag::value("num-records", "COUNT", "The number of records").or(&["messages"]),
        Flag::value("group", "GROUP", "The consumer group; a new one by default"),
        Flag::switch("from-latest", "Start at the end of partitions without a committed offset"),
        Flag::value("fetch-size", "BYTES", "Sets max.partition.fetch.bytes"),
        Flag::optional("timeout", "MS", "Exit when no record has arrived for this long; 10000 by default"),
        Flag::value("command-config", "FILE", "Consumer properties").or(&["consumer.config"]),
        Flag::value("command-property", "KEY=VALUE", "A consumer property"),
        Flag::switch("show-detailed-stats", "Print a line for each reporting interval instead of a summary"),
        Flag::value("reporting-interval", "MS", "The time between detailed lines; 5000 by default"),
        Flag::value("date-format", "PATTERN", "The format of times; yyyy-MM-dd HH:mm:ss:SSS by default"),
        Flag::switch("hide-header", "Do not print the headings"),
        Flag::value("socket-buffer-size", "BYTES", "No effect"),
        Flag::value("threads", "COUNT", "No effect, as in Kafka 3").or(&["num-fetch-threads"]),
    ]],
    run: |options| talk(run(options)),
};

async fn run(options: &Options) -> Result<(), CliError> {
    for flag in ["bootstrap-server", "num-records"] {
        options.required(flag)?;
    }
    let limit = options.parsed::<u64>("num-records")?;
    let timeout = options.parsed::<u64>("timeout")?.unwrap_or(10_000);
    let interval = options.parsed::<i64>("reporting-interval")?.unwrap_or(5000);
    if interval <= 0 {
        return Err(usage("Reporting interval must be greater than 0."));
    }
    let dates = DateFormat::parse(options.value("date-format")?.unwrap_or("yyyy-MM-dd HH:mm:ss:SSS"))?;
    let mut properties = ClientProperties::read(options, "perf-consumer-client")?;
    let random_group = format!("perf-consumer-{}", rand::random_range(0..100_000));
    properties.set("group.id", options.value("group")?.unwrap_or(&random_group));
    properties.set("auto.offset.reset", if options.has("from-latest") { "latest" } else { "earliest" });
    properties.set_from("max.partition.fetch.bytes", options, "fetch-size")?;
    let (client, plan) = properties.consumer(options, Some(Duration::from_millis(timeout))).await?;

    let is_detailed = options.has("show-detailed-stats");
    if !options.has("hide-header") {
        print(&format!("{}, {HEADINGS}", if is_detailed { "time, threadId" } else { "start.time, end.time" }))?;
    }
    let mut stop = Stop::listen().map_err(CliError::io("signals"))?;
    let start = Totals { time: now_ms(), ..Totals::default() };
    let mut meter = Meter { dates, interval: is_detailed.then_some(interval), reported: start, totals: start };
    if session::run(client, plan, Sink::new(&mut meter, limit), &mut stop).await? == Ended::Idle {
        print(&format!(
            "WARNING: Exiting before consuming the expected number of records: timeout ({timeout} ms) exceeded. You can use \
             the --timeout option to increase the timeout."
        ))?;
    }
    if is_detailed {
        return Ok(());
    }
    let Meter { dates, totals, .. } = meter;
    print(&format!("{}, {}, {}", dates.format(start.time)?, dates.format(totals.time)?, totals.columns(&start)))
}

/// What has been consumed at one time.
#[derive(Debug, Clone, Copy, Default)]
struct Totals {
    /// Milliseconds since 1970.
    time: i64,
    records: u64,
    /// Of keys and values.
    bytes: u64,
    rebalance_ms: i64,
}

impl Totals {
    /// The columns of [`HEADINGS`]: these totals, and the rates and times since `before`.
    fn columns(&self, before: &Totals) -> String {
        let (elapsed, rebalance) = (self.time - before.time, self.rebalance_ms - before.rebalance_ms);
        let fetch = (elapsed - rebalance).max(0);
        let (mebibytes, records) =
            ((self.bytes - before.bytes) as f64 / MEBIBYTE, (self.records - before.records) as f64);
        let rate = |amount: f64, ms: i64| amount * 1000.0 / ms.max(1) as f64;
        format!(
            "{:.4}, {:.4}, {}, {:.4}, {rebalance}, {fetch}, {:.4}, {:.4}",
            self.bytes as f64 / MEBIBYTE,
            rate(mebibytes, elapsed),
            self.records,
            rate(records, elapsed),
            rate(mebibytes, fetch),
            rate(records, fetch)
        )
    }
}

/// Counts records, and prints the detailed lines.
struct Meter {
    dates: DateFormat,
    /// The milliseconds between detailed lines, if they are printed.
    interval: Option<i64>,
    reported: Totals,
    totals: Totals,
}

impl Destination for Meter {
    fn write(&mut self, message: &Message<'_>) -> Result<(), CliError> {
        self.totals.records += 1;
        self.totals.bytes += (message.key.unwrap_or_default().len() + message.value.unwrap_or_default().len()) as u64;
        if self.totals.records.is_multiple_of(RECORDS_PER_CHECK) { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), CliError> {
        self.totals.time = now_ms();
        let is_due = self.interval.is_some_and(|interval| self.totals.time - self.reported.time >= interval);
        if is_due && self.totals.records > self.reported.records {
            print(&format!("{}, 0, {}", self.dates.format(self.totals.time)?, self.totals.columns(&self.reported)))?;
            self.reported = self.totals;
        }
        Ok(())
    }

    fn rebalanced(&mut self, duration: Duration) {
        self.totals.rebalance_ms += duration.as_millis() as i64;
    }
}
