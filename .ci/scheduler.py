"""Decides when each lane of `run` starts and how long it may take, and prints the table.

    scheduler.py [--whole] LANE...       --whole: these are all lanes of each change

Lanes of `schedule` run side by side if there are several, and the machine can give them networks of their own. All others follow one
after the other, and build and install for themselves. Each lane gets a result, however the run ends.
"""
import os
import signal
import subprocess
import sys
import time

from jobs import HERE, INSTALLS, LOGS, Job, can_isolate, scheduled

PROCESSORS = max(2, len(os.sched_getaffinity(0)) if sys.platform == "linux" else 0)
IDLE_JOBS_MAX = 2
# A CI server waits for 90 minutes.
SERVER_MINUTES = 88
LAST_LINES = 40


def say(text: str) -> None:
    print(text, flush=True)


class Run:
    """The jobs of one call of `run`."""

    def __init__(self, is_whole: bool) -> None:
        self.is_whole = is_whole
        self.is_on_server = is_whole and bool(os.environ.get("CI"))
        self.began = time.monotonic()
        self.jobs: list[Job] = []
        self.why_over = ""
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            # `nohup` ignores SIGHUP.
            if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:
                signal.signal(number, lambda *_: setattr(self, "why_over", "the run was interrupted"))

    def finish(self, jobs: list[Job]) -> None:
        """Runs these jobs side by side. A single one prints at once."""
        self.jobs += jobs
        is_live = len(jobs) == 1
        while not all(job.result for job in jobs):
            self.stop_late(jobs)
            for job in jobs:
                if not job.pid and not job.result and self.may_start(job, jobs):
                    say(f"==== {job.name}" if is_live else f"---- {job.name} starts at {time.monotonic() - self.began:.0f} s")
                    job.start([step.name for step in jobs if step.kind == "step" and step.result == "PASSED"])
            time.sleep(0.1)
            for job in jobs:
                if not job.is_running:
                    continue
                has_ended = job.has_just_ended()
                if has_ended and not is_live:
                    say(f"==== {job.name}: {job.result} after {job.seconds:.0f} s")
                if has_ended or is_live:
                    job.print_news()

    def stop_late(self, jobs: list[Job]) -> None:
        now = time.monotonic()
        if self.is_on_server and now - self.began > 60 * SERVER_MINUTES:
            self.why_over = f"the run took {SERVER_MINUTES} minutes"
        for job in jobs:
            if self.why_over:
                job.stop(self.why_over)
            elif self.is_whole and job.is_running and 0 < 60 * job.minutes < now - job.began:
                job.stop(f"it took {job.minutes:g} minutes")

    def may_start(self, job: Job, jobs: list[Job]) -> bool:
        failed = [other.name for other in jobs if other.has_failed]
        for step in job.steps:
            if step in failed:
                job.stop(f"the step {step} failed")
                return False
        earlier = job.steps + job.after + [INSTALLS] * bool(job.installs)
        if any(other.name in earlier and not other.result for other in jobs):
            return False
        if job.installs and INSTALLS in failed:
            job.has_own_network = False
        running = [other for other in jobs if other.is_running]
        if job.is_idle:
            return sum(other.is_idle for other in running) < IDLE_JOBS_MAX
        if job.load and not job.has_own_network and any(other.load and not other.has_own_network for other in running):
            return False
        return job.load + sum(other.load for other in running) <= PROCESSORS

    def cache_dependencies(self, verb: str) -> None:
        if self.is_on_server and subprocess.run([HERE / "dependency-cache", verb, LOGS.parent], check=False).returncode != 0:
            say(f"the cache of dependencies failed to {verb}, which only costs time")

    def report(self) -> None:
        # Whoever reads only the end of this output sees why.
        for job in self.jobs:
            if job.has_failed and job.pid:
                say(f"==== {job.name} FAILED, and these are its last lines")
                for line in job.log.read_text(errors="replace").splitlines()[-LAST_LINES:]:
                    say(line[:400])
        say("====")
        for job in self.jobs:
            name = job.name if job.kind == "lane" else f"({job.name})"
            start = job.began - self.began if job.pid else 0
            # machine_speed.py reads the line of a single lane.
            more = f"{job.cpu_seconds:5.0f} s of CPU  from {start:4.0f} s  " if len(self.jobs) > 1 else ""
            say(f"{name:12} {job.seconds:5.0f} s  {more}{job.result}")
        for job in self.jobs:
            if job.has_failed and job.pid and len(self.jobs) > 1:
                say(f"{job.name}: {job.cause()}")
        failed = " ".join(job.name for job in self.jobs if job.kind == "lane" and job.has_failed)
        seconds, cpu_seconds = time.monotonic() - self.began, sum(job.cpu_seconds for job in self.jobs)
        say(f"{'total':12} {seconds:5.0f} s  {cpu_seconds:5.0f} s of CPU  {f'FAILED: {failed}' if failed else 'no lane failed'}")


def main() -> int:
    lanes = list(dict.fromkeys(word for word in sys.argv[1:] if word != "--whole"))
    run = Run("--whole" in sys.argv)
    run.cache_dependencies("restore")
    together = scheduled(lanes)
    if sum(job.kind == "lane" for job in together) > 1 and can_isolate():
        run.finish(together)
    for lane in lanes:
        if not any(job.name == lane for job in run.jobs):
            run.finish([Job("lane", lane)])
    has_failed = any(job.kind == "lane" and job.has_failed for job in run.jobs)
    if not has_failed:
        run.cache_dependencies("save")
    run.report()
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
