//! GetTelemetrySubscriptions: a client asks which metrics it should push. The broker requests none, because it has no metrics
//! receiver.
//!
//! Like a Kafka broker without a metrics receiver, Ottla leaves this API out of ApiVersions, but answers a client that sends it
//! anyway. Unlike Kafka, Ottla never returns THROTTLING_QUOTA_EXCEEDED to a client that asks again within the push interval.
//! And Ottla requests no metrics even if a `client-metrics` subscription lists some.
//!
//! Source: KIP-714; Kafka `ClientMetricsManager`. Tests compare with the recorded answers of a real Kafka: the cases
//! `telemetry-subscriptions` in `tests/golden`.

use super::View;
use crate::protocol::Uuid;
use crate::protocol::messages::get_telemetry_subscriptions::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse,
};
use crate::random::keyed_uuid;

/// Milliseconds between two pushes, Kafka's default of `interval.ms`.
const PUSH_INTERVAL_MS: i32 = 300_000;
/// Bytes of metrics in one push, Kafka's default of `telemetry.max.bytes`.
pub(super) const TELEMETRY_BYTES_MAX: i32 = 1_048_576;
/// Compression types on the wire, the preferred one first: zstd, lz4, gzip, snappy.
pub(super) const COMPRESSION_TYPES: [i8; 4] = [4, 3, 1, 2];
/// CRC-32C of `[]300000`: no metrics, and the push interval.
const NO_METRICS: u32 = 0xd4c7_5bde;

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &GetTelemetrySubscriptionsRequest) -> GetTelemetrySubscriptionsResponse {
    let asked = request.client_instance_id;
    let client_instance_id = if asked.is_zero() { keyed_uuid(view.random, &[]) } else { asked };
    GetTelemetrySubscriptionsResponse {
        client_instance_id,
        subscription_id: subscription_id(client_instance_id),
        accepted_compression_types: COMPRESSION_TYPES.to_vec(),
        push_interval_ms: PUSH_INTERVAL_MS,
        telemetry_max_bytes: TELEMETRY_BYTES_MAX,
        delta_temporality: true,
        ..GetTelemetrySubscriptionsResponse::default()
    }
}

/// The subscription of a client, as Kafka computes it: a checksum of its metrics, mixed with the four words of its id.
pub(super) fn subscription_id(client: Uuid) -> i32 {
    let words = client.0.to_be_bytes();
    let words = words.chunks_exact(4).map(|word| u32::from_be_bytes([word[0], word[1], word[2], word[3]]));
    words.fold(NO_METRICS, |id, word| id ^ word).cast_signed()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;

    #[test]
    fn telemetry_subscriptions() {
        let mut rig = Rig::new();
        let mut ask = |id| rig.ask(&GetTelemetrySubscriptionsRequest { client_instance_id: Uuid(id) }, 0);
        let [first, second] = [ask(0), ask(0)];
        assert!(!first.client_instance_id.is_zero() && first.client_instance_id != second.client_instance_id);
        assert_eq!((first.error_code, first.push_interval_ms, first.telemetry_max_bytes), (0, 300_000, 1_048_576));
        assert_eq!((first.accepted_compression_types, first.delta_temporality), (vec![4, 3, 1, 2], true));
        assert_eq!(first.requested_metrics.len(), 0);
        // What Kafka 4.3.1 answered.
        for (id, subscription_id) in [
            (1, -725_132_321),
            (0x7_0000_0000_0000_0009, -725_132_336),
            (0x1111_1111_2222_3333_4444_5555_5555_5555, -152_733_188),
            (0x16f7_7fd6_a09e_4c03_ba30_615e_d345_f263, 198_966_070),
        ] {
            let answer = ask(id);
            assert_eq!((answer.client_instance_id, answer.subscription_id), (Uuid(id), subscription_id));
        }
    }
}
