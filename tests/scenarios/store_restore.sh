# shellcheck shell=bash disable=SC2034,SC2154,SC2317 # it shares variables with nodes.sh and its callers, and calls steps by their names
# Three nodes write a tiered topic, a backed-up diskless topic, a group and a schema to an object store on 127.0.0.1. Then they lose
# their disks, and are restored. Every process gets the endpoint and the keys, so none looks up credentials.
source "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"
unset "${!AWS_@}" "${!AZURE_@}" "${!MINIO_@}" "${!KAFKA_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
store_port=$("$scenarios/../reserve-ports" $$ 1)
registry=127.0.0.1:$("$scenarios/../reserve-ports" $$ 1)
mkdir "$scratch/store"

step() { # WHAT CMD...
  if "${@:2}" >"$scratch/output" 2>&1; then echo "ok ${0##*/} $1"; return; fi
  echo "FAIL ${0##*/} $1: $(tail -n 8 "$scratch/output")"
  tail -n 20 "$scratch"/*.log
  exit 1
}
soon() { # CMD...: within two minutes
  local deadline=$((SECONDS + 120))
  until "$@"; do ((SECONDS < deadline)) || return 1; sleep 1; done
}
start_store() { # CMD...
  "$@" >"$scratch/store.log" 2>&1 </dev/null &
  node_pid[store]=$!
}
client() { SCHEMA_REGISTRY_URL=http://$registry JACKDAW_BOOTSTRAP_SERVER=$bootstrap timeout 120 "$jackdaw" "$@"; }
restore() { "$jackdaw" cluster restore --from "$url" --config "$scratch/1.properties" --data-dir "$scratch/data-1" "$@"; }

write() {
  # Tiering begins after these 20 MB are in one segment, so that its upload has several parts.
  head -c 15000000 /dev/urandom | base64 -w 10000 >"$scratch/history"
  echo '{"type": "record", "name": "Order", "fields": []}' >"$scratch/order.avsc"
  client topic create history && client produce history <"$scratch/history" &&
    client topic alter history --config remote.storage.enable=true --config remote.upload.max.age.ms=1000 &&
    client topic create orders --config remote.backup.enable=true --config diskless.enable=true &&
    seq 100 | client produce orders && client consume orders --group billing --from-beginning -n 40 &&
    client schema register order "$scratch/order.avsc"
}
is_restorable() {
  local fact
  restore --dry-run --json >"$scratch/plan" || return 1
  for fact in '"end_offset": 2000' '"end_offset": 100' '"offset": 40' 'with 1 schema'; do
    grep -qw "$fact" "$scratch/plan" || { echo "the dry run lacks $fact"; return 1; }
  done
}
has_history() { client consume history --from-beginning --exit | cmp - "$scratch/history"; }
has_orders() { client consume orders --from-beginning --exit | cmp - <(seq 100); }
has_offset() { client consume orders --group billing --exit | cmp - <(seq 41 100); }
has_schema() { client schema show order | grep Order; }
has_swept() { grep -q 'deleted unused objects' "$scratch"/?.log; }

check_restore() { # URL ENDPOINT ACCESS_KEY SECRET_KEY
  local n url=$1
  make_nodes "remote.log.storage."{url="$1",endpoint="$2",access.key.id="$3",secret.access.key="$4"} offsets.topic.num.partitions=2 \
    remote.log.manager.task.interval.ms=500 remote.log.checkpoint.interval.ms=2000 log.remote.backup.interval.ms=1000 \
    log.retention.check.interval.ms=500 log.initial.task.delay.ms=0 remote.log.sweep.grace.ms=4000
  echo "schema.registry.listener=$registry" >>"$scratch/1.properties"
  start_nodes
  step "clients write records, an offset and a schema" write
  step "the bucket has all of them" soon is_restorable
  step "the sweeper deletes objects" soon has_swept
  for n in 1 2 3; do kill_node $n; rm -r "$scratch/data-$n"; done
  step "the cluster is restored" restore --yes
  start_nodes
  step "the replicas are in the ISR" wait_in_sync
  step "the tiered topic has every record" has_history
  step "the backed-up topic has every record" has_orders
  step "the group resumes at its offset" has_offset
  step "the schema exists" has_schema
}
