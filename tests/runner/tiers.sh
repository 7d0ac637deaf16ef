# shellcheck shell=bash
# Sourced by ../run. Selects rows of tiers.txt, and runs them: it compiles and installs first, and then runs two lanes, so that
# a test that times out was not merely starved of CPU.

: "${scratch:?}" "${subsets[*]:?}"
# shellcheck source=install.sh
declare -F can_run >/dev/null || source "$(dirname "${BASH_SOURCE[0]}")/install.sh"

tables=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# These run after the lanes, because their clients or compilers need both cores. `counts` takes one from all other programs.
runs_alone=(rolling-restart exactly-once simulate packages counts)
shards_that_share_lanes='cluster|lints|programs'

table() { sed '/^#/d; /^$/d' "$tables/$1.txt"; } # NAME
except() { grep -vxFf <(printf '%s\n' "$@"); }   # NAME...: the other lines of its input
unique() { awk '!seen[$0]++'; }

shards() { table tiers | awk '{print $1}' | unique | except gate soak; }
names_in() { table tiers | awk -v shard="$1" -v part="$2" '$1 == shard && $2 == part {for (i = 3; i <= NF; i++) print $i}'; } # SHARD PART

recorded_checks() { rows all | awk 'NF == 2 {print $2 ":"} {for (i = 3; i <= NF; i++) print $2 ":" $i}'; } # those of `tests/run all`

rows() { # CHECK...: the rows outside the soak tier, reduced to these checks. Each is `all`, SHARD, PART: or PART:NAME
  table tiers | awk -v checks="$*" '
    BEGIN {split(checks, list, " "); for (i in list) wanted[list[i]]}
    $1 == "soak" {next}
    "all" in wanted || $1 in wanted || ($2 ":") in wanted {$1 = $1; print; next}
    {names = ""; for (i = 3; i <= NF; i++) if (($2 ":" $i) in wanted) names = names " " $i}
    names != "" {print $1, $2 names}'
}

compare_with_tiers() { # its input has every check, as PART or PART NAME
  awk '
    NR == FNR {is_listed[$2]; for (i = 3; i <= NF; i++) if ($i !~ /\+/) rows[$2 " " $i]++; next}
    {exists[$0]}
    !($0 in rows) && !($0 in is_listed) {print "FAIL tiers " $0 " is in no tier: add it to tests/runner/tiers.txt"; failed = 1}
    END {
      for (part in is_listed) rows[part] = 1
      for (check in rows) {
        if (!(check in exists)) {print "FAIL tiers " check " does not exist: remove it from tests/runner/tiers.txt"; failed = 1}
        if (rows[check] > 1) {print "FAIL tiers " check " is in tests/runner/tiers.txt more than once"; failed = 1}
      }
      if (!failed) print "ok tiers every check is in one tier"
      exit failed
    }' <(table tiers) -
}

lanes() { # FUNCTION...
  local lane pids=()
  for lane; do "$lane" & pids+=($!); done
  wait "${pids[@]}"
}

run_row() { # "SHARD PART NAME..."
  local words
  read -ra words <<<"$1"
  run_part "${words[@]:1}"
}

run_shard() { # ROW...
  local row part name shared=() alone=()
  for row; do
    read -r _ part name _ <<<"$row"
    if is_one_of "${name:-$part}" "${runs_alone[@]}"; then alone+=("$row"); else shared+=("$row"); fi
  done
  concurrently 2 run_row "${shared[@]}"
  concurrently 1 run_row "${alone[@]}"
}

run_rows() { # ROW...
  local shards chosen
  prepare "$@"
  for shards in $(printf '%s\n' "${@%% *}" | sed -E "s/^($shards_that_share_lanes)\$/$shards_that_share_lanes/" | unique); do
    mapfile -t chosen < <(printf '%s\n' "$@" | grep -E "^($shards) " | grep -vE '^[^ ]+ lint$') # `prepare` has run clippy
    ((${#chosen[@]})) || continue
    say "$(printf '%s\n' "${chosen[@]%% *}" | unique | xargs)"
    run_shard "${chosen[@]}"
  done
}

run_checks() { # CHECK...
  local selected
  export CHAOS_SECONDS=${CHAOS_SECONDS:-120} JACKDAW_WITHOUT_RUST_CLIENT=1
  mapfile -t selected < <(rows "$@")
  ((${#selected[@]})) || return 0
  [[ ${selected[0]} != gate* ]] || need gate
  [[ ${selected[-1]} == gate* ]] || need extended
  skip_what_cannot_run
  run_rows "${selected[@]}"
}

skipped=()
skip_what_cannot_run() { # moves checks from the rows in `selected` to `skipped`
  local row words name names kept=()
  for row in "${selected[@]}"; do
    read -ra words <<<"$row"
    can_run "${words[1]}" || { skipped+=("${words[1]}"); continue; }
    names=()
    for name in "${words[@]:2}"; do
      if can_run "$name"; then names+=("$name"); else skipped+=("$name"); fi
    done
    ((${#words[@]} > 2 && ${#names[@]} == 0)) || kept+=("${words[*]:0:2}${names[*]:+ ${names[*]}}")
  done
  selected=("${kept[@]}")
}
report_skipped() { # fails if any check was skipped
  ((${#skipped[@]})) || return 0
  printf '\nSkipped, because programs are missing: %s\n' "${skipped[*]}"
  how_to_install
  return 1
}
