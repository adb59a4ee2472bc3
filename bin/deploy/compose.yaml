# Three brokers, a SQL server, a Connect worker, Prometheus and Grafana for a developer's machine.
# There is no published image, so the first start builds it.
#
#   docker compose --file bin/deploy/compose.yaml up --wait
#
# Clients on this machine connect to localhost:9092, and other containers to ottla-1:19092. The console is at http://localhost:8080,
# the schema registry at http://localhost:8081, Grafana at http://localhost:3000 and Prometheus at http://localhost:9090. None of them
# asks for a login, so the ports are published on loopback only. The brokers have the same ports as those of `ottla dev`.
# The SQL server is at http://localhost:8088, and for other containers at http://sql:8088.
# The Connect worker is at http://localhost:8087, and for other containers at http://connect:8083.
name: ottla

x-broker: &broker
  image: ottla
  pull_policy: never
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
  restart: unless-stopped

x-settings: &settings
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@ottla-1:19093,2@ottla-2:19093,3@ottla-3:19093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  # The default is public. Set your own secret before you let other containers into this network.
  KAFKA_OTTLA_CLUSTER_SECRET: ${OTTLA_CLUSTER_SECRET:-only-for-a-developers-machine}
  KAFKA_OTTLA_METRICS_LISTENER: 0.0.0.0:9404
  KAFKA_OTTLA_CONSOLE_ANONYMOUS: write
  KAFKA_OTTLA_CONSOLE_SQL_URL: http://sql:8088
  KAFKA_OTTLA_CONSOLE_CONNECT_URL: http://connect:8083

services:
  ottla-1:
    <<: *broker
    # The other brokers use the same image.
    build:
      context: ../..
      dockerfile: bin/deploy/Dockerfile
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: CONTAINERS://:19092,HOST://:9092,CONTROLLER://:19093
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ottla-1:19092,HOST://localhost:9092
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:8080:8080
      - 127.0.0.1:8081:8081
    volumes:
      - ottla-1:/var/lib/ottla

  ottla-2:
    <<: *broker
    depends_on: [ottla-1]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: CONTAINERS://:19092,HOST://:9093,CONTROLLER://:19093
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ottla-2:19092,HOST://localhost:9093
    ports:
      - 127.0.0.1:9093:9093
      - 127.0.0.1:9393:8080
      - 127.0.0.1:8082:8081
    volumes:
      - ottla-2:/var/lib/ottla

  ottla-3:
    <<: *broker
    depends_on: [ottla-1]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: CONTAINERS://:19092,HOST://:9094,CONTROLLER://:19093
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ottla-3:19092,HOST://localhost:9094
    ports:
      - 127.0.0.1:9094:9094
      - 127.0.0.1:9394:8080
      - 127.0.0.1:8083:8081
    volumes:
      - ottla-3:/var/lib/ottla

  sql:
    <<: *broker
    command: [/usr/lib/ottla/sql]
    depends_on: [ottla-1, ottla-2, ottla-3]
    environment:
      KSQL_BOOTSTRAP_SERVERS: ottla-1:19092,ottla-2:19092,ottla-3:19092
      KSQL_KSQL_SCHEMA_REGISTRY_URL: http://ottla-1:8081,http://ottla-2:8081,http://ottla-3:8081
      KSQL_KSQL_CONNECT_URL: http://connect:8083
      KSQL_OTTLA_ALLOW_ANONYMOUS: "true"
    ports:
      - 127.0.0.1:8088:8088
    volumes:
      - sql:/var/lib/ottla

  connect:
    <<: *broker
    command: [/usr/lib/ottla/connect]
    depends_on: [ottla-1, ottla-2, ottla-3]
    environment:
      CONNECT_BOOTSTRAP_SERVERS: ottla-1:19092,ottla-2:19092,ottla-3:19092
      CONNECT_SCHEMA_REGISTRY_URL: http://ottla-1:8081,http://ottla-2:8081,http://ottla-3:8081
      CONNECT_OTTLA_ALLOW_ANONYMOUS: "true"
      CONNECT_OTTLA_ALLOWED_PATHS: /var/lib/ottla
      CONNECT_OTTLA_PASSWORD_SECRET_FILE: /var/lib/ottla/connect.secret
    ports:
      - 127.0.0.1:8087:8083
    volumes:
      - connect:/var/lib/ottla

  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    ports:
      - 127.0.0.1:9090:9090
    volumes:
      - ./monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    restart: unless-stopped

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
    ports:
      - 127.0.0.1:3000:3000
    volumes:
      - ./monitoring/grafana/datasources:/etc/grafana/provisioning/datasources:ro
      - ./monitoring/grafana/dashboards:/etc/grafana/provisioning/dashboards:ro
      - ./monitoring/dashboards:/var/lib/grafana/dashboards:ro
    restart: unless-stopped

volumes:
  connect:
  ottla-1:
  ottla-2:
  ottla-3:
  prometheus:
  sql:
