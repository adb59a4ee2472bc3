//! [`World`]: the two ways to run the brokers of a simulation.

/// Who runs the brokers and carries their bytes. Plans, clients, disks, faults and checks are the same in both worlds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum World {
    /// The simulator's queue of events calls the brokers' state machines itself. This world is the faster one.
    Heap,
    /// Each broker has its real main loop and connections, on madsim's tasks, timers and TCP streams.
    Madsim,
}

impl World {
    /// The world with or without the option `--madsim`.
    #[must_use]
    pub fn of(is_madsim: bool) -> World {
        if is_madsim { World::Madsim } else { World::Heap }
    }

    /// The end of a command that runs in this world.
    #[must_use]
    pub fn option(self) -> &'static str {
        match self {
            World::Heap => "",
            World::Madsim => " --madsim",
        }
    }
}
