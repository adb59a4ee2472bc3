"""Part `compose` of the lane `packages`: Docker Compose reads both files, and their brokers run as the files describe them.

Prometheus and Grafana do not run here. The lane checks their mounts and ports, and fetches the targets of `prometheus.yml`.
"""
import json
import os
import re
import urllib.request

from brokers import binary, say
from connect_servers import check_copy
from containers import DEPLOY, Container, Engine, call, expect, read, wait_for
from sql_server import check_count

# The published ports of the brokers, as the book lists them.
CONSOLES, REGISTRIES = [8080, 9393, 9394], [8081, 8082, 8083]


def run(folder, files):
    engine = Engine(folder, files, 10)
    single, sql, worker = up(engine, "compose.single.yaml")
    use(single, "ottla:19092", "ReplicationFactor: 1")
    use_connect(worker, sql, single[0])
    use_sql(sql, single[0])
    expect(single[0].stop() == 0, "the broker does not stop gracefully")

    three, sql, worker = up(engine, "compose.yaml")
    use(three, "ottla-1:19092", "ReplicationFactor: 3")
    use_connect(worker, sql, three[0])
    use_sql(sql, three[0])
    targets = sorted(set(re.findall(r"ottla-\d:\d+", read(f"{DEPLOY}/monitoring/prometheus.yml"))))
    expect(len(targets) == 3, f"Prometheus scrapes {targets}")
    for target in targets:
        expect("ottla_" in three[0].run(f"wget -q -O - http://{target}/metrics"), f"{target} has no metrics")
    expect(three[0].stop() == 0, "the broker does not stop gracefully")
    call(binary(), "produce", "orders", "--bootstrap-server", "localhost:9093", feed="while one is away\n")
    three[0].start()
    wait_for("the restarted broker", three[0].is_healthy)
    Container(engine, "unprotected", {}, sql.command).wait_log("ottla.allow.anonymous")
    Container(engine, "unprotected-worker", {}, worker.command).wait_log("ottla.allow.anonymous")
    say("compose: both files are valid; their brokers serve the machine, each other, the console, the registry, SQL, Connect and Prometheus's targets")


def up(engine, file):
    """Starts the brokers, the SQL server and the Connect worker of the file, and checks the other services."""
    project = json.loads(call("docker-compose", "--file", f"{DEPLOY}/{file}", "config", "--format", "json"))
    brokers = []
    for name, service in project["services"].items():
        expect(all(port.get("host_ip") == "127.0.0.1" for port in service["ports"]), f"{name} publishes a port beyond loopback")
        paths = [volume["source"] for volume in service["volumes"] if volume["type"] == "bind"]
        paths += ["%(context)s/%(dockerfile)s" % service["build"]] if "build" in service else []
        expect(all(map(os.path.exists, paths)), f"{name} needs {paths}")
        if service["image"] == "ottla":
            expect(service["read_only"] and service["cap_drop"] == ["ALL"], f"{name} has more rights than the lane gives it")
            mounts = {volume["target"]: engine.volume(f"{file}-{volume['source']}", volume["target"]) for volume in service["volumes"]}
            brokers.append(Container(engine, name, service["environment"], service.get("command"), mounts))
            for port in service["ports"]:
                engine.publish(int(port["published"]), brokers[-1], port["target"])
    sql, worker = (brokers.pop([container.name for container in brokers].index(name)) for name in ("sql", "connect"))
    for broker in brokers:
        broker.wait_log()
        expect(broker.is_healthy() and "unknown setting" not in broker.log(), f"{broker.name}:\n{broker.log()}")
    return brokers, sql, worker


def use(brokers, inner_address, replicas):
    call(binary(), "topic", "create", "orders", "--partitions", "3", "--bootstrap-server", "localhost:9092")
    call(binary(), "produce", "orders", "--bootstrap-server", "localhost:9092", feed="paid\n")
    got = brokers[-1].run(f"kafka-topics --describe --topic orders --bootstrap-server {inner_address} &&"
                          f" kafka-console-consumer --topic orders --from-beginning --max-messages 1 --bootstrap-server {inner_address}")
    expect(replicas in got and got.endswith("paid\n"), f"another container reads {got!r}")
    for port in CONSOLES[:len(brokers)]:
        me = http(port, "/api/me")
        expect(not me["login"] and not me["read_only"], f"the console at port {port} says {me}")
    schema = "/schemas/ids/%d" % http(REGISTRIES[0], "/subjects/orders-value/versions", {"schema": '"string"'})["id"]
    for port in REGISTRIES[:len(brokers)]:
        expect(http(port, schema)["schema"] == '"string"', f"the registry at port {port} has another schema")
    got = brokers[-1].run(f"wget -q -O - http://{brokers[0].name}:8081/subjects")
    expect(got == '["orders-value"]', f"another container finds the subjects {got!r}")


def use_connect(worker: Container, sql: Container, other: Container) -> None:
    wait_for(lambda: f"the worker and the SQL server:\n{worker.log()}", lambda: worker.is_healthy() and sql.is_healthy())
    worker.run("echo first line > /var/lib/ottla/lines.txt")
    check_copy(worker.run, "/var/lib/ottla", consume=f"ottla consume --bootstrap-server {other.name}:19092")
    expect("lines" in call(binary(), "connect", "list"), "the machine does not reach the worker")
    expect("lines" in call(binary(), "sql", "-e", "SHOW CONNECTORS;"), "the SQL server lacks the worker")
    expect([one["name"] for one in http(CONSOLES[0], "/api/connectors")["items"]] == ["lines"], "the console lacks the worker")
    expect("ottla_connect_active 1" in other.run("wget -q -O - http://connect:8083/metrics"), "the worker has no metrics")
    expect(worker.stop() == 0 and "ignores" not in worker.log(), f"the worker:\n{worker.log()}")


def use_sql(server: Container, other: Container) -> None:
    wait_for(lambda: f"the SQL server:\n{server.log()}", server.is_healthy)
    check_count(lambda text: other.run("ksql http://sql:8088 --output json", feed=text), "AVRO")
    expect("COUNTS" in call(binary(), "sql", "-e", "SHOW TABLES;"), "the machine does not reach the SQL server")
    expect([table["name"] for table in http(CONSOLES[0], "/api/sql")["tables"]] == ["COUNTS"], "the console lacks the SQL server")
    expect("ottla_sql_" in other.run("wget -q -O - http://sql:8088/metrics"), "the SQL server has no metrics")
    expect(server.stop() == 0 and "ignores" not in server.log(), f"the SQL server:\n{server.log()}")


def http(port, path, body=None):
    request = urllib.request.Request(f"http://localhost:{port}{path}", body and json.dumps(body).encode(), {"Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
        return json.load(answer)
