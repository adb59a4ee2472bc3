//! A macro that defines the kinds of lines in a plan (the text file that describes a test run). From one table it generates an
//! enum with a variant for each kind. It also generates each kind's keyword, its readable description, and access to its
//! arguments.
//!
//! To add a kind of fault or client operation to the test plans, add a row to the table that this macro reads. This row defines
//! the fault `pause`:
//!
//! ```text
//! Pause "pause" "pause of broker {broker} for {for}" {
//!     node: usize as Broker "broker",
//!     us: u64 as Time "for" = "1s",
//! }
//! ```
//!
//! Each row of the macro's table defines one kind of line in a plan (the text file that describes a test run). The row has an
//! enum variant, the line's keyword, and a readable description. Each argument has a Rust name and type, a kind of [`Field`], its
//! key in the file, and maybe a default. The writer of plan files leaves out arguments that equal their default.

use crate::arguments::Arguments;
use crate::field::Field;

/// One value of a line, with its key.
pub struct Argument<'a> {
    /// The word before `=`.
    pub key: &'static str,
    /// The value of a line that leaves this key out. Without one, the line must have the key.
    pub default: Option<&'static str>,
    /// The value.
    pub field: Field<'a>,
}

impl Argument<'_> {
    /// Gives the value its default, if it has one.
    pub fn reset(&mut self) {
        if let Some(default) = self.default {
            self.field.read(default, 0).expect("a table has valid defaults");
        }
    }
}

/// The words of one kind of line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StatementRow {
    /// Its word in a plan.
    pub name: &'static str,
    /// Its meaning, with `{key}` in the place of each value.
    pub sentence: &'static str,
}

/// An enum of kinds of lines.
pub trait Statement: Clone {
    /// One line of each kind, with empty values.
    fn blanks() -> Vec<Self>;
    /// A line of the kind with this word, with empty values.
    fn blank(name: &str) -> Option<Self>;
    /// The words of its kind.
    fn row(&self) -> StatementRow;
    /// All its values.
    fn arguments(&mut self) -> Vec<Argument<'_>>;

    /// Its word and its values, as a plan has them. `first_id` is the id of the first broker.
    fn write(&self, first_id: usize) -> String {
        write(self.row().name, &self.clone().arguments(), first_id)
    }

    /// Its meaning in plain English. `first_id` is the id of the first broker.
    fn describe(&self, first_id: usize) -> String {
        describe(self.row().sentence, &self.clone().arguments(), first_id)
    }
}

/// Reads a line of the kind `name`. `what` is the word for all kinds, such as "fault".
pub(crate) fn read<S: Statement>(what: &str, name: &str, arguments: Arguments<'_>) -> Result<S, String> {
    let Some(mut statement) = S::blank(name) else {
        let names: Vec<&str> = S::blanks().iter().map(|blank| blank.row().name).collect();
        return Err(format!("`{name}` is no {what}. Choose one of these: {}.", names.join(", ")));
    };
    arguments.fill(name, statement.arguments())?;
    Ok(statement)
}

/// Writes `head`, and then all values that differ from their default.
pub(crate) fn write(head: &str, arguments: &[Argument<'_>], first_id: usize) -> String {
    let mut line = head.to_string();
    for Argument { key, default, field } in arguments {
        let value = field.write(first_id);
        if *default == Some(&value) {
            continue;
        }
        line.extend([" ", key]);
        if !matches!(field, Field::Flag(true)) {
            line.extend(["=", &value]);
        }
    }
    line
}

fn describe(sentence: &str, arguments: &[Argument<'_>], first_id: usize) -> String {
    let fill = |text: String, it: &Argument<'_>| text.replace(&format!("{{{}}}", it.key), &it.field.write(first_id));
    arguments.iter().fold(sentence.to_string(), fill)
}

/// Declares an enum that is a [`Statement`]. The type of each value must have a `Default`.
macro_rules! statements {
    (
        $(#[$meta:meta])*
        pub enum $enum:ident {
            $(
                $(#[$doc:meta])*
                $variant:ident $name:literal $sentence:literal {
                    $($(#[$field_doc:meta])* $field:ident: $type:ty as $role:ident $key:literal $(= $default:literal)?),* $(,)?
                }
            )*
        }
    ) => {
        $(#[$meta])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum $enum {
            $(
                #[doc = concat!("`", $name, "`: ", $sentence, ".")]
                #[doc = ""]
                $(#[$doc])*
                $variant { $(#[doc = concat!("`", $key, "=`")] $(#[$field_doc])* $field: $type),* },
            )*
        }

        impl $crate::Statement for $enum {
            fn blanks() -> Vec<Self> {
                [$($name),*].into_iter().filter_map(Self::blank).collect()
            }

            fn blank(name: &str) -> Option<Self> {
                match name {
                    $($name => Some($enum::$variant { $($field: Default::default()),* }),)*
                    _ => None,
                }
            }

            fn row(&self) -> $crate::StatementRow {
                match self {
                    $($enum::$variant { .. } => $crate::StatementRow { name: $name, sentence: $sentence },)*
                }
            }

            fn arguments(&mut self) -> Vec<$crate::Argument<'_>> {
                match self {
                    $($enum::$variant { $($field),* } => vec![$($crate::Argument {
                        key: $key,
                        default: [$($default)?].first().copied(),
                        field: $crate::Field::$role($field),
                    }),*],)*
                }
            }
        }
    };
}

/// Declares an enum that is a [`Choice`](crate::Choice). The first variant is the simplest one, and the default.
macro_rules! choices {
    ($(#[$meta:meta])* pub enum $enum:ident { $($(#[$doc:meta])* $variant:ident $word:literal),* $(,)? }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum $enum {
            $($(#[$doc])* $variant),*
        }

        impl Default for $enum {
            fn default() -> Self {
                [$($enum::$variant),*][0]
            }
        }

        impl $crate::Choice for $enum {
            fn words(&self) -> &'static [&'static str] {
                &[$($word),*]
            }

            fn place(&self) -> usize {
                *self as usize
            }

            fn choose(&mut self, place: usize) {
                *self = [$($enum::$variant),*][place];
            }
        }
    };
}
