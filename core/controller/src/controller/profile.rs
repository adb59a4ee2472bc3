//! Defines the *profile* that a broker reports to the controller: its roles (broker, controller), its address, the state of its
//! disks, and its highest supported level of `ottla.version`.
//!
//! A broker's profile, which it reports to the controller, is encoded with its length first. Then come the highest level of
//! `ottla.version` that the broker supports (u16), and its address (text). Three flags of one byte follow: has the broker role,
//! has the controller role, has a full disk. If `cordoned.log.dirs` names all its data folders, one more byte with the value 1
//! follows.

use super::LEVEL_MAX;
use super::bytes_io::{ByteReader, ByteWriter};

/// The roles and abilities of a process.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Profile {
    /// The highest level that it knows.
    pub level_max: u16,
    /// Where the other brokers reach it, `host:port`. Empty if it has no listener for them.
    pub address: String,
    /// Whether it may have replicas of partitions.
    pub is_broker: bool,
    /// Whether it may vote in the controller's log.
    pub is_controller: bool,
    /// Whether its disk has no room for records.
    pub is_full: bool,
    /// Whether `cordoned.log.dirs` names all its data folders.
    pub is_cordoned: bool,
}

impl Default for Profile {
    fn default() -> Self {
        Profile {
            level_max: LEVEL_MAX,
            address: String::new(),
            is_broker: true,
            is_controller: true,
            is_full: false,
            is_cordoned: false,
        }
    }
}

impl Profile {
    /// The two parts of its address.
    #[must_use]
    pub fn host_and_port(&self) -> Option<(&str, u16)> {
        let (host, port) = self.address.rsplit_once(':')?;
        Some((host.trim_matches(['[', ']']), port.parse().ok()?))
    }

    pub(super) fn write(&self, out: &mut ByteWriter) {
        out.part(|out| {
            out.u16(self.level_max);
            out.text(&self.address);
            [self.is_broker, self.is_controller, self.is_full].into_iter().for_each(|flag| out.bool(flag));
            if self.is_cordoned {
                out.bool(true);
            }
        });
    }

    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<Profile> {
        input.part(|input| {
            let (level_max, address) = (input.u16()?, input.text()?);
            let (is_broker, is_controller, is_full) = (input.bool()?, input.bool()?, input.bool()?);
            let is_cordoned = input.end().is_none() && input.bool().filter(|flag| *flag)?;
            Some(Profile { level_max, address, is_broker, is_controller, is_full, is_cordoned })
        })
    }
}
