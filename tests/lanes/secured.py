"""Certificates, OAuth tokens, settings and connections for lanes with TLS and logins. Ottla and Kafka take the same settings.

Needs the command `openssl` and Python's standard library.
"""
import base64
import json
import os
import shutil
import ssl
import subprocess
import sys
import time

from brokers import ROOT, LaneFailed, LaneSkipped

sys.path.append(os.path.join(ROOT, "tests", "golden", "probe"))
import kafka_wire  # noqa: E402

PASSWORD = "only-for-tests"
AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin;User:ANONYMOUS",
              "ottla.cluster.secret=a secret that only these brokers know"]
MODULES = {"PLAIN": "plain.PlainLoginModule", "SCRAM-SHA-256": "scram.ScramLoginModule", "SCRAM-SHA-512": "scram.ScramLoginModule",
           "OAUTHBEARER": "oauthbearer.OAuthBearerLoginModule"}


def openssl(*words, stdin=b""):
    if not shutil.which("openssl"):
        raise LaneSkipped("the command openssl is not installed")
    done = subprocess.run(("openssl",) + words, input=stdin, capture_output=True)
    if done.returncode != 0:
        raise LaneFailed("openssl %s: %s" % (words[0], done.stderr.decode(errors="replace")))
    return done.stdout


def write(path, content):
    """Replaces a file in one step, as a tool that renews certificates does. Returns the path."""
    with open(path + ".new", "wb") as out:
        out.write(content if isinstance(content, bytes) else "".join(line + "\n" for line in content).encode())
    os.replace(path + ".new", path)
    return path


class Authority:
    """A certificate authority in a folder."""

    NEW = ("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2")

    def __init__(self, folder, name="ca"):
        self.folder = folder
        self.certificate, self.key = (os.path.join(folder, name + end) for end in (".pem", ".key"))
        openssl(*self.NEW, "-subj", "/CN=" + name, "-addext", "keyUsage=critical,keyCertSign", "-keyout", self.key, "-out", self.certificate)

    def issue(self, file, name):
        """Writes a new key and its certificate for loopback: as PKCS#12 if the file's name ends with .p12, else as PEM. Returns the
        path and the certificate as DER."""
        pem = openssl(*self.NEW, "-subj", "/O=Ottla/CN=" + name, "-CA", self.certificate, "-CAkey", self.key, "-keyout", "-",
                      "-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost",
                      "-addext", "extendedKeyUsage=serverAuth,clientAuth")
        path = os.path.join(self.folder, file)
        if file.endswith(".p12"):
            write(path, openssl("pkcs12", "-export", "-in", write(path + ".pem", pem), "-passout", "pass:" + PASSWORD))
        else:
            write(path, pem)
        return path, openssl("x509", "-outform", "DER", stdin=pem)

    def trusted(self):
        """Settings of a broker or a Java client that trusts this authority."""
        return ["ssl.truststore.type=PEM", "ssl.truststore.location=" + self.certificate]

    def context(self, own=None):
        """For a client in Python that trusts this authority. `own`: the PEM file of its key and certificate."""
        context = ssl.create_default_context(cafile=self.certificate)
        if own:
            context.load_cert_chain(own)
        return context

    def certify(self, broker):
        """Writes a new certificate to the broker's keystore: PKCS#12 for even node ids, PEM for odd ones."""
        path, broker.certificate = self.issue("broker-%d.%s" % (broker.node, "pem" if broker.node % 2 else "p12"), "broker-%d" % broker.node)
        return keystore(path) + self.trusted()


def keystore(path):
    kind = ["ssl.keystore.type=PKCS12", "ssl.keystore.password=" + PASSWORD] if path.endswith(".p12") else ["ssl.keystore.type=PEM"]
    return kind + ["ssl.keystore.location=" + path]


def protocols(**listeners):
    """The setting that maps these listeners to protocols. PLAINTEXT and CONTROLLER have no TLS unless they are named."""
    every = dict({"PLAINTEXT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT"}, **listeners)
    return "listener.security.protocol.map=" + ",".join("%s:%s" % pair for pair in every.items())


def jaas(mechanism, **options):
    return "sasl.jaas.config=org.apache.kafka.common.security.%s required%s;" % (MODULES[mechanism], "".join(' %s="%s"' % pair for pair in options.items()))


def mechanisms(listener, *names, users=()):
    """Settings of a listener with SASL. `users` are those of PLAIN; a password is the user's name with `-pw`."""
    prefix = "listener.name.%s." % listener.lower()
    passwords = {"user_" + user: user + "-pw" for user in users}
    return [prefix + "sasl.enabled.mechanisms=" + ",".join(names)] + [
        "%s%s.%s" % (prefix, name.lower(), jaas(name, **(passwords if name == "PLAIN" else {}))) for name in names]


class Issuer:
    """An OAuth server's key for RS256. `jwks` is the text of its key set."""

    NAME, AUDIENCE = "https://issuer.example", "ottla"

    def __init__(self, folder, name="issuer"):
        self.key = write(os.path.join(folder, name + ".key"), openssl("genrsa", "2048"))
        modulus = bytes.fromhex(openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1].strip())
        self.jwks = json.dumps({"keys": [{"kty": "RSA", "kid": "one", "use": "sig", "alg": "RS256", "n": unpadded(modulus), "e": "AQAB"}]})

    def token(self, user, **claims):
        now = int(time.time())
        claims = dict({"sub": user, "iss": self.NAME, "aud": self.AUDIENCE, "iat": now, "exp": now + 3600, "scope": "kafka"}, **claims)
        signed = ".".join(unpadded(json.dumps(part).encode()) for part in ({"alg": "RS256", "typ": "JWT", "kid": "one"}, claims))
        return signed + "." + unpadded(openssl("dgst", "-sha256", "-sign", self.key, stdin=signed.encode()))

    def settings(self, listener, url):
        """Settings of a listener that takes this issuer's tokens and reads the key set from `url`."""
        prefix = "listener.name.%s.oauthbearer." % listener.lower()
        return mechanisms(listener, "OAUTHBEARER") + [
            prefix + "sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
            "listener.name.%s.sasl.oauthbearer.jwks.endpoint.url=%s" % (listener.lower(), url),
            "sasl.oauthbearer.expected.audience=" + self.AUDIENCE, "sasl.oauthbearer.expected.issuer=" + self.NAME]


def unpadded(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def dial(port, tls=None, timeout=10):
    """A `kafka_wire.Connection` to a port on loopback; inside TLS if `tls` is a client's context."""
    connection = kafka_wire.Connection("127.0.0.1", port, timeout)
    if tls:
        connection.sock = tls.wrap_socket(connection.sock, server_hostname="127.0.0.1")
    return connection


def change(connection, api, version, body, results="Results"):
    """Sends a request that must succeed for each of its entries."""
    if failed := [one for one in connection.call(api, version, body, timeout=60)[results] if one["ErrorCode"] != 0]:
        raise LaneFailed("%s: %s" % (api, failed[0]))


def create_topic(connection, name, assignment):
    """`assignment`: the replicas of each partition. Waits for brokers that the controller does not know yet."""
    topic = {"Name": name, "NumPartitions": -1, "ReplicationFactor": -1,
             "Assignments": [{"PartitionIndex": n, "BrokerIds": replicas} for n, replicas in enumerate(assignment)]}
    until("topic %s is created" % name, lambda: change(connection, "CreateTopics", 5, {"Topics": [topic], "timeoutMs": 20000}, "Topics"))


def until(what, attempt, seconds=30):
    """The result of `attempt`, which is repeated while it raises an error."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return attempt()
        except Exception as e:
            if time.monotonic() > deadline:
                raise LaneFailed("still not true after %d s: %s: %r" % (seconds, what, e)) from e
        time.sleep(0.1)
