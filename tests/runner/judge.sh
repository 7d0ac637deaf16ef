# shellcheck shell=bash
# Sourced by ../run. Runs what the parts are made of, each with a log of its own in $logs, and prints the summary.
# Our own tests are never retried. Other people's clients and suites are retried once, unless a check of their data failed.
#
# The caller sets $logs and $scratch (a new directory), and defines `again KIND NAME`, which runs a client or suite with all it needs.

: "${logs:?}" "${scratch:?}"

limit=1500     # seconds that anything may take after its compilers last worked; nothing takes half of it
test_limit=300 # seconds for each test of a Rust program
most=3         # so many clients and suites may need their retry in a run that passes
ran=$scratch/ran # KIND NAME [CHECK] of whatever was started, a line each
: >"$ran"
mkfifo "$scratch/silence" && exec {silence}<>"$scratch/silence" # to wait on without a process that could be left over
declare -A retry_logs=() # by name, for each client or suite that passed on its retry

# shellcheck source=records.sh
source "$(dirname "${BASH_SOURCE[0]}")/records.sh"

say() { printf '\n== %s (%d:%02d)\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }
count() { grep -cE "$1" "$2" 2>/dev/null || true; } # PATTERN FILE

below() { # PID: it and all that it started
  local generation=("$1")
  while ((${#generation[@]})); do
    printf '%d\n' "${generation[@]}"
    read -r -d '' -a generation < <(ps -o pid= --ppid "${generation[*]}")
  done
}
end_children() { # of this whole run: asked first, for they tidy up
  local all=() pid known=-1
  # Suspended first, because a process that a lane starts after the listing would outlive the run.
  while ((known != ${#all[@]})); do
    known=${#all[@]}
    for pid in $(below $$ | tail -n +2); do
      if [[ " ${all[*]} " != *" $pid "* ]] && kill -STOP "$pid" 2>/dev/null; then all+=("$pid"); fi
    done
  done
  kill "${all[@]}" 2>/dev/null
  kill -CONT "${all[@]}" 2>/dev/null
  for _ in $(seq 100); do kill -0 "${all[@]}" 2>/dev/null || break; sleep 0.1; done
  kill -KILL "${all[@]}" 2>/dev/null
  # A shell can start one more process before it acts on the signal. That has no parent any more, but it has inherited the pipe.
  for pid in $(find /proc/[0-9]*/fd/"$silence" -lname "*/${scratch##*/}/silence" 2>/dev/null | cut -d / -f 3); do
    ((pid == $$)) || kill -KILL "$pid" 2>/dev/null
  done
}

slow_tests() { # LOG of a test program: the running tests that have taken over 60 s
  awk '/has been running for over/ {slow[$2]} /^test .* \.\.\. / {delete slow[$2]} END {for (name in slow) print name}' "$1"
}
compilers() { # PID: its compilers, with their CPU seconds
  ps -o comm=,pid=,times= -p "$(below "$1" | xargs)" | grep -E '^(rustc|clippy-driver|rust-lld|cc1|cc1plus) '
}
wait_for_timeout() { # PID NAME: prints what has timed out
  local deadline=$((SECONDS + limit)) before='' now test
  local -A started=()
  while ((SECONDS < deadline)); do
    read -r -t $((limit < 50 ? 1 : 5)) -u "$silence"
    now=$(compilers "$1")
    [[ $now == "$before" ]] || deadline=$((SECONDS + limit)) before=$now
    for test in $(slow_tests "$logs/$2.log"); do
      : "${started[$test]:=$((SECONDS - 60))}"
      if ((SECONDS - ${started[$test]} >= test_limit)); then echo "$2 $test timed out after $test_limit s"; return; fi
    done
  done
  echo "$2 timed out after $limit s"
}

end_hung() { # PID NAME: ends what takes too long, and says in its log what it was doing
  local pid all
  wait_for_timeout "$@" >"$scratch/timeout-$2"
  mapfile -t all < <(below "$1")
  { echo "FAIL $(<"$scratch/timeout-$2"); its processes were:"; ps -o pid=,ppid=,etime=,stat=,wchan:20=,args= -p "${all[*]}"
    for pid in "${all[@]}"; do [[ ! -r /proc/$pid/task ]] || { echo "kernel stacks of process $pid:"; cat /proc/"$pid"/task/*/stack 2>/dev/null | sort | uniq -c | sort -rn | head -n 20; }; done
    slow_tests "$logs/$2.log" | sed 's/^/FAIL still running: /'
  } >"$scratch/hung-$2" 2>&1
  cat "$scratch/hung-$2" >>"$logs/$2.log"
  kill -KILL "${all[@]}" 2>/dev/null
}

attempt() { # NAME CMD...: output to $logs/NAME.log; exit status, wall seconds and CPU seconds to $logs/NAME.status
  local start=$SECONDS status pid watch user system TIMEFORMAT='%0U %0S'
  rm -f "$logs/$1.status"
  { time { ("${@:2}") >"$logs/$1.log" 2>&1 </dev/null; }; } 2>"$scratch/cpu-$1" &
  pid=$!
  end_hung "$pid" "$1" &
  watch=$!
  wait "$pid"
  status=$?
  kill -KILL "$watch" 2>/dev/null
  wait "$watch" 2>/dev/null
  read -r user system < <(tail -n 1 "$scratch/cpu-$1") # empty if it was killed
  echo "$status $((SECONDS - start)) $([[ $user$system =~ ^[0-9]+$ ]] && echo $((user + system)) || echo '?')" >"$scratch/status-$1"
  mv "$scratch/status-$1" "$logs/$1.status" # another lane may be waiting for it
  if ((status == 0)); then echo "   passed: $1, $((SECONDS - start)) s"; else
    echo "   FAILED: $1 (status $status), $((SECONDS - start)) s; full output in ${logs#"$PWD"/}/$1.log"
    [[ ! -e $scratch/hung-$1 ]] || sed 's/^/      /' "$scratch/hung-$1" | cut -c 1-160 | head -n 100
    { grep -E '^(FAIL|error|test .* FAILED|---- |thread .* panicked|COMPLAINT)' "$logs/$1.log" || tail -n 15 "$logs/$1.log"; } | head -n 40 | sed 's/^/      /'
  fi
  return "$status"
}

judge() { # KIND NAME CMD...
  rm -f "$logs/$2.status" "$scratch/passed-$2"
  echo "$1 $2 $check" >>"$ran"
  rm -rf "$logs/$2".again.* "$logs/$2.first"
  if attempt "${@:2}"; then touch "$scratch/passed-$2"; else revoke_record; fi
}
within() { local limit=$1 test_limit=$1; "${@:2}"; } # SECONDS CMD...: with another time limit for what CMD judges
succeeded() { # NAME: waits until another lane has run it; fails if it failed
  local status
  until [[ -s $logs/$1.status ]]; do read -r -t 0.2 -u "$silence"; done
  read -r status _ <"$logs/$1.status"
  return "$status"
}

concurrently() { # COUNT FUNCTION ARGUMENT...: FUNCTION ARGUMENT for each, COUNT of them at a time
  local argument pid pids=() alive
  for argument in "${@:3}"; do
    while ((${#pids[@]} >= $1)); do
      wait -n "${pids[@]}"
      alive=()
      for pid in "${pids[@]}"; do if kill -0 "$pid" 2>/dev/null; then alive+=("$pid"); fi; done
      pids=("${alive[@]}")
    done
    "$2" "$argument" &
    pids+=($!)
  done
  ((${#pids[@]} == 0)) || wait "${pids[@]}" # and not for the broker, which is a child too
}
at_once() { local kind=$2 function=$3; concurrently "$1" judge_one "${@:4}"; } # COUNT KIND FUNCTION NAME...: judges FUNCTION NAME for each
judge_one() { as_check "${part:-}:${1#"$kind"-}" judge "$kind" "$1" "$function" "$1"; } # `run_part` sets $part

# A retry must not hide lost or corrupt data. tests/clients/README.md defines the codes.
has_failed() { grep -q "^FAIL .*\[$1\]" "$2"; } # CODE LOG
data_check_failed() { # LOG
  grep -qF '[DATA_LOSS]' "$1" || has_failed INTEGRITY "$1" || { has_failed READBACK "$1" && ! has_failed TRANSFER "$1"; }
}

retry_clients_and_suites() { # one at a time, as nothing else runs any more
  local all line kind name tries=0
  mapfile -t all < <(grep -E '^(client|login|suite) ' "$ran")
  for line in "${all[@]}"; do
    read -r kind name _ <<<"$line"
    [[ ! -e $scratch/passed-$name ]] || continue
    if data_check_failed "$logs/$name.log"; then echo "   $name is not retried, because it reports lost or corrupt data"; continue; fi
    ((++tries <= 12)) || { echo "   too many failures: the others are not retried"; break; }
    say "retrying $name"
    # A retry may overwrite the directory of the first attempt, or resume from it.
    [[ ! -d $logs/$name ]] || cp -a "$logs/$name" "$logs/$name.first"
    if attempt "$name.again" again "$kind" "$name"; then retry_logs[$name]=$name.again.log; fi
  done
  ((${#retry_logs[@]} <= most)) || return 0
  for name in "${!retry_logs[@]}"; do
    touch "$scratch/passed-$name"
    record "$(awk -v name="$name" '$2 == name {print $3}' "$ran")"
  done
}

summary() { # [CMD...]: exits 0 if all passed, and CMD succeeds too
  local all line kind name log status seconds cpu ok later bad raced=() failed=0 total_ok=0 total_later=0 total_bad=0
  mapfile -t all <"$ran"
  printf '\n%-32s %6s %6s %6s %7s %7s\n' '' ok skip FAIL 'wall s' 'CPU s'
  for line in "${all[@]}"; do
    read -r kind name _ <<<"$line"
    log=$logs/$name.log
    [[ -e $logs/$name.status ]] || { printf '%-32s did not finish\n' "$name"; failed=1; continue; }
    read -r status seconds cpu <"$logs/$name.status"
    [[ -z ${retry_logs[$name]:-} ]] || status=0 log=$logs/${retry_logs[$name]}
    case $kind in
      cargo) ok=$(count '^test .* \.\.\. ok$' "$log") later=$(count '^test .* \.\.\. ignored' "$log") ;;
      suite)
        ok=$(count '^PASS' "$log") later=$(count '^later ' "$log")
        mapfile -t -O ${#raced[@]} raced < <(sed -n 's/^again //p' "$log") ;;
      build | install) ok=0 later=0 ;;
      format | lint | chaos | operator | short) ok=$((status == 0)) later=0 ;;
      *) ok=$(count '^ok ' "$log") later=$(count '^later ' "$log") ;;
    esac
    bad=0
    if ((status != 0)); then
      bad=$(count '^FAIL |^test .* FAILED$' "$log") failed=1
      ((bad > 0)) || bad=1
    fi
    printf '%-32s %6d %6d %6d %7d %7s\n' "$name" "$ok" "$later" "$bad" "$seconds" "$cpu"
    ((total_ok += ok, total_later += later, total_bad += bad))
  done
  if ((${#retry_logs[@]})); then
    printf '\nflaky clients and suites: they failed, then passed on retry; both logs are in %s\n' "${logs#"$PWD"/}"
    for name in "${!retry_logs[@]}"; do echo "   $name: $name.log, ${retry_logs[$name]}"; done
    ((${#retry_logs[@]} <= most)) || { echo "   more than $most are flaky: the run fails"; failed=1; ((total_bad += ${#retry_logs[@]})); }
  fi
  if ((${#raced[@]})); then
    printf '\ntiming-dependent third-party tests that their suites ran twice:\n'
    printf '   %s\n' "${raced[@]}"
  fi
  "$@" || failed=1
  printf '\n%d checks and tests passed' "$total_ok"
  ((total_later == 0)) || printf '; %d skipped, as listed in tests/clients/later.txt or tests/suites/*/later.txt' "$total_later"
  times >"$scratch/times" # includes the brokers that several parts shared
  cpu=$(awk -F '[ms ]+' '{sum += 60 * ($1 + $3) + $2 + $4} END {printf "%d", sum}' "$scratch/times")
  printf ' (%d:%02d, %d CPU s)\n' $((SECONDS / 60)) $((SECONDS % 60)) "$cpu"
  if ((failed)); then echo "NOT PASSED"; else echo "all passed"; fi
  echo "$total_ok passed, $total_bad failed"
  return $failed
}

give_up() { # where nothing could be judged
  printf '\nNOT PASSED\n0 passed, 1 failed\n'
  exit 2
}
