//! Converters, transforms and the reader of settings.

mod avro;
mod bad_input;
mod envelope;
mod originals;
mod rig;
mod settings;
