//! Fails if the compiler flag `--cfg madsim` from `.cargo/config.toml` is missing. Without that flag, the simulator's async tests
//! would be left out of the build, and the test run would still pass.

/// `RUSTFLAGS` in the environment replaces the flags of the configuration file instead of adding to them.
#[test]
fn the_simulator_flag_reached_this_build() {
    let is_simulated = std::hint::black_box(cfg!(madsim));
    assert!(
        is_simulated,
        "built without `--cfg madsim`: is RUSTFLAGS or CARGO_BUILD_RUSTFLAGS set, or was cargo run from outside the workspace? \
         Unset it: the flags of .cargo/config.toml are replaced by it, and the simulated shell would silently not be tested"
    );
}
