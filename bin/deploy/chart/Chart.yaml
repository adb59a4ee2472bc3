apiVersion: v2
name: ottla
description: A cluster of Ottla, a Kafka-compatible event log
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.27.0-0"
