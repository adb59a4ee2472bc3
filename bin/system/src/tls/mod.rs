//! Reads key stores and trust stores (`stores`), and turns Kafka's `ssl.*` settings into configurations of `rustls` (`context`).

mod ber;
mod certificate;
mod choice;
pub mod context;
mod der;
#[cfg(test)]
mod invariants;
mod jks;
mod limits;
#[cfg(test)]
mod parser_tests;
mod password;
mod pkcs12;
mod principal;
mod private_key;
pub mod stores;
pub mod system;
pub mod trust;
mod version_1;
