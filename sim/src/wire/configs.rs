//! Encodes the requests that change settings, and decodes their answers.

use super::{decoded, frame};
use crate::check::breach::Breach;
use bytes::Bytes;
use ottla_core::protocol::messages::incremental_alter_configs::Request;
use ottla_core::protocol::messages::incremental_alter_configs::request::{Configs, Resources};

/// The types of resources with settings.
pub(crate) const TOPIC: i8 = 2;
pub(crate) const GROUP: i8 = 32;

/// Sets some settings of a resource.
pub(crate) fn set(resource_type: i8, resource: &str, settings: &[(&str, &str)]) -> Bytes {
    let configs =
        settings.iter().map(|&(name, value)| Configs { name: name.into(), config_operation: 0, value: Some(value.into()) });
    let resources = vec![Resources { resource_type, resource_name: resource.into(), configs: configs.collect() }];
    frame(&Request { resources, validate_only: false }, 1, 1)
}

/// The error code of the answer.
pub(crate) fn outcome(frame: Bytes) -> Result<i16, Breach> {
    Ok(decoded::<Request>(frame, 1)?.responses.first().map_or(-1, |it| it.error_code))
}
