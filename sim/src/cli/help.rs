//! The help texts of `sim`. Each one ends with examples that work as typed.

/// `sim --help`.
pub const SIM: &str = "\
Simulate clusters of brokers with faults, and check what they promise.

Usage: cargo sim COMMAND [OPTIONS]

  run        run many seeds and report every broken promise
  replay     run one seed again, to look at a failure
  mutants    show that the simulator catches deliberate bugs

`cargo sim COMMAND --help` explains the options.

Example:
  cargo sim run --seeds 1000";

/// `sim run --help`.
pub const RUN: &str = "\
Run many seeds and report every broken promise. The last line counts what happened.

Usage: cargo sim run [OPTIONS]

  --seeds N              number of seeds (default 1000)
  --base SEED            first seed (default 0)
  --workers N            number of threads (default: one per processor)
  --keep-going           do not stop after 10 failures
  --check-determinism    run each seed twice and compare the runs
  --print-hash           print a hash of all runs
  --mutant NUMBER        build a deliberate bug into the brokers (`cargo sim mutants` lists them)
  --madsim               run the real network shell over madsim

Exit code: 0 all promises kept, 1 wrong options, 2 a broken safety promise, 3 no progress, 4 two runs of a seed differ.

Example:
  cargo sim run --seeds 10000";

/// `sim replay --help`.
pub const REPLAY: &str = "\
Run one seed again, to look at a failure. A failed run prints this command.

Usage: cargo sim replay SEED [OPTIONS]

  --trace            print every event with its simulated time
  --timeline FILE    write the faults and the brokers' events to a file, which the console's timeline opens
  --mutant NUMBER    build a deliberate bug into the brokers (`cargo sim mutants` lists them)
  --madsim           run the real network shell over madsim

Exit code: as for `cargo sim run`.

Example:
  cargo sim replay 4490 --trace
  cargo sim replay 4490 --timeline 4490.jsonl";

/// `sim mutants --help`.
pub const MUTANTS: &str = "\
Show that the simulator catches deliberate bugs: for each one, run seeds until a check fails.

Usage: cargo sim mutants [OPTIONS]

  --max-seeds N      give up on a bug after so many seeds (default 6000)
  --base SEED        first seed (default 0)
  --workers N        number of threads (default: one per processor)
  --only NUMBER      only this bug

Exit code: 0 if a check caught every bug, else 1.

Example:
  cargo sim mutants --only 3";
