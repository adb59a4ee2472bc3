//! Moves a test with real brokers into Linux namespaces of its own for processes, mounts and the network.
//!
//! `jepsen` starts itself again as the first process of a new PID namespace. When that process ends, even by SIGKILL, the kernel kills
//! all others. The mounts, loop devices and network devices go with their last process. So no code has to clean up after a crash.

use crate::Result;
use crate::tool::{Doing, admin, output};
use rustix::mount::{MountFlags, MountPropagationFlags, mount, mount_change};
use rustix::process::{Signal, set_parent_process_death_signal};
use rustix::thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space, unshare_unsafe};
use std::fs::File;
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus};
use std::sync::Arc;

/// Tells the second process that it runs in the namespaces.
const INSIDE: &str = "OTTLA_JEPSEN_INSIDE";

/// A namespace that programs can be started in.
#[derive(Clone, Debug)]
pub struct Namespace(Arc<File>, LinkNameSpaceType);

impl Namespace {
    /// Moves the calling thread into a new network.
    pub fn new_network() -> Result<Namespace> {
        unshare(UnshareFlags::NEWNET)?;
        output(admin("ip").args(["link", "set", "lo", "up"]))?;
        Namespace::of_thread("net", LinkNameSpaceType::Network)
    }

    fn of_thread(name: &str, kind: LinkNameSpaceType) -> Result<Namespace> {
        Ok(Namespace(Arc::new(File::open(format!("/proc/thread-self/ns/{name}")).doing("open a namespace")?), kind))
    }

    /// The program will run in this namespace.
    pub fn hold(&self, command: &mut Command) {
        let Namespace(file, kind) = self.clone();
        // SAFETY: between fork and exec, the closure makes one system call and allocates nothing.
        unsafe { command.pre_exec(move || Ok(move_into_link_name_space(file.as_fd(), Some(kind))?)) };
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
    unsafe { command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::KILL))?)) };
    unshare(UnshareFlags::NEWPID)?;
    command.status().doing("start this program again")
}

/// Gives the process its own mounts and network; call it before the first thread starts. Returns the machine's mounts.
pub fn enter() -> Result<Namespace> {
    let outside = Namespace::of_thread("mnt", LinkNameSpaceType::Mount)?;
    unshare(UnshareFlags::NEWNS)?;
    mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC).doing("make the mounts private")?;
    // Java looks for itself in /proc by its process id. A killed process with libfaketime leaves files in /dev/shm.
    mount("proc", "/proc", "proc", MountFlags::empty(), None).doing("mount /proc")?;
    mount("tmpfs", "/dev/shm", "tmpfs", MountFlags::empty(), None).doing("mount /dev/shm")?;
    Namespace::new_network()?;
    Ok(outside)
}

fn unshare(flags: UnshareFlags) -> Result<()> {
    // SAFETY: only the flag FILES is unsafe, and no caller passes it.
    unsafe { unshare_unsafe(flags) }.doing("create a namespace, which needs root")
}
