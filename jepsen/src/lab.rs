//! The environment of a test with real brokers: the broker's binary, the test network, and the fault tools that this machine has.

use crate::Result;
use crate::clock::Clock;
use crate::disk::Volume;
use crate::network::Network;
use crate::sandbox::{self, Namespace};
use std::path::{Path, PathBuf};

/// The surroundings.
pub struct Lab {
    /// The `ottla` under test.
    pub binary: PathBuf,
    /// The deliberate bug that the brokers run.
    pub bug: Option<u32>,
    /// The folder for all files of the run.
    pub folder: PathBuf,
    /// The network, with ends for the brokers `1..=brokers_max`.
    pub network: Network,
    /// The largest cluster of the run.
    pub brokers_max: u32,
    /// The mounts of the machine.
    pub outside: Namespace,
    /// The reason why disks can't break here, if there is one.
    pub disks: Result<()>,
    /// The library that moves clocks, or the reason why they can't move here.
    pub faketime: Result<PathBuf>,
}

impl Lab {
    /// Enters the namespaces and tries each tool. An error means that no run is possible on this machine.
    pub fn new(binary: PathBuf, bug: Option<u32>, folder: &Path, brokers_max: u32) -> Result<Lab> {
        let outside = sandbox::enter()?;
        let network = Network::new(brokers_max)?;
        let (disks, faketime) = (Volume::probe(&folder.join("probe"), &outside), Clock::probe(folder));
        Ok(Lab { binary, bug, folder: folder.to_path_buf(), network, brokers_max, outside, disks, faketime })
    }
}
