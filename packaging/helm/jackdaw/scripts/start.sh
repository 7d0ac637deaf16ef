# shellcheck shell=bash disable=SC2154 # node.sh sets variables
# Starts a node.
if [[ $PROTOCOL == *SSL ]]; then
  while sleep 10; do update_keystores || true; done &
fi
exec jackdaw serve --config "$config" "$@"
