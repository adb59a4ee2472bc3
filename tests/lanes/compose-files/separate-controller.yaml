# Brokers without a listener CONTROLLER replicate over TLS. Their controller has neither TLS nor a key.
x-cluster: &cluster
  CLUSTER_ID: b3R0bGEtdGVzdC1sYW5lLQ
  KAFKA_CONTROLLER_QUORUM_VOTERS: 9@quorum:7000
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER

x-broker: &broker
  <<: *cluster
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: BETWEEN-BROKERS://:7001,SSL://:7002
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: BETWEEN-BROKERS:SSL,SSL:SSL,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: BETWEEN-BROKERS
  KAFKA_SSL_KEYSTORE_FILENAME: kafka.keystore.jks
  KAFKA_SSL_KEYSTORE_CREDENTIALS: password
  KAFKA_SSL_KEY_CREDENTIALS: password
  KAFKA_SSL_TRUSTSTORE_FILENAME: kafka.truststore.jks
  KAFKA_SSL_TRUSTSTORE_CREDENTIALS: password
  KAFKA_SSL_CLIENT_AUTH: required
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0

services:
  quorum:
    image: ${IMAGE}
    environment:
      <<: *cluster
      KAFKA_NODE_ID: 9
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:7000
  east:
    image: ${IMAGE}
    ports: ["7101:7002"]
    volumes: ["./stores:/etc/kafka/secrets"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: BETWEEN-BROKERS://east:7001,SSL://localhost:7101
  west:
    image: ${IMAGE}
    ports: ["7102:7002"]
    volumes: ["./stores:/etc/kafka/secrets"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: BETWEEN-BROKERS://west:7001,SSL://localhost:7102
