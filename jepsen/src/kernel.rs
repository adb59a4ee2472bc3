//! The system calls that only Linux has. Elsewhere they fail, so that `jepsen` still builds, prints plans and judges histories.

use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::path::Path;
#[cfg(target_os = "linux")]
use {rustix::mount, rustix::thread::UnshareFlags, std::os::fd::AsFd};

/// A kind of namespace.
#[derive(Clone, Copy)]
pub enum Space {
    Network,
    Processes,
    Mounts,
}

/// Defines functions that return `io::Result<()>`, and have their bodies only on Linux.
macro_rules! on_linux {
    ($($(#[$doc:meta])* pub fn $name:ident($($argument:ident: $kind:ty),*) $body:block)*) => {$(
        $(#[$doc])*
        #[cfg(target_os = "linux")]
        pub fn $name($($argument: $kind),*) -> io::Result<()> {
            Ok($body?)
        }

        $(#[$doc])*
        #[cfg(not(target_os = "linux"))]
        pub fn $name($(_: $kind),*) -> io::Result<()> {
            Err(io::Error::new(io::ErrorKind::Unsupported, "only Linux can do that"))
        }
    )*};
}

on_linux! {
    /// Moves the calling thread, or for processes its later children, into a new namespace.
    pub fn unshare(space: Space) {
        let flags = match space {
            Space::Network => UnshareFlags::NEWNET,
            Space::Processes => UnshareFlags::NEWPID,
            Space::Mounts => UnshareFlags::NEWNS,
        };
        // SAFETY: only the flag FILES is unsafe.
        unsafe { rustix::thread::unshare_unsafe(flags) }
    }

    /// Moves the calling thread into this namespace.
    pub fn enter(namespace: &File) {
        rustix::thread::move_into_link_name_space(namespace.as_fd(), None)
    }

    /// The kernel will kill this process when its parent ends.
    pub fn end_with_parent() {
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))
    }

    /// Other namespaces will not see later mounts.
    pub fn make_mounts_private() {
        mount::mount_change("/", mount::MountPropagationFlags::PRIVATE | mount::MountPropagationFlags::REC)
    }

    /// Mounts a file system of this kind.
    pub fn mount(source: &str, target: &Path, kind: &str, options: Option<&CStr>) {
        mount::mount(source, target, kind, mount::MountFlags::empty(), options)
    }

    /// Unmounts a file system, unless it is in use.
    pub fn unmount(target: &Path) {
        mount::unmount(target, mount::UnmountFlags::empty())
    }

    /// Unmounts a file system as soon as it is no longer in use.
    pub fn detach(target: &Path) {
        mount::unmount(target, mount::UnmountFlags::DETACH)
    }

    /// Syncs the file system of this folder.
    pub fn syncfs(folder: &File) {
        rustix::fs::syncfs(folder)
    }
}
