apiVersion: v2
name: jackdaw
description: A Kafka-compatible broker
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.27.0-0"
keywords: [kafka, streaming]
