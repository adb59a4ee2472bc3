#!/usr/bin/env python3
"""Makes a JKS key store and trust store for a compose file with Java's keytool, and prints the TLS settings of a client.

    compose_stores.py KEYSTORE TRUSTSTORE PASSWORD HOST...

All brokers and the client share one certificate for these hosts; its subject is CN= and the first host. The same key and
certificates are beside the key store as PEM, in key.pem, certificate.pem and ca.pem.
"""
import sys
import tempfile
from pathlib import Path

from containers import call

KEYTOOL = ["keytool", "-J-XX:TieredStopAtLevel=1", "-noprompt"]


def make_stores(keystore: Path, truststore: Path, password: str, hosts: list[str]) -> str:
    for store in (keystore, truststore):
        store.parent.mkdir(parents=True, exist_ok=True)
    key, certificate, authority = (str(keystore.absolute().with_name(f"{name}.pem")) for name in ("key", "certificate", "ca"))
    names = ",".join(f"DNS:{host}" for host in [*hosts, "localhost"])
    request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-days", "365"]
    with tempfile.TemporaryDirectory() as folder:
        call(*request, "-subj", "/CN=authority", "-keyout", f"{folder}/key", "-out", authority)
        call(*request, "-subj", f"/CN={hosts[0]}", "-keyout", key, "-out", certificate, "-CA", authority, "-CAkey", f"{folder}/key",
             "-addext", f"subjectAltName={names},IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE")
        call("openssl", "pkcs12", "-export", "-inkey", key, "-in", certificate, "-certfile", authority, "-out", f"{folder}/p12",
             "-passout", f"pass:{password}")
        call(*KEYTOOL, "-importkeystore", "-srckeystore", f"{folder}/p12", "-srcstorepass", password,
             "-destkeystore", str(keystore), "-deststoretype", "JKS", "-deststorepass", password)
    call(*KEYTOOL, "-importcert", "-file", authority, "-keystore", str(truststore), "-storetype", "JKS", "-storepass", password)
    return f"ssl.ca.location={authority}\nssl.certificate.location={certificate}\nssl.key.location={key}\n"


if __name__ == "__main__":
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    print(make_stores(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3], sys.argv[4:]), end="")
