//! Defines the macro that turns the API table in `served.rs` into the list of APIs, the request decoder and the handler calls.
//!
//! The table in `served.rs` has a section for each of four kinds of APIs: answered at once, by the controller, by a
//! coordinator, or after a wait. A handler reads the broker's state through a [`View`]. A handler that needs the controller
//! returns a [`Plan`].
//!
//! [`Plan`]: super::Plan
//! [`View`]: super::View

use super::Need;
use crate::limits::ANSWER_BYTES_EXPECTED;

/// The versions of an API, and the expected size of its answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Versions {
    pub(super) answered: (i16, i16),
    pub(super) advertised: Option<(i16, i16)>,
    pub(super) answer_bytes: usize,
}

/// The broker answers these versions, both ends included, and advertises them.
pub(super) const fn versions(first: i16, last: i16) -> Versions {
    Versions { answered: (first, last), advertised: Some((first, last)), answer_bytes: 0 }
}

impl Versions {
    /// The ACLs that a client needs. The table takes no line without them. A handler may ask for more, see `gate.rs`.
    pub(super) const fn needs(self, needs: &'static [Need]) -> (Versions, &'static [Need]) {
        (self, needs)
    }

    /// ApiVersions names other versions than the broker answers; `None`: it does not name the API.
    pub(super) const fn advertised_as(self, advertised: Option<(i16, i16)>) -> Versions {
        Versions { advertised, ..self }
    }

    /// The answer may be much larger than the request.
    pub(super) const fn large_answer(self) -> Versions {
        Versions { answer_bytes: ANSWER_BYTES_EXPECTED, ..self }
    }
}

/// Makes [`Api`](super::Api), [`SERVED`](super::SERVED), [`Ask`](super::Ask) and its decoder from the table.
macro_rules! serve {
    (
        waits_in_the_broker {
            produce::Produce: $produce:expr;
            $($wait_file:ident::$wait:ident: $wait_versions:expr;)*
        }
        answered_at_once {
            $($now_file:ident::$now:ident: $now_versions:expr;)*
        }
        decided_by_the_controller {
            $($job_file:ident::$job:ident: $job_versions:expr;)*
        }
        decided_by_a_coordinator {
            $($asked_file:ident::$asked:ident: $asked_versions:expr;)*
        }
    ) => {
        /// The APIs with a handler.
        #[expect(missing_docs, reason = "the names are Kafka's")]
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Api {
            Produce,
            $($wait,)*
            $($now,)*
            $($job,)*
            $($asked,)*
        }

        /// All served APIs, ascending by key.
        pub const SERVED: &[Served] = &ascending([
            Served::new(Api::Produce, $crate::protocol::ApiKey::Produce, $produce),
            $(Served::new(Api::$wait, $crate::protocol::ApiKey::$wait, $wait_versions),)*
            $(Served::new(Api::$now, $crate::protocol::ApiKey::$now, $now_versions),)*
            $(Served::new(Api::$job, $crate::protocol::ApiKey::$job, $job_versions),)*
            $(Served::new(Api::$asked, $crate::protocol::ApiKey::$asked, $asked_versions),)*
        ]);

        /// The body of a request.
        #[expect(missing_docs, reason = "the names are Kafka's")]
        #[derive(Debug)]
        pub enum Ask {
            Produce {
                /// The request without its records.
                request: $crate::protocol::messages::produce::Request,
                /// The batch of every partition, in the order of the request.
                batches: Vec<Result<$crate::record::CheckedBatch, $crate::record::BatchFault>>,
            },
            $($wait($crate::protocol::messages::$wait_file::Request),)*
            /// A Produce request whose batches keep their offsets.
            Import(Box<super::import::ImportRequest>),
            /// The broker answers it from what it knows.
            AtOnce(AtOnce),
            /// The controller decides it.
            Controller(ControllerJob),
            /// Coordinators of groups or transactions decide it.
            Coordinators(Box<CoordinatorJob>),
        }

        /// A request that the broker answers from what it knows.
        #[expect(missing_docs, reason = "the names are Kafka's")]
        #[derive(Debug)]
        pub enum AtOnce {
            $($now($crate::protocol::messages::$now_file::Request),)*
        }

        /// A request that the controller decides.
        #[expect(missing_docs, reason = "the names are Kafka's")]
        #[derive(Debug)]
        pub enum ControllerJob {
            $($job($crate::protocol::messages::$job_file::Request),)*
        }

        /// A request that coordinators of groups or transactions decide.
        #[expect(missing_docs, reason = "the names are Kafka's")]
        #[derive(Debug)]
        pub enum CoordinatorJob {
            $($asked($crate::protocol::messages::$asked_file::Request),)*
        }

        impl Ask {
            /// Reads the body of a request from `reader`, which is behind the header in `frame`.
            pub(super) fn decode(
                api: Api,
                header: &$crate::protocol::RequestHeader,
                frame: $crate::protocol::Bytes,
                mut reader: $crate::protocol::Reader,
            ) -> Result<Ask, $crate::protocol::DecodeError> {
                use $crate::protocol::Message;
                let version = header.api_version;
                Ok(match api {
                    Api::Produce => super::batches::decode(header, frame, reader)?,
                    $(Api::$wait => Ask::$wait(Message::decode(&mut reader, version)?),)*
                    $(Api::$now => Ask::AtOnce(AtOnce::$now(Message::decode(&mut reader, version)?)),)*
                    $(Api::$job => Ask::Controller(ControllerJob::$job(Message::decode(&mut reader, version)?)),)*
                    $(Api::$asked => Ask::Coordinators(Box::new(CoordinatorJob::$asked(Message::decode(&mut reader, version)?))),)*
                })
            }
        }

        impl AtOnce {
            /// Answers the client.
            pub(crate) fn answer(&self, view: &super::View<'_>, reply: super::ReplyTo, out: &mut $crate::output::Outputs) {
                match self {
                    $(AtOnce::$now(request) => reply.answer(&super::$now_file::respond(view, request), out),)*
                }
            }
        }

        impl ControllerJob {
            /// Returns the request for the controller. `None`: the client has its answer already.
            pub(crate) fn plan(
                &self,
                view: &super::View<'_>,
                reply: super::ReplyTo,
                out: &mut $crate::output::Outputs,
            ) -> Option<($crate::controller::ControllerRequest, super::Notes)> {
                match self {
                    $(ControllerJob::$job(request) => match super::$job_file::plan(view, request) {
                        $crate::api::Plan::Ask(asked) => return Some((asked, super::Notes::default())),
                        $crate::api::Plan::AskNoting(Some(asked), notes) => return Some((asked, notes)),
                        $crate::api::Plan::AskNoting(None, notes) => {
                            let nothing = $crate::controller::ControllerResponse::AccessEdited(Vec::new());
                            self.respond(&super::View { notes: Some(&notes), ..*view }, nothing, reply, out);
                        }
                        $crate::api::Plan::Answer(answer) => reply.answer(&answer, out),
                    },)*
                }
                None
            }

            /// Answers the client with what the controller decided.
            pub(crate) fn respond(
                &self,
                view: &super::View<'_>,
                response: $crate::controller::ControllerResponse,
                reply: super::ReplyTo,
                out: &mut $crate::output::Outputs,
            ) {
                match self {
                    $(ControllerJob::$job(request) => reply.answer(&super::$job_file::respond(view, request, response), out),)*
                }
            }
        }

        impl CoordinatorJob {
            /// The questions to coordinators that the request consists of.
            pub(crate) fn questions(&self, view: &super::View<'_>) -> super::questions::Questions {
                match self {
                    $(CoordinatorJob::$asked(request) => super::$asked_file::questions(view, request),)*
                }
            }

            /// Answers the client with the answers to all questions.
            pub(crate) fn respond(
                &self,
                view: &super::View<'_>,
                answers: super::questions::Answers,
                reply: super::ReplyTo,
                out: &mut $crate::output::Outputs,
            ) {
                match self {
                    $(CoordinatorJob::$asked(request) => {
                        reply.answer(&super::$asked_file::respond(view, request, answers), out);
                    })*
                }
            }
        }
    };
}
pub(super) use serve;
