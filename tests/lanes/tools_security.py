"""The commands of the lane `tools` for ACLs, SCRAM users, quotas and delegation tokens: `tests/golden/cli/security.txt`.

The broker has the settings of `tests/golden/probe/security.properties`. The tools log in with PLAIN as the super user `admin`,
unless a command names another file of client settings.
"""
import re

from brokers import LaneFailed
from secured import dial, jaas

from acls import settle  # `secured` has added its folder to the path


def sorted_acls(text):
    """Kafka's tool prints resources and their ACLs in the order of hash sets, which changes from one JVM to the next."""
    def resources(found):
        blocks = [block.rstrip("\n").split("\n") for block in re.split(r"(?m)^(?=\w+ ACLs for)", found.group()) if block]
        return "".join(sorted("\n".join(lines[:1] + sorted(line.rstrip() for line in lines[1:] if line.strip())) + "\n\n" for lines in blocks))
    text = re.sub(r"(?m)^ +\t\(", "\t(", text)
    return re.sub(r"(?m)(^\w+ ACLs for.*\n(\t.*\n| *\n)*)+", resources, text)


def security(tool, plain_port):
    admin = dial(plain_port)

    def login(user, password=None, mechanism="PLAIN", **more):
        lines = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=" + mechanism, jaas(mechanism, username=user, password=password or user + "-pw", **more)]
        return tool.file(("token" if more else user) + ".properties", "\n".join(lines))

    def call(name, command, words, settings=None):
        out = tool(name, command, ["--command-config", settings or login("admin")] + words.split())
        settle(admin)
        return out

    for name, words in (
        ("list-none", "--list"),
        ("add", "--add --allow-principal User:alice --operation Read --operation Write --topic orders"),
        ("add-again", "--add --allow-principal User:alice --operation Read --topic orders"),
        ("add-deny-host", "--add --deny-principal User:bob --deny-host 10.0.0.1 --operation All --topic orders"),
        ("add-producer", "--add --allow-principal User:bob --producer --topic ord --resource-pattern-type prefixed"),
        ("add-consumer", "--add --allow-principal User:carol --consumer --topic * --group billing"),
        ("add-cluster", "--add --allow-principal User:carol --operation Describe --cluster"),
        ("add-transactional", "--add --allow-principal User:bob --producer --idempotent --transactional-id pay --topic payments"),
        ("add-user", "--add --allow-principal User:carol --operation CreateTokens --user-principal User:bob"),
        ("list", "--list"),
        ("list-topic", "--list --topic orders"),
        ("list-match", "--list --topic orders --resource-pattern-type match"),
        ("list-principal", "--list --principal User:carol"),
        ("remove", "--remove --force --allow-principal User:alice --operation Write --topic orders"),
        ("remove-resource", "--remove --force --topic payments"),
        ("list-after", "--list --topic orders --topic payments"),
    ):
        call("acls-" + name, "AclCommand", words)
    call("topic-create-denied", "TopicCommand", "--create --topic secret", login("nobody"))
    call("login-bad-password", "TopicCommand", "--list", login("bob", "wrong"))

    dave = "--entity-type users --entity-name dave "
    for name, words in (
        ("scram-add", "--alter " + dave + "--add-config SCRAM-SHA-256=[iterations=8192,password=dave-pw]"),
        ("scram-few-iterations", "--alter " + dave + "--add-config SCRAM-SHA-256=[iterations=100,password=x]"),
        ("scram-describe", "--describe " + dave),
        ("scram-add-512", "--alter " + dave + "--add-config SCRAM-SHA-512=[password=dave-pw]"),
        ("scram-delete", "--alter " + dave + "--delete-config SCRAM-SHA-256"),
        ("scram-delete-absent", "--alter " + dave + "--delete-config SCRAM-SHA-256"),
        ("scram-describe-unknown", "--describe --entity-type users --entity-name eve"),
        ("quota-user", "--alter " + dave + "--add-config producer_byte_rate=1048576,request_percentage=50"),
        ("users-describe", "--describe --entity-type users"),
        ("quota-default-user", "--alter --entity-type users --entity-default --add-config consumer_byte_rate=2097152"),
        ("quota-default-user-describe", "--describe --entity-type users --entity-default"),
        ("quota-client", "--alter --entity-type clients --entity-name app --add-config controller_mutation_rate=10"),
        ("quota-clients-describe", "--describe --entity-type clients"),
        ("quota-user-client", "--alter " + dave + "--entity-type clients --entity-name app --add-config consumer_byte_rate=1024"),
        ("quota-user-client-describe", "--describe " + dave + "--entity-type clients --entity-name app"),
        ("quota-ip", "--alter --entity-type ips --entity-name 10.0.0.1 --add-config connection_creation_rate=20"),
        ("quota-ips-describe", "--describe --entity-type ips"),
        ("quota-negative", "--alter " + dave + "--add-config producer_byte_rate=-1"),
        ("quota-delete", "--alter " + dave + "--delete-config producer_byte_rate"),
        ("quota-delete-absent", "--alter " + dave + "--delete-config producer_byte_rate"),
        ("quota-describe-after", "--describe " + dave),
    ):
        call(name, "ConfigCommand", words)

    owner = login("dave", mechanism="SCRAM-SHA-512")
    made = call("token-create", "DelegationTokenCommand", "--create --max-life-time-period -1 --renewer-principal User:bob", owner)
    if not (found := re.search(r"(?m)^(\S{22}) +(\S{86}==) ", made)):
        raise LaneFailed("the tool made no delegation token:\n" + tool.found["token-create"])
    name, hmac = found.groups()
    call("token-describe", "DelegationTokenCommand", "--describe --owner-principal User:dave", owner)
    call("token-login", "TopicCommand", "--list", login(name, hmac, "SCRAM-SHA-256", tokenauth="true"))
    call("token-renew", "DelegationTokenCommand", "--renew --renew-time-period -1 --hmac " + hmac, login("bob"))
    call("token-renew-stranger", "DelegationTokenCommand", "--renew --renew-time-period -1 --hmac " + hmac, login("nobody"))
    call("token-expire", "DelegationTokenCommand", "--expire --expiry-time-period -1 --hmac " + hmac, owner)
    call("token-describe-none", "DelegationTokenCommand", "--describe", owner)
