"""Starts conda-forge's MinIO, a real S3 server, on a free loopback port with keys of its own and one bucket.

$MINIO names the program, if it is installed already. The few S3 requests here let a lane look into the bucket without Ottla.
"""
import hashlib
import hmac
import http.client
import os
import re
import secrets
import ssl
import subprocess
import time
from pathlib import Path
from urllib.parse import quote

from brokers import ROOT, LaneSkipped, free_ports
from containers import expect, wait_for
from secured import Authority, openssl

REGION = "us-east-1"


def program() -> str:
    """The server, which is installed at the first call."""
    folder = Path(os.environ.get("CARGO_TARGET_DIR", f"{ROOT}/target"), "ci", "minio-server").absolute()
    path = os.environ.get("MINIO", f"{folder}/bin/minio")
    if not os.path.exists(path):
        try:
            subprocess.run(["micromamba", "create", "-y", "-q", "-p", str(folder), "-c", "conda-forge", "minio-server"], check=True)
        except (OSError, subprocess.CalledProcessError) as error:
            raise LaneSkipped("micromamba can't install minio-server") from error
    return path


class Minio:
    """A server as a context. Its data lies in `folder`, and survives `stop` and `start`. With an authority, it serves HTTPS.
    `variables` are further settings of MinIO."""

    def __init__(self, folder: str, authority: Authority | None = None, variables: dict[str, str] | None = None) -> None:
        self.authority, self.variables = authority, variables or {}
        self.folder = Path(folder, "minio")
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        self.endpoint = f"{'https' if authority else 'http'}://{self.address}"
        self.bucket = "ottla"
        self.access_key, self.secret_key = f"id{secrets.token_hex(8)}", secrets.token_hex(20)
        self.process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "Minio":
        self.start()
        self.call("PUT", "")
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        variables = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
                     "MINIO_ROOT_USER": self.access_key, "MINIO_ROOT_PASSWORD": self.secret_key, **self.variables}
        command = ["setpriv", "--pdeathsig", "KILL", program(), "server", "--quiet", "--address", self.address, str(self.folder / "data")]
        if self.authority:
            pem, _ = self.authority.issue("minio.pem", "minio")
            openssl("x509", "-in", pem, "-out", str(self.folder / "public.crt"))
            openssl("pkey", "-in", pem, "-out", str(self.folder / "private.key"))
            command[-1:-1] = ["--certs-dir", str(self.folder)]
        with (self.folder / "log").open("a") as log:
            self.process = subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_for(lambda: f"MinIO:\n{(self.folder / 'log').read_text()}", self.is_ready, 180)

    def stop(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def is_ready(self) -> bool:
        try:
            return self.request("GET", "/")[0] == http.HTTPStatus.OK
        except OSError:
            return False

    def place(self, prefix: str) -> str:
        return f"s3://{self.bucket}/{prefix}"

    def environment(self) -> dict[str, str]:
        """This process's variables, changed so that a client of S3 can reach only this server."""
        kept = {name: value for name, value in os.environ.items() if not re.search("^AWS_|_PROXY$", name.upper())}
        return kept | {"AWS_ENDPOINT_URL": self.endpoint, "AWS_ACCESS_KEY_ID": self.access_key, "AWS_SECRET_ACCESS_KEY": self.secret_key}

    def forget_keys(self) -> None:
        """Takes all keys out of this process's variables, so that only settings count."""
        variables = {name: value for name, value in self.environment().items() if not name.startswith("AWS_")}
        os.environ.clear()
        os.environ.update(variables)

    def names(self, prefix: str = "") -> list[str]:
        """The objects whose names begin with `prefix`, ascending."""
        names: list[str] = []
        while True:
            query = f"marker={quote(names[-1] if names else '', safe='')}&prefix={quote(prefix, safe='')}"
            page = self.call("GET", "", query=query).decode()
            names += re.findall("<Key>(.*?)</Key>", page)
            if "<IsTruncated>true" not in page:
                return names

    def get(self, name: str) -> bytes:
        return self.call("GET", name)

    def put(self, name: str, body: bytes) -> None:
        self.call("PUT", name, body)

    def delete(self, name: str) -> None:
        self.call("DELETE", name)

    def temporary_keys(self) -> list[str]:
        """A new key, its secret and its session token."""
        form = {"content-type": "application/x-www-form-urlencoded"}
        _, answer = self.request("POST", "/", b"Action=AssumeRole&Version=2011-06-15&DurationSeconds=900", more=form, service="sts")
        keys = re.findall("<(?:AccessKeyId|SecretAccessKey|SessionToken)>(.*?)<", answer.decode())
        expect(keys, f"MinIO gives no temporary keys: {answer[:300]!r}")
        return keys

    def call(self, method: str, name: str, body: bytes = b"", query: str = "", more: dict[str, str] | None = None) -> bytes:
        status, answer = self.request(method, quote(f"/{self.bucket}/{name}"), body, query, more=more)
        expect(status in (http.HTTPStatus.OK, http.HTTPStatus.NO_CONTENT), f"MinIO answers {method} {name} with {status}: {answer[:300]!r}")
        return answer

    def request(self, method: str, path: str, body: bytes = b"", query: str = "", *, more: dict[str, str] | None = None,
                service: str = "s3") -> tuple[int, bytes]:
        """One request with AWS's signature of version 4, and with `more` headers. The names in `query` must ascend."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        payload = "UNSIGNED-PAYLOAD" if service == "s3" else hashlib.sha256(body).hexdigest()
        headers = dict(sorted({"host": self.address, "x-amz-content-sha256": payload, "x-amz-date": now, **(more or {})}.items()))
        signed, scope = ";".join(headers), f"{now[:8]}/{REGION}/{service}/aws4_request"
        canonical = "\n".join([method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", signed, payload])
        key = f"AWS4{self.secret_key}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"]:
            key = hmac.digest(key, part.encode(), "sha256")
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={self.access_key}/{scope}, SignedHeaders={signed}, Signature={key.hex()}"
        connection = self.connect()
        try:
            connection.request(method, f"{path}?{query}", body, headers)
            answer = connection.getresponse()
            return answer.status, answer.read()
        finally:
            connection.close()

    def connect(self) -> http.client.HTTPConnection:
        if self.authority:
            return http.client.HTTPSConnection(self.address, timeout=120, context=ssl.create_default_context(cafile=self.authority.certificate))
        return http.client.HTTPConnection(self.address, timeout=120)
