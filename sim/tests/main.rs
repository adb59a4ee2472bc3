//! The tests that run whole simulations. They share one test program, because linking each further one would take time.

mod acls;
mod client_library;
mod corpus;
mod damage;
mod determinism;
mod elastic;
mod heap_seeds;
mod looking;
mod madsim_seeds;
mod migration;
mod operations;
mod plans;
mod racks;
mod registries;
mod shrink;
mod timeline;

/// The program `sim` of this build.
const SIM: &str = env!("CARGO_BIN_EXE_sim");

/// As in the program `sim`: with the system's allocator, a seed takes a fifth longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
