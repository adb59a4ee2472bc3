# The nodes log in to each other as the super user of a JAAS file. The cluster has ACLs, and no secret.
x-node: &node
  image: ${IMAGE}
  volumes: ["./jaas.conf:/mnt/shared/config/jaas.conf"]

x-settings: &settings
  CLUSTER_ID: b3R0bGEtdGVzdC1sYW5lLQ
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@east:7000
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: USERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: USERS
  KAFKA_OPTS: -Djava.security.auth.login.config=/opt/kafka/config/jaas.conf
  KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
  KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
  KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
  KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  KAFKA_SUPER_USERS: User:node;User:alice
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0

services:
  east:
    <<: *node
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: USERS://:9092,CONTROLLER://:7000
  west:
    <<: *node
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: USERS://:9092
