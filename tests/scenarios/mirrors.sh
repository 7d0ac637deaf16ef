# shellcheck shell=bash
# Sourced by the MirrorMaker and migration scenarios in place of nodes.sh. Adds a real Apache Kafka, and comparisons of the topic `orders`.
# The scenario keeps MirrorMaker's process ID in $mirror_pid and its output in $scratch/mirror.log.
# shellcheck source=nodes.sh
source "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"
repository=$(cd "$scenarios/../.." && pwd)
kafka=$repository/benches/peers/kafka
export JDK_JAVA_OPTIONS=-XX:TieredStopAtLevel=1
mirror_pid=''
clean_up() {
  [[ -z $mirror_pid ]] || kill -KILL "$mirror_pid" 2>/dev/null || true
  [[ ! -e $scratch/kafka/pids ]] || "$kafka" stop "$scratch/kafka" --kill
  end_nodes
}
trap clean_up EXIT

start_kafka() { # [OPTION...] of `benches/peers/kafka start`: prints the address
  local port
  # Kafka's controller, or its ZooKeeper, listens 101 ports above its broker.
  port=$("$scenarios/../reserve-ports" $$ 101)
  "$kafka" start "$scratch/kafka" --port "$port" --heap 512M offsets.topic.num.partitions=1 group.initial.rebalance.delay.ms=0 "$@"
}

eventually() { # NAME COMMAND...: passes as soon as the command succeeds, and ends the scenario after three minutes
  local deadline=$((SECONDS + 180))
  until "${@:2}" >"$scratch/output" 2>&1; do
    if ((SECONDS > deadline)); then
      echo "FAIL ${0##*/} $1: $(tail -n 10 "$scratch/output" "$scratch/mirror.log")"
      exit 1
    fi
    sleep 1
  done
  echo "ok ${0##*/} $1"
}
records() { # BOOTSTRAP: without the id of the leader, which differs between the clusters
  timeout 30 "$jackdaw" consume orders --from-beginning --exit --json -b "$1" | sed 's/"broker":[0-9]*,//' | sort
}
is_copied() { records "$1" | cmp - "$scratch/expected"; } # BOOTSTRAP
