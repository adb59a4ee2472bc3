//! Commands of a story that break and repair brokers, disks and links.

use super::{Actor, Lines, index};
use crate::story::Command;

impl Actor {
    /// `kill 0`, `power-cut 0`, `wipe 0`, `restart 0`, `isolate 0`, `fail-fsync 0`.
    pub(super) fn hit(&mut self, command: &Command) -> Lines {
        let broker: i32 = command.object()?.parse().ok().filter(|b| (0..self.brokers).contains(b)).ok_or("no such broker")?;
        let verb = command.verb.as_str();
        let is_forgetting = verb == "power-cut" && command.option("disk") == Some("forgets");
        match (verb, self.down.contains(&broker)) {
            ("restart", false) => return Err(format!("broker {broker} is already running")),
            ("restart", true) => self.down.remove(&broker),
            (_, true) => return Err(format!("broker {broker} is not running")),
            ("isolate", false) => self.isolated.insert(broker),
            ("fail-fsync" | "bounce", false) => false,
            (_, false) => self.down.insert(broker),
        };
        let world = self.world()?;
        let line = match verb {
            "restart" => {
                world.restart(index(broker));
                format!("broker {broker} starts")
            }
            "isolate" => {
                world.isolate(index(broker));
                format!("broker {broker} can't reach the other brokers; clients still reach it")
            }
            "fail-fsync" => {
                world.fail_fsync(index(broker));
                format!("the next fsync of broker {broker} will fail")
            }
            "bounce" => {
                world.bounce(index(broker));
                format!("broker {broker} shuts down gracefully, and then starts again")
            }
            "stop" => {
                world.stop(&[index(broker)]);
                format!("broker {broker} has shut down gracefully")
            }
            "wipe" => {
                world.wipe(index(broker));
                format!("broker {broker} is down, and its disk is lost")
            }
            "power-cut" if is_forgetting => {
                world.crash_forgetting(index(broker));
                format!("broker {broker} is down, and its disk lost the newest batch of each partition")
            }
            "power-cut" => {
                world.crash(index(broker));
                format!("broker {broker} is down, and writes without fsync may be lost")
            }
            _ => {
                world.kill(index(broker));
                format!("broker {broker} is down")
            }
        };
        Ok(vec![line])
    }

    /// `stop store`, `restart store`: the remote store of tiered storage keeps its objects.
    pub(super) fn hit_store(&mut self, command: &Command) -> Lines {
        let is_away = command.verb == "stop";
        self.world()?.set_store_away(is_away);
        Ok(vec![format!("the remote store is {}", if is_away { "away" } else { "back" })])
    }

    /// `heal`: repairs all links.
    pub(super) fn heal(&mut self) -> Lines {
        self.isolated.clear();
        self.world()?.heal();
        Ok(vec!["all running brokers reach each other".to_string()])
    }
}
