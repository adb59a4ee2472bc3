//! Tests that damaged SASL logins, broker handshakes and messages between brokers do no harm. These ordinary tests run the code
//! of three fuzz targets, on random input from a seed.

use super::{FRAMES, from_environment, hello_target, peer_target, sasl_target};
use ottla_core::random::Random;
use std::panic::catch_unwind;

/// Runs one script for each `share` frames of `HOSTILE_FRAMES`. A script has `head` bytes before its steps.
fn run(target: fn(&[u8]), head: usize, share: u64) {
    const SYNTAX: &[u8] = b"\0\0\x01\x01\x02,,==arnp \x7f\x80\xff\xff";
    let mut random = Random::stream(from_environment("HOSTILE_SEED", 1), 78);
    for _ in 0..from_environment("HOSTILE_FRAMES", FRAMES) / share {
        let mut script: Vec<u8> = (0..head).map(|_| random.below(256) as u8).collect();
        for _ in 0..random.between(1, 12) {
            let length = [1, 1, 2, 4, 8, 40][random.below(6) as usize];
            script.extend([0; 4].map(|_| random.below(256) as u8).into_iter().chain([length]));
            let mut byte =
                || if random.chance(1, 2) { SYNTAX[random.below(SYNTAX.len() as u64) as usize] } else { random.below(256) as u8 };
            script.extend((0..length).map(|_| byte()));
        }
        assert!(catch_unwind(|| target(&script)).is_ok(), "the script was {script:?}");
    }
}

#[test]
fn no_damaged_sasl_message_logs_a_client_in() {
    run(sasl_target::converse, 1, 20);
}

#[test]
fn no_damaged_handshake_lets_a_stranger_in_as_a_broker() {
    run(hello_target::converse, 1, 20);
}

#[test]
fn no_damaged_frame_of_a_broker_stops_another_one() {
    run(peer_target::converse, 0, 1000);
}
