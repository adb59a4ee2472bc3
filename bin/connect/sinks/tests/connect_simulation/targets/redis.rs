//! A target Redis with `WATCH` and `MULTI`. As in the real one, a failed command does not undo the others.

use super::assert_no_placeholder;
use super::wire::redis_commands;
use crate::model::{LinkId, Rows, Server, TOPIC, Target};
use ottla_base::random::Random;
use std::collections::{BTreeMap, BTreeSet};

const OK: &str = "+OK\r\n";

#[derive(Clone, Default)]
struct Content {
    strings: BTreeMap<String, String>,
    hashes: BTreeMap<String, BTreeMap<String, String>>,
    effects: Vec<i64>,
}

impl Content {
    fn n(&self, key: &str) -> Option<i64> {
        match self.hashes.get(key) {
            Some(hash) => hash["n"].parse().ok(),
            None => serde_json::from_str::<serde_json::Value>(self.strings.get(key)?).ok()?["n"].as_i64(),
        }
    }
}

#[derive(Default)]
struct Client {
    out: String,
    watched: Vec<String>,
    is_dirty: bool,
    queue: Option<Vec<Vec<String>>>,
    is_aborted: bool,
}

#[derive(Default)]
pub struct Redis {
    command: &'static str,
    clients: BTreeMap<LinkId, Client>,
    content: Content,
    /// It lacks the last transaction.
    on_disk: Content,
    /// Their keys hold lists.
    refused: BTreeSet<i32>,
    is_full: bool,
}

fn id_of(key: &str) -> Option<i32> {
    key.strip_prefix(TOPIC)?.strip_prefix(':')?.parse().ok()
}

fn string(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

fn list(items: &[String]) -> String {
    format!("*{}\r\n{}", items.len(), items.concat())
}

impl Redis {
    pub fn new(command: &'static str) -> Redis {
        Redis { command, ..Redis::default() }
    }

    fn take(&mut self, client: &mut Client, words: Vec<String>) -> String {
        match (words[0].as_str(), &mut client.queue) {
            ("EXEC", _) => return self.exec(std::mem::take(client)),
            (_, Some(_)) if self.is_full => {
                (self.is_full, client.is_aborted) = (false, true);
                return "-OOM no memory\r\n".into();
            }
            (_, Some(queue)) => {
                queue.push(words);
                return "+QUEUED\r\n".into();
            }
            ("MULTI", None) => client.queue = Some(Vec::new()),
            ("WATCH", None) => client.watched.extend_from_slice(&words[1..]),
            ("UNWATCH", None) => *client = Client::default(),
            (_, None) => return self.run(&words),
        }
        OK.into()
    }

    fn exec(&mut self, client: Client) -> String {
        if client.is_aborted {
            return "-EXECABORT a command was refused\r\n".into();
        }
        if client.is_dirty {
            return "*-1\r\n".into();
        }
        self.on_disk = self.content.clone();
        list(&Vec::from_iter(client.queue.iter().flatten().map(|words| self.run(words))))
    }

    fn run(&mut self, words: &[String]) -> String {
        let (key, Content { strings, hashes, .. }) = (&words[1], &mut self.content);
        let is_list = id_of(key).is_some_and(|id| self.refused.contains(&id));
        match words[0].as_str() {
            "TYPE" => {
                let types = [(is_list, "list"), (strings.contains_key(key), "string"), (hashes.contains_key(key), "hash")];
                return format!("+{}\r\n", types.iter().find(|(is_it, _)| *is_it).map_or("none", |(_, name)| name));
            }
            _ if is_list => return "-WRONGTYPE the key holds a list\r\n".into(),
            "GET" => return strings.get(key).map_or("$-1\r\n".into(), |text| string(text)),
            "HGETALL" => {
                let fields = hashes.get(key).into_iter().flatten();
                return list(&Vec::from_iter(fields.flat_map(|(name, value)| [string(name), string(value)])));
            }
            "SET" => _ = strings.insert(key.clone(), words[2].clone()),
            "HSET" => {
                hashes.entry(key.clone()).or_default().extend(words[2..].chunks(2).map(|it| (it[0].clone(), it[1].clone())))
            }
            "HDEL" => _ = hashes.entry(key.clone()).and_modify(|hash| hash.retain(|name, _| !words[2..].contains(name))),
            "DEL" => _ = (strings.remove(key), hashes.remove(key)),
            other => panic!("the model of Redis lacks {other}"),
        }
        if words[0] == self.command && id_of(key).is_some() {
            self.content.effects.extend(self.content.n(key));
        }
        self.clients.values_mut().for_each(|client| client.is_dirty |= client.watched.contains(key));
        OK.into()
    }

    fn touch_watched_keys(&mut self) {
        self.clients.values_mut().for_each(|client| client.is_dirty |= !client.watched.is_empty());
    }
}

impl Server for Redis {
    fn settings(&self) -> Vec<(&'static str, String)> {
        vec![
            ("connector.class", ottla_connect_sinks::REDIS.name.into()),
            ("redis.uri", "redis://target.invalid".into()),
            ("redis.command", self.command.into()),
            ("redis.timeout", "10".into()),
        ]
    }

    fn accept(&mut self, link: LinkId) {
        self.clients.insert(link, Client::default());
    }

    fn receive(&mut self, link: LinkId, bytes: &[u8]) {
        assert_no_placeholder(bytes);
        if let Some(mut client) = self.clients.remove(&link) {
            let mut out = std::mem::take(&mut client.out);
            out.extend(redis_commands(bytes).into_iter().map(|words| self.take(&mut client, words)));
            self.clients.insert(link, Client { out, ..client });
        }
    }

    fn send(&mut self, link: LinkId) -> Option<Vec<u8>> {
        self.clients.get_mut(&link).map(|client| std::mem::take(&mut client.out).into())
    }

    fn close(&mut self, link: LinkId) {
        self.clients.remove(&link);
    }

    fn disturb(&mut self, random: &mut Random) -> &'static str {
        match random.below(4) {
            0 => {
                self.is_full = true;
                "Redis is out of memory"
            }
            1 => {
                self.touch_watched_keys();
                "another client touches a key in Redis"
            }
            2 if !self.on_disk.strings.is_empty() => {
                (self.clients, self.content) = (BTreeMap::new(), self.on_disk.clone());
                "Redis loses its last transaction"
            }
            _ => {
                self.clients.clear();
                "Redis crashes"
            }
        }
    }

    fn rows(&self) -> Rows {
        let keys = self.content.strings.keys().chain(self.content.hashes.keys());
        keys.filter_map(|key| id_of(key).zip(self.content.n(key))).collect()
    }
}

impl Target for Redis {
    fn refuse(&mut self, ids: BTreeSet<i32>) {
        (self.refused, self.on_disk) = (ids, self.content.clone());
        self.touch_watched_keys();
    }

    fn effects(&self) -> Vec<i64> {
        self.content.effects.clone()
    }
}
