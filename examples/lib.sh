# shellcheck shell=bash
# Sourced by each example's `run`. Finds the jackdaw binary, provides a broker and a topic, and cleans up on exit.
set -euo pipefail
repository=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# shellcheck disable=SC2034 # for the examples
downloads=$repository/target/examples
scratch=$(mktemp -d)
cleanups=()

on_exit() { cleanups=("$(printf '%q ' "$@")" "${cleanups[@]}"); } # COMMAND...: these run in reverse order
clean_up() {
  local command
  for command in "${cleanups[@]}"; do eval "$command" >/dev/null || true; done
  rm -rf "$scratch"
}
trap clean_up EXIT

install() { # DIRECTORY COMMAND...: runs the command in that directory, unless it has succeeded there before
  [[ $(cat "$1/installed" 2>/dev/null) != "${*:2}" ]] || return 0
  echo "Installing into $1" >&2
  rm -rf "$1"
  mkdir -p "$1"
  (cd "$1" && "${@:2}") >&2
  echo "${*:2}" >"$1/installed"
}

virtual_environment() { python3 -m venv . && bin/pip install --quiet "$@"; } # PACKAGE...: a command for `install`

jackdaw() { "$JACKDAW_BIN" "$@"; }
stop() { kill "$1" && wait "$1"; } # PID

start() { # COMMAND [ARGUMENT...]: runs a jackdaw command in the background, and waits until it reports "ready:"
  "$JACKDAW_BIN" "$@" >"$scratch/$1.log" 2>&1 &
  on_exit stop $!
  until grep -qs '\bready: ' "$scratch/$1.log"; do
    kill -0 $! 2>/dev/null || { cat "$scratch/$1.log" >&2; exit 1; }
    sleep 0.1
  done
}

find_binary() { # sets $JACKDAW_BIN
  if [[ -z ${JACKDAW_BIN:-} ]] && ! JACKDAW_BIN=$(type -P jackdaw); then
    (cd "$repository" && cargo build --release -p jackdaw)
    JACKDAW_BIN=${CARGO_TARGET_DIR:-$repository/target}/release/jackdaw
  fi
}

use_broker() { # [BOOTSTRAP]: starts a broker if none is given; exports the address as $JACKDAW_BOOTSTRAP_SERVER
  find_binary
  export JACKDAW_BOOTSTRAP_SERVER=${1:-}
  [[ -z $JACKDAW_BOOTSTRAP_SERVER ]] || return 0
  start serve --data-dir "$scratch/data" --listen 127.0.0.1:0 --override group.initial.rebalance.delay.ms=0
  JACKDAW_BOOTSTRAP_SERVER=$(sed -n 's|^ready: .*PLAINTEXT://\([0-9.:]*\).*|\1|p' "$scratch/serve.log")
}

create_topic() { # NAME PARTITIONS: sets $topic to the name with a random suffix
  topic=$1-$RANDOM$RANDOM
  jackdaw topic create "$topic" --partitions "$2"
  on_exit jackdaw topic delete "$topic" --yes
}
