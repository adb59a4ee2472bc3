"""Part `debian` of the lane `packages`: builds the package, and installs, runs, upgrades and purges it in a copy of this system.

The copy is an overlay in memory, so the machine stays as it is. systemd does not run in it. The lane runs the unit's command as the
unit's user under strace, and compares its system calls, address families and written files with those that the unit allows.
"""
import json
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from brokers import ROOT, Cluster, binary, say
from connect_servers import check_copy
from containers import CONFINE, DEPLOY, bind, call, children, expect, overlay, read, wait_for, write
from installed import try_dev
from sql_server import check_count

EXPOSURE_MAX = 2.0
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
UNIT = "/lib/systemd/system/ottla.service"
SQL_UNIT = "/lib/systemd/system/ottla-sql.service"
CONNECT_UNIT = "/lib/systemd/system/ottla-connect.service"
BACKUP_UNIT = "/lib/systemd/system/ottla-backup.service"
STANDBY_UNIT = "/lib/systemd/system/ottla-standby.service"
SETTINGS = "/etc/ottla/server.properties"


def run(folder, _image):
    call("ip", "link", "set", "lo", "up")
    package = call(f"{DEPLOY}/debian/build", binary(), folder).strip()
    root = overlay("/", f"{folder}/system")
    for path in ("/run", "/tmp"):
        call("mount", "-t", "tmpfs", "tmpfs", root + path)
    call("mount", "-t", "proc", "proc", f"{root}/proc")
    for device in ("null", "urandom"):
        bind(f"/dev/{device}", f"{root}/dev/{device}")
    shutil.copy(package, f"{root}/tmp/ottla.deb")

    def system(line):
        return call("chroot", root, "env", "-i", f"PATH={PATH}", "sh", "-ec", line)

    # Triggers would rebuild the index of all manual pages.
    system("dpkg --no-triggers --install /tmp/ottla.deb")
    expect(not listening() and not system("find /etc/systemd -name 'ottla*'"), "installing starts or enables the broker")
    expect(system("stat -c '%U:%G %a' /etc/ottla /var/lib/ottla").split() == "root:ottla 750 ottla:ottla 750".split(), "others can read settings or data")
    secret = read(f"{root}/etc/ottla/connect.secret")
    system(f"ottla config check {SETTINGS}; /usr/lib/ottla/bin/kafka-topics.sh --version; bash -n /usr/share/bash-completion/completions/ottla")
    expect("ottla cluster drain" in system("MANWIDTH=200 man -l /usr/share/man/man1/ottla.1.gz"), "the manual page lacks commands")
    warnings = system(f"systemd-analyze verify --man=no {BACKUP_UNIT.replace('.service', '.timer')} 2>&1")
    expect("ottla" not in warnings, warnings)
    for unit in (BACKUP_UNIT, STANDBY_UNIT, SQL_UNIT, CONNECT_UNIT, UNIT):
        warnings = system(f"systemd-analyze verify --man=no {unit} 2>&1")
        expect("ottla" not in warnings, warnings)
        exposure = float(re.search(r"exposure level.*: (\d+\.\d)", system(f"systemd-analyze security --offline=true {unit}"))[1])
        expect(exposure <= EXPOSURE_MAX, f"systemd rates the unit's exposure with {exposure}")

    serve(root, system)
    # An empty folder hides the checkout.
    os.makedirs(root + ROOT, exist_ok=True)
    call("mount", "-t", "tmpfs", "tmpfs", root + ROOT)
    try_dev(["chroot", "--userspec=nobody:nogroup", root, "env", "-i", "-C", "/tmp", f"PATH={PATH}", "ottla"], folder)

    system(f"echo num.partitions=2 >> {SETTINGS}; dpkg --no-triggers --install /tmp/ottla.deb; dpkg --no-triggers --remove ottla")
    expect("num.partitions=2" in read(root + SETTINGS) and not os.path.exists(f"{root}/usr/bin/ottla"), "an upgrade or a removal loses settings")
    system("dpkg --no-triggers --purge ottla")
    expect(os.path.exists(f"{root}/var/lib/ottla/identity.properties") and not os.path.exists(root + SETTINGS), "a purge deletes data or keeps settings")
    expect(read(f"{root}/etc/ottla/connect.secret") == secret, "an upgrade or a purge changes the worker's secret")
    say(f"debian: {os.path.getsize(package) / 1e6:.1f} MB; installs, runs `ottla dev`, serves records, SQL, Connect and a standby within the limits of its units (exposure {exposure}), keeps data when purged")


def listening():
    return [line.split()[3] for line in call("ss", "-H", "-l", "-t", "-n").splitlines()]


def unit_lines(path: str) -> list[list[str]]:
    return [line.split("=", 1) for line in read(path).splitlines() if re.match(r"\w+=", line)]


def start_traced(root: str, system: Callable[[str], str], path: str, *more: str) -> subprocess.Popen[bytes]:
    """Runs a unit's command. Its log and its trace are in /tmp, under the name of its folder."""
    unit = dict(unit_lines(root + path))
    user, group = map(int, system(f"id -u {unit['User']}; id -g {unit['User']}").split())
    name = unit["StateDirectory"]
    system(f"install -d -o {user} -g {group} -m {unit['StateDirectoryMode']} /var/lib/{name}")
    wish = {"root": root, "hostname": None, "user": user, "group": group, "folder": "/",
            "environment": {"PATH": PATH, **({"NOTIFY_SOCKET": "@systemd"} if unit["Type"] == "notify" else {})},
            "command": ["strace", "-f", "-q", "-A", "-o", f"/tmp/{name}.trace", *unit["ExecStart"].split(), *more]}
    with open(f"{root}/tmp/{name}.log", "w") as log:
        return subprocess.Popen(CONFINE + [json.dumps(wish)], stdout=log, stderr=log)


def serve_sql(root: str, system: Callable[[str], str]) -> None:
    strace = start_traced(root, system, SQL_UNIT)
    wait_for(lambda: "the SQL server:\n" + read(f"{root}/tmp/ottla-sql.log"), lambda: "127.0.0.1:8088" in listening())
    check_count(lambda text: system(f"ottla sql --output json -e {shlex.quote(text)}"), "AVRO")
    os.kill(children(strace.pid)[0], signal.SIGTERM)
    expect(strace.wait(60) == 0, "SIGTERM does not stop the SQL server gracefully")
    check_trace(root, SQL_UNIT)


def serve_connect(root: str, system: Callable[[str], str]) -> None:
    strace = start_traced(root, system, CONNECT_UNIT)
    wait_for(lambda: "the worker:\n" + read(f"{root}/tmp/ottla-connect.log"), lambda: "127.0.0.1:8083" in listening())
    write(f"{root}/var/lib/ottla-connect/lines.txt", "first line\n")
    check_copy(system, "/var/lib/ottla-connect")
    os.kill(children(strace.pid)[0], signal.SIGTERM)
    expect(strace.wait(60) == 0, "SIGTERM does not stop the worker gracefully")
    check_trace(root, CONNECT_UNIT, needed_call="connect")


def traced_line(root: str, path: str, variables: str = ":") -> str:
    """A unit's command with the installed variables, and then these. The shell expands them as systemd does."""
    unit = dict(unit_lines(root + path))
    trace = f"/tmp/{os.path.basename(path).removesuffix('.service')}.trace"
    user = f"setpriv --reuid={unit['User']} --regid={unit['Group']} --clear-groups"
    return f"(. {unit['EnvironmentFile']}; {variables}; {user} strace -f -q -A -o {trace} {unit['ExecStart']} 2>&1)"


def back_up(root: str, system: Callable[[str], str]) -> None:
    unit = dict(unit_lines(root + BACKUP_UNIT))
    place = unit["ReadWritePaths"].lstrip("-")
    said = system("! " + traced_line(root, BACKUP_UNIT))
    expect("place" in said, f"without a place, the service says: {said}")
    system(f"install -d -o {unit['User']} {place}; " + traced_line(root, BACKUP_UNIT, f"PLACE={place}"))
    expect("is whole" in system(f"ottla backup verify --from {place}"), "the service makes no backup")
    check_trace(root, BACKUP_UNIT, place, "fsync")


def stand_by(root: str, system: Callable[[str], str]) -> None:
    """A new cluster follows the installed broker. A promotion must end the command with the status 0, or systemd would restart it for ever."""
    expect(dict(unit_lines(root + STANDBY_UNIT))["Restart"] == "on-failure", "the standby's service restarts never, or also after a promotion")
    said = system("! " + traced_line(root, STANDBY_UNIT))
    expect("--from" in said, f"without a source, the service says: {said}")
    with ThreadPoolExecutor() as pool, Cluster(1) as standby:
        to = f"--bootstrap-server {standby.bootstrap}"
        line = traced_line(root, STANDBY_UNIT, f"SOURCE=localhost:9092 OPTIONS='{to}'")
        service = pool.submit(system, line)
        wait_for("a promotion", lambda: service.done() or not system(f"ottla adopt promote --force {to} > /dev/null 2>&1 || echo refused"))
        service.result()
        expect(system(f"ottla consume t --max-messages 1 {to} 2> /dev/null") == "v\n", "the standby lacks the record")
        # As after a reboot.
        system(line)
    check_trace(root, STANDBY_UNIT, "/nonexistent", "connect")


def serve(root, system):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("\0systemd")
        systemd.settimeout(60)

        def traced(work, *more):
            strace = start_traced(root, system, UNIT, *more)
            try:
                expect(systemd.recv(64) == b"READY=1\n", "the broker sends another message to systemd")
            except TimeoutError:
                expect(False, "the broker does not notify systemd:\n" + read(f"{root}/tmp/ottla.log"))
            work()
            os.kill(children(strace.pid)[0], signal.SIGTERM)
            expect(strace.wait(60) == 0, "SIGTERM does not stop the broker gracefully")

        def as_installed():
            expect(all(at.startswith("127.0.0.1:") for at in listening()), f"the broker listens on {listening()}")
            system("ottla topic create t --config cleanup.policy=compact --config segment.ms=1; echo k:v | ottla produce t --key-separator :;"
                   " ottla consume t --from-beginning --max-messages 1; ottla topic create gone; ottla topic delete gone")
            back_up(root, system)
            stand_by(root, system)
            serve_sql(root, system)
            serve_connect(root, system)

        def with_tls():
            system("ottla consume t --from-beginning --max-messages 1 --bootstrap-server localhost:9092 --command-config /tmp/client")
            for url in ("9404/metrics", "8080/api/me", "8080/api/topics/t/records", "8081/subjects"):
                fetch(url)

        traced(as_installed)
        system("ottla security init --dir /etc/ottla/keys --broker localhost; chown -R ottla /etc/ottla/keys")
        write(f"{root}/tmp/client", "security.protocol=SSL\nssl.truststore.location=/etc/ottla/keys/ca.pem\n")
        traced(with_tls, "--set=listeners=SSL://localhost:9092", "--set=ssl.keystore.location=/etc/ottla/keys/broker-1/broker.pem")
    check_trace(root, UNIT)


def check_trace(root: str, unit_path: str, folder: str = "", needed_call: str = "fdatasync") -> None:
    lines = unit_lines(root + unit_path)
    unit = dict(lines)
    service = os.path.basename(unit_path).removesuffix(".service")
    folder = folder or f"/var/lib/{unit['StateDirectory']}"
    trace, allowed = read(f"{root}/tmp/{service}.trace"), set()
    for name, value in lines:
        if name == "SystemCallFilter":
            allowed = allowed - system_calls(value[1:]) if value.startswith("~") else allowed | system_calls(value)
    used = set(re.findall(r"^\d+ +(\w+)\(", trace, re.M))
    expect(needed_call in used and used <= allowed, f"the unit forbids {sorted(used - allowed)}")
    families = set(re.findall(r" socket\((\w+)", trace))
    expect(families <= set(unit["RestrictAddressFamilies"].split()), f"{service} uses {families}")
    written = set(re.findall(r'"(/[^"]*)", O_(?:WRONLY|RDWR)', trace))
    expect(all(path.startswith(f"{folder}/") for path in written), f"{service} writes {written}")
    expect("PROT_WRITE|PROT_EXEC" not in trace, "the unit forbids memory that is writable and executable")


def fetch(url):
    with socket.create_connection(("127.0.0.1", int(url.split("/")[0])), 30) as server:
        server.sendall(f"GET /{url.split('/', 1)[1]} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
        server.recv(1 << 16)


def system_calls(name):
    """The calls of one of systemd's groups."""
    words = [line.strip() for line in call("systemd-analyze", "syscall-filter", name).splitlines()[1:] if line.strip() and "#" not in line]
    return {one for word in words for one in (system_calls(word) if word.startswith("@") else [word])}
