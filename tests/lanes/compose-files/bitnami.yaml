# Users and stores come from the variables and folders of Bitnami's image. The brokers log in to each other with SCRAM.
x-node: &node
  image: bitnami/kafka
  volumes: ["/bitnami/kafka", "./stores:/opt/bitnami/kafka/config/certs"]
  secrets: [stores]

x-settings: &settings
  KAFKA_KRAFT_CLUSTER_ID: b3R0bGEtdGVzdC1sYW5lLQ
  KAFKA_INITIAL_CONTROLLERS: 1@east:7000:ZGlyZWN0b3J5LW9mLW9uZQ
  KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: east:7000
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: SASL_SSL:SASL_SSL,SSL:SSL,CONTROLLER:SASL_PLAINTEXT
  KAFKA_CFG_INTER_BROKER_LISTENER_NAME: SASL_SSL
  KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
  KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-256
  KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_CLIENT_USERS: alice,bob
  KAFKA_CLIENT_PASSWORDS: of-alice,o"f\b$$ob*
  KAFKA_INTER_BROKER_USER: node
  KAFKA_INTER_BROKER_PASSWORD: of-node
  KAFKA_CONTROLLER_PASSWORD: of-controller
  KAFKA_CERTIFICATE_PASSWORD_FILE: /run/secrets/stores

services:
  east:
    <<: *node
    environment:
      <<: *settings
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_LISTENERS: SASL_SSL://:9092,SSL://:9094,CONTROLLER://:7000
  west:
    <<: *node
    environment:
      <<: *settings
      KAFKA_NODE_ID_COMMAND: echo 2
      KAFKA_CFG_PROCESS_ROLES: broker
      KAFKA_CFG_LISTENERS: SASL_SSL://:9092,SSL://:9094

secrets:
  stores:
    file: ./stores/password
