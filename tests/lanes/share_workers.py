"""Installs the workers of clients/share. As a program, it prints the command line of each named library, with tabs between the words."""
import sys
from pathlib import Path

CLIENTS = Path(__file__).resolve().parent / "clients"
sys.path.append(str(CLIENTS))
import catalogue  # noqa: E402

WORKERS = {
    "java": lambda: catalogue.java_program("ShareWorker", [str(CLIENTS / "share/ShareWorker.java")], log="warn"),
    "librdkafka": lambda: [catalogue.python("confluent")()[0], str(CLIENTS / "share/worker.py")],
    "franz-go": catalogue.go("share-worker"),
}
install_load = catalogue.go("share-load")

if __name__ == "__main__":
    for library in sys.argv[1:]:
        print("\t".join(WORKERS[library]()))
