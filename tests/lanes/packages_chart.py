"""Part `chart` of the lane `packages`: Helm installs the chart with TLS and users, grows it, shrinks it and restarts it.

A producer outside of the cluster writes all the time, and no write may fail. `kubernetes.py` says which parts are real.
"""
import os
import re
import shlex
import subprocess
import threading

from brokers import ROOT, binary, say
from connect_servers import check_copy
from containers import DEPLOY, Engine, call, expect, read, wait_for, write
from kubernetes import CORE, NAMESPACE, Kubernetes
from networks import BRIDGE
from sql_server import check_count

CHART = f"{DEPLOY}/chart"
SQL_HOST = f"ottla-sql.{NAMESPACE}.svc.cluster.local"
SQL_PODS = [f"ottla-sql-{number}.{SQL_HOST}" for number in range(2)]
CONNECT_HOST = f"ottla-connect.{NAMESPACE}.svc.cluster.local"
CONNECT_PODS = [f"ottla-connect-{number}.{CONNECT_HOST}" for number in range(2)]
PLAIN_HOST = f"plain-ottla-0.plain-ottla-brokers.{NAMESPACE}.svc.cluster.local"
IMAGE = "--set=image.repository=registry.example.com/ottla"


def run(folder, files):
    os.environ.update({f"HELM_{name}_HOME": f"{folder}/helm" for name in ("CACHE", "CONFIG", "DATA")})
    cluster = Kubernetes(Engine(folder, files, 20))
    os.environ["KUBECONFIG"] = cluster.config
    check_files()
    check_jobs()
    check_certificate_names()
    client = install(cluster, folder)
    check_ipv6(cluster)
    check_backup(cluster)
    check_standby(cluster)
    producer = Producer(client)
    scale(cluster)
    helm("upgrade", "--reuse-values", r"--set=settings.log\.retention\.ms=604800001")
    cluster.wait_rollout("ottla")
    stopped = [pod for pod in cluster.pods.values() if pod.is_deleted and "subdomain" in pod.spec]
    expect(len(stopped) == 5 and all(pod.exits[-1] == 0 for pod in stopped), f"pods ended with {[(pod.name, pod.exits) for pod in stopped]}")
    expect("604800001" in inside(cluster, "ottla config get --broker 0 log.retention.ms"), "the new setting has no effect")
    say(f"chart: after a rolling restart, all {producer.check()} records are there once, and no write has failed")
    check_sql(cluster)
    check_connect(cluster)


def helm(verb, *options, **how):
    return call("helm", verb, "ottla", CHART, *options, **how)


def inside(cluster, line):
    return cluster.pod("ottla-0").container.run(line)


def check_files():
    call("helm", "lint", "--strict", CHART, IMAGE)
    version = call(binary(), "--version").split()[1]
    expect(f"appVersion: {version}\n" in read(f"{CHART}/Chart.yaml"), f"the chart's appVersion is not {version}")
    for values, sentence in [
        ("users.enabled=true", "needs tls.secret"),
        ("external.enabled=true", "opens the cluster"),
        ("console.expose=true", "opens the console"),
        ("console.expose=true,users.enabled=true,tls.secret=x", "passwords without TLS"),
        ("registry.expose=true", "opens the registry"),
        ("registry.expose=true,users.enabled=true,tls.secret=x", "registry.expose would send passwords without TLS"),
        ("sql.enabled=true", "opens the SQL server"),
        ("connect.enabled=true", "opens the Connect worker"),
        ("backup.enabled=true,backup.place=/backups", "needs backup.place=s3://"),
        (r"backup.enabled=true,backup.place=s3://b,backup.settings.s3\.secret\.access\.key=x", "Put the keys into the Secret"),
        ("standby.enabled=true", "needs standby.source"),
        ("controllers=2", "must be 1, 3 or 5"),
        ("settings.listeners=x", "sets listeners itself"),
    ]:
        expect(sentence in helm("template", IMAGE, "--set", values, fails=True), f"the chart accepts {values}")
    for exposed, other in [("console", "registry"), ("registry", "console")]:
        text = helm("template", IMAGE, f"--set={exposed}.expose=true,console.anonymous=write")
        hosts = dict(re.findall(r'KAFKA_OTTLA_(CONSOLE|REGISTRY)_LISTENER\s+value: "(.*):', text))
        expect(hosts == {exposed.upper(): "0.0.0.0", other.upper(): "127.0.0.1"}, f"with {exposed}.expose, the brokers listen on {hosts}")
        expect(f"name: {exposed}, port" in text and f"name: {other}, port" not in text, f"with {exposed}.expose, the service has other ports")
    expect(not re.search("CronJob|Deployment", helm("template", IMAGE)), "the chart makes backups or a standby by default")
    # The API server does not know the kinds of the Prometheus Operator.
    text = helm("template", IMAGE, "--set=monitoring.serviceMonitor=true", f"--set-file=monitoring.rules={DEPLOY}/monitoring/alerts.yml")
    expect("kind: ServiceMonitor" in text and '"alert":' in text, "the chart has no ServiceMonitor or no alerts")


def check_jobs() -> None:
    jobs = set()
    for namespace, release in [("a", "events"), ("a", "logs"), ("b", "events")]:
        text = call("helm", "template", release, CHART, IMAGE, "--namespace", namespace, "--set=monitoring.serviceMonitor=true")
        jobs.update(re.findall(r'targetLabel: job, replacement: "(.*ottla.*)"', text))
    expect(len(jobs) == 3, f"three clusters have the jobs {jobs} in Prometheus")


def check_certificate_names() -> None:
    """The book's certificate has the name that the chart's notes give to clients."""
    notes = call("helm", "install", "events", CHART, IMAGE, "--namespace=kafka", "--dry-run=client")
    [host] = re.findall(r"connect to (\S+):9092", notes)
    lines = re.findall(r"^names=.*\n", read(f"{ROOT}/bin/book/src/kubernetes.md"), re.MULTILINE)
    expect(host in call("sh", "-c", "".join(lines) + 'printf %s "$names"').split(","), f"the book's certificate lacks {host}")


def check_ipv6(cluster: Kubernetes) -> None:
    """Probes, clients and brokers reach a pod over IPv6, and a node's IPv6 address becomes a valid listener."""
    pod = cluster.pod("plain-ottla-0").container
    # The function stands in for the broker.
    advertised = pod.run('ottla() { echo "$KAFKA_ADVERTISED_LISTENERS"; }; export -f ottla; OTTLA_EXTERNAL_HOST=fd00::7 /usr/lib/ottla/pod start')
    expect("EXTERNAL://[fd00::7]:9094" in advertised, f"the broker would advertise {advertised}")
    if "::1/128" not in pod.run("ip address show lo"):
        say("chart: this kernel has no IPv6, so the pod's ports were not tried with it")
        return
    pod.run("set -e; wget -q -O - 'http://[::1]:9404/health/ready'; for port in 9092 9093 9094 8080 8081; do : > /dev/tcp/::1/$port; done")


def check_backup(cluster: Kubernetes) -> None:
    """No controller of CronJobs runs, and there is no bucket. So a broker's pod runs the job's command, with a folder."""
    spec = cluster.api("GET", f"/apis/batch/v1/namespaces/{NAMESPACE}/cronjobs/ottla-backup")["spec"]
    [container] = spec["jobTemplate"]["spec"]["template"]["spec"]["containers"]
    expect(spec["concurrencyPolicy"] == "Forbid" and container["envFrom"] == [{"secretRef": {"name": "keys"}}], f"the job is {spec}")
    [settings] = [one["value"] for one in container["env"] if one["name"] == "OTTLA_STORE_SETTINGS"]
    command = shlex.join(container["command"]).replace("s3://b/p", "/tmp/backups")
    said = inside(cluster, f"OTTLA_STORE_SETTINGS={shlex.quote(settings)} {command} && cat /tmp/store.properties && ottla backup verify --from /tmp/backups")
    expect("s3.bulk.delete=false\ns3.region=r\n" in said and "is whole" in said, f"the job says:\n{said}")
    say("chart: the command of the backup's job logs in as admin, and makes a whole backup")


def check_standby(cluster: Kubernetes) -> None:
    """No controller of Deployments runs, so the check creates the pod from the template."""
    spec = cluster.api("GET", f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/ottla-standby")["spec"]
    expect((spec["replicas"], spec["strategy"]) == (1, {"type": "Recreate"}), f"two commands may run at once: {spec}")
    cluster.pod("plain-ottla-0").container.run("ottla topic create followed && echo first-record | ottla produce followed")
    cluster.api("POST", f"{CORE}/secrets", {"metadata": {"name": "source"}, "stringData": {"client.properties": "security.protocol=PLAINTEXT\n"}})
    uid = cluster.api("POST", f"{CORE}/pods", {"metadata": {"name": "ottla-standby"}, "spec": spec["template"]["spec"]})["metadata"]["uid"]
    wait_for("the standby's pod", lambda: uid in cluster.pods and cluster.pods[uid].told)
    pod, login = cluster.pods[uid], "--from-config=/etc/ottla/source/client.properties"
    expect(login in pod.own["command"], "the standby ignores the login at the source")
    wait_for(lambda: "the standby's copy:\n" + pod.container.log(),
             lambda: "first-record" in inside(cluster, "ottla consume followed --max-messages 1 --timeout-ms 1000 || true"))
    pod.container.run(f"ottla adopt finish --topic=followed --keep-own-acls {login}")
    wait_for(lambda: "the standby's end:\n" + pod.container.log(), lambda: "standby.enabled=false" in pod.container.log())
    inside(cluster, "echo second-record | ottla produce followed")
    pod.container.run("/usr/lib/ottla/pod standby --from=", fails=True)
    expect(not pod.exits, f"the standby's pod has ended with {pod.exits}")
    pod.spec["restartPolicy"] = "Never"
    expect(pod.container.stop() == 0, "SIGTERM does not end the standby's pod")
    say("chart: the standby's pod follows another release as admin, and stays idle after the switch")


def check_sql(cluster: Kubernetes) -> None:
    cluster.wait_rollout("ottla-sql")
    pod = cluster.pod("ottla-sql-0").container
    admin = "OTTLA_SQL_PASSWORD=$OTTLA_ADMIN_PASSWORD ottla sql --user admin --output json"
    check_count(lambda text: pod.run(admin, feed=text), "JSON")
    for host in SQL_PODS:
        expect("COUNTS" in pod.run(f"{admin} https://{host}:8088", feed="SHOW TABLES;"), f"{host} does not know the table")
    expect("Log in" in pod.run("ottla sql", feed="SHOW TABLES;", fails=True), "the SQL server needs no login")
    topics = pod.run("ottla sql --user alice --password secret-of-alice", feed="SHOW TOPICS;")
    expect("orders" in topics and "COUNTS" not in topics, f"alice sees these topics:\n{topics}")
    expect("COUNTS" in inside(cluster, "wget -q -O - http://admin:$OTTLA_ADMIN_PASSWORD@127.0.0.1:8080/api/sql"), "the console lacks SQL")
    expect(pod.is_healthy(), "the image's health check fails for a SQL server with TLS")
    say("chart: a SQL server and its standby serve the shell and the console, with TLS and each user's ACLs")


def check_connect(cluster: Kubernetes) -> None:
    cluster.wait_rollout("ottla-connect")
    pod = cluster.pod("ottla-connect-0").container
    admin = "OTTLA_CONNECT_PASSWORD=$OTTLA_ADMIN_PASSWORD ottla connect --user admin"
    for number in range(2):
        cluster.pod(f"ottla-connect-{number}").container.run("echo first line > /tmp/lines.txt")
    check_copy(pod.run, "${file:/etc/ottla/connect/places:folder}", admin)
    for host in CONNECT_PODS:
        expect("lines" in pod.run(f"{admin} --server https://{host}:8083 list"), f"{host} does not know the connector")
    expect("--user" in pod.run("ottla connect list", fails=True), "the worker needs no login")
    sql = cluster.pod("ottla-sql-0").container
    sql.run("ottla sql --user alice --password secret-of-alice", feed="DROP CONNECTOR `lines`;", fails=True)
    expect("lines" in sql.run("ottla sql --user admin --password $OTTLA_ADMIN_PASSWORD", feed="SHOW CONNECTORS;"), "SQL lacks the connector")
    expect("lines" in inside(cluster, "wget -q -O - http://admin:$OTTLA_ADMIN_PASSWORD@127.0.0.1:8080/api/connectors"), "the console lacks it")
    expect(pod.is_healthy() and "ignores" not in pod.log(), f"the worker:\n{pod.log()}")
    say("chart: a Connect worker and its standby read their Secret, and serve the commands, SQL and the console with TLS and logins")


def install(cluster, folder):
    """Returns the options of a client outside of the cluster."""
    # The other branches of the templates, with one broker and no protection.
    call("helm", "install", "plain", CHART, IMAGE, "--set=replicas=1,console.expose=true,console.anonymous=read,storage.className=fast",
         "--set=registry.expose=true,external.enabled=true,external.anonymous=true", "--set-string=external.host=kafka-\\{id\\}.example.com")
    names = [f"ottla-{number}.ottla-brokers.{NAMESPACE}.svc.cluster.local" for number in range(4)]
    call(binary(), "security", "init", "--dir", f"{folder}/keys", "--broker", ",".join(names + [BRIDGE, SQL_HOST, *SQL_PODS, CONNECT_HOST, *CONNECT_PODS]))
    keys = {"tls-combined.pem": read(f"{folder}/keys/broker-1/broker.pem"), "ca.crt": read(f"{folder}/keys/ca.pem")}
    cluster.api("POST", f"{CORE}/secrets", {"metadata": {"name": "ottla-tls"}, "stringData": keys})
    cluster.api("POST", f"{CORE}/secrets", {"metadata": {"name": "files"}, "stringData": {"places": "folder=/tmp\n"}})
    helm("install", IMAGE, "--set=tls.secret=ottla-tls,users.enabled=true,external.enabled=true,external.type=NodePort,minReadySeconds=0",
         "--set=sql.enabled=true,sql.replicas=2,connect.enabled=true,connect.replicas=2,connect.secret=files", r"--set=connect.settings.ottla\.allowed\.paths=/tmp",
         f"--set=standby.enabled=true,standby.source={PLAIN_HOST}:9092,standby.secret=source,standby.options={{--topic=followed}}",
         r"--set=backup.enabled=true,backup.place=s3://b/p,backup.secret=keys,backup.settings.s3\.region=r,backup.settings.s3\.bulk\.delete=false")
    cluster.wait_rollout("plain-ottla")
    cluster.pod("plain-ottla-0").container.run("ottla topic create orders")
    cluster.wait_rollout("ottla")
    subjects = inside(cluster, f"wget -q -O - http://{PLAIN_HOST}:8081/subjects")
    expect(subjects == "[]", f"the exposed registry answers another pod with {subjects!r}")

    inside(cluster, "ottla topic create orders --partitions 8 && echo secret-of-alice | ottla user create alice --password-file - &&"
                    " ottla acl allow alice --producer --topic orders && ottla acl allow alice --consumer --topic orders --group g")
    client = ["--command-config", write(f"{folder}/alice.properties", (
        f"bootstrap.servers={BRIDGE}:30092,{BRIDGE}:30093\nsecurity.protocol=SASL_SSL\nssl.ca.location={folder}/keys/ca.pem\n"
        "sasl.mechanisms=SCRAM-SHA-512\nsasl.username=alice\nsasl.password=secret-of-alice\n"))]
    wait_for("alice's login", lambda: "orders" in subprocess.run([binary(), "topic", "list", *client], capture_output=True, text=True).stdout)
    expect("AUTHORIZATION_FAILED" in call(binary(), "topic", "create", "other", *client, fails=True), "alice may create any topic")
    say("chart: Kubernetes accepts it under the policy `restricted`; one plain broker and three with TLS and users serve")
    return client


def scale(cluster):
    def resize(replicas, **how):
        return helm("upgrade", "--reuse-values", f"--set=replicas={replicas}", "--timeout=150s", **how)

    def brokers():
        return [line.split()[0] for line in inside(cluster, "kafka-cluster list-endpoints --include-fenced-brokers -b $OTTLA_BOOTSTRAP").splitlines()[1:]]

    def grow():
        resize(4)
        cluster.wait_rollout("ottla")
        inside(cluster, "ottla cluster wait --brokers 4")

    expect("would remove a controller" in resize(2, fails=True), "the chart removes a controller")
    expect("can't change that" in helm("upgrade", "--reuse-values", "--set=controllers=5,replicas=5", fails=True), "the chart changes the controllers")
    first = cluster.pod("ottla-0")
    grow()
    inside(cluster, "ottla topic create wide --replication-factor 4 && ottla cluster balance")
    resize(3, fails=True)
    log = cluster.pod("ottla-drain").container.log()
    expect("no other broker can take" in log and not cluster.pod("ottla-3").is_deleted, f"a replica loses its broker:\n{log}")
    inside(cluster, "ottla topic delete wide")
    resize(3)
    log = cluster.pod("ottla-drain").container.log()
    expect("orders" in log and brokers() == ["0", "1", "2"], f"broker 3 has not left:\n{log}")
    # The pod finds its old volume.
    grow()
    inside(cluster, "ottla cluster balance")
    expect(cluster.pod("ottla-3").exits == [3] and cluster.pod("ottla-0") is first, "scaling restarts other pods than the returning one")
    say("chart: 3 -> 4 -> 3 -> 4 brokers; the upgrade drains a broker first, and fails if it can't")


class Producer:
    """Writes the numbers from 0 on, fifty a second."""

    def __init__(self, client):
        self.client, self.count, self.is_done = client, 0, threading.Event()
        self.process = subprocess.Popen([binary(), "produce", "orders", "--key-separator", ":", *client], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
        self.thread = threading.Thread(target=self.feed, daemon=True)
        self.thread.start()

    def feed(self):
        while not self.is_done.wait(0.02):
            print(f"{self.count}:{self.count}", file=self.process.stdin, flush=True)
            self.count += 1
        self.process.stdin.close()

    def check(self):
        self.is_done.set()
        self.thread.join()
        expect(self.process.wait(60) == 0, "the producer failed")
        got = call(binary(), "consume", "orders", "--from-beginning", "--max-messages", str(self.count), *self.client, seconds=60)
        expect(sorted(map(int, got.split())) == list(range(self.count)), "records are lost or doubled")
        return self.count
