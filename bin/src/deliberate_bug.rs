//! Switches on one deliberate bug in a broker, to prove that tests can find it. Only a test build with the Cargo feature
//! `deliberate-bugs` has such bugs.
//!
//! `cargo jepsen run --bug N` starts brokers with the deliberate bug N, and shows that real faults and real clients find it. A
//! normal build lacks this file, and ignores the environment variable `OTTLA_DELIBERATE_BUG`.

use ottla_core::mutant::Mutant;

/// The environment variable with the bug's number.
const VARIABLE: &str = "OTTLA_DELIBERATE_BUG";

/// The bug that the environment names, or none. Ends the process if no bug has that number.
pub fn chosen() -> Mutant {
    let Some(text) = std::env::var_os(VARIABLE) else { return Mutant::default() };
    let number = text.to_str().and_then(|text| text.parse::<u32>().ok());
    let Some((_, bug)) = Mutant::ALL.iter().find(|(other, _)| Some(*other) == number) else {
        eprintln!("{VARIABLE}={} is not the number of a deliberate bug. `cargo sim mutants` lists them.", text.display());
        std::process::exit(2);
    };
    *bug
}

/// Warns on stderr, whatever the command is. `jepsen` recognises this binary by the first words.
pub fn announce() {
    eprintln!("FOR TESTS ONLY: this ottla has deliberate bugs and can lose your records. The active bug is {:?}.", chosen());
}
