# shellcheck shell=bash
# Gives start_bridge and stop_bridge: a throw-away ZooKeeper, in which `jackdaw zookeeper-bridge` publishes a cluster.
zookeeper_launcher=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/zookeeper
bridge_dir='' bridge_pid=''

start_bridge() { # BOOTSTRAP: exports ZooKeeper's address as $ZOOKEEPER
  local deadline=$((SECONDS + 120))
  bridge_dir=$(mktemp -d)
  ZOOKEEPER=$("$zookeeper_launcher" start "$bridge_dir/zookeeper")
  export ZOOKEEPER
  "${JACKDAW_BIN:-jackdaw}" zookeeper-bridge --bootstrap-server "$1" --zookeeper "$ZOOKEEPER" >"$bridge_dir/log" 2>&1 </dev/null &
  bridge_pid=$!
  until grep -qs '\bready: ' "$bridge_dir/log"; do
    if ! kill -0 "$bridge_pid" 2>/dev/null || ((SECONDS > deadline)); then
      echo "the ZooKeeper bridge did not become ready: $(tail -n 5 "$bridge_dir/log")" >&2
      return 1
    fi
    sleep 0.1
  done
}

stop_bridge() {
  [[ -n $bridge_dir ]] || return 0
  if [[ -n $bridge_pid ]] && kill "$bridge_pid" 2>/dev/null; then wait "$bridge_pid" || true; fi
  "$zookeeper_launcher" stop "$bridge_dir/zookeeper"
  rm -rf "$bridge_dir"
}
