//! Moves a test with real brokers into Linux namespaces of its own for processes, mounts and the network.
//!
//! `jepsen` starts itself again as the first process of a new PID namespace. When that process ends, even by SIGKILL, the kernel kills
//! all others. The mounts, loop devices and network devices go with their last process. So no code has to clean up after a crash.

use crate::Result;
use crate::kernel::{self, Space};
use crate::tool::{Doing, admin, output};
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::sync::Arc;

/// Tells the second process that it runs in the namespaces.
const INSIDE: &str = "OTTLA_JEPSEN_INSIDE";

/// A namespace that programs can be started in.
#[derive(Clone, Debug)]
pub struct Namespace(Arc<File>);

impl Namespace {
    /// Moves the calling thread into a new network.
    pub fn new_network() -> Result<Namespace> {
        unshare(Space::Network)?;
        output(admin("ip").args(["link", "set", "lo", "up"]))?;
        Namespace::of_thread("net")
    }

    fn of_thread(name: &str) -> Result<Namespace> {
        Ok(Namespace(Arc::new(File::open(format!("/proc/thread-self/ns/{name}")).doing("open a namespace")?)))
    }

    /// The program will run in this namespace.
    pub fn hold(&self, command: &mut Command) {
        let Namespace(file) = self.clone();
        // SAFETY: between fork and exec, the closure makes one system call and allocates nothing.
        unsafe { command.pre_exec(move || kernel::enter(&file)) };
    }
}

/// Whether [`start_again`] has started this process.
pub fn is_inside() -> bool {
    std::env::var_os(INSIDE).is_some() && std::process::id() == 1
}

/// Runs this program again with the same arguments and these further variables, and waits for it.
pub fn start_again(variables: &[(&str, &std::ffi::OsStr)]) -> Result<ExitStatus> {
    let mut command = Command::new(std::env::current_exe().doing("find this program")?);
    command.args(std::env::args_os().skip(1)).env(INSIDE, "1").envs(variables.iter().copied());
    // SAFETY: between fork and exec, the closure makes one system call and allocates nothing.
    unsafe { command.pre_exec(kernel::end_with_parent) };
    unshare(Space::Processes)?;
    command.status().doing("start this program again")
}

/// Gives the process its own mounts and network; call it before the first thread starts. Returns the machine's mounts.
pub fn enter() -> Result<Namespace> {
    let outside = Namespace::of_thread("mnt")?;
    unshare(Space::Mounts)?;
    kernel::make_mounts_private().doing("make the mounts private")?;
    // Java looks for itself in /proc by its process id. A killed process with libfaketime leaves files in /dev/shm.
    kernel::mount("proc", Path::new("/proc"), "proc", None).doing("mount /proc")?;
    kernel::mount("tmpfs", Path::new("/dev/shm"), "tmpfs", None).doing("mount /dev/shm")?;
    Namespace::new_network()?;
    Ok(outside)
}

fn unshare(space: Space) -> Result<()> {
    kernel::unshare(space).doing("create a namespace, which needs root")
}
