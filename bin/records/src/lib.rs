//! Decodes the keys and values of records, and filters records with CEL expressions.

pub mod cel;
pub mod decode;

use ottla_system::datetime;
