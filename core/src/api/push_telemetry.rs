//! PushTelemetry: the metrics of a client. The broker checks the request and drops the metrics unread, because it has no receiver
//! for them.
//!
//! Like a Kafka broker without a metrics receiver, Ottla does not advertise PushTelemetry (see
//! `get_telemetry_subscriptions.rs`). Kafka makes two checks that Ottla omits. Kafka answers INVALID_RECORD if it can't
//! decompress the metrics. Kafka also refuses a push that comes too early, or after the client's terminating push.
//!
//! Source: KIP-714; Kafka `ClientMetricsManager`. Tests compare with the recorded answers of a real Kafka: the cases
//! `telemetry-push` in `tests/golden`.

use super::View;
use super::get_telemetry_subscriptions::{COMPRESSION_TYPES, TELEMETRY_BYTES_MAX, subscription_id};
use crate::protocol::messages::push_telemetry::{PushTelemetryRequest, PushTelemetryResponse};
use crate::protocol::{ErrorCode, Uuid};

/// Ids that no client has: that of none, and that of Kafka's metadata topic.
const RESERVED: [Uuid; 2] = [Uuid::ZERO, Uuid(1)];

/// Answers a request.
#[must_use]
pub fn respond(_view: &View<'_>, request: &PushTelemetryRequest) -> PushTelemetryResponse {
    PushTelemetryResponse { error_code: check(request).code(), ..PushTelemetryResponse::default() }
}

/// The first fault in Kafka's order.
fn check(request: &PushTelemetryRequest) -> ErrorCode {
    let bytes = i32::try_from(request.metrics.len()).unwrap_or(i32::MAX);
    let compression_type = request.compression_type;
    if RESERVED.contains(&request.client_instance_id) {
        ErrorCode::InvalidRequest
    } else if request.subscription_id != subscription_id(request.client_instance_id) {
        ErrorCode::UnknownSubscriptionId
    } else if compression_type != 0 && !COMPRESSION_TYPES.contains(&compression_type) {
        ErrorCode::UnsupportedCompressionType
    } else if bytes > TELEMETRY_BYTES_MAX {
        ErrorCode::TelemetryTooLarge
    } else {
        ErrorCode::None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;

    #[test]
    fn telemetry_push() {
        let mut rig = Rig::new();
        let client = Uuid(0x1111_1111_2222_3333_4444_5555_5555_5555);
        let mut push = |id: Uuid, subscription_id: i32, compression_type: i8, bytes: usize| {
            let request = PushTelemetryRequest {
                client_instance_id: id,
                subscription_id,
                compression_type,
                metrics: vec![b'x'; bytes].into(),
                ..PushTelemetryRequest::default()
            };
            rig.ask(&request, 0).error_code
        };
        let known = subscription_id(client);
        assert_eq!((push(Uuid(0), 0, 0, 0), push(Uuid(1), 0, 0, 0), push(Uuid(2), 0, 0, 0)), (42, 42, 117));
        assert_eq!((push(client, known, 0, 0), push(client, known, 4, 1_048_576)), (0, 0));
        assert_eq!((push(client, known, 9, 0), push(client, known, -1, 0)), (76, 76));
        assert_eq!(push(client, known, 0, 1_048_577), 118);
        assert_eq!((push(client, known + 1, 9, 1_048_577), push(client, known, 9, 1_048_577)), (117, 76), "in this order");
    }
}
