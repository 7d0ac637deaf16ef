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
jackdaw cluster restore --config "$config" --data-dir "$data" --yes "$@"
[[ -e $data/meta.properties ]] || fail "The volume is still empty, so the node does not start. Remove --dry-run from restore.args."
