# One broker, a SQL server and a Connect worker for a developer's machine. There is no published image, so the first start builds it.
#
#   docker compose --file bin/deploy/compose.single.yaml up --wait
#
# Clients on this machine connect to localhost:9092, and other containers to ottla:19092. The console is at http://localhost:8080.
# The schema registry is at http://localhost:8081, and for other containers at http://ottla:8081.
# The SQL server is at http://localhost:8088, and for other containers at http://sql:8088.
# The Connect worker is at http://localhost:8087, and for other containers at http://connect:8083.
name: ottla-single

services:
  ottla:
    image: ottla
    pull_policy: never
    build:
      context: ../..
      dockerfile: bin/deploy/Dockerfile
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: HOST://:9092,CONTAINERS://:19092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,CONTAINERS://ottla:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT
      # Every program that reaches the console or the registry may make changes. So the ports are published on loopback only.
      KAFKA_OTTLA_CONSOLE_ANONYMOUS: write
      KAFKA_OTTLA_CONSOLE_SQL_URL: http://sql:8088
      KAFKA_OTTLA_CONSOLE_CONNECT_URL: http://connect:8083
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:8080:8080
      - 127.0.0.1:8081:8081
    volumes:
      - data:/var/lib/ottla
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 30s
    restart: unless-stopped

  sql:
    image: ottla
    pull_policy: never
    command: [/usr/lib/ottla/sql]
    depends_on: [ottla]
    environment:
      KSQL_BOOTSTRAP_SERVERS: ottla:19092
      KSQL_KSQL_SCHEMA_REGISTRY_URL: http://ottla:8081
      KSQL_KSQL_CONNECT_URL: http://connect:8083
      KSQL_OTTLA_ALLOW_ANONYMOUS: "true"
    ports:
      - 127.0.0.1:8088:8088
    volumes:
      - sql:/var/lib/ottla
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 30s
    restart: unless-stopped

  connect:
    image: ottla
    pull_policy: never
    command: [/usr/lib/ottla/connect]
    depends_on: [ottla]
    environment:
      CONNECT_BOOTSTRAP_SERVERS: ottla:19092
      CONNECT_SCHEMA_REGISTRY_URL: http://ottla:8081
      CONNECT_OTTLA_ALLOW_ANONYMOUS: "true"
      CONNECT_OTTLA_ALLOWED_PATHS: /var/lib/ottla
      CONNECT_OTTLA_PASSWORD_SECRET_FILE: /var/lib/ottla/connect.secret
    ports:
      - 127.0.0.1:8087:8083
    volumes:
      - connect:/var/lib/ottla
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 30s
    restart: unless-stopped

volumes:
  connect:
  data:
  sql:
