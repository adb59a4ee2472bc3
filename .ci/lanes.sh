# shellcheck shell=bash disable=SC2034 # `run-one` reads $reason
# The lanes that each change must pass. Status 0 is passed, 77 skipped (the reason is in $reason), and anything else failed.
# Each of them has a line in `schedule`. Those of the simulator and of `jepsen` meet the same seeds for every change.

lane_test() {
  cargo fetch --locked # `cargo test` would repair an outdated Cargo.lock in silence
  unset SIM_SEEDS SIM_MADSIM_SEEDS
  with_reason cargo test
}
lane_format() { cargo fmt --all --check; }
# The excluded packages only compile the sources of others once more. Incremental compilation would write gigabytes here that
# no lane reads.
lane_lints() { CARGO_INCREMENTAL=0 cargo clippy --locked --workspace --exclude 'ottla-*-tests' --all-targets -- -D warnings; }
lane_docs() { CARGO_INCREMENTAL=0 cargo doc --locked --workspace --no-deps; } # warnings are errors by [workspace.lints.rustdoc]

# Linters and type checkers for the files that are not Rust.
lane_scripts() {
  need_linters
  .ci/lint-new-files "$FIRST_RELEASE" "$TARGET/ci/linters"
}

lane_advisories() {
  local deny=(cargo deny)
  if ! command -v cargo-deny >/dev/null; then
    [ -x "$TARGET/ci/deny/bin/cargo-deny" ] || micromamba create -y -q -p "$TARGET/ci/deny" -c conda-forge cargo-deny >/dev/null 2>&1 || {
      reason="cargo-deny is not installed (\`cargo install --locked cargo-deny\`); that each exception is explained is tested by tidy"
      return 77
    }
    deny=("$TARGET/ci/deny/bin/cargo-deny")
  fi
  "${deny[@]}" --log-level error check bans licenses sources || return
  if ! "${deny[@]}" --log-level error fetch db; then
    reason="licenses, sources and banned packages are fine, but the database of advisories can't be downloaded here"
    return 77
  fi
  "${deny[@]}" check advisories
}

# The hash of all traces must not depend on the run or on the number of workers.
lane_determinism() {
  local seeds=${SIM_DETERMINISM_SEEDS:-400}
  sim run --seeds "$seeds" --check-determinism
  sim run --madsim --seeds $((seeds / 8)) --check-determinism
  has_same_hash sim run --workers 1
}

# Each deliberate bug has a plan in sim/plans that kills it. `cargo sim mutants` searches for new plans.
lane_mutants() { sim corpus; }

lane_probe() {
  need_binary && python3 tests/lanes/probe.py && python3 tests/lanes/probe_groups.py && python3 tests/lanes/tools_streams.py --built-in
}

# Kafka's own command line tools, from Maven; needs Java.
lane_tools() {
  need_binary
  with_reason python3 tests/lanes/tools.py
}

lane_kcat() {
  need_kcat || { reason="kcat is not installed and apt-get can't install it"; return 77; }
  need_binary && python3 tests/lanes/clients.py kcat
}

lane_confluent() {
  need_confluent
  need_binary && "$VENV/bin/python" tests/lanes/clients.py confluent
}

# Every client with every other. A client that can't be installed is SKIPPED, and the lane's line in the table names it.
lane_clients() {
  use_shards 4
  need_binary
  with_reason python3 tests/lanes/pairs.py
}

# The same clients over TLS, each with a login and ACLs.
lane_logins() {
  use_shards 1
  need_binary
  with_reason python3 tests/lanes/logins.py
}

# The schema registry: the recorded answers and topic of another registry, and Confluent's serializers for Python, Go and JavaScript.
lane_schemas() {
  need_binary
  with_reason python3 tests/lanes/schemas.py
}

# ksqlDB's recorded cases, also with a restart after each record, and SQL's formats against Confluent's serializers for Python.
lane_ksql() {
  need_binary
  with_reason python3 tests/lanes/ksql.py
}

# A small application in the shell on a terminal, and two ksqlDB clients.
lane_sql() {
  need_binary
  with_reason python3 tests/lanes/sql.py
}

# The commands of the book, as a reader types them. The programs of the pages on clients use the builds of the lane `clients`.
lane_book() {
  need_simulator
  need_binary
  with_reason python3 tests/lanes/book.py
}

# A real Prometheus scrapes three brokers under load, and answers every panel and alert of bin/deploy/monitoring.
lane_dashboards() {
  need_confluent
  need_binary
  with_reason "$VENV/bin/python" tests/lanes/dashboards.py
}

# The image's files, the compose files, the Helm chart and the Debian package. Needs root and Debian.
lane_packages() {
  need_binary
  with_reason python3 tests/lanes/packages.py
}

# The console in a headless Chromium. `tests/lanes/console.py --judge-times` also judges its times, on a quiet machine.
lane_console() {
  need_binary
  sim replay 1 --timeline "$TARGET/ci/timeline.jsonl" >/dev/null
  with_reason python3 tests/lanes/console.py --timeline "$TARGET/ci/timeline.jsonl" --simulator "$SIMULATOR"
}

# Every kind of real fault against every workload, in two rounds: with three brokers and with five. Needs root.
# All changes meet the same faults, as they meet the same seeds of the simulator. JEPSEN_SEED draws others.
lane_jepsen() {
  use_shards 4
  need_confluent
  KAFKA_OTTLA_DISK_THREADS_ENABLE=true jepsen run --minutes "${JEPSEN_MINUTES:-2}" --seed "${JEPSEN_SEED:-1980198848}"
}

# Kills brokers and members of consumer groups.
lane_groups() {
  use_shards 4
  need_confluent
  need_binary && "$VENV/bin/python" jepsen/groups.py
}

# Replaces all brokers and controllers under load.
lane_elastic() {
  use_shards 1
  need_confluent
  need_binary && "$VENV/bin/python" jepsen/elastic.py
}

# Kills brokers and programs with transactions. Without Java, only the programs with librdkafka run.
lane_once() {
  use_shards 4
  need_confluent
  need_binary
  with_reason "$VENV/bin/python" jepsen/once.py
}

# Attacks the port between the brokers. STRANGERS_MINUTES=10 is the long form.
lane_strangers() {
  need_confluent
  need_binary && "$VENV/bin/python" jepsen/strangers.py --minutes "${STRANGERS_MINUTES:-0.4}"
}

# Replaces certificates under load, and attacks every port inside TLS. HOSTILE_SOCKETS=10000 and more HOSTILE_FRAMES are the long form.
lane_secure() {
  use_shards 4
  need_confluent
  need_binary
  need_tests
  with_reason "$VENV/bin/python" jepsen/secure.py
}

# Instructions, allocations and system calls of a small produce request, against tests/golden/costs.tsv.
lane_costs() {
  use_shards 1
  need_valgrind || { reason="valgrind is not installed and apt-get can't install it"; return 77; }
  need_binary
  with_reason python3 tests/lanes/costs.py
}

# Makes an fsync fail and cuts the power after the next start. Needs root and loop devices.
lane_fsync() {
  need_confluent
  need_binary
  with_reason "$VENV/bin/python" jepsen/fsync.py
  # The default of a machine with more cores.
  KAFKA_OTTLA_DISK_THREADS_ENABLE=true with_reason "$VENV/bin/python" jepsen/fsync_journal.py
}
