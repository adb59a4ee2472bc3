# shellcheck shell=bash disable=SC2153 # `run-one` sets $TARGET
# The lanes of `run long`: long forms, and comparisons with Kafka and other programs. Their statuses are those of `lanes.sh`.

# Sets SEED from the commit's hash, so that each commit meets other faults. LONG_SEED replaces it.
draw_seed() {
  local hash
  if [ -z "${LONG_SEED:-}" ]; then hash=$(git rev-parse HEAD); fi
  SEED=${LONG_SEED:-$((16#${hash:0:7}))}
  echo "seed $SEED; replay with: LONG_SEED=$SEED .ci/run $JOB"
}

# Our codec against an independent one.
lane_oracle() { cargo test --locked -p ottla-oracle; }

# Malformed and hostile requests. `cargo test` runs the first of them.
lane_hostile() {
  draw_seed
  HOSTILE_SEED=$SEED HOSTILE_FRAMES=${HOSTILE_FRAMES:-1000000} HOSTILE_ELEMENTS=200000 cargo test --locked --test hostile -- --nocapture
}

# The same code under a fuzzer: requests, SASL logins, and the handshakes and frames between brokers. They share the time.
lane_fuzz() {
  cargo +nightly --version >/dev/null 2>&1 || rustup toolchain install --profile minimal nightly
  PATH=$PATH:$TARGET/ci/fuzz/bin
  command -v cargo-fuzz >/dev/null || cargo install --locked --debug --root "$TARGET/ci/fuzz" cargo-fuzz
  python3 tests/fuzz/seeds.py tests/fuzz/seeds
  draw_seed
  local target seeds
  for target in requests sasl hello peer; do
    mkdir -p "tests/fuzz/corpus/$target"
    seeds=; [ "$target" != requests ] || seeds=tests/fuzz/seeds
    # Without this flag, cargo-fuzz also builds and links unused code.
    cargo +nightly fuzz run --strip-dead-code --fuzz-dir tests/fuzz "$target" "tests/fuzz/corpus/$target" $seeds -- \
      -seed="$SEED" -max_total_time="$(( (${FUZZ_SECONDS:-40} + 3) / 4 ))" -max_len=65536 -timeout=10 -print_final_stats=1 || return 1
  done
}

# Fuzzes our parsers of stores, tokens, JAAS and properties, each for ten minutes.
lane_parsers() { tests/fuzz/parsers/run "${FUZZ_SECONDS:-600}"; }

# The client library copies a topic exactly once in Apache Kafka; needs Java.
lane_copy() {
  need_tests
  with_reason python3 tests/lanes/copy_topic.py cargo test --locked --test process
}

# A backup to MinIO under transactional load, and its restore into empty brokers; needs Java. Also shows that its benchmark works.
lane_backup() {
  name_binary
  with_reason python3 tests/lanes/backup.py && python3 tests/lanes/backup_speed.py --megabytes 20 --only folder
}

# A move from Apache Kafka under kills, with a group and a Streams application; needs Java.
lane_adopt() { need_binary && with_reason python3 tests/lanes/adopt.py; }

# Accidents around backups, adoptions, tiers and repairs, and the options of buckets, with a real S3 server. Needs root.
lane_storage() {
  need_confluent
  need_binary
  KAFKA_OTTLA_DISK_THREADS_ENABLE=true with_reason "$VENV/bin/python" tests/lanes/storage.py
}

# A cluster with every feature is backed up, restored and adopted, with kills at each step; needs Java.
lane_relocation() {
  need_confluent
  need_binary
  with_reason "$VENV/bin/python" tests/lanes/relocation.py
}

# A cluster is killed under load, its standby is promoted, and the applications go back; needs Java. Also shows that its benchmark works.
lane_standby() {
  need_confluent
  name_binary
  with_reason "$VENV/bin/python" tests/lanes/standby.py && "$VENV/bin/python" tests/lanes/standby_speed.py --megabytes 5 --seconds 1 --repeats 1
}

# The balancer evens out skewed traffic, gives a new broker its share, and comes to rest. Takes a quarter of an hour, with little CPU.
lane_balance() {
  need_confluent
  need_binary
  "$VENV/bin/python" tests/lanes/balance.py
}

# The same SQL queries on the embedded engine and on Apache Flink, which loses a task manager; needs Java.
lane_sqlflink() {
  need_binary
  with_reason python3 tests/lanes/sql_flink.py
}

# Tiered storage in a real S3 server, which goes away and comes back. Also shows that its benchmark works.
lane_tiered() {
  use_shards 4
  need_kcat
  name_binary
  with_reason python3 tests/lanes/tiered.py && python3 tests/lanes/tiered_speed.py --megabytes 20 --repeats 1
}

# `cargo check` for macOS and arm64 Linux.
lane_laptops() { with_reason python3 tests/lanes/laptops.py; }

# `cargo install --git`, and `ottla dev` outside the checkout.
lane_installed() { with_reason python3 tests/lanes/installed.py "$TARGET/ci/installed"; }

# Other seeds than those of the lane `test`.
lane_sim() {
  draw_seed
  sim run --base "$SEED" --seeds "${SIM_SEEDS:-2000}"
  sim run --base "$SEED" --seeds 1000 --plan sim/plans/one-sector-in-a-hundred.plan
}

# The hash of all traces must not depend on the build profile.
lane_profiles() { has_same_hash cargo run --profile campaign -q --locked -p ottla-sim --bin sim -- run --workers 2; }

# The same faults, clients and checks, with the real network shell between them.
lane_madsim() {
  draw_seed
  sim run --madsim --base "$SEED" --seeds "${SIM_MADSIM_SEEDS:-3800}"
  sim corpus --madsim
}

# The share consumers of Java, librdkafka and franz-go, and Kafka's own tools for share groups.
lane_share() {
  need_binary
  with_reason python3 tests/lanes/share_clients.py && with_reason python3 tests/lanes/tools_share.py
}

# Every kind of real fault against a share group. Needs root.
lane_share_faults() {
  use_shards 4
  draw_seed
  jepsen share --minutes "${JEPSEN_MINUTES:-10}" --seed "$SEED"
}

# The same against Apache Kafka, and restarts of the SQL server with and without its state; needs Java.
lane_sql_kafka() {
  need_binary
  with_reason python3 tests/lanes/sql.py --kafka && with_reason python3 tests/lanes/sql_rights.py
}

# SQL's parsers and formatters against the Java libraries that ksqlDB calls, on generated input; needs Java.
lane_sql_functions() {
  need_binary
  draw_seed
  with_reason python3 tests/lanes/sql_functions.py --seed "$SEED"
}

# A backup, a restore or an adoption that exits with code 0 has kept its promise, on the event heap and under madsim.
lane_move_seeds() {
  draw_seed
  SIM_BASE=$SEED SIM_MOVE_SEEDS=${SIM_MOVE_SEEDS:-10000} cargo test --locked --test moves on_the_heap -- --nocapture
  SIM_BASE=$SEED SIM_MOVE_SEEDS=${SIM_MOVE_SEEDS:-2000} cargo test --locked --test moves under_madsim -- --nocapture
}

# A promoted standby has whole transactions, and groups that skip nothing. Each seed from this base on has a standby.
lane_standby_seeds() {
  draw_seed
  export SIM_BASE=$((1000000000000 + SEED))
  SIM_MOVE_SEEDS=${SIM_MOVE_SEEDS:-2000} cargo test --locked --test moves on_the_heap -- --nocapture
  SIM_MOVE_SEEDS=${SIM_MOVE_SEEDS:-500} cargo test --locked --test moves under_madsim -- --nocapture
}

# The loss of a rack does no more harm than `ottla cluster what-if` foretells, on the event heap and under madsim.
lane_rack_seeds() {
  draw_seed
  SIM_BASE=$SEED SIM_RACK_SEEDS=${SIM_RACK_SEEDS:-10000} cargo test --locked --test simulations racks::
}

# Each input of a query counts once, on the event heap and under madsim.
lane_sql_seeds() {
  draw_seed
  SIM_BASE=$SEED SIM_SQL_SEEDS=${SIM_SQL_SEEDS:-2000} cargo test --locked --test simulation seeds:: -- --nocapture
}

# A query with ten times as much state as the SQL server's memory limit. Needs 6 GB of disk.
lane_sql_state() { need_binary && python3 tests/lanes/sql_state.py; }

# The SQL server's time limits. It waits for five minutes, and needs almost no CPU.
lane_sql_timeouts() { need_binary && python3 tests/lanes/sql_timeouts.py; }

# Kills brokers and SQL servers under running queries. Needs root.
lane_sql_kills() {
  draw_seed
  jepsen sql --minutes "${JEPSEN_MINUTES:-10}" --seed "$SEED"
}

# Each change is in its topic once, and all targets equal the source, on the event heap and under madsim.
lane_connect_seeds() {
  draw_seed
  SIM_BASE=$SEED SIM_CONNECT_SEEDS=${SIM_CONNECT_SEEDS:-2000} cargo test --locked --test connect_simulation each_change_arrives_once -- --nocapture
}

# Each known way in which a source can lose a change of PostgreSQL, and each error of a set-up.
lane_connect_source() { need_connect && need_binary && with_reason python3 tests/lanes/connect_source.py; }

# The sinks with PostgreSQL, Valkey and OpenSearch, also after a restore.
lane_connect_sinks() { need_connect && need_kcat && need_binary && with_reason python3 tests/lanes/connect_sinks.py; }

# Converters, transforms and REST answers beside Apache's, and records and tables beside Debezium's; needs Java.
lane_connect_originals() {
  need_connect
  need_confluent
  need_binary
  local part
  for part in data avro rest debezium sinks_debezium; do with_reason "$VENV/bin/python" "tests/lanes/connect_$part.py"; done
}

# SQL and the console with Ottla's worker and with Apache's; needs Java.
lane_connect_sql() { need_connect && need_binary && python3 tests/lanes/connect_sql.py; }

# A transaction of ten million rows needs no more memory than one of a million. CONNECT_ROWS changes its size.
lane_connect_memory() { need_connect && need_binary && python3 tests/lanes/connect_source_memory.py; }

# Kills brokers, workers and databases under pgbench.
lane_connect_kills() {
  need_connect
  draw_seed
  jepsen connect --minutes "${JEPSEN_MINUTES:-10}" --seed "$SEED"
}

# The book's recipes and its pages on connectors, with rsyslog, PostgreSQL, OpenSearch, Valkey, Debezium, Chromium and Apache Kafka.
lane_recipes() {
  need_binary
  with_reason python3 tests/lanes/recipes.py
}

# Twenty rolling restarts under load, with one slow broker.
lane_rolling() {
  ROLLING_ROUNDS=20 ROLLING_RECORDS_PER_SECOND=2000 cargo test --locked --test process rolling_restarts
}

# Rolls a cluster under load from each release to this build, back, and forward again. OTTLA_RELEASED names the binary of one release;
# without it, the lane builds them with little optimisation.
lane_upgrade() {
  need_confluent
  need_binary
  local release
  for release in "$NEWEST_RELEASE" "$FIRST_RELEASE"; do
    need_release "$release"
    "$VENV/bin/python" jepsen/elastic.py --previous "$RELEASED"
    [ -z "${OTTLA_RELEASED:-}" ] || break
  done
}

# Rolls a cluster under load through 1, 4 and 2 shards, beside a broker of a release without shards. OTTLA_RELEASED names its binary.
lane_shards() {
  need_confluent
  need_binary
  need_release "$RELEASE_BEFORE_SHARDS"
  "$VENV/bin/python" jepsen/shards.py "$RELEASED"
}

# Three sites with 40 ms between them: ten minutes under load, and then the loss of one.
lane_sites() {
  need_confluent
  need_binary
  with_reason "$VENV/bin/python" jepsen/sites.py
}

# One cluster over two sites, and the loss of one.
lane_two_sites() {
  need_confluent
  need_binary
  with_reason "$VENV/bin/python" jepsen/two_sites.py
}

# The guard of the released Rust interface fails for each kind of change that would break a program.
lane_released() { with_reason python3 tests/lanes/released_breaks.py; }

# The fully optimised binary, in the packages and with kcat.
lane_dist() {
  need_kcat
  cargo build --profile dist --locked -p ottla
  export OTTLA=$TARGET/dist/ottla
  with_reason python3 tests/lanes/packages.py
  python3 tests/lanes/clients.py kcat
}

# The lane `jepsen` with other faults, and for longer. Needs root.
lane_jepsen_seeds() {
  use_shards 1
  need_confluent
  draw_seed
  jepsen run --minutes "${JEPSEN_MINUTES:-10}" --seed "$SEED"
}

# Kills brokers and programs of Kafka Streams, Kafka Connect and MirrorMaker 2.
lane_ecosystem() {
  need_confluent
  need_binary
  draw_seed
  with_reason "$VENV/bin/python" jepsen/streams.py --seed "$SEED" --minutes 0.1
  with_reason "$VENV/bin/python" jepsen/streams.py --seed "$SEED" --minutes 0.1 --protocol streams
  with_reason python3 tests/lanes/tools_streams.py
  with_reason "$VENV/bin/python" jepsen/connect.py --seed "$SEED" --minutes 0.1
}

# Shows that the commands of the tables of speeds work. Their figures need a quiet machine.
lane_bench() {
  name_binary
  python3 tests/lanes/bench.py --rows 1,2,4,24 --no-kafka --seconds 1 --repeats 1 &&
    python3 tests/lanes/partition_speed.py --rows fetch cold librdkafka keyed-100 consumed-100 session ceiling --systems ottla --seconds 1 --repeats 1 --warm-up 0 &&
    python3 tests/lanes/shard_speed.py --shards 2 --seconds 1 --repeats 1 &&
    python3 tests/lanes/share_speed.py --systems ottla --consumers 10 --fetches 200
}

# 10,000 partitions on brokers with a fifth of a core each need few elections, and stay asleep.
lane_starved() { need_binary && KAFKA_OTTLA_DISK_THREADS_ENABLE=true python3 tests/lanes/starved.py; }

# After many changes, the controller's log is still short, and a broker needs little more memory than in a new cluster.
lane_start() {
  CONTROLLER_CHANGES=10000 cargo test --locked --test process controller_log -- --nocapture
}

# Damages 1 % of the sectors of three brokers, ten times each while they run, after a stop and after a kill. Prints what the repairs
# fetch, and what the scrubber costs producers. That figure needs a quiet machine, and the same command with `--profile dist`.
lane_damage() {
  draw_seed
  DAMAGE_SEED=$SEED DAMAGE_RUNS=${DAMAGE_RUNS:-10} cargo test --locked --test process damage::sectors -- --nocapture --test-threads 1
}
