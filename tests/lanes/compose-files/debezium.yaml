# Debezium's variables have no prefix, and the role decides the listeners.
x-settings: &settings
  CLUSTER_ID: b3R0bGEtdGVzdC1sYW5lLQ
  KAFKA_CONTROLLER_QUORUM_VOTERS: 4@east:9093,6@north:9093
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0

services:
  east:
    image: ${IMAGE}
    environment: {<<: *settings, NODE_ID: 4, ADVERTISED_HOST_NAME: east}
    volumes: [/kafka/data]
  west:
    image: ${IMAGE}
    environment: {<<: *settings, BROKER_ID: 5, NODE_ROLE: broker}
  north:
    image: ${IMAGE}
    environment: {<<: *settings, NODE_ID: 6, NODE_ROLE: controller}
