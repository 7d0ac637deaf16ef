# shellcheck shell=bash
# Sourced by ../run. Schedules the soak tier.

soak_stages=(faults availability simulation operator clients kubernetes profiles kafka) # one at a time, because clients and Kafka's tests have short timeouts
mapfile -t soak_clients < <(names_in soak clients)
mapfile -t soak_scenarios < <(names_in soak scenarios | except gray-failures production-day) # the availability stage runs them
mapfile -t soak_suites < <(names_in soak suites)
mapfile -t soak_examples < <(names_in soak examples)
# These have property tests or use tests/cargo/seeds.
randomized=(storage sim quorum guard judge unit-broker unit-broker-core unit-protocol unit-schemas unit-security unit-storage unit-tiered)

soak_tier() { # [STAGE...]
  export JACKDAW_FRESH_SEED=${JACKDAW_FRESH_SEED:-$SRANDOM}
  export PROPTEST_RNG_SEED=$JACKDAW_FRESH_SEED
  export MODEL_SEEDS=${MODEL_SEEDS:-10000} SIM_SEEDS=${SIM_SEEDS:-4000} CHAOS_SECONDS=${CHAOS_SECONDS:-600}
  export JACKDAW_EXACTLY_ONCE_SECONDS=${JACKDAW_EXACTLY_ONCE_SECONDS:-300} JACKDAW_PIPE_SECONDS=${JACKDAW_PIPE_SECONDS:-600}
  local installing stage stages=("$@")
  (($#)) || stages=("${soak_stages[@]}")
  for stage in "${stages[@]}"; do
    is_one_of "$stage" "${soak_stages[@]}" || cannot "The soak tier has no stage $stage. Its stages are: ${soak_stages[*]}"
  done
  install_for soak "${stages[@]}" & installing=$!
  { build_broker && build_tests "${randomized[@]}" pipes cluster availability && build_release; } || give_up
  wait "$installing"
  for stage in "${stages[@]}"; do
    say "the soak tier's stage $stage, with JACKDAW_FRESH_SEED=$JACKDAW_FRESH_SEED"
    "soak_${stage}_stage"
  done
}
soak_faults_stage() { lanes soak_program_lane soak_chaos_lane; }
soak_availability_stage() {
  local rows
  on_release programs availability
  within 900 programs starvation
  mapfile -t rows < <(tests/scenarios/gray-failures --list)
  on_release scenarios "${rows[@]/#/gray-failures+}" # each row has its own time limit
  on_release scenarios production-day production-day+--large production-day+--small
}
with_fresh_seeds() { (unset MODEL_SEEDS SIM_SEEDS; judge cargo "fresh-$1" run_program "$1"); } # PROGRAM: with its usual number of seeds
soak_simulation_stage() {
  concurrently 2 with_fresh_seeds "${randomized[@]}"
  within $((2 * 3600)) on_release simulate 0 2000
  within 3600 on_release simulate 0 200 --migration
}
soak_operator_stage() { on_release operator {0..180..20}+20; }
soak_clients_stage() { lanes soak_client_lane soak_example_lane; }
soak_kubernetes_stage() { on_release kubernetes; }
soak_profiles_stage() { within 3600 judge profiles profiles tests/packages/run profiles; }
soak_kafka_stage() { within $((12 * 3600)) suites kafka-all; }
soak_client_lane() { clients "${soak_clients[@]}"; scenarios "${soak_scenarios[@]}" filter-verdicts; } # the last one with a fresh seed
soak_example_lane() { examples "${soak_examples[@]}"; suites "${soak_suites[@]}"; }
soak_program_lane() {
  within 3600 judge cargo test-storage run_tests storage model::
  within 3600 judge cargo test-sim run_tests sim nothing_acknowledged_is_lost balancer_keeps_its_rules
  within 3600 judge cargo test-pipes run_tests pipes pipe::
  JACKDAW_BACKUP_SEEDS=100 within 3600 judge cargo test-cluster run_tests cluster tiered::backups::model
  on_release benchmarks
  scenarios exactly-once # last, because its clients' deadline needs free cores
}
soak_chaos_lane() { on_release large_chaos; on_release long_chaos; on_release tiered_chaos; on_release store_chaos; } # the large run ends before exactly-once begins
