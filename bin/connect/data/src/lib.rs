//! Connect's schemas, values, converters and transforms, without I/O.

#![forbid(unsafe_code)]
