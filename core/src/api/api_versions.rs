//! ApiVersions: the APIs of this broker with their versions, from the table [`SERVED`], and its features.
//!
//! The broker answers a request of an unknown version in version 0, so that a newer client learns which versions to speak.
//!
//! The broker always advertises three of Kafka's feature flags ([`FEATURES`]). `group.version` lets Java's consumers use the consumer
//! protocol (KIP-848). `transaction.version` lets Java's producers use version 2 of transactions. Kafka's tools need
//! `metadata.version`. `share.version` and `streams.version` follow the cluster's level. The broker leaves out Kafka's other
//! feature flags, so that clients do not use protocols that Ottla lacks.
//!
//! Source: KIP-35, KIP-511 (software names, unknown versions), KIP-584 (features). Tests compare with the recorded answers of a
//! real Kafka: the cases `api-versions-*` in `tests/golden`.

use super::{ReplyTo, SERVED, Served, served};
use crate::controller::{LEVEL_FEATURE, LEVEL_MAX, SHARE_LEVEL};
use crate::output::Outputs;
use crate::protocol::messages::api_versions::response::{ApiKeys, FinalizedFeatures, SupportedFeatures};
use crate::protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use crate::protocol::{ApiKey, ErrorCode};

/// A feature of KIP-584. Its finalized level is the highest.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Feature {
    /// Its name.
    pub name: &'static str,
    /// The lowest level that is supported.
    pub min: i16,
    /// The highest.
    pub max: i16,
}

/// The features of this broker, with the levels of Kafka 4.3.
pub const FEATURES: [Feature; 3] = [
    Feature { name: "group.version", min: 0, max: 1 },
    Feature { name: "metadata.version", min: 7, max: 30 },
    Feature { name: "transaction.version", min: 0, max: 2 },
];

/// Kafka's features that are finalized from [`SHARE_LEVEL`] on.
pub(super) const GROUP_FEATURES: [Feature; 2] =
    [Feature { name: "share.version", min: 0, max: 1 }, Feature { name: "streams.version", min: 0, max: 1 }];

/// The first version in which a supported feature may have level 0. Older clients can't read it (KAFKA-17011).
const LEVEL_0_FROM: i16 = 4;

/// Answers a request of any version.
pub(crate) fn answer(request: &ApiVersionsRequest, level: u16, is_controller: bool, reply: ReplyTo, out: &mut Outputs) {
    let version = if is_served(reply.version) { reply.version } else { 0 };
    let mut response = respond(request, reply.version);
    if is_controller {
        response.api_keys.retain(|entry| is_for_controllers(entry.api_key));
    }
    if response.error_code == 0 {
        response.supported_features.extend(GROUP_FEATURES.iter().filter(|_| version >= LEVEL_0_FROM).map(supported));
        response.finalized_features.extend(GROUP_FEATURES.iter().filter(|_| level >= SHARE_LEVEL).map(finalized));
        let own = |max: u16| Feature { name: LEVEL_FEATURE, min: 0, max: max.cast_signed() };
        response.supported_features.extend((version >= LEVEL_0_FROM).then(|| supported(&own(LEVEL_MAX))));
        response.finalized_features.extend((level > 0).then(|| finalized(&own(level))));
        response.finalized_features_epoch = level.into();
    }
    ReplyTo { version, ..reply }.answer(&response, out);
}

fn respond(request: &ApiVersionsRequest, version: i16) -> ApiVersionsResponse {
    if !is_served(version) {
        // One entry is enough for the client to ask again (golden README 10).
        let own = served(ApiKey::ApiVersions).into_iter();
        return failed(ErrorCode::UnsupportedVersion, own.filter_map(entry).collect());
    }
    if version >= 3 && !(is_software_name(&request.client_software_name) && is_software_name(&request.client_software_version)) {
        return failed(ErrorCode::InvalidRequest, Vec::new());
    }
    ApiVersionsResponse {
        api_keys: SERVED.iter().filter_map(entry).collect(),
        supported_features: FEATURES.iter().filter(|f| f.min > 0 || version >= LEVEL_0_FROM).map(supported).collect(),
        finalized_features_epoch: 0,
        finalized_features: FEATURES.iter().map(finalized).collect(),
        ..ApiVersionsResponse::default()
    }
}

/// Whether a controller's listener advertises an API. A client that finds no Metadata there knows that it has the wrong address.
fn is_for_controllers(code: i16) -> bool {
    use ApiKey as K;
    let keys: [&[ApiKey]; 7] = [
        &[K::ApiVersions, K::SaslHandshake, K::SaslAuthenticate, K::DescribeCluster, K::UpdateFeatures],
        &[K::CreateTopics, K::DeleteTopics, K::CreatePartitions, K::ElectLeaders],
        &[K::AlterPartitionReassignments, K::ListPartitionReassignments],
        &[K::DescribeConfigs, K::AlterConfigs, K::IncrementalAlterConfigs, K::AlterClientQuotas],
        &[K::DescribeAcls, K::CreateAcls, K::DeleteAcls, K::DescribeUserScramCredentials, K::AlterUserScramCredentials],
        &[K::CreateDelegationToken, K::RenewDelegationToken, K::ExpireDelegationToken, K::DescribeDelegationToken],
        &[K::DescribeQuorum, K::AddRaftVoter, K::RemoveRaftVoter, K::UnregisterBroker],
    ];
    keys.into_iter().flatten().any(|key| key.code() == code)
}

fn is_served(version: i16) -> bool {
    served(ApiKey::ApiVersions).is_some_and(|s| s.answers(version))
}

fn entry(served: &Served) -> Option<ApiKeys> {
    let (min_version, max_version) = served.advertised?;
    Some(ApiKeys { api_key: served.key.code(), min_version, max_version })
}

fn supported(feature: &Feature) -> SupportedFeatures {
    SupportedFeatures { name: feature.name.into(), min_version: feature.min, max_version: feature.max }
}

fn finalized(feature: &Feature) -> FinalizedFeatures {
    FinalizedFeatures { name: feature.name.into(), max_version_level: feature.max, min_version_level: feature.max }
}

fn failed(code: ErrorCode, api_keys: Vec<ApiKeys>) -> ApiVersionsResponse {
    ApiVersionsResponse { error_code: code.code(), api_keys, ..ApiVersionsResponse::default() }
}

/// Letters and digits, with dots and dashes inside (KIP-511).
fn is_software_name(text: &str) -> bool {
    let is_alphanumeric = |b: &u8| b.is_ascii_alphanumeric();
    text.as_bytes().first().is_some_and(is_alphanumeric)
        && text.as_bytes().last().is_some_and(is_alphanumeric)
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'.' || b == b'-')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(version: i16, name: &str, software_version: &str) -> (i16, Vec<i16>) {
        let request = ApiVersionsRequest { client_software_name: name.into(), client_software_version: software_version.into() };
        let response = respond(&request, version);
        (response.error_code, response.api_keys.iter().map(|k| k.api_key).collect())
    }

    #[test]
    fn api_versions_lists_what_is_served() {
        for version in 0..=4 {
            let (code, keys) = ask(version, "probe", "1.0");
            assert_eq!(code, 0);
            assert_eq!(keys, SERVED.iter().filter(|s| s.advertised.is_some()).map(|s| s.key.code()).collect::<Vec<_>>());
        }
        assert_eq!(ask(0, "", "").0, 0, "no names before version 3");
    }

    #[test]
    fn api_versions_too_new() {
        for version in [5, 99, -1] {
            assert_eq!(ask(version, "", ""), (35, vec![18]));
        }
    }

    #[test]
    fn api_versions_bad_name() {
        for (name, software_version) in [("", ""), ("bad name!", "1"), ("probe-", "1"), ("probe", "1 2"), ("-a", "1")] {
            assert_eq!(ask(3, name, software_version), (42, vec![]), "{name:?} {software_version:?}");
        }
        assert_eq!(ask(3, "apache-kafka-java", "4.3.1").0, 0);
    }

    #[test]
    fn no_feature_is_claimed_that_is_not_there() {
        let request = ApiVersionsRequest { client_software_name: "a".into(), client_software_version: "1".into() };
        let all = ["group.version", "metadata.version", "transaction.version"];
        for (version, supported) in [(3, &["metadata.version"][..]), (4, &all)] {
            let response = respond(&request, version);
            let names: Vec<&str> = response.finalized_features.iter().map(|f| &*f.name).collect();
            assert_eq!(names, all);
            let names: Vec<&str> = response.supported_features.iter().map(|f| &*f.name).collect();
            assert_eq!(names, supported);
        }
    }
}
