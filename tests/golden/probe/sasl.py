"""The client's side of SASL PLAIN (RFC 4616) and SCRAM (RFC 5802) over a `kafka_wire.Connection`. Python's standard library only."""
import base64
import hashlib
import hmac
import os

HASHES = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}
NUMBERS = {"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}


class Refused(Exception):
    """The broker refused a login."""


def plain(user, password=None, authzid=""):
    """The only message of PLAIN. A test user's password is its name with `-pw`."""
    return ("%s\0%s\0%s" % (authzid, user, user + "-pw" if password is None else password)).encode()


def upsertion(user, password, mechanism="SCRAM-SHA-256", iterations=4096):
    """An entry of AlterUserScramCredentials that sets a password."""
    salt = b"salt of " + user.encode()
    return {"Name": user, "Mechanism": NUMBERS[mechanism], "Iterations": iterations, "Salt": salt,
            "SaltedPassword": hashlib.pbkdf2_hmac(HASHES[mechanism], password.encode(), salt, iterations)}


class Scram:
    """One exchange: `first` is the first message, `final()` gives the second, and `expected` is the broker's last."""

    def __init__(self, mechanism, user, password, extensions="", authzid=""):
        self.hash, self.password, self.nonce = HASHES[mechanism], password, os.urandom(12).hex()
        self.header = "n,%s," % (authzid and "a=" + authzid)
        self.bare = "n=%s,r=%s%s" % (user.replace("=", "=3D").replace(",", "=2C"), self.nonce, extensions)
        self.first = (self.header + self.bare).encode()
        self.expected = None

    def final(self, challenge, nonce=None):
        told = dict(part.split("=", 1) for part in challenge.decode().split(","))
        salted = hashlib.pbkdf2_hmac(self.hash, self.password.encode(), base64.b64decode(told["s"]), int(told["i"]))
        unproved = "c=%s,r=%s" % (base64.b64encode(self.header.encode()).decode(), nonce or told["r"])
        signed = ",".join((self.bare, challenge.decode(), unproved)).encode()
        key = hmac.digest(salted, b"Client Key", self.hash)
        signature = hmac.digest(hashlib.new(self.hash, key).digest(), signed, self.hash)
        self.expected = b"v=" + base64.b64encode(hmac.digest(hmac.digest(salted, b"Server Key", self.hash), signed, self.hash))
        return unproved.encode() + b",p=" + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature)))


def login(connection, user, password=None, mechanism="PLAIN", extensions=""):
    """Returns the connection after a login, or raises `Refused`."""
    def step(api, version, body):
        answer = connection.call(api, version, body)
        if answer["ErrorCode"] != 0:
            raise Refused("%s as %s: %s" % (api, user, answer))
        return answer.get("AuthBytes")
    step("SaslHandshake", 1, {"Mechanism": mechanism})
    if mechanism == "PLAIN":
        step("SaslAuthenticate", 2, {"AuthBytes": plain(user, password)})
        return connection
    scram = Scram(mechanism, user, password, extensions)
    challenge = step("SaslAuthenticate", 2, {"AuthBytes": scram.first})
    if step("SaslAuthenticate", 2, {"AuthBytes": scram.final(challenge)}) != scram.expected:
        raise Refused("the broker's signature for %s is wrong" % user)
    return connection
