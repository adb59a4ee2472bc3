//! Reads and writes a file as a base64 `FileDescriptorProto`, the form in which many of Confluent's clients register a schema.
//!
//! The structs of `prost-types` drop custom options. So all encoded options of a declaration travel in a *carrier*: an
//! uninterpreted option without a name. This module does not validate declarations. Source: `google/protobuf/descriptor.proto`.

use super::link::MESSAGE_LEVELS_MAX;
use super::wire::{self, Item};
use crate::excerpt::clipped;
use crate::{Budget, Invalid};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use protox::prost_reflect::prost::Message;
use protox::prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};

const UNINTERPRETED_OPTION: i32 = 999;

/// Whether `text` is base64. A `.proto` file has a semicolon or a brace.
pub fn is_base64(text: &str) -> bool {
    text.trim().bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'='))
}

/// The carrier of these encoded options.
pub fn carrier(encoded: Vec<u8>) -> UninterpretedOption {
    UninterpretedOption { string_value: Some(encoded), ..UninterpretedOption::default() }
}

/// The encoded options, if `option` is a carrier.
pub fn carried(option: &UninterpretedOption) -> Option<&[u8]> {
    option.name.is_empty().then(|| option.string_value())
}

/// Decodes one file.
pub fn parse(text: &str, budget: &mut Budget) -> Result<FileDescriptorProto, Invalid> {
    let neither = |reason: &dyn std::fmt::Display| {
        Invalid::new(format!(
            "the schema is neither .proto text nor a base64 FileDescriptorProto: {}",
            clipped(&reason.to_string())
        ))
    };
    budget.spend(32 + text.len() / 16)?;
    let bytes = STANDARD.decode(text.trim()).map_err(|_| neither(&"the base64 is not valid"))?;
    if bytes.is_empty() {
        return Err(neither(&"it is empty"));
    }
    let pack = |options: &[u8], out: &mut Vec<u8>, _: &mut Budget| {
        Item::Bytes(&carrier(options.to_vec()).encode_to_vec()).write(UNINTERPRETED_OPTION, out);
        Ok(())
    };
    let packed =
        rewrite(&bytes, Part::File, 0, budget, &pack).map_err(|error| budget.spend(1).err().unwrap_or(neither(&error)))?;
    let file = FileDescriptorProto::decode(packed.as_slice()).map_err(|error| neither(&error))?;
    match file.syntax() {
        "" | "proto2" | "proto3" => Ok(file),
        "editions" => Err(super::text::editions()),
        other => Err(Invalid::new(format!("the syntax '{}' is unknown: use proto3 or proto2", clipped(other)))),
    }
}

/// Encodes one file. Options without a definition have no encoding and are left out.
pub fn encode(file: &FileDescriptorProto, budget: &mut Budget) -> Result<Vec<u8>, Invalid> {
    let unpack = |mut options: &[u8], out: &mut Vec<u8>, budget: &mut Budget| {
        while !options.is_empty() {
            match wire::field(&mut options, budget)? {
                (UNINTERPRETED_OPTION, item) => {
                    out.extend(UninterpretedOption::decode(item.bytes()).ok().as_ref().and_then(carried).unwrap_or_default());
                }
                (number, item) => item.write(number, out),
            }
        }
        Ok(())
    };
    rewrite(&file.encode_to_vec(), Part::File, 0, budget, &unpack)
}

/// The kinds of messages in a descriptor.
#[derive(Clone, Copy, PartialEq)]
enum Part {
    File,
    Message,
    Enum,
    Service,
    /// A declaration without children, and the number of its field `options`.
    Leaf(i32),
    Options,
    Comments,
}

impl Part {
    fn child(self, number: i32) -> Option<Part> {
        Some(match (self, number) {
            (Part::File, 4) | (Part::Message, 3) => Part::Message,
            (Part::File, 5) | (Part::Message, 4) => Part::Enum,
            (Part::File, 6) => Part::Service,
            (Part::File, 7) | (Part::Message, 2 | 6) => Part::Leaf(8),
            (Part::File, 9) => Part::Comments,
            (Part::Message, 5) | (Part::Enum, 2) => Part::Leaf(3),
            (Part::Message, 8) => Part::Leaf(2),
            (Part::Service, 2) => Part::Leaf(4),
            (Part::File, 8) | (Part::Message, 7) | (Part::Enum | Part::Service, 3) => Part::Options,
            (Part::Leaf(options), _) if options == number => Part::Options,
            _ => return None,
        })
    }
}

type Convert = dyn Fn(&[u8], &mut Vec<u8>, &mut Budget) -> Result<(), Invalid>;

/// Copies a part of a descriptor without its comments, and converts all its options. The charge covers the decoded structs.
fn rewrite(mut input: &[u8], part: Part, level: usize, budget: &mut Budget, convert: &Convert) -> Result<Vec<u8>, Invalid> {
    if level > MESSAGE_LEVELS_MAX + 3 {
        return Err(super::link::too_deep());
    }
    budget.spend(input.len() / 128)?;
    let mut out = Vec::with_capacity(input.len());
    if part == Part::Options {
        return convert(input, &mut out, budget).map(|()| out);
    }
    while !input.is_empty() {
        let (number, item) = wire::field(&mut input, budget)?;
        match (part.child(number), item) {
            (Some(Part::Comments), _) => {}
            (Some(child), Item::Bytes(bytes)) => {
                // A short declaration still becomes a struct of some hundred bytes.
                budget.spend(8_usize.saturating_sub(bytes.len()))?;
                Item::Bytes(&rewrite(bytes, child, level + 1, budget, convert)?).write(number, &mut out);
            }
            (None, Item::Bytes(bytes)) if part == Part::File && number >= 10 => {
                // Packed indexes of imports.
                budget.spend(bytes.len() / 4)?;
                item.write(number, &mut out);
            }
            _ => item.write(number, &mut out),
        }
    }
    Ok(out)
}
