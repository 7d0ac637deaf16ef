# shellcheck shell=bash
# Sourced after nodes.sh by scenarios that run client workloads (`workload` in tests/clients) while nodes restart. Each client reports
# its own checks; this file reports those of the nodes. Defines start_workloads, notify_workloads, finish_workloads, restart, crash, timed,
# report and $failed.
name=$(basename "$0")
failed=0
report() { # WHAT STATUS
  if (($2 == 0)); then echo "ok $name $1"; else failed=1; echo "FAIL $name $1"; fi
}

workloads=()
declare -A workload_pid workload_in
start_workloads() { # SECONDS CLIENT[:MODE]...: SECONDS is their time limit; `:transact` runs only transactions, and other modes are group protocols
  local seconds=$1 workload command
  shift
  workloads=("$@")
  for workload; do
    command=("$scenarios/../clients/${workload%:*}/workload" "$bootstrap")
    [[ $workload != *:transact ]] || command[0]=$scenarios/../clients/${workload%:*}/run
    [[ $workload != *:* ]] || command+=("${workload#*:}")
    mkfifo "$scratch/$workload.in"
    timeout "$seconds" "${command[@]}" <"$scratch/$workload.in" >"$scratch/$workload.output" 2>&1 &
    workload_pid[$workload]=$!
    exec {workload_in[$workload]}>"$scratch/$workload.in"
  done
  for workload; do wait_started "$workload" || exit 1; done
}
wait_started() {
  local _
  for _ in $(seq 900); do
    ! grep -q '^workload started' "$scratch/$1.output" || return 0
    kill -0 "${workload_pid[$1]}" 2>/dev/null || break
    sleep 0.1
  done
  echo "FAIL $1 did not start its workload: $(tail -n 5 "$scratch/$1.output")"
  return 1
}
notify_workloads() { # LINE: `crash` before a node is killed, and `done` at the end
  local workload
  # A workload that has exited cannot read it; finish_workloads reports that.
  for workload in "${workloads[@]}"; do (echo "$1" >&"${workload_in[$workload]}") 2>/dev/null || true; done
}

restart() { # N
  stop_node "$1" || return 1
  start_node "$1"
  wait_ready "$1" && wait_in_sync
}
crash() { # N
  kill_node "$1"
  # The others go on without it for a moment, as they would with a machine that boots.
  sleep 2
  start_node "$1"
  wait_ready "$1" && wait_in_sync
}
timed() { # WHAT CMD...
  local started=$SECONDS status=0
  "${@:2}" || status=$?
  report "$1 ($((SECONDS - started)) s)" $status
}

finish_workloads() { # stops the workloads, prints their results, and checks that no node panicked
  local workload status n
  notify_workloads 'done'
  for workload in "${workloads[@]}"; do
    status=0; wait "${workload_pid[$workload]}" || status=$?
    grep -E '^(ok|FAIL) ' "$scratch/$workload.output" || true
    if ((status != 0)); then failed=1; grep -vE '^(ok|FAIL) ' "$scratch/$workload.output" | tail -n 20; fi
    ((status != 124)) || echo "FAIL $workload timed out"
  done
  for n in 1 2 3; do
    status=0; grep 'panicked at' "$scratch/$n.log" && status=1
    report "node $n did not panic" $status
  done
  if ((failed)); then for n in 1 2 3; do echo "log of node $n:"; tail -n 40 "$scratch/$n.log"; done; fi
}
