//! Runs whole simulations. One program, because each program of tests costs time to link.

mod acls;
mod corpus;
mod determinism;
mod elastic;
mod heap_seeds;
mod looking;
mod madsim_seeds;
mod operations;
mod plans;
mod shrink;
mod timeline;
