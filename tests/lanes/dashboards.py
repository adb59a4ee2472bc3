#!/usr/bin/env python3
"""Checks the files in bin/deploy/monitoring with a real Prometheus that scrapes three brokers under load.

- promtool accepts the brokers' metrics, the configuration, the alerts and their tests.
- Each expression of each panel returns finite values, and each selector of a panel or an alert matches a series.
- The lag in seconds is right within one second at every scrape, judged by the clients' own notes.
- A healthy cluster raises no alert. A broker with damaged records raises the right ones.
- The standby's alert has a value while the cluster is a standby, and at no other time.

    dashboards.py [--draw]       --draw renews the book's page dashboards.md

Needs confluent-kafka, and downloads Debian's Prometheus. Does not run Grafana.
"""
import argparse
import glob
import json
import math
import os
import re
import shutil
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request

import dashboards_page
from brokers import ROOT, Cluster, LaneFailed, LaneSkipped, binary, free_ports, main, say, wait_registered, with_parent
from connect_servers import Postgres, Worker, ottla
from containers import wait_for
from dashboards_load import GROUPS, TOPICS, Load
from secured import Authority, keystore, protocols, until
from sql_server import SqlServer
from unpacked import Missing, unpack

FILES = os.path.join(ROOT, "bin", "deploy", "monitoring")
BOARDS = ("cluster", "topics-and-groups", "disks-and-raft")
# The values that Grafana gives the variables, with a scrape every second.
VARIABLES = {"$job": "ottla", "$topic": ".+", "$group": ".+", "$__rate_interval": "6s"}
SELECTOR = re.compile(r"\b(?:up|(?:kafka|ottla|process)_\w+)\b(?:\{[^}]*\})?")
WARM_SECONDS = 7
# A scrape waits this long for the leaders, and may share the answers of a question that is this old: ANSWER_MS in group_lag.rs.
ANSWER_SECONDS = 0.25


def read(*path):
    with open(os.path.join(*path)) as file:
        return file.read()


def run(*argv, stdin=""):
    return subprocess.run(argv, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)


def must(*argv, stdin=""):
    done = run(*argv, stdin=stdin)
    if done.returncode != 0:
        raise LaneFailed("%s:\n%s" % (" ".join(argv), done.stdout))


class Prometheus:
    """A server with our configuration, but with the lane's addresses and a scrape every second. A context."""

    def __init__(self, programs, folder, ports):
        self.port, self.sql_port, self.connect_port = free_ports(3)
        config = re.sub(r"(_interval): \w+", r"\1: 1s", read(FILES, "prometheus.yml"))
        config = re.sub(r"ottla-(\d):9404", lambda name: "127.0.0.1:%d" % ports[int(name[1]) - 1], config)
        config = config.replace("sql:8088", "127.0.0.1:%d" % self.sql_port).replace("connect:8083", "127.0.0.1:%d" % self.connect_port)
        config += "    relabel_configs:\n"
        for node, port in enumerate(ports, 1):
            config += "      - {source_labels: [__address__], regex: '.*:%d', target_label: instance, replacement: ottla-%d}\n" % (port, node)
        with open(os.path.join(folder, "prometheus.yml"), "w") as out:
            out.write(config)
        shutil.copy(os.path.join(FILES, "alerts.yml"), folder)
        with open(os.path.join(folder, "prometheus.log"), "w") as log:
            argv = [os.path.join(programs, "prometheus"), "--config.file=prometheus.yml", "--storage.tsdb.path=prometheus",
                    "--web.listen-address=127.0.0.1:%d" % self.port]
            self.process = subprocess.Popen(argv, cwd=folder, stdout=log, stderr=log, preexec_fn=with_parent())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def ask(self, path, **query):
        try:
            with urllib.request.urlopen("http://127.0.0.1:%d/api/v1/%s?%s" % (self.port, path, urllib.parse.urlencode(query)), timeout=20) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as e:
            raise LaneFailed("Prometheus refuses %s: %s" % (query, e.read().decode())) from None

    def rules(self, group: str) -> list[dict[str, str]]:
        return next(one["rules"] for one in self.ask("rules")["groups"] if one["name"] == group)

    def series(self, expression, begin, end):
        """The labels and the pairs of time and value of each series, as a chart asks for them."""
        return points(self.ask("query_range", query=filled(expression), start=begin, end=end, step=1))

    def samples(self, metric, begin, end):
        """The same with the scrapes' own times and values."""
        return points(self.ask("query", query="%s[%ds]" % (metric, end - begin), time=end))

    def expect(self, expression):
        """Waits until an expression returns a series."""
        def attempt():
            if not self.ask("query", query=expression)["result"]:
                raise LaneFailed("it is empty")
        until("Prometheus returns %s" % expression, attempt, 40)


def points(answer):
    return [(one["metric"], [(at, float(value)) for at, value in one["values"]]) for one in answer["result"]]


def filled(expression):
    for name, value in VARIABLES.items():
        expression = expression.replace(name, value)
    return expression


def check_files(promtool):
    """Each alert has its two tests and its section of the book."""
    must(promtool, "check", "config", os.path.join(FILES, "prometheus.yml"))
    must(promtool, "check", "rules", "--lint-fatal", os.path.join(FILES, "alerts.yml"))
    must(promtool, "test", "rules", os.path.join(FILES, "alerts.test.yml"))
    tests = read(FILES, "alerts.test.yml")
    sections = {part.split("\n")[0].lower().replace(" ", "-"): part for part in read(ROOT, "bin/book/src/alerts.md").split("\n## ")[1:]}
    rules = read(FILES, "alerts.yml").split("- alert: ")[1:]
    for rule in rules:
        name, severity, link = rule.split()[0], re.search(r"severity: (\w+)", rule), re.search(r"alerts\.html#(\S+)", rule)
        if not re.search(r"alertname: %s\n.*\n *exp_alerts:\n" % name, tests) or not re.search(r"alertname: %s,.*exp_alerts: \[\]" % name, tests):
            raise LaneFailed("%s needs a test in which it fires, and one in which it is quiet" % name)
        if not link or not severity or "`%s`, %s:" % (name, severity[1]) not in sections.pop(link[1], ""):
            raise LaneFailed("%s needs a severity, and a link to the section of alerts.md that names both" % name)
    if sections:
        raise LaneFailed("alerts.md explains alerts that don't exist: %s" % ", ".join(sections))
    say("promtool accepts the configuration, %d alerts and their tests" % len(rules))


def check_metrics(promtool, port):
    """promtool's advice on names (status 3) does not apply to the names that we share with Kafka."""
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % port, timeout=20) as page:
        done = run(promtool, "check", "metrics", stdin=page.read().decode())
    advice = [line for line in done.stdout.splitlines() if line and not line.startswith("kafka_")]
    if done.returncode not in (0, 3) or advice:
        raise LaneFailed("promtool check metrics:\n%s" % "\n".join(advice))


def check_selectors(prometheus, what, expression, begin, end):
    """An operator such as `or` could hide a wrong name, and an alert returns nothing anyway."""
    selectors = SELECTOR.findall(expression)
    for selector in selectors or [expression]:
        if not selectors or not prometheus.series(selector, begin, end):
            raise LaneFailed("%s: no series matches %s" % (what, selector))


def check_panels(prometheus, boards, begin, end):
    """Returns the named series of each panel."""
    answers = {}
    for board in boards:
        for variable in (one for one in board["templating"]["list"] if one["type"] == "query"):
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
            if not prometheus.ask("label/%s/values" % label, **{"match[]": filled(selector)}):
                raise LaneFailed("%s: the variable %s has no values" % (board["title"], variable["name"]))
        for panel, target in ((panel, target) for panel in board["panels"] for target in panel["targets"]):
            what = "%s, %s" % (board["title"], panel["title"])
            check_selectors(prometheus, what, target["expr"], begin, end)
            series = prometheus.series(target["expr"], begin, end)
            if not series or not all(math.isfinite(value) for _, values in series for _, value in values):
                raise LaneFailed("%s returns no data, or values that are not finite: %s" % (what, series))
            for labels, values in series:
                if absent := [name for name in re.findall(r"\{\{(\w+)\}\}", target["legendFormat"]) if name not in labels]:
                    raise LaneFailed("%s: the legend names %s, but a series has only %s" % (what, absent, labels))
                answers.setdefault(panel["title"], []).append((re.sub(r"\{\{(\w+)\}\}", lambda name: labels[name[1]], target["legendFormat"]), values))
    say("all %d panels return data: %d series" % (len(answers), sum(map(len, answers.values()))))
    return answers


def check_alerts(prometheus, begin, end):
    """The lane's certificate is valid for two days. All else is healthy."""
    for rule in prometheus.rules("ottla"):
        check_selectors(prometheus, rule["name"], rule["query"], begin, end)
        if rule["health"] != "ok":
            raise LaneFailed("Prometheus can't evaluate %s: %s" % (rule["name"], rule.get("lastError")))
    firing = {labels["alertname"] for labels, _ in prometheus.series('ALERTS{alertstate="firing"}', begin, end)}
    if firing != {"OttlaCertificateExpires"}:
        raise LaneFailed("only OttlaCertificateExpires must fire, but these do: %s" % firing)


def check_lag(prometheus, load, begin, end):
    """A scrape that has run out of patience on a busy machine has an earlier measure, so the check leaves it out."""
    took = {(labels["instance"], at): value for labels, values in prometheus.samples("scrape_duration_seconds", begin, end) for at, value in values}
    lags = {(labels["instance"], labels["consumergroup"], labels["topic"], int(labels["partition"]), at): value
            for labels, values in prometheus.samples("kafka_consumergroup_lag_seconds", begin, end) for at, value in values}
    errors = {group: [] for group in GROUPS}
    for labels, values in prometheus.samples("kafka_consumergroup_current_offset", begin, end):
        instance, place = labels["instance"], (labels["consumergroup"], labels["topic"], int(labels["partition"]))
        for at in (at for at, _ in values if took[instance, at] < ANSWER_SECONDS):
            lag = lags.get((instance, *place, at), math.inf)
            true = load.true_lags(*place, at - ANSWER_SECONDS, at + took[instance, at])
            errors[place[0]].append(min(abs(lag - one) for one in true))
            if errors[place[0]][-1] > 1:
                raise LaneFailed("%.0f s into the load, the lag of %s is %.2f s, but the scrape says %.2f" % (at - begin, place, true[0], lag))
    for group, found in errors.items():
        if len(found) < 5:
            raise LaneFailed("only %d scrapes have the lag of %s" % (len(found), group))
        greatest = max(lag for key, lag in lags.items() if key[1] == group)
        say("lag of %-9s up to %4.1f s: %3d values, at most %.2f s off" % (group, greatest, len(found), max(found)))


def check_sql(promtool: str, prometheus: Prometheus, cluster: Cluster) -> None:
    """A bad record stops a query. The alert lasts until the user terminates the query."""
    alert = 'ALERTS{alertname="OttlaSqlQueryStopped", query=~"CSAS_COPIED.*"}'
    with SqlServer(cluster, prometheus.sql_port) as server:
        server.run("CREATE STREAM numbers (n INT) WITH (kafka_topic='numbers', value_format='JSON', partitions=1);"
                   "SET 'ottla.bad.records' = 'stop'; CREATE STREAM copied AS SELECT * FROM numbers;")
        must(binary(), "produce", "numbers", "--bootstrap-server", cluster.bootstrap, stdin="no JSON\n")
        prometheus.expect(alert)
        check_metrics(promtool, prometheus.sql_port)
        server.run("TERMINATE ALL;")
        prometheus.expect(f"absent({alert})")
    say("a SQL query that a bad record has stopped raises its alert")


def check_connect(promtool: str, prometheus: Prometheus, cluster: Cluster) -> None:
    """Raises each alert of Connect. That on the slot would need a gigabyte, so the check asks for its expression with less."""
    worker = Worker(cluster, {"ottla.allowed.paths": cluster.folder})
    worker.port = prometheus.connect_port
    worker.settings["listeners"] = worker.url
    with worker, Postgres(cluster) as database:
        database.sql("CREATE TABLE t (id int PRIMARY KEY)")
        worker.create("shop", database.source("shop", "public.t"))
        ottla(cluster, "topic", "create", "texts")
        for tolerance in ("none", "all"):
            worker.create(tolerance, {"connector.class": "FileStreamSink", "topics": "texts", "file": f"{cluster.folder}/{tolerance}.txt",
                                      "errors.tolerance": tolerance})
        prometheus.expect('ottla_connect_connector_bad_records_total{connector="all"} == 0')
        ottla(cluster, "produce", "texts", feed="no JSON\n")
        prometheus.expect('ALERTS{alertname="OttlaConnectorFailed", connector="none"}')
        prometheus.expect('ALERTS{alertname="OttlaConnectorSkipsRecords", connector="all"}')
        check_metrics(promtool, worker.port)
        wait_for("the slot", lambda: database.sql("SELECT 1 FROM pg_replication_slots WHERE slot_name = 'shop' AND active"))
        database.stop()
        prometheus.expect('ALERTS{alertname="OttlaConnectorWaits", connector="shop"}')
        database.start()
        prometheus.expect('absent(ALERTS{alertname="OttlaConnectorWaits"})')
        worker.ask("PUT", "/connectors/shop/pause")
        worker.wait_state("shop", "PAUSED")
        database.sql("INSERT INTO t SELECT generate_series(1, 20000)")
        [slot] = [rule["query"] for rule in prometheus.rules("ottla-connect") if rule["name"] == "OttlaSlotKeepsLog"]
        prometheus.expect(slot.replace("^ 30", "^ 20"))
    prometheus.expect('ALERTS{alertname="OttlaConnectWithoutWorker"}')
    say("a bad record, an outage, the slot of a paused source and a dead worker raise their alerts")


def check_standby(promtool: str, prometheus: Prometheus, cluster: Cluster, ports: list[int]) -> None:
    """The alert's threshold would take a minute, so the check asks for its expression with a lower one."""
    [rule] = prometheus.rules("ottla-standby")
    lag = rule["query"].rpartition(" > ")[0]
    prometheus.expect(f"absent({lag})")
    with Cluster(1) as source:
        must(binary(), "topic", "create", "followed", "--bootstrap-server", source.bootstrap)
        both = ("--from", source.bootstrap, "--bootstrap-server", cluster.bootstrap)
        with subprocess.Popen([binary(), "adopt", "--standby", *both], preexec_fn=with_parent()) as command:
            try:
                prometheus.expect("resets(ottla_standby_lag_seconds[1m]) > 0")
            finally:
                command.kill()
        prometheus.expect(f"{lag} > 1 < 3600")
        for port in ports:
            check_metrics(promtool, port)
        must(binary(), "adopt", "finish", *both)
    prometheus.expect("absent(ottla_standby_lag_seconds)")
    say("a standby's alert sees the lag of a stopped command, and the metric ends with the switch")


def check_damage(prometheus, cluster):
    """Damages the only replica of a partition below a running broker. The alert lasts until the operator gives the record up."""
    broker, to = cluster.brokers[2], ("--bootstrap-server", cluster.bootstrap)
    must(binary(), "kafka-topics", *to, "--create", "--topic", "fragile", "--replica-assignment", "3")
    must(binary(), "produce", "fragile", *to, stdin="the only copy\n")
    # After a restart, the broker reads the record from its disk.
    broker.stop()
    broker.start()
    broker.wait_ready()
    segment, = glob.glob(os.path.join(broker.data, "fragile*", "*.log"))
    with open(segment, "r+b") as file:
        file.seek(file.read().index(b"only copy"))
        file.write(b"ONLY COPY")
    must(binary(), "cluster", "wait", "--brokers", "3", *to)
    if run(binary(), "damage", "scrub", *to).returncode != 1:
        raise LaneFailed("a scrub does not report a lost record")
    for name in ("DamageFound", "DiskDamagesFiles"):
        prometheus.expect('ALERTS{alertname="Ottla%s", alertstate="firing", instance="ottla-3"}' % name)
    must(binary(), "damage", "give-up", "fragile", "--partition", "0", "--yes", *to)
    broker.kill()
    for name in ("BrokerAway", "BrokerFenced", "PartitionWithoutLeader", "UnderReplicated"):
        prometheus.expect('ALERTS{alertname="Ottla%s"}' % name)
    broker.start()
    prometheus.expect('absent(ALERTS{alertname=~"Ottla(DamageFound|BrokerAway|PartitionWithoutLeader)"})')
    say("a lost record and a dead broker raise their six alerts")


def cluster_with_metrics(ports):
    cluster = Cluster(3, ["offsets.topic.num.partitions=6", "broker.session.timeout.ms=5000", "broker.heartbeat.interval.ms=500", protocols(SSL="SSL")])
    certificate, _ = Authority(cluster.folder).issue("broker.pem", "broker")
    for broker, port in zip(cluster.brokers, ports):
        broker.listen("SSL")
        broker.set("ottla.metrics.listener=127.0.0.1:%d" % port, *keystore(certificate))
    return cluster


def lane():
    parser = argparse.ArgumentParser(description="Check the dashboards and the alerts with a real Prometheus.")
    parser.add_argument("--draw", action="store_true", help="draw the panels for the book, after a longer load")
    args = parser.parse_args()
    try:
        programs = os.path.join(unpack("prometheus"), "usr", "bin")
    except Missing as e:
        raise LaneSkipped(str(e)) from None
    promtool, ports = os.path.join(programs, "promtool"), free_ports(3)
    boards = [json.loads(read(FILES, "dashboards", name + ".json")) for name in BOARDS]
    check_files(promtool)
    with cluster_with_metrics(ports) as cluster, Prometheus(programs, cluster.folder, ports) as prometheus:
        wait_registered(cluster.bootstrap)
        for topic, (partitions, _, _) in TOPICS.items():
            must(binary(), "topic", "create", topic, "--partitions", str(partitions), "--replication-factor", "3", "--bootstrap", cluster.bootstrap)
        must(binary(), "backup", "create", "--job", "nightly", "--to", os.path.join(cluster.folder, "backups"), "--bootstrap", cluster.bootstrap)
        with Load(cluster.bootstrap) as load:
            prometheus.expect("time() - ottla_backup_timestamp_seconds < 3600")
            prometheus.expect("sum(up) == 3 and count(count by (consumergroup) (kafka_consumergroup_lag)) == %d" % len(GROUPS))
            prometheus.expect("ottla_share_group_dead_records_total > 0")
            begin = int(time.time()) + WARM_SECONDS
            end = begin + (60 if args.draw else 18)
            time.sleep(max(0, end + 1 - time.time()))
            # On a busy machine, the load goes on until each broker has answered enough scrapes in time.
            prompt = "sum_over_time((scrape_duration_seconds < bool %s)[%%ds:1s])" % ANSWER_SECONDS
            while int(time.time()) - begin < 150 and prometheus.ask("query", query=prompt % (end - begin) + " < 10", time=end)["result"]:
                end += 5
                time.sleep(max(0, end + 1 - time.time()))
        for port in ports:
            check_metrics(promtool, port)
        check_lag(prometheus, load, begin - WARM_SECONDS + 1, end)
        answers = check_panels(prometheus, boards, begin, end)
        check_alerts(prometheus, begin, end)
        if args.draw:
            named = {title: [(name.replace(cluster.folder, ""), values) for name, values in series] for title, series in answers.items()}
            dashboards_page.draw(boards, named, begin, end)
        if not dashboards_page.is_current(boards):
            raise LaneFailed("the book's page dashboards.md has other panels than the dashboards: run this lane with --draw")
        check_standby(promtool, prometheus, cluster, ports)
        check_sql(promtool, prometheus, cluster)
        check_connect(promtool, prometheus, cluster)
        check_damage(prometheus, cluster)


if __name__ == "__main__":
    main(lane)
