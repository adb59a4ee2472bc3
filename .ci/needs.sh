# shellcheck shell=bash disable=SC2034 # `run-one` reads $reason
# Builds and installs what the lanes need, and calls the programs that several lanes use.
# A lane asks for each of its needs. If a step of `schedule` has met that need before, the question costs nothing and needs no network.

FIRST_RELEASE=f5d4bc80
NEWEST_RELEASE=9ff52b19
RELEASE_BEFORE_SHARDS=9ff52b19
VENV=$TARGET/ci/venv

# ---- builds ------------------------------------------------------------------------------------------------------------------

# The lanes of each change share two builds: the release binary, and that of `cargo test`. Any other choice of packages has other
# features, and would compile the core again.
step_binary() { cargo build --release --locked -p ottla; }
step_tests() { cargo test --locked -q --no-run && aliases_compile_nothing; }
# Without `-p`, its libraries are those of `cargo test`, which does not link this program.
step_nemesis() { cargo build --locked -q --profile test --bin jepsen; }

# `cargo sim`, `cargo check-all` and `cargo fix-all` choose these targets, and must find them built.
aliases_compile_nothing() {
  local choice again
  for choice in "build --profile test --bin sim --test tasks" "test --no-run --test sentinel --test tidy" \
    "test --no-run --test "{stories,book,process}; do
    # shellcheck disable=SC2086 # several words
    again=$(cargo $choice --locked -q --message-format json | sed -n '/"fresh":false/s/.*"package_id":"\([^"]*\)".*/\1/p') || return
    [ -z "$again" ] || { echo "after \`cargo test\`, \`cargo $choice\` compiled again, or a file was saved meanwhile: $again"; return 1; }
  done
}

# CI_STEPS_DONE names the steps of this run that have passed. Cargo would say the same, but only when no other build has its lock.
need_step() { [[ " ${CI_STEPS_DONE:-} " = *" $1 "* ]] || "step_$1"; }
need_binary() { need_step binary; }
need_tests() { need_step tests; }

# For programs that would otherwise use or build another binary.
name_binary() {
  need_binary
  export OTTLA=${OTTLA:-$TARGET/release/ottla}
}

# Sets RELEASED to the binary of this commit: $OTTLA_RELEASED, or else a build with little optimisation.
need_release() {
  local source=$TARGET/ci/$1
  RELEASED=${OTTLA_RELEASED:-$source/target/release/ottla}
  [ -z "${OTTLA_RELEASED:-}" ] || return 0
  mkdir -p "$source"
  git archive "$1" | tar x -C "$source"
  (cd "$source" && CARGO_PROFILE_RELEASE_OPT_LEVEL=1 CARGO_PROFILE_RELEASE_DEBUG=false \
    cargo build --release --locked -p ottla --target-dir target)
}

need_simulator() {
  need_tests || return
  # Under this name, it prints the commands that the book shows.
  export SIMULATOR=$TARGET/ci/simulator
  [ -L "$SIMULATOR" ] || ln -sf ../debug/sim "$SIMULATOR"
}

# ---- installations -----------------------------------------------------------------------------------------------------------

apt_install() {
  local sudo=""
  [ "$(id -u)" = 0 ] || sudo="sudo -n"
  { $sudo apt-get update -qq && $sudo apt-get install -y -qq "$@"; } >/dev/null 2>&1 || return 77
}

need_kcat() { command -v kcat >/dev/null || apt_install kcat; }
need_valgrind() { command -v valgrind >/dev/null || apt_install valgrind; }
need_faults() { dpkg -s iproute2 e2fsprogs libfaketime >/dev/null 2>&1 || apt_install iproute2 e2fsprogs libfaketime; }
# PostgreSQL, Valkey, OpenSearch, Debezium and Apache's worker.
need_connect() { python3 tests/lanes/prepare.py connect || { reason="the servers for Connect can't be installed"; return 77; }; }

need_linters() {
  command -v shellcheck >/dev/null || apt_install shellcheck || return
  command -v npm >/dev/null || apt_install npm
}

need_confluent() {
  [ -x "$VENV/bin/python" ] && "$VENV/bin/python" -c 'import confluent_kafka' 2>/dev/null && return
  python3 -m venv "$VENV" && "$VENV/bin/pip" install -q 'confluent-kafka==2.16.1' && return
  reason="confluent-kafka can't be installed into a venv"
  return 77
}

# Installs these needs one after the other, because they share locks and folders. Each is a function above, or a name in prepare.py.
step_installs() {
  local name start status=0 command
  for name; do
    start=$SECONDS command=(python3 tests/lanes/prepare.py "$name")
    if declare -F "need_$name" >/dev/null; then command=("need_$name"); fi
    # A download can fail once.
    if "${command[@]}" || "${command[@]}"; then
      echo "$name: ready after $((SECONDS - start)) s"
    else
      echo "$name: can't be installed"
      status=1
    fi
  done
  reason=""
  return $status
}

# ---- programs ----------------------------------------------------------------------------------------------------------------

# Gives the lane's brokers so many shards on any machine, unless the caller has chosen a number.
use_shards() { export KAFKA_OTTLA_SHARDS=${KAFKA_OTTLA_SHARDS:-$1}; }

# Runs a lane's program. Its line that says why it skipped the lane, or a part of it, becomes the reason.
with_reason() {
  local status=0 log=$TARGET/ci/$JOB.out
  "$@" | tee "$log" || status=$?
  reason=$([ -z "$reason" ] || echo "$reason"; sed -n 's/^SKIPPED: //p; s/^not everything was tried: //p; /^test .* \.\.\. ignored/p' "$log")
  return $status
}

sim() { need_simulator && "$SIMULATOR" "$@"; }

has_same_hash() {
  local usual other
  usual=$(hash_of sim run --workers 2 --seeds 100 --print-hash)
  other=$(hash_of "$@" --seeds 100 --print-hash)
  echo "100 seeds: $usual, and $other from $*"
  [ -n "$usual" ] && [ "$usual" = "$other" ]
}
hash_of() { "$@" | grep -o 'hash=[0-9a-f]*' | tail -n 1; }

jepsen() {
  name_binary
  need_step nemesis
  need_faults || true # without one of them, the program names the faults that it skips
  with_reason "$TARGET/debug/jepsen" "$@"
}
