//! A blocking Kafka client, for Ottla and for Apache Kafka. Ottla's tools, console and schema registry use it.
//!
//! | to do this | use |
//! |---|---|
//! | connect, with TLS and a login | [`Client::new`], [`ClientFile`], [`Security`] |
//! | write records and offsets, also in transactions | [`producer::Producer`] |
//! | follow partitions | [`Reader`]; in a group, with [`ClassicMember`] or [`ConsumerMember`] |
//! | work off a queue | [`ShareConsumer`] |
//! | read ranges of offsets | [`RangeReader`] |
//! | manage topics, groups, ACLs and users | the methods of [`Client`], and [`topics`] |
//! | send any other request | [`Client::ask`], with [`protocol`] |
//! | write logic that a simulator can run | [`machines`], and [`Driver`] for sockets |
//!
//! ```no_run
//! use ottla_client::producer::{Producer, Settings};
//! use ottla_client::{Client, Committed, Draft, EARLIEST, Flow, OutOfRange, Reader, Security, TopicPartition};
//! use std::time::Duration;
//!
//! let mut client = Client::new(vec!["127.0.0.1:9092".into()], Security::default(), Duration::from_secs(30));
//!
//! let mut producer = Producer::start(&mut client, Settings::default(), &["orders"])?;
//! producer.add_now("orders", Some(0), &Draft { value: Some(b"paid"), ..Draft::default() })?;
//! producer.flush()?;
//!
//! let mut reader = Reader::new(OutOfRange::Fail);
//! reader.assign([(TopicPartition { topic: "orders".into(), partition: 0 }, Committed::at(EARLIEST))].into());
//! while !reader.is_at_end() {
//!     reader.poll(&mut client, &mut |found| {
//!         println!("{}: {:?}", found.offset, found.record.value);
//!         Flow::More
//!     })?;
//! }
//! # Ok::<(), ottla_client::Failure>(())
//! ```
//!
//! `examples/copy_topic.rs` copies a topic exactly once.
//!
//! A client has one time limit, its *patience*. It waits so long for one answer, and retries so long while an error is
//! retriable. Then the call returns a [`Failure`]. The library prints nothing: [`Client::on_notice`] tells you of retries and quotas.
//! With [`Client::with_request_timeout`], it gives up on a frozen broker early enough to retry at the next leader.

#![deny(clippy::print_stdout, clippy::print_stderr)]

pub mod access;
mod acls;
mod admin;
#[doc(hidden)]
pub mod carrier;
mod classic_member;
mod cluster;
mod committed;
#[doc(hidden)]
pub mod connect;
mod consumer_member;
mod coordinator;
mod driver;
mod encryption;
mod group_type;
mod groups;
mod heartbeats;
#[doc(hidden)]
pub mod internal;
pub mod lag;
mod link;
mod listener;
mod log_offsets;
mod login;
mod member;
mod mistake;
pub mod producer;
mod properties;
mod quotas;
mod range_assignor;
mod range_reader;
mod reader;
mod registry;
pub mod reset;
mod rest;
mod retries;
mod scope;
mod security;
mod share_consumer;
mod share_offsets;
mod share_session;
mod share_stalls;
mod spread;
pub mod sql;
mod stream;
mod tokens;
pub mod topics;
mod transactions;
mod tunnel;
mod users;

pub use admin::Resource;
pub use classic_member::ClassicMember;
pub use consumer_member::ConsumerMember;
pub use driver::Driver;
pub use group_type::GroupType;
pub use groups::{Group, GroupMember};
pub use link::Link;
pub use log_offsets::ByLeader;
pub use member::{Member, Standing};
pub use mistake::tls_missing;
pub use ottla_base::protocol;
pub use ottla_base::record::{Codec, Draft, Record};
pub use ottla_client_core as machines;
pub use ottla_client_core::fetch::{Batch, Fetched};
pub use ottla_client_core::offsets::{Committed, Committer, EARLIEST, LATEST, NEWEST, Place, Positions};
pub use ottla_client_core::{
    Assignment, Failure, Flow, Found, Mistake, Notice, OutOfRange, Target, TopicPartition, printable, printable_lines,
};
pub use ottla_system::signals::Stop;
pub use properties::{ClientFile, REGISTRY_URL, scram_login};
pub use range_reader::{Piece, RangeReader};
pub use reader::Reader;
pub use registry::{RegistryClient, RegistryFailure};
pub use retries::Retries;
pub use scope::Scope;
pub use security::{CONFIG_VARIABLE, Security};
pub use share_consumer::ShareConsumer;
pub use share_offsets::{ShareOffset, ShareOffsets};
pub use share_session::Acknowledgement;
pub use stream::Stream;
pub use tokens::Token;
pub use tunnel::{Tunnel, is_idle};
pub use users::{Password, Remains};

use carrier::{Carrier, at_once};
use listener::Listener;
use ottla_base::protocol::messages::metadata::{MetadataRequest, MetadataResponse, request, response};
use ottla_base::protocol::{ErrorCode, Request, Text};
#[cfg(test)]
use ottla_system::scratch;
use ottla_system::{configuration, datetime, entropy, http_client, signals, text_file, tls, url};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Patience of requests after the user stopped the program.
const LAST_PATIENCE: Duration = Duration::from_secs(2);

/// Finds a cluster through any bootstrap server, and sends each request to the right broker. It connects on first use.
#[derive(Debug)]
pub struct Client {
    id: String,
    bootstrap: Vec<String>,
    security: Security,
    patience: Duration,
    request_timeout: Duration,
    stop: Option<Stop>,
    listener: Listener,
    links: BTreeMap<String, Link>,
    brokers: BTreeMap<i32, String>,
    controller: Option<i32>,
    /// Addresses behind a tunnel that were too late, and until when requests to them fail at once.
    silent: BTreeMap<String, Instant>,
    carrier: Option<Arc<dyn Carrier>>,
    /// The addresses that have answered the carrier's last request to them. They stand for `links`.
    carried: BTreeSet<String>,
}

impl Client {
    /// A client with these bootstrap servers that retries for up to `patience`.
    pub fn new(bootstrap: Vec<String>, security: Security, patience: Duration) -> Client {
        Client {
            id: link::CLIENT_ID.to_owned(),
            bootstrap,
            security,
            patience,
            request_timeout: Duration::MAX,
            stop: None,
            listener: Listener::default(),
            links: BTreeMap::new(),
            brokers: BTreeMap::new(),
            controller: None,
            silent: BTreeMap::new(),
            carrier: None,
            carried: BTreeSet::new(),
        }
    }

    /// The same client with another client id. Brokers show it beside the members of groups.
    pub fn named(self, id: &str) -> Client {
        Client { id: id.to_owned(), ..self }
    }

    /// Changes the client id, also on the open connections. Returns the old one.
    #[doc(hidden)]
    pub fn rename(&mut self, id: String) -> String {
        self.links.values_mut().for_each(|link| link.client_id.clone_from(&id));
        std::mem::replace(&mut self.id, id)
    }

    /// The same client, which waits only so long for one answer, like Kafka's `request.timeout.ms`. It still retries for its
    /// whole patience. [`Client::ask_for`] keeps its own time.
    pub fn with_request_timeout(self, request_timeout: Duration) -> Client {
        Client { request_timeout, ..self }
    }

    /// How long the client waits for one answer.
    pub fn request_timeout(&self) -> Duration {
        self.request_timeout.min(self.patience)
    }

    /// The same client, which gives its notices to this function.
    pub fn on_notice(self, listener: impl Fn(&Notice) + Send + Sync + 'static) -> Client {
        Client { listener: Listener(Arc::new(listener)), ..self }
    }

    /// The same client, whose requests fail with [`Failure::Stopped`] when the user stops the program.
    pub fn until(self, stop: Stop) -> Client {
        Client { stop: Some(stop), ..self }
    }

    /// After the user stopped the program: allows a few last requests, with little patience.
    pub fn finish(&mut self) {
        self.stop = None;
        self.patience = self.patience.min(LAST_PATIENCE);
    }

    /// The client id.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The client's TLS and login, for further connections.
    pub fn security(&self) -> &Security {
        &self.security
    }

    /// A client as the next command starts it: without connections.
    fn anew(&self) -> Client {
        let (listener, carrier) = (self.listener.clone(), self.carrier.clone());
        Client { listener, carrier, ..Client::new(self.bootstrap.clone(), self.security.clone(), self.patience) }
            .with_request_timeout(self.request_timeout)
    }

    /// How long the client retries.
    pub fn patience(&self) -> Duration {
        self.patience
    }

    /// Changes how long the client retries, and waits for one answer.
    pub fn set_patience(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// Closes all connections. The next request opens a new one.
    pub fn disconnect(&mut self) {
        self.links.clear();
    }

    /// Sends a request once and waits for the answer.
    pub fn ask<R: Request>(&mut self, target: Target, request: &R) -> Result<R::Response, Failure> {
        self.ask_for(self.request_timeout(), target, request)
    }

    /// The same, for an answer that may take longer than the client retries.
    pub fn ask_for<R: Request>(&mut self, patience: Duration, target: Target, request: &R) -> Result<R::Response, Failure> {
        let stop = self.stop.clone();
        self.with_link(target, |link| match &stop {
            Some(stop) => link.ask_until(stop, request, patience),
            None => link.ask(request, patience),
        })
    }

    /// Whether the broker supports this API.
    pub fn speaks<R: Request>(&mut self, target: Target) -> Result<bool, Failure> {
        self.with_link(target, |link| Ok(link.version::<R>().is_ok()))
    }

    /// All APIs of a broker with their first and last version.
    pub fn versions(&mut self, target: Target) -> Result<BTreeMap<i16, (i16, i16)>, Failure> {
        self.with_link(target, |link| Ok(link.versions().clone()))
    }

    /// Retries `attempt` after retriable failures, up to the client's patience.
    pub fn persist<T>(&mut self, mut attempt: impl FnMut(&mut Client) -> Result<T, Failure>) -> Result<T, Failure> {
        let mut retries = Retries::new(self, self.patience);
        loop {
            match attempt(self) {
                // An attempt that can't connect does not look for a signal.
                Err(Failure::Unreachable { .. }) if self.is_stopped() => return Err(Failure::Stopped),
                Err(failure) if failure.may_pass() && retries.wait(&failure) => {}
                outcome => return outcome,
            }
        }
    }

    fn is_stopped(&self) -> bool {
        self.stop.as_ref().and_then(Stop::signal).is_some()
    }

    /// Creates a topic with the broker's defaults if it does not exist and `auto.create.topics.enable` is on: Kafka's clients do so, too.
    pub fn create_if_missing(&mut self, topic: &str) -> Result<(), Failure> {
        let topic = request::Topics { name: Some(Text::from(topic)), ..Default::default() };
        let request = MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation: true, ..Default::default() };
        self.ask(Target::Any, &request).map(drop)
    }

    /// Asks for metadata of some topics, or of all, and notes brokers and controller. Never creates a topic.
    pub fn metadata(&mut self, topics: Option<&[&str]>) -> Result<MetadataResponse, Failure> {
        at_once(self.metadata_async(topics))
    }

    #[doc(hidden)]
    pub async fn metadata_async(&mut self, topics: Option<&[&str]>) -> Result<MetadataResponse, Failure> {
        let metadata = self.ask_async(Target::Any, &metadata_request(topics)).await?;
        self.note_brokers(&metadata);
        Ok(metadata)
    }

    fn note_brokers(&mut self, metadata: &MetadataResponse) {
        self.brokers = metadata
            .brokers
            .iter()
            .map(|broker| (broker.node_id, self.address_for(broker.node_id, &broker.host, broker.port)))
            .collect();
        self.controller = (metadata.controller_id >= 0).then_some(metadata.controller_id);
    }

    /// The partitions of a topic, ascending. Fails if the topic does not exist.
    pub fn partitions(&mut self, topic: &str) -> Result<Vec<response::Partitions>, Failure> {
        at_once(self.partitions_async(topic))
    }

    #[doc(hidden)]
    pub async fn partitions_async(&mut self, topic: &str) -> Result<Vec<response::Partitions>, Failure> {
        let metadata = self.metadata_async(Some(&[topic])).await?;
        let described = metadata.topics.into_iter().find(|described| described.name.as_deref() == Some(topic));
        let Some(mut described) = described else {
            return Err(Failure::Nonsense(format!("the answer about topic {topic} does not mention it")));
        };
        Failure::check(described.error_code, None, || format!("topic {topic}"))?;
        described.partitions.sort_by_key(|partition| partition.partition_index);
        Ok(described.partitions)
    }

    /// The broker that leads a partition.
    pub fn leader(&mut self, topic: &str, partition: i32) -> Result<i32, Failure> {
        at_once(self.leader_async(topic, partition))
    }

    #[doc(hidden)]
    pub async fn leader_async(&mut self, topic: &str, partition: i32) -> Result<i32, Failure> {
        let all = self.partitions_async(topic).await?;
        let about = || format!("partition {partition} of topic {topic}");
        let known = all.iter().find(|described| described.partition_index == partition);
        let Some(known) = known else {
            return Err(Failure::Told {
                code: ErrorCode::InvalidPartitions,
                message: Some("there is no such partition".into()),
                about: about(),
            });
        };
        let none = || Failure::Told { code: ErrorCode::LeaderNotAvailable, message: None, about: about() };
        Some(known.leader_id).filter(|leader| *leader >= 0).ok_or_else(none)
    }

    /// The address of a broker.
    pub fn address(&self, broker: i32) -> Result<String, Failure> {
        let unknown = || Failure::Told {
            code: ErrorCode::BrokerNotAvailable,
            message: Some("the cluster has no such broker, or it is down".to_owned()),
            about: format!("broker {broker}"),
        };
        self.brokers.get(&broker).cloned().ok_or_else(unknown)
    }

    fn with_link<T>(&mut self, target: Target, mut talk: impl FnMut(&mut Link) -> Result<T, Failure>) -> Result<T, Failure> {
        let mut failure = Failure::Nonsense("--bootstrap-server has no address".to_owned());
        for address in self.addresses(target)? {
            self.check_silence(&address)?;
            let outcome = self.link(&address).and_then(&mut talk);
            match outcome {
                // After a broken connection, try the next broker; any other failure is an answer.
                Err(broken @ Failure::Unreachable { .. }) => {
                    self.links.remove(&address);
                    self.note_silence(&broken);
                    failure = broken;
                }
                // After a stop, the answer may still arrive. After a failed login, the broker closes the connection.
                Err(last @ (Failure::Stopped | Failure::Mistaken(_))) => {
                    self.links.remove(&address);
                    return Err(last);
                }
                Ok(value) => return Ok(value),
                Err(other) => return Err(other),
            }
        }
        Err(failure)
    }

    fn addresses(&mut self, target: Target) -> Result<Vec<String>, Failure> {
        if target == Target::Controller && self.controller.is_none() {
            self.metadata(None)?;
        }
        let broker = self.broker_of(target);
        if broker.is_some_and(|id| !self.brokers.contains_key(&id)) {
            self.metadata(Some(&[]))?;
        }
        self.known_addresses(broker)
    }

    /// `None` for any broker.
    fn broker_of(&self, target: Target) -> Option<i32> {
        match target {
            Target::Any => None,
            Target::Controller => self.controller,
            Target::Broker(id) => Some(id),
        }
    }

    fn known_addresses(&self, broker: Option<i32>) -> Result<Vec<String>, Failure> {
        if let Some(id) = broker {
            return Ok(vec![self.address(id)?]);
        }
        if self.security.tunnel.is_some() {
            return Ok(self.bootstrap.clone());
        }
        let connected = self.links.keys().chain(&self.carried).cloned();
        let mut addresses: Vec<String> = connected.chain(self.bootstrap.iter().cloned()).collect();
        addresses.extend(self.brokers.values().cloned());
        let mut seen = BTreeSet::new();
        addresses.retain(|address| seen.insert(address.clone()));
        Ok(addresses)
    }

    fn link(&mut self, address: &str) -> Result<&mut Link, Failure> {
        if !self.links.contains_key(address) {
            let link = Link::connect_as(&self.id, address, &self.security, self.request_timeout())?;
            self.links.insert(address.to_owned(), link);
        }
        Ok(self.links.get_mut(address).expect("connected above"))
    }
}

fn metadata_request(topics: Option<&[&str]>) -> MetadataRequest {
    let named = |name: &&str| request::Topics { name: Some(Text::from(*name)), ..Default::default() };
    MetadataRequest {
        topics: topics.map(|topics| topics.iter().map(named).collect()),
        allow_auto_topic_creation: false,
        ..Default::default()
    }
}
