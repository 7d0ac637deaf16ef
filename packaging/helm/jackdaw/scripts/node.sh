# shellcheck shell=bash disable=SC2153,SC2154 # the pod template and common.sh set variables
# Writes the settings of one pod, and the secret ones, for start.sh and restore.sh. Their arguments have those that all pods share.
readonly ordinal=${POD_NAME##*-} host=$POD_NAME.$POD_DOMAIN
readonly external_tls=/etc/jackdaw/external-tls config=/run/jackdaw/server.properties
roles='' listeners='' advertised=''

# A restore writes the metadata and the group offsets to one volume, so its node needs both roles.
is_broker() { [[ $COMPONENT == broker || (-n ${RESTORES:-} && $ordinal == 0) ]]; }

add_listener() { # NAME PORT [ADVERTISED_ADDRESS]
  listeners+=,$1://:$2
  advertised+=,$1://${3:-$host:$2}
}

external_address() {
  local name=${EXTERNAL_HOST//'{id}'/$ordinal}
  name=${name:-$HOST_IP}
  [[ $name != *:* ]] || name=[$name]
  echo "$name:$((EXTERNAL_PORT + EXTERNAL_PORT_STEP * ordinal))"
}

accept_clients() { # LISTENER JAAS_ENTRY
  property "listener.name.$1.sasl.enabled.mechanisms" PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
  property "listener.name.$1.plain.sasl.jaas.config" "$2;"
}

sasl_settings() {
  local secret file clients=$plain_module node=''
  secret=$(password node)
  # The Schema Registry has the users of the client listener, and commands in a pod authenticate as the node.
  [[ -z ${HAS_REGISTRY:-} ]] || node=" user_node=\"$secret\""
  property sasl.jaas.config "$plain_module username=\"node\" password=\"$secret\" user_node=\"$secret\";"
  is_broker || return 0
  for file in "$users"/*; do
    secret=$(password "${file##*/}")
    [[ $file == */node ]] || clients+=" \"user_${file##*/}\"=\"$secret\""
  done
  accept_clients client "$clients$node"
  [[ -z ${EXTERNAL_PORT:-} ]] || accept_clients external "$clients"
}

# The node reloads a keystore when its file changes, but a Secret has the key and the certificate in two files.
write_keystore() { awk 1 "$1/tls.key" "$1/tls.crt" >"$2.new" && mv "$2.new" "$2"; } # SECRET_DIRECTORY FILE

update_keystores() {
  write_keystore "$tls" /run/jackdaw/keystore.pem
  [[ ! -e $external_tls/tls.key ]] || write_keystore "$external_tls" /run/jackdaw/external-keystore.pem
}

if is_broker; then
  roles+=,broker
  add_listener CLIENT 9092
  add_listener INTERNAL 9094
  [[ -z ${EXTERNAL_PORT:-} ]] || add_listener EXTERNAL 9095 "$(external_address)"
  [[ -n $ZONE ]] || echo "This pod has no label topology.kubernetes.io/zone, so replicas are not spread over zones." \
    "Kubernetes copies that label from the node since version 1.35." >&2
fi
if ((ordinal < VOTERS)); then
  roles+=,controller
  add_listener CONTROLLER 9093
fi

{
  property node.id $((FIRST_ID + ordinal))
  property process.roles "${roles#,}"
  property listeners "${listeners#,}"
  property advertised.listeners "${advertised#,}"
  if is_broker && [[ -n $ZONE ]]; then property broker.rack "$ZONE"; fi
  if is_broker && [[ $COMPONENT == controller ]]; then
    property inter.broker.listener.name INTERNAL
    # Its volume is sized for the metadata.
    property cordoned.log.dirs '*'
  fi
  if [[ $PROTOCOL == SASL_* ]]; then sasl_settings; fi
} >"$config"
write_command_config
[[ $PROTOCOL != *SSL ]] || update_keystores
