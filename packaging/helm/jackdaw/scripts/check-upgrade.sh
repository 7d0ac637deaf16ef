# shellcheck shell=bash disable=SC2153 # the pod template sets the variables in upper case, and status.sh reads the nodes
# Runs before an upgrade or a rollback changes anything. The INSTALLED_* variables come from the ConfigMaps of the installed
# release, so the checks also work for tools that only render the chart, such as Argo CD.
readonly run="kubectl exec -n $NAMESPACE $NAME-0 --" first_dedicated_id=9000

reject() { # LINE...
  [[ $ACTION == upgrade ]] ||
    set -- "$@" "Helm may now report a pending operation. To end it, roll back to the revision that is deployed."
  fail "$@"
}

check_removed_brokers() {
  local node id replicas problems=()
  for node in "${nodes[@]}"; do
    read -r id replicas _ < <(echo "$node")
    ((id < BROKERS || replicas == 0)) ||
      problems+=("Broker $id still has $replicas replicas. Drain it first:" "  $run jackdaw broker drain $id --yes")
  done
  ((${#problems[@]} == 0)) || reject "brokers.replicas=$BROKERS would remove brokers that have data." "${problems[@]}"
}

# A StatefulSet restarts its last pod first, even if another one is down. So only the last pod may be down, as it is after
# a failed update.
blocking_nodes() {
  local node id is_down last
  for node in "${nodes[@]}"; do
    read -r id _ is_down < <(echo "$node")
    last=$((id >= first_dedicated_id ? first_dedicated_id + CONTROLLERS - 1 : BROKERS - 1))
    ((!is_down || id >= last)) || printf ' %s' "$id"
  done
}

if [[ -z ${INSTALLED_QUORUM:-} ]]; then
  echo "No release is installed yet."
  exit 0
fi
[[ $QUORUM == "$INSTALLED_QUORUM" ]] ||
  reject "The controllers cannot change: the volumes belong to $INSTALLED_QUORUM, but the values describe $QUORUM."
[[ $PROTOCOL == "${INSTALLED_PROTOCOL:-$PROTOCOL}" ]] ||
  reject "A rolling update cannot change the security protocol from $INSTALLED_PROTOCOL to $PROTOCOL." \
    "Uninstall the release, which keeps its volumes, and install it with the new values."

# The removal of brokers needs the status even with upgradeCheck.waitSeconds=0.
nodes=()
[[ -z ${INSTALLED_PROTOCOL:-} ]] || write_command_config
{ [[ -n ${INSTALLED_PROTOCOL:-} ]] && read_nodes; } || ((BROKERS >= INSTALLED_BROKERS)) ||
  reject "Cannot check that the brokers to be removed have no replicas." \
    "Keep brokers.replicas=$INSTALLED_BROKERS until the cluster responds."
check_removed_brokers

# An unknown status does not count as a healthy one. INSTALLED_PROTOCOL is missing if the release was uninstalled.
while ((WAIT_SECONDS > 0)) && [[ -n ${INSTALLED_PROTOCOL:-} ]]; do
  fix=("If this upgrade is the fix, set upgradeCheck.waitSeconds=0.")
  if read_nodes; then
    blocking=$(blocking_nodes)
    [[ -n $blocking ]] || break
    problem="Restarting a pod could cause an outage, because these nodes are down or outside an ISR:$blocking"
  else
    problem="Cannot check that a pod can be restarted, because the cluster does not respond or has no active controller."
    fix+=("If no pod starts, as after a failed installation, also omit --wait, and then replace all pods:" "  $DELETE_PODS")
  fi
  ((SECONDS < WAIT_SECONDS)) ||
    reject "$problem" "Check the cluster:" "  $run jackdaw cluster status" "${fix[@]}"
  sleep 2
done
echo "All checks passed."
