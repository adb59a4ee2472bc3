//! The [`answers!`] macro defines an enum of a coordinator's answers. Each API handler converts the answer into the type that it
//! expects.

/// Makes an enum `Answer`. The answers in brackets convert into their bodies; those after them don't.
macro_rules! answers {
    ($(#[$outer:meta])* { $($(#[$doc:meta])* $name:ident($body:ty),)* } $($others:tt)*) => {
        $(#[$outer])*
        #[derive(Clone, PartialEq, Debug)]
        pub enum Answer {
            $($(#[$doc])* $name($body),)*
            $($others)*
        }

        $(impl TryFrom<Answer> for $body {
            type Error = Answer;
            fn try_from(answer: Answer) -> Result<$body, Answer> {
                if let Answer::$name(body) = answer { Ok(body) } else { Err(answer) }
            }
        })*
    };
}

pub(super) use answers;
