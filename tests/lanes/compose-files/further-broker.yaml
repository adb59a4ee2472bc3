# A broker joins a node with both roles. Only the replication factor tells that node that it is not alone.
x-settings: &settings
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@east:7000
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 2
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0

services:
  east:
    image: ${IMAGE}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:7000
  west:
    image: ${IMAGE}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: broker
