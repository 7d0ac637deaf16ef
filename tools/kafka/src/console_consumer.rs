//! `kafka-console-consumer`: records to standard output.

mod formatter;

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use jackdaw_client::consumer::start::Start;
use jackdaw_records::consume::session::{self, Ended, Mode};
use jackdaw_records::consume::sink::Sink;
use jackdaw_terminal::output::CliError;
use jackdaw_terminal::stop::Stop;

use crate::client_properties::ClientProperties;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{print_error, talk};
use formatter::Console;

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-console-consumer",
    about: "Print the records of topics to standard output",
    syntax: Syntax::Jopt,
    flags: &[&[
        Flag::value("bootstrap-server", "HOST:PORT,...", "The brokers to connect to"),
        Flag::value("topic", "TOPIC", "The topic to consume"),
        Flag::value("include", "REGEX", "The topics to consume").or(&["whitelist"]),
        Flag::value("group", "GROUP", "Share the partitions with the other members of this group, and commit offsets"),
        Flag::value("partition", "INDEX", "Consume only this partition"),
        Flag::value("offset", "N|earliest|latest", "The start offset in --partition"),
        Flag::switch("from-beginning", "Start at the earliest offset of partitions without a committed offset"),
        Flag::value("max-messages", "COUNT", "Exit after this many records"),
        Flag::value("timeout-ms", "MS", "Exit when no record has arrived for this long"),
        Flag::value("isolation-level", "LEVEL", "read_uncommitted (the default) or read_committed"),
        Flag::value("command-config", "FILE", "Consumer properties").or(&["consumer.config"]),
        Flag::value("command-property", "KEY=VALUE", "A consumer property").or(&["consumer-property"]),
        Flag::value("formatter", "CLASS", "Only Kafka's DefaultMessageFormatter or NoOpMessageFormatter"),
        Flag::value("formatter-config", "FILE", "Properties of the formatter"),
        Flag::value("formatter-property", "KEY=VALUE", "A property of the formatter, such as print.key=true")
            .or(&["property"]),
        Flag::value("key-deserializer", "CLASS", "Kafka's deserializer of strings, or of a numeric type"),
        Flag::value("value-deserializer", "CLASS", "Kafka's deserializer of strings, or of a numeric type"),
        Flag::switch("skip-message-on-error", "Skip records that cannot be deserialized"),
    ]],
    run: |options| talk(run(options)),
};

async fn run(options: &Options) -> Result<(), CliError> {
    options.required("bootstrap-server")?;
    let assignment = assignment(options)?;
    let properties = consumer_properties(options)?;
    let limit = options.parsed::<i64>("max-messages")?.filter(|count| *count != -1).map(|count| count.max(0) as u64);
    let timeout = options.parsed::<i64>("timeout-ms")?.and_then(|ms| u64::try_from(ms).ok());
    let mut console = Console::new(options)?;
    let mut stop = Stop::listen().map_err(CliError::io("signals"))?;
    let connected = tokio::select! {
        connected = properties.consumer(options, timeout.map(Duration::from_millis)) => Some(connected?),
        () = stop.asked() => None,
    };
    let ended = match connected {
        None => Ok(Ended::Stopped),
        Some((client, mut plan)) => {
            if let Some((index, start)) = assignment {
                let topic = options.required("topic")?;
                client.topic(topic).await?.partition(index)?;
                plan.partitions = BTreeSet::from([(topic.to_owned(), index)]);
                (plan.mode, plan.start) = (Mode::Assigned, start);
            }
            session::run(client, plan, Sink::new(&mut console, limit), &mut stop).await
        }
    };
    match (&ended, timeout) {
        // Scripts search for the name of Kafka's exception.
        (Ok(Ended::Idle), Some(ms)) => {
            print_error(&format!("org.apache.kafka.common.errors.TimeoutException: no record arrived for {ms} ms"));
        }
        (Err(CliError::Io { error, .. }), _) if error.kind() == io::ErrorKind::BrokenPipe => {
            print_error("Unable to write to standard out, closing consumer.");
        }
        _ => {}
    }
    print_error(&format!("Processed a total of {} messages", console.count));
    ended.map(drop)
}

/// The partition of `--partition` and its start.
fn assignment(options: &Options) -> Result<Option<(i32, Start)>, CliError> {
    let offset = options.value("offset")?;
    let Some(index) = options.parsed::<i32>("partition")? else {
        return if offset.is_some() {
            Err(usage("The partition is required when offset is specified."))
        } else {
            Ok(None)
        };
    };
    if !options.has("topic") {
        return Err(usage("The topic is required when partition is specified."));
    }
    let start = match (offset, options.has("from-beginning")) {
        (Some(_), true) => return Err(usage("Options from-beginning and offset cannot be specified together.")),
        (None, true) => Start::Beginning,
        (None, false) => Start::End,
        (Some(text), false) if text.eq_ignore_ascii_case("earliest") => Start::Beginning,
        (Some(text), false) if text.eq_ignore_ascii_case("latest") => Start::End,
        (Some(text), false) => {
            Start::Offset(text.parse::<i64>().ok().filter(|offset| *offset >= 0).ok_or_else(|| {
                usage(format!(
                    "The provided offset value '{text}' is incorrect. Valid values are 'earliest', 'latest', or a \
                 non-negative long."
                ))
            })?)
        }
    };
    Ok(Some((index, start)))
}

fn consumer_properties(options: &Options) -> Result<ClientProperties, CliError> {
    let mut properties = ClientProperties::read(options, "console-consumer")?;
    if let (Some(flag), Some(property)) = (options.value("group")?, properties.get("group.id"))
        && flag != property
    {
        return Err(usage(format!("The group ids do not match: --group is '{flag}', and group.id is '{property}'")));
    }
    properties.set_from("group.id", options, "group")?;
    properties.set_from("isolation.level", options, "isolation-level")?;
    if properties.get("group.id").is_some() && options.has("partition") {
        return Err(usage("Options group and partition cannot be specified together."));
    }
    if options.has("from-beginning") {
        if let Some(reset) = properties.get("auto.offset.reset").filter(|reset| *reset != "earliest") {
            return Err(usage(format!(
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', please remove one option"
            )));
        }
        properties.set("auto.offset.reset", "earliest");
    }
    Ok(properties)
}
