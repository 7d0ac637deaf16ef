# shellcheck shell=bash
# Sourced by ../run. Assigns every check to one tier, and schedules each tier in lanes that run concurrently.
#
# A new test program is in the basic tier, and a new client or suite in the extended tier, until a list here names it.

: "${logs:?}" "${build_limit:?}" "${release_subsets[*]:?}"

basic_clients=(confluent-kafka java-4.3.1 kafkajs)
basic_broker_programs=(crash behavior wire bad_input commands)
extended_cluster_programs=(cluster secure disks pipes zookeeper)
extended_java_programs=(dump_log pages)
extended_scenarios=(kafka-tools emulated-tools secured kerberos mirror-maker migration client-telemetry console tiered-history
  streams-restore schema-registry avro-verdicts)
extended_load_scenarios=(rolling-restart exactly-once) # their clients need both cores
extended_examples=(page-views python)
# The clients that Kafka 4 does not serve. The extended tier has those that are quick to install and cover both old message formats.
extended_old_clients=(java-0.8.2.2 java-0.10.2.2 kafka-python-1.3.1)
soak_old_clients=(java-0.9.0.1 pykafka-2.8.0 sarama-1.29.1)
# shellcheck disable=SC2034 # for ../run and install.sh
old_clients=("${extended_old_clients[@]}" "${soak_old_clients[@]}")
soak_clients=("${soak_old_clients[@]}" java-4.4.0)
soak_scenarios=(cross-read first-mirror-maker migration-from-2.8 producer-per-message group-failover group-tools rolling-upgrade
  streams-restore-under-load)
soak_suites=(librdkafka rskafka rust-rdkafka) # each takes minutes to compile
soak_examples=(storm storm-zookeeper java go debezium iceberg)
soak_stages=(faults operator clients kubernetes profiles kafka) # one at a time, because clients and Kafka's tests have short timeouts

lanes() { # FUNCTION...
  local lane pids=()
  for lane; do "$lane" & pids+=($!); done
  wait "${pids[@]}"
}
except() { grep -vxFf <(printf '%s\n' "$@"); } # NAME...: the other lines of its input

basic_tier() {
  lanes basic_preparation build_tests
  [[ ! -e $logs/build-tests.status ]] || succeeded build-tests || give_up
  say "the basic tier, with JACKDAW_FRESH_SEED=$JACKDAW_FRESH_SEED"
  lanes basic_library_lane basic_broker_lane
}
basic_preparation() { format; runner; install_for basic; }
basic_broker_lane() { programs "${basic_broker_programs[@]}"; clients "${basic_clients[@]}"; }
basic_library_lane() {
  local others
  mapfile -t others < <(all_programs | except "${basic_broker_programs[@]}" "${extended_cluster_programs[@]}" \
    "${extended_java_programs[@]}" "${release_subsets[@]}" kafka)
  programs "${others[@]}"
}

other_tiers() {
  cat <<'TEXT'

Not run in this tier:
  tests/run extended   lints, the other clients, kafka-python's suite, clusters, security, disks, the comparison with Apache Kafka,
                       the quickest of Kafka's own tests, the commands in the manual, memory and instruction counts, packages, short chaos runs
  tests/run soak       10,000 storage histories and other long randomized tests, long chaos and exactly-once runs,
                       chaos with 1,000 partitions, with tiering and with diskless topics, 200 seeds of operator mistakes,
                       all of Kafka's own tests, trial runs of the benchmarks, the other build profiles,
                       the suites of librdkafka, rskafka and rust-rdkafka, `cargo install` from the repository,
                       the remaining old clients, Java 4.4, failover of all group types, Storm, the first MirrorMaker,
                       a migration from Kafka 2.8, a rolling upgrade from the released build, the Java and Go test suites under `jackdaw dev`,
                       the Helm chart with a control plane, Debezium and Iceberg
TEXT
}

extended_tier() {
  export CHAOS_SECONDS=${CHAOS_SECONDS:-180} JACKDAW_WITHOUT_RUST_CLIENT=1
  build_tests || give_up
  lanes extended_lint_lane extended_cluster_lane extended_client_lane extended_scenario_lane extended_chaos_lane
  if succeeded build-release; then on_release scenarios "${extended_load_scenarios[@]}"; fi
}
extended_lint_lane() { within "$build_limit" lint; within "$build_limit" doctests; }
extended_cluster_lane() { programs "${extended_cluster_programs[@]}"; }
extended_client_lane() {
  local others
  install_for extended
  scripts
  chart
  dependencies
  programs "${extended_java_programs[@]}"
  mapfile -t others < <(names clients | except "${basic_clients[@]}" "${soak_clients[@]}")
  clients "${others[@]}"
  secure
  real_data
  examples "${extended_examples[@]}"
  mapfile -t others < <(names suites | except "${soak_suites[@]}")
  if succeeded build-release; then on_release suites "${others[@]}"; programs "${release_subsets[@]}"; fi
}
extended_scenario_lane() {
  build_release || return
  succeeded install-extended
  on_release scenarios "${extended_scenarios[@]}"
  within "$build_limit" packages # last, because it compiles at the lowest priority
}
extended_chaos_lane() {
  succeeded install-extended
  if succeeded build-release; then
    on_release chaos
    on_release operator 0+4 10+1 20+1
    on_release misuse
    on_release instructions
  fi
  programs kafka
}

soak_tier() { # [STAGE...]
  export MODEL_SEEDS=${MODEL_SEEDS:-10000} SIM_SEEDS=${SIM_SEEDS:-4000} CHAOS_SECONDS=${CHAOS_SECONDS:-600}
  export JACKDAW_EXACTLY_ONCE_SECONDS=${JACKDAW_EXACTLY_ONCE_SECONDS:-300} JACKDAW_PIPE_SECONDS=${JACKDAW_PIPE_SECONDS:-600}
  local installing stage stages=("$@")
  (($#)) || stages=("${soak_stages[@]}")
  for stage in "${stages[@]}"; do
    is_one_of "$stage" "${soak_stages[@]}" || cannot "The soak tier has no stage $stage. Its stages are: ${soak_stages[*]}"
  done
  install_for soak "${stages[@]}" & installing=$!
  { build_tests && build_release; } || give_up
  wait "$installing"
  for stage in "${stages[@]}"; do
    say "the soak tier's stage $stage, with JACKDAW_FRESH_SEED=$JACKDAW_FRESH_SEED"
    "soak_${stage}_stage"
  done
}
soak_faults_stage() { lanes soak_compute_lane soak_cluster_lane soak_chaos_lane; }
soak_operator_stage() { on_release operator {0..180..20}+20; }
soak_clients_stage() { lanes soak_client_lane soak_example_lane; }
soak_kubernetes_stage() { on_release kubernetes; }
soak_profiles_stage() { within "$build_limit" judge profiles profiles tests/packages/run profiles; }
soak_kafka_stage() { within $((12 * 3600)) suites kafka-all; }
soak_client_lane() { clients "${soak_clients[@]}"; scenarios "${soak_scenarios[@]}"; }
soak_example_lane() { examples "${soak_examples[@]}"; suites "${soak_suites[@]}"; }
soak_compute_lane() {
  within "$build_limit" judge cargo test-storage run_tests storage model::
  within "$build_limit" judge cargo test-sim run_tests sim nothing_acknowledged_is_lost balancer_keeps_its_rules
}
soak_cluster_lane() {
  within "$build_limit" judge cargo test-pipes run_tests pipes pipe::
  JACKDAW_BACKUP_SEEDS=100 within "$build_limit" judge cargo test-cluster run_tests cluster tiered::backups::model
  on_release benchmarks
  succeeded test-sim
  scenarios exactly-once # last, because its clients' deadline needs free cores
}
soak_chaos_lane() { on_release large_chaos; on_release seeded_chaos; on_release tiered_chaos; on_release store_chaos; } # the large run ends before exactly-once begins
