"""Entries of CreateAcls, and filters of DescribeAcls and DeleteAcls, for `kafka_wire`."""
import time

ANY, TOPIC, GROUP, CLUSTER, TRANSACTION, TOKEN, USER = range(1, 8)
MATCH, LITERAL, PREFIXED = 2, 3, 4
DENY, ALLOW = 2, 3
OPERATIONS = dict(zip("all read write create delete alter describe cluster-action describe-configs alter-configs idempotent-write "
                      "create-tokens describe-tokens two-phase-commit".split(), range(2, 16)))


def acl(kind, name, user, operation, pattern=LITERAL, permission=ALLOW, host="*"):
    return {"ResourceType": kind, "ResourceName": name, "ResourcePatternType": pattern, "Principal": "User:" + user, "Host": host,
            "Operation": OPERATIONS[operation], "PermissionType": permission}


def on_cluster(user, operation):
    return acl(CLUSTER, "kafka-cluster", user, operation)


def where(**fields):
    """A filter that takes every ACL, but for these fields."""
    return dict({"ResourceTypeFilter": ANY, "ResourceNameFilter": None, "PatternTypeFilter": ANY, "PrincipalFilter": None,
                 "HostFilter": None, "Operation": ANY, "PermissionType": ANY}, **fields)


def settle(connection):
    """Waits until the broker knows all that the controller has decided. A broker learns changes in their order, so this function
    creates and deletes an ACL, and waits for each. The connection is a super user's."""
    mark = where(PrincipalFilter="User:mark")
    for api, body, count in (("CreateAcls", {"Creations": [acl(GROUP, "mark", "mark", "read")]}, 1), ("DeleteAcls", {"Filters": [mark]}, 0)):
        connection.call(api, 3, body)
        deadline = time.monotonic() + 20
        while len(connection.call("DescribeAcls", 3, mark)["Resources"]) != count:
            if time.monotonic() > deadline:
                raise TimeoutError("the broker does not show the result of %s after 20 s" % api)
            time.sleep(0.02)
