#!/usr/bin/env python3
"""Runs the clients of `pairs.py` over TLS with a login, against three brokers with an authorizer.

    logins.py                    all clients
    logins.py franz-go kcat      only these
    logins.py --kafka            against a real Kafka, which shows that the lane itself is right. Kafka 4 refuses the SCRAM nonce
                                 of librdkafka before 2.6.1, so the kcat of Debian 12 fails there

Each client logs in with SCRAM-SHA-512, writes the records of `clients/README.md` and reads all topics with a group. Java
also does that with a client certificate, and with OAUTHBEARER: once the brokers read the keys from a file, once from an HTTP server.
Each pass has a user of its own, who may write only one topic and join only one group. So the broker must know who is who.
"""
import copy
import http.server
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pairs
import secured
from brokers import Cluster, LaneFailed, main, say
from kafka import Kafka
from secured import Authority, Issuer, dial, kafka_wire, write

# `secured` and `pairs` have added the folders of these to the path.
import sasl
from acls import GROUP, PREFIXED, TOPIC, acl
from catalogue import CLIENTS
from rule import librdkafka_login

SCRAM = "SCRAM-SHA-512"
TOPICS = "of-" # the start of every topic's name
CODECS = ("none", "zstd")
# Listener -> its protocol. The lane itself uses PLAINTEXT.
LISTENERS = {"SCRAM": "SASL_SSL", "MUTUAL": "SSL", "KEYFILE": "SASL_SSL", "KEYSERVER": "SASL_SSL"}


def serve_keys(issuer):
    """Starts an HTTP server for the key set, and returns its address."""
    class Keys(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(issuer.jwks)))
            self.end_headers()
            self.wfile.write(issuer.jwks.encode())

        def log_message(self, *_):
            pass
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Keys)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return "http://127.0.0.1:%d/jwks" % server.server_port


def configure(cluster, authority, issuer):
    urls = {"KEYFILE": "file:" + write(os.path.join(cluster.folder, "jwks.json"), [issuer.jwks]), "KEYSERVER": serve_keys(issuer)}
    for broker in cluster.brokers:
        broker.listen(*LISTENERS)
        broker.set(secured.protocols(**LISTENERS), *authority.certify(broker), *secured.mechanisms("SCRAM", SCRAM),
                   "listener.name.mutual.ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=([^,]+),O=Ottla$/$1/L,DEFAULT")
        for listener, url in urls.items():
            broker.set(*issuer.settings(listener, url))
        # Kafka reads only from addresses that this property of the JVM lists.
        broker.options = ["-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + ",".join(urls.values())]


def with_login(client, listener, authority, issuer):
    """A copy of the client that logs in on this listener. Its name is that of its user, and is part of its topic's and its group's."""
    one = copy.copy(client)
    user = one.name = "%s-%s" % (listener.lower(), client.name)
    path, options = os.path.join(authority.folder, user), []
    environment = {"CLIENT_CA": authority.certificate, "CLIENT_USER": user, "CLIENT_PASSWORD": user + "-pw"}
    if listener == "SCRAM":
        java = ["sasl.mechanism=" + SCRAM, secured.jaas(SCRAM, username=user, password=user + "-pw")]
    elif listener == "MUTUAL":
        java = secured.keystore(authority.issue(user + ".p12", user.upper())[0])
    else:
        url = "file:" + write(path + ".jwt", issuer.token(user).encode())
        java = ["sasl.mechanism=OAUTHBEARER", secured.jaas("OAUTHBEARER"), "sasl.oauthbearer.token.endpoint.url=" + url,
                "sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"]
        options = ["-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + url]
    environment["CLIENT_PROPERTIES"] = write(path + ".properties", java + authority.trusted() + ["security.protocol=" + LISTENERS[listener]])
    environment["KCAT_CONFIG"] = write(path + ".kcat", ["%s=%s" % pair for pair in librdkafka_login(environment).items()])
    one.argv = ["env"] + ["%s=%s" % pair for pair in environment.items()] + client.argv[:1] + options + client.argv[1:]
    one.listener = listener
    return one


def admit(cluster, users):
    """Creates the users and their ACLs, and waits until every broker knows them."""
    admin = dial(cluster.brokers[0].port)
    secured.create_topic(admin, "ready", [[b.node for b in cluster.brokers]])
    for user in users:
        rules = [acl(TOPIC, TOPICS + user, user, "all"), acl(TOPIC, TOPICS, user, "read", PREFIXED), acl(GROUP, user + "-classic", user, "read")]
        secured.change(admin, "CreateAcls", 3, {"Creations": rules})
    secured.change(admin, "AlterUserScramCredentials", 0, {"Upsertions": [sasl.upsertion(user, user + "-pw", SCRAM) for user in users]})
    for broker in cluster.brokers:
        asked = {"Users": [{"Name": user} for user in users]}
        secured.until("broker %d knows the users" % broker.node, lambda: secured.change(dial(broker.port), "DescribeUserScramCredentials", 0, asked))


def check_refusals(broker, authority, issuer, user):
    """The listeners are not simply open: each takes a right login, which may not see the topic `ready`, and refuses wrong ones."""
    def outcome(listener, own=None, password=None, token=None):
        try:
            c = dial(broker.ports[listener], authority.context(own))
            if password:
                sasl.login(c, user, password, SCRAM)
            if token:
                c.call("SaslHandshake", 1, {"Mechanism": "OAUTHBEARER"})
                c.call("SaslAuthenticate", 2, {"AuthBytes": b"n,,\1auth=Bearer %s\1\1" % token.encode()})
            answer = c.call("Metadata", 13, {"Topics": [{"Name": "ready"}]})
            return "refused" if answer["ErrorCode"] else kafka_wire.MESSAGES["errors"][answer["Topics"][0]["ErrorCode"]]
        except (sasl.Refused, kafka_wire.Closed, OSError):
            return "refused"
    right = {"a password": outcome("SCRAM", password=user + "-pw"), "a certificate": outcome("MUTUAL", authority.issue("own.pem", user)[0])}
    wrong = {"no login": outcome("SCRAM"), "a wrong password": outcome("SCRAM", password="wrong"), "no certificate": outcome("MUTUAL"),
             "a certificate of another CA": outcome("MUTUAL", Authority(authority.folder, "other").issue("forged.pem", user)[0])}
    forger = Issuer(authority.folder, "forger")
    for listener in ("KEYFILE", "KEYSERVER"):
        right["a token on " + listener] = outcome(listener, token=issuer.token(user))
        for what, token in (("a forged token", forger.token(user)), ("an expired token", issuer.token(user, exp=int(time.time()) - 3600)),
                            ("another audience", issuer.token(user, aud="other")), ("another issuer", issuer.token(user, iss="other"))):
            wrong["%s on %s" % (what, listener)] = outcome(listener, token=token)
    return ["a client with %s gets %s, expected %s" % (what, got, expected)
            for found, expected in ((right, "TOPIC_AUTHORIZATION_FAILED"), (wrong, "refused")) for what, got in found.items() if got != expected]


def produce(cluster, client, failures):
    """The topic that the client has written, or None. It has no kind of record that another client can't read."""
    start, without = int(time.time() * 1000), sorted(set(client.without) | {"null-header"})
    topic = pairs.Written(client, TOPICS + client.name, CODECS, without, start)
    try:
        pairs.call(client.argv + ["produce", cluster.addresses(client.listener), topic.topic, client.name, ",".join(CODECS), str(start), ",".join(without)])
        if "timestamps" in without:
            topic.learn_timestamps(cluster.bootstrap, start, int(time.time() * 1000))
    except LaneFailed as e:
        return failures.append("%s can't produce: %s" % (client.name, e))
    say("%s wrote its topic" % client.name)
    return topic


def consume(cluster, client, topics, failures):
    """The client reads all topics, because each of the group's three members needs partitions with records left."""
    if wrong := pairs.consume(client, "classic", cluster.addresses(client.listener), topics, cluster.bootstrap):
        failures.append("%s can't consume: %s" % (client.name, next(iter(wrong.values()))[:800]))


def lane():
    names, notes = [word for word in sys.argv[1:] if word != "--kafka"], []
    if unknown := set(names) - {c.name for c in CLIENTS}:
        sys.exit("no client %s; there are: %s" % (", ".join(sorted(unknown)), ", ".join(c.name for c in CLIENTS)))
    clients = pairs.install([c for c in CLIENTS if not names or c.name in names], notes)
    if not clients:
        raise LaneFailed("no client can be installed: " + "; ".join(notes))
    cluster = (Kafka if "--kafka" in sys.argv else Cluster)(3, pairs.SETTINGS + secured.AUTHORIZER)
    authority, issuer = Authority(cluster.folder), Issuer(cluster.folder)
    configure(cluster, authority, issuer)
    passes = [with_login(c, listener, authority, issuer) for c in clients for listener in LISTENERS if listener == "SCRAM" or c.name == "java"]
    with cluster, ThreadPoolExecutor(pairs.PROGRAMS) as pool:
        admit(cluster, [one.name for one in passes])
        failures = check_refusals(cluster.brokers[0], authority, issuer, passes[0].name)
        if topics := [topic for topic in pool.map(lambda one: produce(cluster, one, failures), passes) if topic]:
            list(pool.map(lambda one: consume(cluster, one, topics, failures), passes))
        if notes:
            say("not everything was tried: " + "; ".join(notes))
        if failures:
            raise LaneFailed("%d finding(s)\n  %s" % (len(failures), "\n  ".join(failures)))


if __name__ == "__main__":
    main(lane)
