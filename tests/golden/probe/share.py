#!/usr/bin/env python3
"""The probe's cases of share groups.

    share.py HOST:PORT SASL_PORT [PARTS] > out.tsv        PARTS: a regular expression over the parts' names

It needs one broker with the settings of security.properties and groups.properties. The columns are those of probe.py.
"""
import re
import sys
from collections.abc import Callable
from typing import Any

import share_admin
import share_records
from share_client import ShareProbe


def run_parts(suite: str, kind: type, known: list[Callable[[Any], None]], address: str, sasl_port: str, parts: str = "") -> None:
    """Prints the answers to the parts of a suite. `kind` is its class of probe."""
    host, port = address.rsplit(":", 1)
    p = kind(host, int(port))
    p.sasl_port = int(sasl_port)
    print(f"# Answers collected by {suite}.py. {suite}.tsv is Apache Kafka 4.3.1, one KRaft node with groups.properties")
    print("case\tapi\tversion\tsent\toutcome\tcodes\tanswer\tmessages")
    p.meet()
    for part in known:
        if re.search(parts, part.__name__):
            try:
                part(p)
            except Exception as error:  # a part that breaks must not hide the others
                p.row(part.__name__, None, None, "", "probe stopped here", {}, body=repr(error))


if __name__ == "__main__":
    run_parts("share", ShareProbe, share_records.PARTS + share_admin.PARTS, *sys.argv[1:])
