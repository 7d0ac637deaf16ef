# One node with the console and the Schema Registry: docker compose -f packaging/compose/single.yaml up --wait
#
#                     from this host           from other services
#   Kafka             localhost:9092           jackdaw:19092
#   Schema Registry   http://localhost:8081    http://jackdaw:8081
#   console           http://localhost:9080, with the token below
#
# Clients need no password, so the ports are published on the loopback interface only.
name: jackdaw

services:
  jackdaw:
    image: jackdaw
    build: ../..
    pull_policy: never
    command: [serve, "--console=0.0.0.0:9080", "--console-schema-registry=http://127.0.0.1:8081"]
    environment:
      KAFKA_LISTENERS: HOST://:9092,INTERNAL://:19092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://jackdaw:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_SCHEMA_REGISTRY_LISTENER: ":8081"
      KAFKA_METRICS_LISTENER: ":9404"
      JACKDAW_CONSOLE_TOKEN: ${JACKDAW_CONSOLE_TOKEN:-local-development}
      # For commands in the container.
      SCHEMA_REGISTRY_URL: http://127.0.0.1:8081
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8081:8081", "127.0.0.1:9080:9080"]
    volumes: ["data:/var/lib/jackdaw"]
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1:9404/readyz"]
      interval: 2s
      timeout: 5s
      start_period: 5m
    stop_grace_period: 5m

volumes:
  data:
