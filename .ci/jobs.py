"""A job is a lane, or a step that builds or installs for lanes. This file reads `schedule`, and starts and watches one job.

`scheduler.py` decides when.
"""
import dataclasses
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
LOGS = Path(os.environ["CI_TARGET"], "ci")
KEEPER = [sys.executable, str(HERE / "keeper.py")]
INSTALLS = "installs"
# The lanes in Python, the tests of Rust, and its compiler.
FAILURE = re.compile(r"FAILED: |---- .* stdout ----$|error(\[E\d+\])?: (?!test failed|could not compile|\d+ targets? failed)")
CAUSE_CHARACTERS_MAX = 900


@dataclasses.dataclass
class Job:
    """The first fields are the columns of `schedule`. An empty `result` means that the job has not ended."""
    kind: str
    name: str
    load: int = 0
    is_idle: bool = False
    has_own_network: bool = False
    minutes: float = 0
    steps: list[str] = dataclasses.field(default_factory=list)
    installs: list[str] = dataclasses.field(default_factory=list)
    after: list[str] = dataclasses.field(default_factory=list)
    words: list[str] = dataclasses.field(default_factory=list)

    pid: int = 0
    began: float = 0
    seconds: float = 0
    cpu_seconds: float = 0
    why_stopped: str = ""
    result: str = ""
    printed: int = 0

    @property
    def log(self) -> Path:
        return LOGS / f"{self.name}.log"

    @property
    def result_file(self) -> Path:
        return LOGS / f"{self.name}.result"

    @property
    def is_running(self) -> bool:
        return bool(self.pid) and not self.result

    @property
    def has_failed(self) -> bool:
        return self.result.startswith("FAILED")

    def start(self, steps_done: list[str]) -> None:
        self.result_file.unlink(missing_ok=True)
        flags = ["--idle"] * self.is_idle + ["--own-network"] * self.has_own_network
        command = [*KEEPER, *flags, f"--caller={os.getpid()}", "--", "bash", str(HERE / "run-one"), self.kind, self.name, *self.words]
        environment = {**os.environ, "CI_STEPS_DONE": " ".join(steps_done)}
        self.log.write_bytes(b"")
        files = [(os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0), (os.POSIX_SPAWN_OPEN, 1, str(self.log), os.O_WRONLY | os.O_APPEND, 0),
                 (os.POSIX_SPAWN_DUP2, 1, 2)]
        self.began = time.monotonic()
        # In a group of its own, the keeper outlives a SIGKILL of ours, and can still end the job.
        self.pid = os.posix_spawn(command[0], command, environment, file_actions=files, setpgroup=0)

    def stop(self, why: str) -> None:
        """Makes the job fail. One that runs needs some seconds to end."""
        if self.is_running and not self.why_stopped:
            self.why_stopped = why
            os.kill(self.pid, signal.SIGTERM)
        elif not self.pid and not self.result:
            self.result = f"FAILED (not started: {why})"

    def has_just_ended(self) -> bool:
        pid, status, usage = os.wait4(self.pid, os.WNOHANG)
        if not pid:
            return False
        self.seconds, self.cpu_seconds = time.monotonic() - self.began, usage.ru_utime + usage.ru_stime
        told = self.result_file.read_text(errors="replace").strip() if self.result_file.exists() else ""
        if self.why_stopped:
            self.result = f"FAILED (ended: {self.why_stopped})"
        elif told.startswith("FAILED") or told and status == 0:
            self.result = told
        else:
            self.result = "FAILED (it ended without a result)"
        return True

    def cause(self) -> str:
        """One line for a reader who gets only the table: the log from the last line that tells of a failure."""
        lines = self.log.read_text(errors="replace").splitlines()
        first = max((at for at, line in enumerate(lines) if FAILURE.match(line)), default=max(0, len(lines) - 3))
        return " | ".join(line.strip() for line in lines[first:] if line.strip())[:CAUSE_CHARACTERS_MAX]

    def print_news(self) -> None:
        with self.log.open("rb") as log:
            log.seek(self.printed)
            news = log.read()
        self.printed += len(news)
        sys.stdout.buffer.write(news)
        sys.stdout.buffer.flush()


def can_isolate() -> bool:
    return subprocess.run([*KEEPER, "--own-network", "--", "true"], capture_output=True, check=False).returncode == 0


def scheduled(lanes: list[str]) -> list[Job]:
    """Those of the lanes that `schedule` has, and the steps that they need, in its order."""
    rows = [line.split() for line in (HERE / "schedule").read_text().splitlines() if line.strip() and not line.startswith("#")]
    step_names = {name for kind, name, *_ in rows if kind == "step"}
    jobs = []
    for kind, name, load, network, minutes, *needs in rows:
        job = Job(kind, name, 0 if load == "idle" else int(load), load == "idle", network == "own", float(minutes))
        for need in needs:
            if need.startswith("after:"):
                job.after.append(need.removeprefix("after:"))
            else:
                (job.steps if need in step_names else job.installs).append(need)
        jobs.append(job)
    wanted = [job for job in jobs if job.kind == "lane" and job.name in lanes]
    installs = list(dict.fromkeys(name for job in wanted for name in job.installs))
    needed = {step for job in wanted for step in job.steps} | ({INSTALLS} if installs else set())
    next(job for job in jobs if job.name == INSTALLS).words = installs
    return [job for job in jobs if job in wanted or job.name in needed]
