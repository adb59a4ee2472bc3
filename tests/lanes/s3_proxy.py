"""A proxy on loopback before a lane's own MinIO. It holds a request back, or refuses requests as another provider does."""
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from containers import expect
from minio import Minio

SECONDS = 120


class Request(BaseHTTPRequestHandler):
    """`command`, `path` and `headers` describe the request. The header Host stays as it is, because the signature covers it."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Proxy"

    def is_deletion(self) -> bool:
        return self.command == "DELETE" or (self.command == "POST" and "delete" in self.path.partition("?")[2])

    def is_for_records(self, method: str, folder: str = "") -> bool:
        return self.command == method and self.path.endswith(".log") and folder in self.path

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if refusal := self.server.rule(self):
            self.server.refusals += 1
            text = f"<Error><Code>{refusal[1]}</Code></Error>".encode()
            self.answer(refusal[0], [("content-length", str(len(text)))], b"" if self.command == "HEAD" else text)
            return
        connection = self.server.s3.connect()
        try:
            connection.request(self.command, self.path, body, dict(self.headers))
            answer = connection.getresponse()
            headers, content = answer.getheaders(), answer.read()
        finally:
            connection.close()
        if answer.chunked:
            headers = [*(header for header in headers if header[0].lower() != "transfer-encoding"), ("content-length", str(len(content)))]
        self.answer(answer.status, headers, content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

    def answer(self, status: int, headers: list[tuple[str, str]], content: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    def handle(self) -> None:
        # The lanes kill clients.
        with suppress(ConnectionError):
            super().handle()


# The status and the code of a refusal, or `None` for a request that may pass.
Rule = Callable[[Request], tuple[int, str] | None]


class Proxy(ThreadingHTTPServer):
    """A context. It asks its `rule` about each request, and counts the refusals."""

    request_queue_size = 128

    def __init__(self, s3: Minio) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.s3, self.refusals, self.endpoint = s3, 0, f"http://127.0.0.1:{self.server_port}"
        self.rule: Rule = lambda _: None

    def __enter__(self) -> "Proxy":
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    @contextmanager
    def holding(self, is_held: Callable[[Request], bool], *, only_first: bool = False) -> Iterator[Callable[[], None]]:
        """Holds such requests back until the context ends. Gives a function that waits for the first one."""
        has_come, may_go = threading.Event(), threading.Event()

        def rule(request: Request) -> tuple[int, str] | None:
            if is_held(request) and not (only_first and has_come.is_set()):
                has_come.set()
                may_go.wait()
            return before(request)

        before, self.rule = self.rule, rule
        try:
            yield lambda: expect(has_come.wait(SECONDS), "the request that the proxy waits for does not come")
        finally:
            self.rule = before
            may_go.set()
