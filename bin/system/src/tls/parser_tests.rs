//! Seeded property tests of the parsers for DER, BER, PKCS#12 and JKS.

use super::ber::to_der;
use super::der::{Der, INTEGER, OCTETS, SEQUENCE, SET, WRAPPED, encode};
use super::invariants::{self, PASSWORD, Parser};
use super::limits::{STORE_DEPTH_MAX, STORE_ITERATIONS_MAX};
use super::password::{Locked, salt_and_iterations};
use super::{jks, pkcs12};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

const STORES: &[(&str, Parser)] = &[
    ("quick-aes.p12", pkcs12::entries),
    ("quick-legacy.p12", pkcs12::entries),
    ("quick-plain.p12", pkcs12::entries),
    ("java/several.jks", jks::entries),
    ("java/trust.jks", jks::entries),
];

fn fixture(name: &str) -> Vec<u8> {
    std::fs::read(format!("{}/../tests/fixtures/tls/{name}", env!("CARGO_MANIFEST_DIR"))).expect(name)
}

fn without_length(tag: u8, content: &[u8]) -> Vec<u8> {
    [&[tag, 0x80], content, &[0, 0]].concat()
}

/// One value in DER, and in one of its other encodings.
fn encodings() -> impl Strategy<Value = (Vec<u8>, Vec<u8>)> {
    let string = vec(vec(any::<u8>(), 0..200), 0..3).prop_map(|pieces| {
        let each: Vec<u8> = pieces.iter().flat_map(|piece| encode(OCTETS, piece)).collect();
        (encode(OCTETS, &pieces.concat()), if pieces.len() == 1 { each } else { without_length(0x24, &each) })
    });
    string.prop_recursive(5, 20, 4, |inner| {
        (select(&[SEQUENCE, SET, WRAPPED][..]), vec(inner, 0..4), any::<bool>()).prop_map(|(tag, values, has_length)| {
            let (der, ber): (Vec<_>, Vec<_>) = values.into_iter().unzip();
            (encode(tag, &der.concat()), if has_length { encode(tag, &ber.concat()) } else { without_length(tag, &ber.concat()) })
        })
    })
}

/// Places with new bytes, many of which mean something as a tag or a length.
fn damage() -> impl Strategy<Value = Vec<(Index, u8)>> {
    vec((any::<Index>(), prop_oneof![any::<u8>(), select(&[0, 1, 0x24, 0x30, 0x80, 0x84, 0xff][..])]), 1..4)
}

fn damaged(bytes: &[u8], damage: &[(Index, u8)]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    damage.iter().for_each(|(place, byte)| *place.get_mut(&mut bytes) = *byte);
    bytes
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn each_encoding_gives_the_same_value_and_a_part_gives_none((der, ber) in encodings(), end: Index, damage in damage()) {
        prop_assert_eq!(to_der(&mut Der(&ber)), Some(der));
        prop_assert_eq!(to_der(&mut Der(&ber[..end.index(ber.len())])), None);
        invariants::of_der(&damaged(&ber, &damage));
    }

    #[test]
    fn damaged_keys_and_certificates_keep_the_invariants(
        file in select(&["odd.pem", "java/v1.pem", "java/p256.pem", "java/sec1.pem"][..]),
        damage in damage(),
    ) {
        invariants::of_der(&damaged(&CertificateDer::from_pem_slice(&fixture(file))?, &damage));
        invariants::of_der(&damaged(PrivateKeyDer::from_pem_slice(&fixture(file))?.secret_der(), &damage));
    }

    #[test]
    fn a_damaged_store_is_refused_or_has_the_same_entries((file, parse) in select(STORES), end: Index, damage in damage()) {
        let bytes = fixture(file);
        let entries = parse(&bytes, Some(PASSWORD)).expect(file);
        prop_assert!(parse(&damaged(&bytes, &damage[..1]), Some(PASSWORD)).ok().is_none_or(|read| read == entries));
        prop_assert_eq!(parse(&bytes[..end.index(bytes.len())], None), Err(Locked::Damaged));
        invariants::of_store(parse, &damaged(&bytes, &damage));
    }
}

#[test]
fn depth_and_iterations_have_limits() {
    let nested = |levels| to_der(&mut Der(&(0..levels).fold(Vec::new(), |inner, _| without_length(SEQUENCE, &inner))));
    assert!(nested(STORE_DEPTH_MAX).is_some() && nested(STORE_DEPTH_MAX + 1).is_none());
    let passes = |count: u32| {
        salt_and_iterations(&mut Der(&[encode(OCTETS, b"salt"), encode(INTEGER, &count.to_be_bytes())].concat())).is_ok()
    };
    assert!(passes(STORE_ITERATIONS_MAX) && !passes(STORE_ITERATIONS_MAX + 1) && !passes(0));
}
