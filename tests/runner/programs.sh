# shellcheck shell=bash
# Sourced by ../run. Runs the Rust test programs that build.sh has built, each with a log and a row in the summary.

: "${scratch:?}" "${release_subsets[*]:?}"

# Tests that run apart from the rest of their program, as `PROGRAM FILTER...`. The program itself skips them, and so does a wider subset.
declare -gA subsets=(
  [failover]='cluster failover:: lost_logs::'
  [pages]='behavior pages::'
  [links]='behavior pages::links::'
  [setting-names]='unit-broker-core each_setting_that_has_an_effect_is_named_by_a_test'
  [idle]='behavior idle::'
  [memory]='bad_input memory::'
  [secure-memory]='secure little_memory'
  [pipes]='commands faults:: pipe:: bench::'
  [starvation]='availability starvation::'
  [zookeeper]='commands zookeeper_bridge::'
)
# More for programs that mostly wait. A program runs two clusters at a time, so further tests would spend their time limit in a queue.
# So would those that start Apache Kafka, which takes about 10 CPU seconds each time.
# The others run one test for each core, but two at least, because only then does a program report its slow tests.
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$(($(nproc) > 2 ? $(nproc) : 2))}
declare -gA threads=([cluster]=2 [failover]=2 [wire]=4 [behavior]=4 [secure]=4 [kafka]=4 [availability]=3)

# A verdict must not depend on chance, so property tests have a fixed seed. Only the soak tier sets JACKDAW_FRESH_SEED (tests/cargo/seeds).
export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-${JACKDAW_FRESH_SEED:-0}}

all_programs() { tests/runner/list-programs names && printf '%s\n' "${!subsets[@]}"; }
program_sources() { tests/runner/list-programs sources; }
program_of() { local words=${subsets[$1]:-$1}; echo "${words%% *}"; } # NAME
is_one_of() { [[ " ${*:2} " == *" $1 "* ]]; } # WORD WORD...

execute() { # NAME ARGUMENT...: the executable that has these tests, against the binary that they need
  local directory executable
  IFS=$'\t' read -r _ directory executable < <(awk -v name="$(program_of "$1")" '$1 == name' "$scratch/programs")
  [[ -z ${JACKDAW_FRESH_SEED:-} ]] || echo "JACKDAW_FRESH_SEED=$JACKDAW_FRESH_SEED"
  local command=(in_own_session)
  # A chaos run in another lane copies the mounts that it sees, and would keep a loop device attached across a power cut.
  [[ $1 != disks && $1 != availability ]] || command+=(unshare --mount)
  command+=(env -C "$directory" "$executable" "${@:2}")
  if is_one_of "$1" "${release_subsets[@]}"; then on_release "${command[@]}"; else "${command[@]}"; fi
}

run_tests() { # NAME ARGUMENT...: fails if the arguments select no test
  execute "$@" | tee "$scratch/tests-$1" || return
  grep -q '^test .* ok$' "$scratch/tests-$1" || { echo "FAIL $1 ran no tests"; return 1; }
}
run_program() { # NAME [FILTER...]
  local arguments=("${@:2}") subset words filter
  for subset in "${!subsets[@]}"; do
    read -ra words <<<"${subsets[$subset]}"
    for filter in "${words[@]:1}"; do
      if [[ $subset == "$1" ]]; then arguments+=("$filter")
      elif [[ ${subsets[$subset]} == "${subsets[$1]:-$1 }"* ]]; then arguments+=(--skip "$filter"); fi
    done
  done
  [[ -z ${threads[$1]:-} ]] || arguments+=(--test-threads "${threads[$1]}")
  run_tests "$1" "${arguments[@]}"
}

programs() { local name; for name; do as_check "cargo:$name" judge_program "$name"; done; } # NAME...
judge_program() { # NAME
  # The largest program can need the usual limit on a slow machine. Each of its tests still has its own.
  [[ $1 != cluster ]] || local limit=$((2 * limit))
  judge cargo "test-$1" run_program "$1"
}
