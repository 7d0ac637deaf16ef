# shellcheck shell=bash
# Sourced by ../run. Runs the Rust test programs that build.sh has built, each with a log and a row in the summary.
# They run without cargo, whose lock on the target directory would make the test lanes wait for the compile lane.

: "${scratch:?}"

# Tests that run apart from the rest of their program, as `PROGRAM FILTER...`. The program itself skips them.
declare -gA subsets=(
  [pages]='behavior pages::'
  [idle]='behavior idle::'
  [memory]='bad_input memory::'
  [secure-memory]='secure little_memory'
  [pipes]='commands faults:: pipe:: bench::'
  [zookeeper]='commands zookeeper_bridge::'
)
release_subsets=(idle memory secure-memory) # they measure the broker's memory
# For programs that mostly wait; the others run one test for each core.
declare -gA threads=([wire]=4 [behavior]=4 [secure]=4 [kafka]=12)

# Randomized tests run a range of seeds from this one, after their fixed seeds (tests/cargo/seeds).
export JACKDAW_FRESH_SEED=${JACKDAW_FRESH_SEED:-$SRANDOM}

all_programs() { cut -f 1 "$scratch/programs"; printf '%s\n' "${!subsets[@]}"; }
is_one_of() { [[ " ${*:2} " == *" $1 "* ]]; } # WORD WORD...

execute() { # NAME ARGUMENT...: the executable that has these tests, against the binary that they need
  local program=${subsets[$1]:-$1} directory executable
  IFS=$'\t' read -r _ directory executable < <(awk -v name="${program%% *}" '$1 == name' "$scratch/programs")
  [[ -n $executable ]] || { echo "FAIL $1 is not a test program; the programs are: $(all_programs | sort | xargs)"; return 1; }
  echo "JACKDAW_FRESH_SEED=$JACKDAW_FRESH_SEED"
  local command=(in_own_session)
  # A chaos run in another lane copies the mounts that it sees, and would keep a loop device attached across a power cut.
  [[ $1 != disks ]] || command+=(unshare --mount)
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
      elif [[ ${words[0]} == "$1" ]]; then arguments+=(--skip "$filter"); fi
    done
  done
  [[ -z ${threads[$1]:-} ]] || arguments+=(--test-threads "${threads[$1]}")
  run_tests "$1" "${arguments[@]}"
}

programs() { local name; for name; do judge cargo "test-$name" run_program "$name"; done; } # NAME...
doctests() { judge doctests doctests gently cargo test --workspace --doc; }

cargo_tests() { # NAME...: the part `cargo`; without names, all but `kafka`
  local chosen=("$@") name
  (($#)) || mapfile -t chosen < <(all_programs | grep -vx kafka)
  for name in "${release_subsets[@]}"; do
    if is_one_of "$name" "${chosen[@]}"; then build_release || give_up; break; fi
  done
  say "${#chosen[@]} test programs, with JACKDAW_FRESH_SEED=$JACKDAW_FRESH_SEED"
  programs "${chosen[@]}"
  (($#)) || doctests
}
