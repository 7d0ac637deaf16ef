apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: orders
spec:
  partitions: 3
  replicas: 1
  config:
    retention.ms: 2d
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata: {name: prices}
spec:
  topicName: _Prices
  config:
    cleanup.policy: compact, delete
    min.cleanable.dirty.ratio: 0.250
    preallocate: False
    max.compaction.lag.ms: 9223372036854775806
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: billing
  annotations: {jackdaw/scram-mechanisms: "SCRAM-SHA-256,SCRAM-SHA-512"}
spec:
  authentication:
    type: scram-sha-512
    password: {valueFrom: {secretKeyRef: {name: passwords, key: billing}}}
  quotas: {producerByteRate: 1048576, controllerMutationRate: 2.5}
  authorization:
    type: simple
    acls:
      - &read
        resource: {type: topic, name: "*"}
        operations: [Read, Describe]
      - <<: *read
        resource: {type: group, name: 'büro: "a" \ #', patternType: prefix}
      - {resource: {type: cluster}, operation: Alter, type: deny, host: 192.0.2.1}
---
apiVersion: v1
kind: List
metadata: {resourceVersion: ""}
items:
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaUser
    metadata: {name: "null", namespace: shop, generation: 2, labels: {strimzi.io/cluster: shop}}
    spec:
      authentication: {type: tls-external}
      quotas: {requestPercentage: 50}
    status: {observedGeneration: 2}
  - apiVersion: v1
    kind: Secret
    metadata: {name: passwords}
    data: {billing: aHVudGVyMg==} # hunter2
---
