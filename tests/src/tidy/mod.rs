//! The rules of the project as tests. Each rule reads the tree as text and returns one plain sentence for each violation.
//!
//! If a rule needs an exception, a list beside the rule has it with the reason. An exception that is no longer needed is a
//! violation, too. Every rule has a test with a planted violation, which shows that it can fail.

pub mod advisories;
pub mod book;
pub mod bugs;
pub mod circles;
pub mod documented;
pub mod glossary;
pub mod internal_names;
pub mod layers;
pub mod limits;
pub mod markdown;
pub mod packages;
pub mod readme;
pub mod rust_text;
pub mod settings;
pub mod sources;
pub mod tree;

pub use tree::Tree;

/// The violations of a rule, one plain sentence each.
pub type Findings = Vec<String>;

/// Fails the calling test with every finding on a line of its own.
///
/// # Panics
/// When there is a finding.
pub fn expect_none(rule: &str, findings: &[String]) {
    assert!(findings.is_empty(), "{rule}: {} finding(s)\n  {}", findings.len(), findings.join("\n  "));
}
