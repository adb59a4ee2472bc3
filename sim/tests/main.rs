//! Runs whole simulations. One program, because each program of tests costs time to link.

mod acls;
mod determinism;
mod elastic;
mod heap_seeds;
mod madsim_seeds;
mod mutants;
mod timeline;
