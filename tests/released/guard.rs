//! Compiles only while the libraries offer all that the last release offered. Nothing here runs.
//!
//! **If this does not compile, your change breaks programs that use Ottla's libraries.** The line that the compiler shows, in
//! `tests/golden/released-rust`, has the item as it was released. Do not edit that line, whatever the compiler suggests:
//!
//! | The error | What to do |
//! |---|---|
//! | A name is not found, or is private. | Put it back. If it has moved, leave a `pub use` at the old path. |
//! | Types differ, or a trait is missing. | Restore the signature, field or trait. Give the new form a new name. |
//! | An implementation of a trait lacks an item. | Give the trait's new item a default. |
//! | It is in `no_new_variant!` or `no_new_field!`. | Put the new thing into a new type. Add no `#[non_exhaustive]` either. |
//!
//! `tests/lanes/released_rust.py` writes those files for each release. `tests/lanes/released_breaks.py` shows that they can fail.

#![allow(warnings, clippy::all, clippy::wildcard_enum_match_arm, reason = "generated code that is never called")]

/// Both names mean one type.
macro_rules! same {
    ($one:ty, $other:ty) => {
        let _: std::marker::PhantomData<$one> = std::marker::PhantomData::<$other>; // Released as one type: keep them so.
    };
}

/// Each of the types implements all of the traits.
macro_rules! implement {
    ($($type:ty),+: $($traits:tt)+) => {{
        trait Released: $($traits)+ {} // A released type keeps its traits.
        $(impl Released for $type {})+
    }};
}

/// A struct or variant has these public fields, and perhaps more.
macro_rules! fields {
    ($name:ident { $($fields:tt)* }) => { fields!($name as $name { $($fields)* }) };
    ($($path:ident)::+ as $type:ty { $($fields:tt)* }) => { fields!(@ ($($path)::+) $type { $($fields)* }) };
    (@ ($path:path) $type:ty { $($field:tt: $field_type:ty),* }) => {
        let _ = |value: &$type| {
            if let $path { .. } = value {}
            $(if let $path { $field: field, .. } = value {
                let _: *const $field_type = &raw const *field; // A released field keeps its type.
            })*
        };
    };
}

/// A struct or variant has exactly these fields, so a program can build it.
macro_rules! no_new_field {
    ($name:ident { $($fields:tt)* }) => { no_new_field!($name as $name { $($fields)* }) };
    ($($path:ident)::+ as $type:ty { $($field:ident: $field_type:ty),* }) => {
        let _ = |$($field: $field_type),*| -> $type {
            $($path)::+ { $($field),* } // Programs build this released type: put new fields into a new type.
        };
        fields!($($path)::+ as $type { $($field: $field_type),* });
    };
}

/// An enum has these variants without named fields, and perhaps more.
macro_rules! variants {
    ($name:ident { $($variants:tt)* }) => { variants!($name as $name { $($variants)* }) };
    ($name:ident as $type:ty { $($variant:ident $(($($field:ty),*))?),* }) => {
        $(let _: $(fn($($field),*) ->)? $type = $name::$variant;)* // A released variant stays as it is.
    };
}

/// An enum has exactly these variants, so a program can match it without a wildcard.
macro_rules! no_new_variant {
    ($name:ident { $($variants:tt)* }) => { no_new_variant!($name as $name { $($variants)* }) };
    ($name:ident as $type:ty { $($variant:ident),* }) => {
        let _ = |value: $type| match value /* Programs match this released enum: put new variants into a new type. */ {
            $($name::$variant { .. } => {})*
        };
    };
}

include!("../golden/released-rust/all.txt");
