//! What the pages tell people to type, typed in the order in which it stands there, each page from a clean folder: it works, and
//! prints what the page says.
//!
//! A page is a session of its own, with process ids, mounts and a network that nobody else sees: addresses, paths and `kill` are meant
//! as they are written. Commands are the indented lines, and those in a fence that names no language; where some begin with `$ `, the
//! others are what those print. Commands between backticks are typed too, but for those that a sentence only names, without arguments.
//! `facts` compares what the pages list with the code, and `elsewhere` looks for commands that other tests type.

mod elsewhere;
mod facts;
mod links;

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use jackdaw_test_support::broker::{self, repository};

use crate::reference::NOTICE;

/// The beginning of what is not typed as it stands, what is typed in its place, if anything, and why. A command ends with a line break.
const NOT_HERE: &[(&str, &str, &str)] = &[
    ("cargo run -- dev", "jackdaw dev", "is that command in a checkout"),
    ("cargo run", "", "builds, which takes a checkout: tests/packages/run types it"),
    ("cargo install", "", "the same"),
    ("packaging/make", "", "the same"),
    ("apt install", "", "the same"),
    ("systemctl ", "", "needs systemd: tests/hosts runs the service"),
    ("journalctl ", "", "the same"),
    ("docker ", "", "needs a container runtime: tests/hosts runs the image and the compose files"),
    ("helm ", "", "needs Kubernetes: tests/hosts and tests/kubernetes install the chart"),
    ("kubectl ", "", "the same"),
    ("jackdaw broker drain 9000", "", "the same"),
    ("jackdaw cluster unregister 9000", "", "the same"),
    ("jackdaw console ", "", "serves until it is stopped: tools/tests/console.rs and tests/scenarios/console run it"),
    ("jackdaw serve --console ", "", "the same"),
    ("jackdaw dev --port 0 --topic orders:3 -- ", "", "needs a test suite: examples/test-suites/run runs each"),
    ("connect-mirror-maker.sh", "", "needs Apache Kafka: tests/scenarios/mirror-maker runs it with this file"),
    ("cargo test", "", "builds the tests: tests/run types it, for all of them"),
    ("cargo bench", "", "measures: tests/benchmarks/run types it, with little to do"),
    ("benches/peers/kafka install", "benches/peers/kafka install", "is no benchmark"),
    ("benches/peers/kafka config DIR NODE", "benches/peers/kafka config data 1 3 19092", "has words to fill in"),
    ("benches/peers/kafka start", "", "starts Apache Kafka: tests/cargo/support/src/kafka.rs types it"),
    ("benches/", "", "measures: tests/benchmarks/run types it, with little to do"),
    ("tests/run", "", "runs this very test, or writes where its logs are"),
    ("AGAINST=", "", "the same"),
    ("CHAOS_SECONDS=", "", "the same"),
    ("JACKDAW_UPDATE_DOCS=", "", "builds the tests; `reference` checks the pages that it writes"),
    ("JACKDAW_FIXTURES=", "", "builds the tests; `upgrade` opens what it has written"),
    (
        "kcat -b 127.0.0.1:9092 -G my-group",
        "kcat -b 127.0.0.1:9092 -G my-group -X auto.offset.reset=earliest -c 3 orders 2>/dev/null | grep -c '' | grep -x 3",
        "prints the id of a member, and takes the partitions in any order",
    ),
    (
        "kafka-tool consumer-groups",
        "kafka-tool consumer-groups --bootstrap-server 127.0.0.1:9092 --describe --group my-group | grep '^my-group  *orders '",
        "prints the offsets that kcat has come to",
    ),
    (
        "sudo jackdaw chaos run --kafka benches/peers/kafka",
        "jackdaw chaos run --kafka benches/peers/kafka --dry-run",
        "breaks Apache Kafka for minutes",
    ),
    (
        "sudo jackdaw chaos run --duration 300 --seed 5 --kafka",
        "jackdaw chaos run --duration 300 --seed 5 --kafka benches/peers/kafka --without power-cut-all --dry-run",
        "the same",
    ),
    ("sudo jackdaw chaos run", "", "takes minutes: tests/run chaos types it"),
    ("jackdaw chaos run --loopback", "", "the same"),
    ("jackdaw chaos run --operator --seed 0", "", "takes minutes: the soak tier runs these seeds"),
    ("kafka-", "", "would start Java each time: tests/scenarios types it"),
    (
        "jackdaw cluster restore --drill --from s3://",
        "jackdaw cluster restore --drill --from file://$PWD/bucket --config drill.properties --data-dir /var/tmp/drill",
        "names a bucket on S3",
    ),
    (
        "jackdaw doctor --profile drill",
        "jackdaw cluster health --wait 1m --profile drill && jackdaw doctor --profile drill && \
         jackdaw topic describe orders --profile drill && ! jackdaw topic list -b 127.0.0.1:19092",
        "is also the place to check that the drill serves its user, and no other",
    ),
    ("jackdaw zookeeper-bridge", "", "needs ZooKeeper: tools/tests/zookeeper_bridge.rs runs it"),
    ("jackdaw user add alice", "echo alice-secret | jackdaw user add alice", "asks for the password"),
    ("jackdaw user import", "", "needs Apache Kafka's metadata log: tests/cargo/kafka/users.rs types it"),
    ("jackdaw chaos check HISTORY", "jackdaw chaos check history.jsonl", "has a word to fill in"),
    ("jackdaw log verify DIR", "jackdaw log verify jackdaw-data", "the same"),
    ("jackdaw txn describe ID", "", "takes a transaction that is open: tests/cargo/kafka/commands.rs has one"),
    ("jackdaw txn abort", "", "takes a transaction that is open: tests/cargo/behavior/txn_abort.rs has one"),
    (
        "jackdaw bench produce --bytes 1073741824",
        "jackdaw bench produce --batch-size 65536 --record-size 1000 --connections 4 --depth 4 --codec lz4 --records 1000",
        "has a word to fill in, and a gigabyte to send",
    ),
    (
        "jackdaw cluster add-voter 4",
        "node 4 broker,controller --override controller.quorum.voters= \
         --override controller.quorum.bootstrap.servers=127.0.0.1:9093; listens 4; \
         jackdaw cluster add-voter 4 127.0.0.1:9393",
        "is for a node that waits for it",
    ),
    (
        "jackdaw cluster unregister 4",
        "end data/4; jackdaw cluster remove-voter 4 --yes; jackdaw cluster unregister 4 --yes",
        "is for a node that has ended, and this one votes",
    ),
    (
        "jackdaw cluster add-voter 2",
        "end data/2 -KILL; rm -r data/2; node 2 broker,controller; listens 2; jackdaw cluster add-voter 2 127.0.0.1:9193",
        "is for a node that has lost its disk",
    ),
];

/// What people have or do before they read on, by the words that it stands behind; no words: at the begin of the page.
const MEANWHILE: &[(&str, &str, &str)] = &[
    ("README.md", "Kill the broker (`kill -9`", "again jackdaw-data"),
    ("docs/reference/data-formats.md", "", "begin jackdaw-data 'jackdaw serve'; settle"),
    ("docs/reference/failover.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/compaction.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/topic-backups.md", "", "begin jackdaw-data 'jackdaw serve'; settle; jackdaw topic create orders"),
    ("docs/durability.md", "", "begin jackdaw-data 'jackdaw serve'; settle; jackdaw topic create orders"),
    (
        "docs/durability.md",
        "## Several disks",
        "mount -t tmpfs tmpfs /var/lib; begin jackdaw-data 'jackdaw serve --data-dir /var/lib/jackdaw/disk1,/var/lib/jackdaw/disk2'; \
         settle; jackdaw topic create orders",
    ),
    // The page's configuration for each of its three addresses, which exist only in the session's network namespace.
    (
        "docs/deploy.md",
        "## Three hosts",
        "settle; end jackdaw-data; for n in 1 2 3; do ip address add 192.0.2.$n/32 dev lo; done; for n in 1 2 3; do \
         sed -n '/^node.id=/,/^```/p' docs/deploy.md | sed \"/^node.id=/s/1/$n/; /^listeners=/s/2.1:/2.$n:/g; \\$d\" >$n.properties; \
         begin data/$n \"jackdaw serve --config $n.properties --data-dir data/$n\"; done",
    ),
    ("docs/consumer-groups.md", "", "begin jackdaw-data 'jackdaw serve --override group.initial.rebalance.delay.ms=0'"),
    (
        "docs/consumer-groups.md",
        "## Reset or delete",
        "jackdaw consume orders --group audit --from-beginning --exit >consumed",
    ),
    ("docs/kafka.md", "", "begin jackdaw-data 'jackdaw serve --override group.initial.rebalance.delay.ms=0'"),
    ("docs/load-testing.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/top.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/kafka-tools.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/share-groups.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/upgrade.md", "", "three_nodes; jackdaw topic create orders"),
    (
        "docs/backup.md",
        "",
        "three_nodes; jackdaw topic create orders; seq 1000 | jackdaw produce orders; end_three_nodes",
    ),
    // Records that the restore must discard.
    ("docs/backup.md", "3. Start the nodes.", "three_nodes; seq 5 | jackdaw produce orders; end_three_nodes"),
    ("docs/backup.md", "3. Start the nodes on the restored", "three_nodes"),
    ("docs/troubleshooting.md", "", "three_nodes; jackdaw topic create orders; seq 1000 | jackdaw produce orders"),
    ("docs/troubleshooting.md", "## Repair a corrupt partition", "end data/2; corrupt data/2"),
    ("docs/troubleshooting.md", "3. Start the broker. It copies", "node 2 broker,controller"),
    (
        "docs/troubleshooting.md",
        "### From a copy of the segment",
        "end_three_nodes; begin jackdaw-data 'jackdaw serve'; settle; jackdaw topic create orders; \
         seq 1000 | jackdaw produce orders; end jackdaw-data; cp -r jackdaw-data backup; corrupt jackdaw-data",
    ),
    ("docs/troubleshooting.md", "3. Start the broker again", "begin jackdaw-data 'jackdaw serve'"),
    (
        "docs/troubleshooting.md",
        "## Bring discarded records back",
        "entry=jackdaw-data/orders-0.5f0c9a7e-discarded; mkdir $entry; cp backup/orders-0/*.log $entry; \
         printf '%s\\n' version=1 topic=orders partition=0 topic.id=AAAAAAAAAAAAAAAAAAAAAA reason=diverged severity=incident \
         time.ms=0 first.offset=0 end.offset=1000 kept.from=0 high.watermark=1000 >$entry/discarded.properties",
    ),
    ("docs/transactions.md", "", "begin jackdaw-data 'jackdaw serve'; settle; jackdaw topic create orders"),
    ("docs/reference/feature-benchmarks.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/reference/alerts.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/reference/placement.md", "", "begin jackdaw-data 'jackdaw serve'; settle"),
    ("docs/reference/symptoms.md", "", "begin jackdaw-data 'jackdaw serve'; settle; jackdaw topic create orders"),
    ("docs/reference/compatibility-notes.md", "", "three_nodes; jackdaw topic create orders"),
    (
        "docs/schemas.md",
        "",
        "begin jackdaw-data 'jackdaw serve --override schema.registry.listener=127.0.0.1:8081'; settle; \
         jackdaw topic create orders",
    ),
    ("docs/balancer.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/profiles.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/topics.md", "", "begin jackdaw-data 'jackdaw serve'"),
    ("docs/topics.md", "# topics.yaml", "sed -n '/^# topics.yaml/,/^```/p' docs/topics.md | sed '$d' >topics.yaml"),
    (
        "docs/commands.md",
        "",
        "begin jackdaw-data 'jackdaw serve --override node.id=2'; settle; \
         for topic in orders copies; do jackdaw topic create $topic --partitions 4; done; \
         for topic in orders-eu test-1; do jackdaw topic create $topic; done; seq 2000 | jackdaw produce orders",
    ),
    ("docs/settings.md", "", "echo num.partitions=3 >server.properties"),
    ("docs/settings.md", "| the command line |", "settle; end jackdaw-data; mount -t tmpfs tmpfs /var/lib"),
    (
        "docs/chaos.md",
        "",
        r#"echo '{"time":1,"process":0,"type":"invoke","f":"poll","ops":[["poll"]]}' >history.jsonl"#,
    ),
    (
        "docs/tiered-storage.md",
        "Two seconds later",
        "until jackdaw topic describe events | grep -q '^tiered *0 B local'; do sleep 0.1; done; \
         until jackdaw log verify --remote file://$PWD/bucket >verified; do sleep 0.1; done",
    ),
    // A cluster with a topic and an ACL in its bucket, and the page's configuration for that bucket.
    (
        "docs/restore.md",
        "## Rehearse a restore",
        "authorizer=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer; mkdir bucket; \
         begin production \"jackdaw serve --data-dir production --override remote.log.storage.url=file://$PWD/bucket \
         --override remote.log.checkpoint.interval.ms=100 --override $authorizer --override super.users=User:ANONYMOUS\"; \
         settle; jackdaw topic create orders; jackdaw acl add --allow-principal User:shop --operation read --topic orders; \
         { sed -n '/^listeners=/,/^```/p' docs/restore.md | sed \"\\$d; s|s3://.*|file://$PWD/bucket|\"; echo $authorizer; } \
         >drill.properties; until jackdaw cluster restore --from file://$PWD/bucket --override $authorizer --data-dir dry \
         --dry-run --json 2>&1 | grep -q '\"acls\": 1'; do sleep 0.1; done; mount -t tmpfs tmpfs /var/tmp",
    ),
    ("docs/mirroring.md", "", "two_clusters; shop 19092; jackdaw topic create customers -b 127.0.0.1:19092"),
    ("docs/mirroring.md", "## Check a mirror", "copied 9092"),
    ("docs/disaster-recovery.md", "", "two_clusters; shop 9092"),
    // The primary acknowledges records that never reach the standby, and crashes.
    (
        "docs/disaster-recovery.md",
        "## Fail over",
        "copied 19092; jackdaw mirror pause primary -b 127.0.0.1:19092; seq 30 | jackdaw produce orders; \
         end data/9092 -KILL",
    ),
    ("docs/disaster-recovery.md", "## Fail back", "begin data/9092 \"${commands[data/9092]}\""),
    // Jackdaw stands in for Kafka.
    (
        "docs/migrate.md",
        "",
        "two_clusters; shop 19092; jackdaw acl add -b 127.0.0.1:19092 --allow-principal User:shop --producer --topic orders",
    ),
    ("docs/migrate.md", "3. When the lag is small", "copied 9092"),
    ("docs/migrate.md", "5. Revoke the applications", "until jackdaw mirror check old >checked; do sleep 0.5; done"),
    // A topic, in a log directory without the metadata of KRaft.
    (
        "docs/migrate.md",
        "## Import log directories",
        "end data/9092; end data/19092; mount -t tmpfs tmpfs /var/lib; begin old 'jackdaw serve --data-dir /var/lib/kafka'; settle; \
         jackdaw topic create orders; seq 9 | jackdaw produce orders; end old; rm -r /var/lib/kafka/quorum; \
         touch server.properties",
    ),
    (
        "docs/security.md",
        "## Authorization with ACLs",
        "begin jackdaw-data 'jackdaw serve --override super.users=User:ANONYMOUS \
         --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'",
    ),
    ("docs/cluster.md", "Restart the node, and it rejoins", "again data/2; settle; full_isr"),
    ("docs/cluster.md", "| add a broker |", "node 4 broker"),
    (
        "docs/cluster.md",
        "## Behavior during failures",
        "node 2 broker --override controller.quorum.voters=1@127.0.0.1:9093,3@127.0.0.1:9293; settle; full_isr",
    ),
    ("docs/cluster.md", "## Recover from a lost majority", "end_three_nodes"),
    ("docs/cluster.md", "4. Start that node", "node 1 broker,controller"),
    ("docs/cluster.md", "6. Start each other controller", "node 3 broker,controller"),
    ("docs/cluster.md", "7. Start the brokers", "begin data/2 \"${commands[data/2]}\""),
];

/// These ask whether they may begin.
const ASKING: &[&str] = &[
    "jackdaw log import",
    "jackdaw log export",
    "jackdaw group reset",
    "jackdaw group delete",
    "jackdaw group import",
    "jackdaw topic trim",
    "jackdaw topic reassign",
    "jackdaw topic delete",
    "jackdaw acl remove",
    "jackdaw broker drain",
    "jackdaw feature disable",
    "jackdaw feature downgrade",
    "jackdaw log-dir move",
    "jackdaw token expire",
    "jackdaw mirror create",
    "jackdaw mirror alter",
    "jackdaw mirror copy-",
    "jackdaw mirror promote",
    "jackdaw mirror failover",
    "jackdaw mirror rewind",
    "jackdaw mirror delete",
    "jackdaw cluster rebalance",
    "jackdaw cluster recover",
    "jackdaw cluster remove-voter",
    "jackdaw topic elect --unclean",
];

/// How a command between backticks begins.
const PROGRAMS: &[&str] = &[
    "jackdaw ",
    "KAFKA_NUM_PARTITIONS=",
    "CHAOS_SECONDS=",
    "cargo ",
    "packaging/make ",
    "tests/run ",
    "benches/",
    "kafka-",
    "apt ",
];

/// These pages have their own test, which runs concurrently with that of the others.
const MIRROR_PAGES: [&str; 3] = ["docs/mirroring.md", "docs/migrate.md", "docs/disaster-recovery.md"];

/// No page takes so long. One that waits for what never comes is ended, and the test names the command.
const SECONDS: &str = "300";

/// Brokers, each in a terminal of its own, by their data directories. Nothing is typed before all are ready.
const SESSION: &str = r#"
[[ $$ == 1 ]] || { echo "this is to be the first process of a session of its own"; exit 1; }
exec 2>&1
export JDK_JAVA_OPTIONS=-XX:TieredStopAtLevel=1 # Java lives for seconds
shopt -s expand_aliases
ip link set lo up
declare -A pids commands
begin() { # DATA_DIR COMMAND
  local said=said-${1//\//_}
  [[ -z ${pids[$1]:-} ]] || { settle; end "$1"; }
  commands[$1]=$2
  : >"$said"
  eval "exec env $2" >>"$said" 2>&1 &
  pids[$1]=$!
  disown # the shell would say how it ended
}
end() { # DATA_DIR [SIGNAL]
  kill "${2:--TERM}" "${pids[$1]}"
  while kill -0 "${pids[$1]}" 2>/dev/null; do sleep 0.02; done
  unset "pids[$1]"
}
again() { end "$1" -KILL; begin "$1" "${commands[$1]}"; }
node() { # ID ROLES [OPTION...]: one of the cluster in docs/cluster.md
  local port=$((8992 + 100 * $1)) listeners
  listeners=PLAINTEXT://127.0.0.1:$port
  [[ $2 == broker ]] || listeners+=,CONTROLLER://127.0.0.1:$((port + 1))
  begin "data/$1" "jackdaw serve --config examples/three-nodes.properties --override node.id=$1 --data-dir data/$1 \
    --override listeners=$listeners --override process.roles=$2 ${*:3}"
}
three_nodes() { for n in 1 2 3; do node $n broker,controller; done; settle; full_isr; }
end_three_nodes() { # together, because the last nodes would wait for a controller
  settle; kill "${pids[data/1]}" "${pids[data/2]}" "${pids[data/3]}"
  for n in 1 2 3; do end data/$n -0 2>/dev/null; done
}
full_isr() { until [[ $(jackdaw cluster status --json | grep -cE '"(without_leader|under_replicated)": 0') == 2 ]]; do sleep 0.1; done; }
two_clusters() { # single brokers with an authorizer, on the ports 9092 and 19092
  for port in 9092 19092; do
    begin data/$port "jackdaw serve --data-dir data/$port --listen 127.0.0.1:$port --override super.users=User:ANONYMOUS \
      --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
      --override group.initial.rebalance.delay.ms=0 --override offsets.topic.num.partitions=3"
  done
  settle
}
shop() { # PORT: 1,000 records in orders, of which the group billing has consumed 600; an ACL and a quota
  local -x JACKDAW_BOOTSTRAP_SERVER=127.0.0.1:$1
  jackdaw topic create orders --partitions 3
  seq 600 | jackdaw produce orders
  jackdaw consume orders --group billing --from-beginning --exit >consumed
  seq 601 1000 | jackdaw produce orders
  jackdaw acl add --allow-principal User:billing --operation read --topic orders
  jackdaw quota set --user billing consumer_byte_rate=10MiB
}
copied() { # PORT: waits until its mirror has the records and the offsets of `shop`
  local -x JACKDAW_BOOTSTRAP_SERVER=127.0.0.1:$1
  until [[ $(jackdaw mirror list | awk 'NR == 2 { print $4 }') == 0 ]]; do sleep 0.05; done
  until jackdaw group describe billing --json 2>&1 | grep -o '"current_offset": [0-9]*' | awk '{ sum += $2 } END { exit sum != 600 }'; do
    sleep 0.05
  done
}
corrupt() { printf XXXX | dd of="$1/orders-0/00000000000000000000.log" bs=1 seek=30 conv=notrunc status=none; } # DATA_DIR
listens() { until grep -q 'controller listener started' "said-data_$1"; do sleep 0.02; done; } # ID
settle() {
  local dir tries
  for dir in "${!pids[@]}"; do
    for ((tries = 0; tries < 600; tries++)); do
      grep -q ^ready "said-${dir//\//_}" && continue 2
      sleep 0.05
    done
    echo "no broker on $dir:"; cat "said-${dir//\//_}"; exit 1
  done
}
"#;

/// One thing to type, and what the page says that it prints.
#[derive(Debug, PartialEq, Eq)]
struct Typed {
    line: usize,
    command: String,
    prints: Option<Vec<String>>,
}

/// The blocks of commands of a page, without their indentation, each with the line, from 1, on which it begins.
fn blocks(page: &str) -> Vec<(usize, Vec<&str>)> {
    let lines: Vec<&str> = page.lines().collect();
    let mut found = Vec::new();
    let mut at = 0;
    while at < lines.len() {
        if let Some((indent, language)) = lines[at].split_once("```")
            && indent.trim().is_empty()
        {
            let inside = lines[at + 1..].iter().copied().take_while(|line| line.trim() != "```");
            let block: Vec<&str> = inside.map(|line| line.strip_prefix(indent).unwrap_or(line)).collect();
            let end = at + block.len() + 2;
            if language.is_empty() {
                found.push((at + 2, block));
            }
            at = end;
            continue;
        }
        let begins = at == 0 || lines[at - 1].is_empty();
        let block: Vec<&str> = lines[at..].iter().map_while(|line| line.strip_prefix("    ")).collect();
        let count = block.len();
        if begins && count > 0 {
            found.push((at + 1, block));
            at += count;
        } else {
            at += 1;
        }
    }
    found
}

/// What stands between backticks, each with the line, from 1, on which it begins.
fn code(page: &str) -> Vec<(usize, &str)> {
    let mut line = 1;
    let mut found = Vec::new();
    for (number, text) in page.split('`').enumerate() {
        if number % 2 == 1 {
            found.push((line, text));
        }
        line += text.matches('\n').count();
    }
    found
}

/// Whether a sentence only names this command: it has no arguments, and stands in no table.
fn is_named(page: &str, line: usize, command: &str) -> bool {
    let is_word = |word: &str| !word.starts_with('-') && word.chars().all(|c| c.is_ascii_lowercase() || c == '-');
    let is_in_table = page.lines().nth(line - 1).is_some_and(|line| line.starts_with('|'));
    !is_in_table && command.split_whitespace().skip(1).all(is_word)
}

/// The commands of a page, each with the line, from 1, on which it begins.
fn typed(page: &str) -> Vec<Typed> {
    let mut found: Vec<Typed> = Vec::new();
    for (first, block) in blocks(page) {
        let has_prompts = block.iter().any(|line| line.starts_with("$ "));
        let mut goes_on = false;
        for (number, line) in (first..).zip(block) {
            let text = line.strip_prefix("$ ").unwrap_or(line);
            match found.last_mut() {
                Some(last) if goes_on => {
                    last.command.truncate(last.command.len() - 1);
                    last.command.push_str(text.trim_start());
                }
                Some(Typed { prints: Some(prints), .. }) if has_prompts && !line.starts_with("$ ") => {
                    prints.push(text.to_owned());
                    continue;
                }
                _ => {
                    let prints = has_prompts.then(Vec::new);
                    found.push(Typed { line: number, command: text.to_owned(), prints });
                }
            }
            goes_on = text.ends_with('\\');
        }
    }
    for (line, code) in code(page) {
        if PROGRAMS.iter().any(|program| code.starts_with(program)) && !is_named(page, line, code) {
            found.push(Typed { line, command: code.replace('\n', " "), prints: None });
        }
    }
    found.sort_by_key(|typed| typed.line);
    found
}

/// What is typed in the place of a command, if it is not typed as it stands.
fn instead(command: &str) -> Option<&'static str> {
    let command = format!("{command}\n");
    NOT_HERE.iter().find(|(begin, ..)| command.starts_with(begin)).map(|(_, instead, _)| *instead)
}

/// The data directory of the broker that a command starts, if it starts one.
fn serves(command: &str) -> Option<&str> {
    // It takes the default port, so the next broker with the default directory replaces it.
    if command.trim_start_matches("target/debug/").starts_with("jackdaw dev") && !command.contains(" -- ") {
        return Some("jackdaw-data");
    }
    let (before, arguments) = command.split_once("jackdaw serve")?;
    if !before.is_empty() && before != "target/debug/" && !before.starts_with("KAFKA_") {
        return None;
    }
    let given = arguments.split("--data-dir ").nth(1).and_then(|rest| rest.split(' ').next());
    Some(given.unwrap_or("jackdaw-data"))
}

/// What the session does for a command, between marks by which its output is found.
fn step(number: usize, command: &str) -> String {
    if let Some(dir) = serves(command) {
        return format!("begin {dir} '{}'\n", command.replace('\'', r"'\''"));
    }
    let answer = if ASKING.iter().any(|asking| command.starts_with(asking)) { " --yes" } else { "" };
    let (command, comment) = command.split_once("  #").unwrap_or((command, ""));
    // An alias holds from the next line on.
    format!("settle\necho '@@ {number}'\n{command}{answer} #{comment}\necho \"@@ ended $?\"\n")
}

fn script(name: &str, page: &str, all: &[Typed]) -> String {
    let mut script = SESSION.to_owned();
    let mut meanwhile: Vec<(usize, &str)> = Vec::new();
    for (_, words, does) in MEANWHILE.iter().filter(|(of, ..)| *of == name) {
        let line = page.lines().position(|line| line.contains(words));
        meanwhile.push((line.unwrap_or_else(|| panic!("{name} has no {words:?}")), does));
    }
    for (number, typed) in all.iter().enumerate() {
        while let Some(at) = meanwhile.iter().position(|(line, _)| *line < typed.line) {
            writeln!(script, "{}", meanwhile.remove(at).1).unwrap();
        }
        match instead(&typed.command) {
            Some("") => {}
            other => script.push_str(&step(number, other.unwrap_or(&typed.command))),
        }
    }
    script + "settle\n"
}

/// Whether a line is as the page has it: as many blanks, or fewer or more, and anything for `...`.
fn is_like(said: &str, printed: &str) -> bool {
    let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    let (said, printed) = (words(said), words(printed));
    match printed.iter().position(|word| word == "...") {
        Some(end) => said.len() >= end && said[..end] == printed[..end],
        None => said == printed,
    }
}

fn run(name: &str) -> Vec<String> {
    let page = std::fs::read_to_string(repository().join(name)).unwrap();
    let all = typed(&page);
    if all.is_empty() {
        return Vec::new();
    }
    let scratch = tempfile::tempdir().unwrap();
    let built = scratch.path().join("target/debug");
    std::fs::create_dir_all(&built).unwrap();
    std::os::unix::fs::symlink(broker::binary(), built.join("jackdaw")).unwrap();
    for folder in ["examples", "benches", "docs"] {
        std::os::unix::fs::symlink(repository().join(folder).canonicalize().unwrap(), scratch.path().join(folder))
            .unwrap();
    }
    std::fs::write(scratch.path().join("session"), script(name, &page, &all)).unwrap();
    let path = format!("{}:{}", built.display(), std::env::var("PATH").unwrap());
    let mut session = Command::new("timeout");
    session.args(["--signal=KILL", SECONDS, "unshare"]);
    session.args(["--mount", "--net", "--pid", "--fork", "--kill-child=KILL", "--mount-proc"]);
    if !rustix::process::geteuid().is_root() {
        session.arg("--map-root-user");
    }
    session.args(["--", "bash", "session"]);
    session.env("XDG_CONFIG_HOME", scratch.path()).env_remove("JACKDAW_PROFILE");
    session.env("PATH", path).current_dir(scratch.path());
    let output = session.output().expect("timeout of coreutils can be run");
    // The session has one stream; on the other, `unshare` says why there is none.
    let said = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let wrong = |(number, typed): (usize, &Typed)| judge(name, number, typed, &said);
    let mut wrong: Vec<String> = all.iter().enumerate().filter_map(wrong).collect();
    if wrong.is_empty() && !output.status.success() {
        wrong.push(format!("{name}: a broker did not start:\n{said}"));
    }
    wrong
}

fn judge(name: &str, number: usize, typed: &Typed, said: &str) -> Option<String> {
    let other = instead(&typed.command);
    if serves(other.unwrap_or(&typed.command)).is_some() || other == Some("") {
        return None;
    }
    let complain = |what: &str| Some(format!("{name}:{}: {}\n{what}", typed.line, typed.command));
    let Some((_, rest)) = said.split_once(&format!("@@ {number}\n")) else {
        return complain(&format!("was never typed:\n{said}"));
    };
    let (printed, status) = rest.split_once("@@ ended ").unwrap_or((rest, "nothing: it did not end"));
    if !status.starts_with("0\n") {
        return complain(&format!("{printed}ended with {}", status.lines().next().unwrap_or_default()));
    }
    let expected = typed.prints.as_ref().filter(|_| other.is_none())?;
    let lines: Vec<&str> = printed.lines().collect();
    let is_same = lines.len() == expected.len() && lines.iter().zip(expected).all(|(said, own)| is_like(said, own));
    if is_same { None } else { complain(&format!("prints\n{printed}instead of\n{}", expected.join("\n"))) }
}

/// The pages whose commands are run. Generated pages are left out: they show usage lines instead of commands.
fn pages() -> Vec<String> {
    let mut pages: Vec<String> = Vec::new();
    for directory in ["docs", "docs/reference"] {
        let files = std::fs::read_dir(repository().join(directory)).unwrap();
        pages.extend(files.map(|file| format!("{directory}/{}", file.unwrap().file_name().to_str().unwrap())));
    }
    pages.retain(|page| Path::new(page).extension().is_some_and(|end| end == "md"));
    pages.retain(|page| !std::fs::read_to_string(repository().join(page)).unwrap().starts_with(NOTICE));
    pages.extend(["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "benches/README.md"].map(str::to_owned));
    pages
}

#[test]
fn what_the_pages_tell_people_to_type_works_in_that_order_and_prints_what_they_say() {
    // No session reaches a network from which it could fetch Kafka's tools.
    let fetched =
        Command::new(repository().join("benches/peers/kafka")).arg("install").output().expect("it can be run");
    assert!(fetched.status.success(), "{fetched:?}");
    assert_steps_work(pages().iter().map(String::as_str).filter(|page| !MIRROR_PAGES.contains(page)));
}

#[test]
fn the_steps_of_mirroring_migration_and_disaster_recovery_work() {
    assert_steps_work(MIRROR_PAGES.into_iter());
}

/// `JACKDAW_PAGES=docs/backup.md,README.md` runs only those pages.
fn assert_steps_work<'a>(names: impl Iterator<Item = &'a str>) {
    let all = pages();
    let selected = std::env::var("JACKDAW_PAGES").unwrap_or_else(|_| all.join(","));
    let selected: Vec<&str> = selected.split(',').collect();
    for name in &selected {
        assert!(all.iter().any(|page| page == name), "JACKDAW_PAGES names {name:?}, which is not one of {all:?}");
    }
    let wrong: Vec<String> = names.filter(|name| selected.contains(name)).flat_map(run).collect();
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n\n"));
}

#[test]
fn what_is_not_typed_here_stands_on_some_page() {
    let all: Vec<Typed> =
        pages().iter().flat_map(|page| typed(&std::fs::read_to_string(repository().join(page)).unwrap())).collect();
    for (begin, ..) in NOT_HERE {
        let is_on_page = all.iter().any(|typed| format!("{}\n", typed.command).starts_with(begin));
        assert!(is_on_page, "no page has {begin:?}");
    }
}

#[test]
fn commands_that_sentences_name_exist() {
    for page in pages() {
        let text = std::fs::read_to_string(repository().join(&page)).unwrap();
        let is_ours = |(line, code): &(usize, &str)| code.starts_with("jackdaw ") && is_named(&text, *line, code);
        for (line, name) in code(&text).into_iter().filter(is_ours) {
            let help =
                Command::new(broker::binary()).arg("help").args(name.split_whitespace().skip(1)).output().unwrap();
            assert!(
                help.status.success(),
                "{page}:{line}: {name:?} is no command; with arguments it goes into a table or block"
            );
        }
    }
}

#[test]
fn a_fence_holds_commands_unless_it_names_a_language() {
    let typed = typed("```properties\na=b\n```\n\n- Text:\n\n  ```\n  a\n  b \\\n    c\n  ```\n\n  d\n");
    let told: Vec<_> = typed.iter().map(|typed| (typed.line, typed.command.as_str())).collect();
    assert_eq!(told, [(8, "a"), (9, "b c")]);
}

#[test]
fn commands_in_tables_and_with_arguments_are_typed_and_others_are_only_named() {
    let typed = typed("`jackdaw a` and `jackdaw a --b\nc`\n\n    d\n\n| `jackdaw a`, `e` | `jackdaw f 1` |\n");
    let told: Vec<_> = typed.iter().map(|typed| (typed.line, typed.command.as_str())).collect();
    assert_eq!(told, [(1, "jackdaw a --b c"), (4, "d"), (6, "jackdaw a"), (6, "jackdaw f 1")]);
}

#[test]
fn a_page_is_read_as_people_read_it() {
    let page = "Text:\n\n    a b \\\n        c\n    d  # why\n\nNo command:\n    x\n\n    $ e\n    said\n    $ f\n";
    let typed = typed(page);
    let told: Vec<_> = typed.iter().map(|typed| (typed.line, typed.command.as_str(), typed.prints.clone())).collect();
    let said = |lines: &[&str]| Some(lines.iter().map(|line| (*line).to_owned()).collect::<Vec<_>>());
    assert_eq!(told, [(3, "a b c", None), (5, "d  # why", None), (10, "e", said(&["said"])), (12, "f", said(&[]))]);
    assert!(
        is_like("a   b c", "a b ...") && is_like("a b", "a  b") && !is_like("a", "a b ...") && !is_like("a c", "a b")
    );
}
