"""Part `image` of the lane `packages`: the image in the place of the usual Kafka images, and under Testcontainers.

The starters do what the Kafka modules of Testcontainers do: Java's KafkaContainer and ConfluentKafkaContainer, Go 0.40, Python 4.15
and Node 12.2. The libraries themselves need a container engine, and do not run here.
"""
import json
import os
import signal

from brokers import ROOT, binary, say
from containers import SERVING, Container, Engine, call, expect, read, wait_for, write

MEMORY_MB_MAX = 256
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"


def variables(text):
    return dict(pair.split("=", 1) for pair in text.split())


TUTORIAL = variables("""KAFKA_BROKER_ID=1 KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181 KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092
    KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1""")


def run(folder, files):
    megabytes = int(call("du", "-s", "--block-size=1", files).split()[0]) / 1e6
    say(f"image: its files have {megabytes:.1f} MB")
    engine = Engine(folder, files, 20)
    for check in (tutorial, other_images, stores_in_files, no_line_before_it_serves, testcontainers):
        check(engine)


def round_trip(address):
    """A client on the machine writes and reads through a published port."""
    call(binary(), "topic", "create", "trip", "--bootstrap-server", address)
    call(binary(), "produce", "trip", "--bootstrap-server", address, feed="hello\n")
    got = call(binary(), "consume", "trip", "--group", "g", "--from-beginning", "--max-messages", "1", "--bootstrap-server", address)
    expect(got == "hello\n", f"the client read {got!r}")


def tutorial(engine):
    kafka = Container(engine, "kafka", TUTORIAL)
    engine.publish(9092, kafka, 9092)
    kafka.wait_log()
    expect(kafka.is_healthy(), "the health check fails")
    expect("a cluster of its own" in kafka.log(), "the log does not warn that ZooKeeper joins no brokers")
    for line, feed, answer in [
        ("kafka-topics --create --topic user-events --partitions 3 --replication-factor 1 --bootstrap-server localhost:9092", None, "Created topic user-events."),
        ("kafka-topics --list --bootstrap-server localhost:9092", None, "user-events"),
        ("kafka-topics --describe --topic user-events --bootstrap-server localhost:9092", None, "PartitionCount: 3"),
        ("kafka-console-producer --topic user-events --bootstrap-server localhost:9092", "signup\n", ""),
        # A reader ends the consumer with Ctrl-C.
        ("kafka-console-consumer --topic user-events --group user-service --from-beginning --bootstrap-server localhost:9092 > /var/lib/ottla/out &"
         " until grep signup /var/lib/ottla/out; do sleep 0.1; done; kill $!; wait", None, "signup"),
        ("kafka-consumer-groups --describe --group user-service --bootstrap-server localhost:9092", None, "user-events"),
        ("kafka-topics.sh --list --bootstrap-server localhost:9092", None, "user-events"),
        ("/opt/kafka/bin/kafka-topics.sh --list --bootstrap-server localhost:9092", None, "user-events"),
    ]:
        got = kafka.run(line, feed=feed)
        expect(answer in got, f"{line} printed {got!r}")
    expect("Read-only" in kafka.run("touch /tmp/file", fails=True), "the root is writable")
    listening = [line.split()[3] for line in kafka.run("netstat -ltn").splitlines()[2:]]
    expect([at for at in listening if not at.startswith("127.")] in (["0.0.0.0:9092"], [":::9092"]), f"the broker listens on {listening}")

    call(binary(), *"kafka-producer-perf-test --topic user-events --num-records 300000 --record-size 1000 --throughput -1".split(),
         "--producer-props", "bootstrap.servers=localhost:9092", "acks=all")
    call(binary(), *"kafka-consumer-perf-test --topic user-events --messages 300000 --bootstrap-server localhost:9092".split())
    processes = kafka.processes()
    for process in processes:
        facts = (process["Uid"].split()[0], int(process["CapEff"], 16), int(process["CapBnd"], 16))
        expect(facts == ("1000", 0, 0), f"{process['Name']} has the user and capabilities {facts}")
    peak = sum(int(process.get("VmHWM", "0").split()[0]) for process in processes) * 1024 / 1e6
    expect(any(process["Name"] == "ottla" for process in processes) and peak <= MEMORY_MB_MAX, f"the container took {peak:.0f} MB")

    expect(kafka.stop() == 0 and "hands over its leaderships" in kafka.log(), "SIGTERM does not stop the broker gracefully")
    kafka.start()
    kafka.wait_log()
    offsets = kafka.run("kafka-get-offsets --topic user-events --bootstrap-server localhost:9092")
    expect(sum(int(line.split(":")[2]) for line in offsets.split()) == 300001, f"after a restart, the offsets are {offsets}")
    kafka.stop()
    say(f"image: the tutorial runs as user 1000 with a read-only root; {peak:.0f} MB of memory at most while 300 MB pass")


def other_images(engine):
    """Each has its variables, the place of its volume, and a command with a part of its answer."""
    config = write(f"{engine.folder}/mounted.properties", "broker.id=7\nlisteners=PLAINTEXT://:9092\nadvertised.listeners=PLAINTEXT://localhost:9092\n")
    for name, environment, mounts, line, answer in [
        ("apache", {}, {}, "ls /var/lib/ottla", "identity.properties"),
        ("confluent", variables("""KAFKA_BROKER_ID=2 KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181 KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT
            KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://confluent:29092,PLAINTEXT_HOST://localhost:9092 KAFKA_OTTLA_METRICS_LISTENER=off
            KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT KAFKA_JMX_PORT=9101"""),
         {"/var/lib/kafka/data": None}, "cat /var/lib/kafka/data/identity.properties", "node.id=2"),
        ("bitnami", variables("""KAFKA_ENABLE_KRAFT=yes ALLOW_PLAINTEXT_LISTENER=yes KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker
            KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092
            KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
            KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@bitnami:9093 KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS=0"""),
         {"/bitnami/kafka": None}, "cat /bitnami/kafka/data/identity.properties", "node.id=0"),
        ("wurstmeister", {"HOSTNAME_COMMAND": "echo localhost", **variables("""KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181 KAFKA_BROKER_ID=-1
            KAFKA_ADVERTISED_PORT=9092 KAFKA_CREATE_TOPICS=plain:2:1,table:3:1:compact""")},
         {"/kafka": None}, "ls /kafka/data && kafka-topics.sh --describe --topic table --bootstrap-server localhost:9092", "cleanup.policy=compact"),
        ("mounted", {"KAFKA_OTTLA_LOG_FORMAT": "json"}, {"/etc/ottla/server.properties": config}, "cat /var/lib/ottla/identity.properties", "node.id=7"),
    ]:
        mounts = {target: source or engine.volume(name, target) for target, source in mounts.items()}
        kafka = Container(engine, name, environment, mounts=mounts)
        engine.publish(9092, kafka, 9092)
        kafka.wait_log()
        got = kafka.run(line)
        expect(answer in got, f"{name}: {line} printed {got!r}")
        expect(kafka.is_healthy() and "unknown setting" not in kafka.log(), f"{name}:\n{kafka.log()}")
        call(binary(), "kafka-console-producer", "--topic", "first", "--bootstrap-server", "localhost:9092", feed="hello\n")
        expect(kafka.stop() == 0, f"{name} does not stop gracefully")
        if "KAFKA_OTTLA_LOG_FORMAT" in environment:
            expect(all(json.loads(line)["message"] for line in kafka.log().splitlines()), "a line of the log has no message")
    wrong = Container(engine, "wrong", {"KAFKA_NUM_PARTITIONS": "many"})
    expect(wrong.process.wait(60) == 1 and "KAFKA_NUM_PARTITIONS" in wrong.log(), f"with a wrong setting:\n{wrong.log()}")
    say("image: the variables and volumes of Apache's, Confluent's, Bitnami's and wurstmeister's images work, and a mounted file")


def stores_in_files(engine):
    """TLS and SASL with the variables of Apache's and Confluent's images."""
    keys, secrets = f"{engine.folder}/keys", f"{engine.folder}/secrets"
    call(binary(), "security", "init", "--dir", keys, "--broker", "localhost")
    write(f"{secrets}/credentials", "changeit\n")
    call("openssl", "pkcs12", "-export", "-in", f"{keys}/broker-1/broker.pem", "-out", f"{secrets}/kafka.p12", "-passout", "pass:changeit")
    os.chmod(f"{secrets}/kafka.p12", 0o644)
    module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    environment = variables("""KAFKA_NODE_ID=1 KAFKA_LISTENERS=SASL_SSL://:9092,CONTROLLER://:9093 KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093
        KAFKA_ADVERTISED_LISTENERS=SASL_SSL://localhost:9092 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
        KAFKA_SSL_KEYSTORE_FILENAME=kafka.p12 KAFKA_SSL_KEYSTORE_CREDENTIALS=credentials KAFKA_SSL_KEY_CREDENTIALS=credentials
        KAFKA_SASL_ENABLED_MECHANISMS=PLAIN""")
    environment["KAFKA_LISTENER_NAME_SASL__SSL_PLAIN_SASL_JAAS_CONFIG"] = f'{module} user_alice="secret";'
    kafka = Container(engine, "secure", environment, mounts={"/etc/kafka/secrets": secrets})
    engine.publish(9092, kafka, 9092)
    kafka.wait_log()
    client = write(f"{keys}/alice.properties", f"security.protocol=SASL_SSL\nssl.truststore.location={keys}/ca.pem\nsasl.mechanism=PLAIN\n"
                                               f'sasl.jaas.config={module} username="alice" password="secret";\n')
    call(binary(), "topic", "list", "--bootstrap-server", "localhost:9092", "--command-config", client)
    kafka.stop()


def no_line_before_it_serves(engine):
    """Without a majority of its controllers, a broker accepts connections but does not serve."""
    environment = variables("KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CONTROLLER_QUORUM_VOTERS=1@alone:9093,2@alone:1,3@alone:2")
    kafka = Container(engine, "alone", environment)
    kafka.wait_log("accepts connections")
    expect(not any(kafka.is_healthy() for _ in range(5)) and SERVING not in kafka.log(), "a broker without a controller claims to serve")
    kafka.stop(signal.SIGKILL)
    # This broker has no handler for signals yet.
    kafka = Container(engine, "early", {**environment, "KAFKA_NODE_ID": "4"})
    kafka.wait_log("waits to join")
    kafka.stop()


def old_java_class(kafka: Container) -> None:
    """The book names Java's newer package, because the broker refuses what the old class does."""
    said = kafka.run("kafka-configs --bootstrap-server localhost:9093 --alter --entity-type brokers --entity-name 1"
                     " --add-config 'advertised.listeners=[PLAINTEXT://localhost:1]'", fails=True)
    expect("advertised.listeners" in said, f"the refusal does not name the setting: {said}")
    expect("import org.testcontainers.kafka." in read(f"{ROOT}/bin/book/src/containers.md"), "the book does not name Java's package")


def testcontainers(engine):
    shared = variables("""KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1
        KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0""")
    kraft = variables(f"""CLUSTER_ID={CLUSTER_ID} KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
        KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094""")
    java = {**kraft, "KAFKA_LISTENERS": "PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094"}
    java_confluent = {name: value for name, value in java.items() if name != "KAFKA_CONTROLLER_QUORUM_VOTERS"}
    others = {**kraft, "KAFKA_BROKER_ID": "1", "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094"}
    zookeeper = variables("""KAFKA_BROKER_ID=1 KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT""")
    docker, running = "/etc/confluent/docker", "Transitioning from RECOVERY to RUNNING"
    launch = [f". {docker}/bash-config", f"{docker}/configure", f"{docker}/launch"]

    def formatting(cluster_id):
        return [f"sed -i /KAFKA_ZOOKEEPER_CONNECT/d {docker}/configure", f"echo > {docker}/ensure",
                f"echo 'kafka-storage format --ignore-formatted -t {cluster_id} -c /etc/kafka/kafka.properties' >> {docker}/configure"]

    # Name, variables, the port for the test's clients, the script's path, its shell, its lines, and the awaited phrase.
    for number, (name, environment, port, script, shell, lines, phrase) in enumerate([
        ("java-apache", java, 9092, "/tmp/testcontainers_start.sh", "", ["/etc/kafka/docker/run"], running),
        ("java-confluent", java_confluent, 9092, "/tmp/testcontainers_start.sh", "", [f"{docker}/run"], running),
        ("go", others, 9093, "/usr/sbin/testcontainers_start.sh", "bash", formatting('"$(kafka-storage random-uuid)"') + launch, running),
        ("python-kraft", others, 9093, "/tc-start.sh", "sh", formatting(CLUSTER_ID) + launch, "Kafka Server started"),
        ("python", zookeeper, 9093, "/tc-start.sh", "sh", ["echo clientPort=2181 > zookeeper.properties", "zookeeper-server-start zookeeper.properties &",
                                                           "export KAFKA_ZOOKEEPER_CONNECT=localhost:2181"] + launch, "[KafkaServer id=1] started"),
        # Node waits for the port or the health check.
        ("node", others, 9093, "/tmp/testcontainers_start.sh", "", [f"{docker}/run"], None),
    ]):
        mapped = 20000 + number
        command = ["sh", "-c", f"until [ -f {script} ]; do sleep 0.1; done; {shell} {script}"]
        kafka = Container(engine, name, {**shared, **environment}, command, root="rw")
        engine.publish(mapped, kafka, port)
        advertised = f"export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:{mapped},BROKER://$(hostname -i):{9092 + 9093 - port}"
        os.rename(write(kafka.root + script + ".part", "\n".join(["#!/bin/bash", advertised, *lines, ""]), 0o755), kafka.root + script)
        if phrase:
            kafka.wait_log(phrase)
        else:
            wait_for(kafka.log, kafka.is_healthy)
        status = call(binary(), "cluster", "status", "--bootstrap-server", f"localhost:{mapped}")
        expect(environment.get("CLUSTER_ID", "") in status, f"{name}: the cluster has another id:\n{status}")
        round_trip(f"localhost:{mapped}")
        if name == "java-confluent":
            old_java_class(kafka)
        kafka.stop(signal.SIGKILL)
    say("image: starts as Testcontainers for Java, Go, Python and Node starts it")
