# shellcheck shell=bash
# The chart puts this file before each of the other scripts.
set -euo pipefail
readonly tls=/etc/jackdaw/tls users=/etc/jackdaw/users
readonly plain_module='org.apache.kafka.common.security.plain.PlainLoginModule required'

fail() { printf '%s\n' "$@" >&2; exit 1; } # LINE...

property() { printf '%s=%s\n' "$1" "$2" | sed 's/\\/&&/g'; } # KEY VALUE: a line of a properties file

password() { # USER: escaped for JAAS, and without the line break that ends most files
  local escaped
  [[ -f $users/$1 ]] || fail "The Secret of auth.secretName has no key \"$1\". Add it, with a password as its value."
  escaped=$(tr -d '\r\n' <"$users/$1" | sed 's/[\\"]/\\&/g')
  [[ -n $escaped ]] || fail "The password of \"$1\" in the Secret of auth.secretName is empty."
  printf '%s' "$escaped"
}

# Lets `jackdaw` commands in this pod connect to the internal listener, as the user of the nodes.
write_command_config() {
  local secret
  property security.protocol "$PROTOCOL"
  [[ $PROTOCOL != *SSL ]] || property ssl.truststore.location "$tls/ca.crt"
  if [[ $PROTOCOL == SASL_* ]]; then
    secret=$(password node)
    [[ -z ${HAS_REGISTRY:-} ]] || property basic.auth.credentials.source SASL_INHERIT
    property sasl.mechanism PLAIN
    property sasl.jaas.config "$plain_module username=\"node\" password=\"$secret\";"
  fi
} >"$JACKDAW_COMMAND_CONFIG"
