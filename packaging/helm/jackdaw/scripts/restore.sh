# shellcheck shell=bash disable=SC2154 # node.sh sets variables
# Restores the cluster from its bucket to the first controller's volume. The other nodes wait, because a new quorum needs all voters.
readonly data=/var/lib/jackdaw/data marker=import-unfinished

skip() { echo "$1"; exit 0; } # REASON

((ordinal == 0)) || skip "The first pod restores the cluster."
# A restore leaves the marker empty, unlike an import.
if [[ -f $data/$marker && ! -s $data/$marker ]]; then
  echo "Repeating an interrupted restore."
  find "$data" -mindepth 1 -maxdepth 1 ! -name "$marker" -exec rm -r {} +
elif [[ -e $data/meta.properties ]]; then
  skip "Nothing is restored, because the volume has data. To restore again, uninstall the release and delete its volumes."
fi
# One replaced volume must not roll back the whole cluster.
if jackdaw cluster status &>/dev/null; then
  skip "Nothing is restored, because the release has a running cluster. Set restore.enabled=false."
fi
if jackdaw cluster restore --config "$config" --data-dir "$data" --yes "$@" && [[ -e $data/meta.properties ]]; then exit 0; fi

# Kubernetes would retry after an exit, and would eventually fence a running owner of the bucket during a short outage.
trap 'exit 1' TERM
echo "Nothing was restored, so the node does not start. Delete this pod to retry, or uninstall the release." >&2
while true; do
  sleep 3600 &
  wait
done
