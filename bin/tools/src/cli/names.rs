//! Parses the topic, group or transactional id of a command. Users write `orders` or, as with Kafka's tools, `--topic orders`.

/// Makes a type for both spellings. Clap accepts exactly one of them.
macro_rules! names {
    ($($(#[$doc:meta])* $type:ident: $flag:literal, $value:literal, $help:literal;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, clap::Args)]
        #[group(required = true, multiple = false)]
        pub struct $type {
            #[arg(value_name = $value, help = $help)]
            name: Option<String>,
            #[arg(long = $flag, value_name = $value, help = concat!($help, ". A positional argument works too"))]
            flag: Option<String>,
        }

        impl $type {
            /// The name.
            pub fn as_str(&self) -> &str {
                self.name.as_deref().or(self.flag.as_deref()).expect("clap requires one of the two")
            }
        }

        impl std::fmt::Display for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }
    )*};
}

names! {
    /// The topic of a command.
    TopicName: "topic", "TOPIC", "Name of the topic";
    /// The consumer group of a command.
    GroupName: "group", "GROUP", "Name of the group";
    /// The transactional id of a command.
    TransactionalId: "transactional-id", "ID", "The transactional id";
}
