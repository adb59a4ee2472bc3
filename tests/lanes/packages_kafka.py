"""Part `kafka` of the lane `packages`: compose files, variables and scripts that are written for Kafka's images mean the same in Ottla's."""
import shutil
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from brokers import CLUSTER_ID, binary, say
from compose import first_address, kafka_services, kcat, network, round_trip, up
from compose_stores import make_stores
from containers import Container, Engine, call, expect, write
from packages_image import variables

# Any variable with this prefix marks an environment for Bitnami's image.
BITNAMI = "KAFKA_CFG_NODE_ID=1"
SOLE_NODE = variables("""KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093
    KAFKA_LISTENERS=FOR-ALL://:9092,CONTROLLER://:9093 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_INTER_BROKER_LISTENER_NAME=FOR-ALL""")


class Project:
    """A copy of the folder `compose-files` with new key stores, and the means to run its files."""

    def __init__(self, engine: Engine) -> None:
        self.engine, self.folder = engine, Path(engine.folder, "project").resolve()
        shutil.copytree(Path(__file__).with_name("compose-files"), self.folder)
        self.stores = self.folder / "stores"
        self.certificate = "security.protocol=SSL\n" + make_stores(
            self.stores / "kafka.keystore.jks", self.stores / "kafka.truststore.jks", "changeit", ["east", "west"])
        self.trust = f"ssl.ca.location={self.stores}/ca.pem\n"
        (self.stores / "password").write_text("\ufeffchangeit\r\n")

    def client(self, settings: str) -> Path:
        return Path(write(f"{self.folder}/kcat.properties", settings))

    @contextmanager
    def running(self, name: str, settings: str) -> Iterator[list[Container]]:
        services = kafka_services(self.folder / name)
        nodes = up(self.engine, services, self.folder)
        expect(round_trip(first_address(services), self.client(settings)) == 2, f"{name}: a broker has not joined")
        yield nodes
        for node in nodes:
            expect("unknown setting" not in node.log() and "of-node" not in node.log(), f"{name}:\n{node.log()}")
            node.stop(signal.SIGKILL)

    def admits(self, address: str, settings: str) -> None:
        call(*kcat(address, self.client(settings)), "-L", "-m", "30")

    def refuses(self, address: str, settings: str, reason: str) -> None:
        said = call(binary(), "topic", "create", "other", "--bootstrap-server", address, "--command-config", str(self.client(settings)), fails=True)
        expect(reason in said, f"{address} refuses a client for another reason: {said}")


def login(mechanism: str, user: str, password: str, protocol: str = "SASL_PLAINTEXT") -> str:
    return f"security.protocol={protocol}\nsasl.mechanisms={mechanism}\nsasl.username={user}\nsasl.password={password}\n"


def sole_node(protocol: str, more: str) -> dict[str, str]:
    return {**SOLE_NODE, **variables(f"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=FOR-ALL:{protocol},CONTROLLER:PLAINTEXT {more}")}


def run(folder: str, files: str) -> None:
    project = Project(network(folder, files, 28))
    for check in (saved_files, wrong_variables, appended_format, only_an_authorizer, dash_in_a_variable,
                  two_cluster_ids, further_broker, separate_controller, jaas_file, bitnami, debezium):
        check(project)
    say("kafka: separate controllers, JKS, JAAS files and Bitnami's users work without a cluster secret; kcat produces and consumes")


def two_cluster_ids(project: Project) -> None:
    node = Container(project.engine, "ids", sole_node("PLAINTEXT", f"CLUSTER_ID={CLUSTER_ID} KAFKA_CLUSTER_ID=other"))
    node.wait_log()
    expect(f"cluster {CLUSTER_ID}" in node.log() and "KAFKA_CLUSTER_ID has no effect" in node.log(), node.log())
    node.stop(signal.SIGKILL)


def further_broker(project: Project) -> None:
    with project.running("further-broker.yaml", "security.protocol=PLAINTEXT\n") as nodes:
        alone = nodes[0].run("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1; . /usr/lib/ottla/defaults; env")
        expect("CLUSTER_OPEN" not in alone, "the image opens a sole node to other brokers")


def separate_controller(project: Project) -> None:
    with project.running("separate-controller.yaml", project.certificate):
        project.refuses("localhost:7101", "security.protocol=SSL\n" + project.trust, "certificate")


def jaas_file(project: Project) -> None:
    with project.running("jaas-file.yaml", login("PLAIN", "alice", "of-alice")):
        project.refuses("west:9092", login("PLAIN", "bob", "of-bob"), "AUTHORIZATION_FAILED")


def bitnami(project: Project) -> None:
    with project.running("bitnami.yaml", login("SCRAM-SHA-512", "alice", "of-alice", "SASL_SSL") + project.trust):
        for mechanism in ("PLAIN", "SCRAM-SHA-256"):
            project.admits("east:9092", login(mechanism, "bob", r'o"f\b$ob*', "SASL_SSL") + project.trust)
            project.refuses("east:9092", login(mechanism, "user", "bitnami", "SASL_SSL") + project.trust, "Authentication failed")
        project.admits("east:9094", project.certificate)
        project.refuses("east:9094", "security.protocol=SSL\n" + project.trust, "certificate")


def debezium(project: Project) -> None:
    with project.running("debezium.yaml", "security.protocol=PLAINTEXT\n") as nodes:
        expect("data: /kafka/data/4" in nodes[0].log(), f"the data is not in the volume:\n{nodes[0].log()}")


def dash_in_a_variable(project: Project) -> None:
    """The variable demands client certificates. The stores are Bitnami's PEM files."""
    names = {"keystore.key": "key", "keystore.pem": "certificate", "truststore.pem": "ca"}
    mounts = {f"/bitnami/kafka/config/certs/kafka.{name}": f"{project.stores}/{own}.pem" for name, own in names.items()}
    (project.stores / "key.pem").chmod(0o644)
    more = f"{BITNAMI} KAFKA_TLS_TYPE=PEM KAFKA_TLS_CLIENT_AUTH=none KAFKA_LISTENER_NAME_FOR-ALL_SSL_CLIENT_AUTH=required KAFKA_CLIENT_USERS=idle"
    node = Container(project.engine, "east", sole_node("SSL", more), ["sh", "-c", "/etc/kafka/docker/run"], mounts)
    node.wait_log()
    project.admits("east:9092", project.certificate)
    project.refuses("east:9092", "security.protocol=SSL\n" + project.trust, "certificate")
    expect("have no effect: KAFKA_CLIENT_USERS" in node.log(), f"the log does not say that nobody logs in:\n{node.log()}")
    node.stop(signal.SIGKILL)


def appended_format(project: Project) -> None:
    """Node's Testcontainers appends to `configure`, and compose files to `ensure`. Both call only `run`, and again after a restart."""
    for script, more in (("configure", f"CLUSTER_ID={CLUSTER_ID}"), ("ensure", "")):
        line = ("kafka-storage format --ignore-formatted -t $(kafka-storage random-uuid) -c /etc/kafka/kafka.properties"
                " --add-scram 'SCRAM-SHA-512=[name=alice,password=of-alice]'")
        command = ["bash", "-c", f'echo "{line}" >> /etc/confluent/docker/{script} && exec /etc/confluent/docker/run']
        node = Container(project.engine, script, sole_node("SASL_PLAINTEXT", f"KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512 {more}"), command, root="rw")
        node.wait_log()
        node.stop()
        node.start()
        node.wait_log()
        project.admits(f"{script}:9092", login("SCRAM-SHA-512", "alice", "of-alice"))
        node.stop(signal.SIGKILL)


def only_an_authorizer(project: Project) -> None:
    environment = sole_node("PLAINTEXT", "KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
    node = Container(project.engine, "acls", environment)
    node.wait_log()
    project.refuses("acls:9092", "", "AUTHORIZATION_FAILED")
    node.stop(signal.SIGKILL)


def wrong_variables(project: Project) -> None:
    for protocol, more, sentence in [
        ("SASL_PLAINTEXT", f"{BITNAMI} KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=hidden", "KAFKA_CLIENT_USERS has 2 user(s)"),
        ("SASL_PLAINTEXT", "KAFKA_CLIENT_PASSWORDS_FILE=/absent", "KAFKA_CLIENT_PASSWORDS_FILE names a file"),
        ("SASL_PLAINTEXT", f"{BITNAMI} KAFKA_CLIENT_USERS=a KAFKA_NUM_PARTITIONS=many", "KAFKA_CLIENT_PASSWORDS is not set"),
        ("SSL", f"{BITNAMI} KAFKA_CERTIFICATE_PASSWORD=hidden", "TLS needs a trust store"),
        ("SASL_PLAINTEXT", "KAFKA_CONTROLLER_PASSWORD=hidden KAFKA_SASL_ENABLED_MECHANISMS=PLAIN", "no effect: KAFKA_CONTROLLER_PASSWORD"),
        ("PLAINTEXT", "KAFKA_AUTHORIZER_CLASS_NAME=com.example.Guard", "com.example.Guard"),
    ]:
        node = Container(project.engine, "wrong", sole_node(protocol, more))
        expect(node.process.wait(60) == 1 and sentence in node.log() and "hidden" not in node.log(), f"with {more}:\n{node.log()}")


def saved_files(project: Project) -> None:
    """However a mounted file is saved, no default of the image replaces its settings."""
    path = project.folder / "server.properties"
    write(str(path), "")
    node = Container(project.engine, "files", {}, ["sleep", "300"], {"/mnt/shared/config/server.properties": str(path)})
    clean = "node.id=7\nlog.dirs=/data\nadvertised.listeners=A://a:1,B://b:2\n"
    texts = [clean, "\ufeff" + clean, clean.replace("\n", "\r\n"), clean.replace("\n", "\r"), clean.replace("=", "\t"), clean.replace("=", " : "),
             clean.replace(",", ",\\\r\n  "), clean.replace(":", "\\:"), "# a title \\\n" + clean.replace("\n", " \n\n\t").strip()]
    for saved in [text.encode() for text in texts] + [clean.encode("utf-16")]:
        path.write_bytes(saved)
        added = node.run(". /usr/lib/ottla/defaults; env | grep ^KAFKA_")
        expect(added == "KAFKA_LISTENERS=A://0.0.0.0:1,B://0.0.0.0:2\n", f"to {saved!r}, the image adds {added!r}")
    node.stop(signal.SIGKILL)
