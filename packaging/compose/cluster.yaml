# Three nodes, of which any one may fail: docker compose -f packaging/compose/cluster.yaml up --wait
#
#   from this host        localhost:9092,localhost:9093,localhost:9094
#   from other services   jackdaw-1:19092,jackdaw-2:19092,jackdaw-3:19092
#
# Clients need no password, so the ports are published on the loopback interface only.
name: jackdaw-cluster

x-node: &node
  image: jackdaw
  pull_policy: never
  # A node is healthy when it is in the ISR of all its partitions, so another one may then be restarted.
  healthcheck:
    test: [CMD, wget, -qO-, "http://127.0.0.1:9404/readyz/isr"]
    interval: 2s
    timeout: 5s
    start_period: 5m
  stop_grace_period: 5m

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: HOST://:9092,INTERNAL://:19092,CONTROLLER://:19093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@jackdaw-1:19093,2@jackdaw-2:19093,3@jackdaw-3:19093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_METRICS_LISTENER: ":9404"
  # For commands in a container.
  JACKDAW_BOOTSTRAP_SERVER: 127.0.0.1:19092

services:
  jackdaw-1:
    <<: *node
    build: ../..
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://jackdaw-1:19092
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["data-1:/var/lib/jackdaw"]

  jackdaw-2:
    <<: *node
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9093,INTERNAL://jackdaw-2:19092
    ports: ["127.0.0.1:9093:9092"]
    volumes: ["data-2:/var/lib/jackdaw"]

  jackdaw-3:
    <<: *node
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9094,INTERNAL://jackdaw-3:19092
    ports: ["127.0.0.1:9094:9092"]
    volumes: ["data-3:/var/lib/jackdaw"]

volumes:
  data-1:
  data-2:
  data-3:
