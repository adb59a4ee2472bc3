//! Encodes the requests that change and describe settings, and decodes their answers.

use super::{decoded, frame};
use crate::check::breach::Breach;
use bytes::Bytes;
use ottla_core::protocol::messages::describe_configs;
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

/// Asks for one setting of a resource.
pub(crate) fn describe(resource_type: i8, resource: &str, setting: &str) -> Bytes {
    let configuration_keys = Some(vec![setting.into()]);
    let resources =
        vec![describe_configs::request::Resources { resource_type, resource_name: resource.into(), configuration_keys }];
    frame(&describe_configs::Request { resources, ..Default::default() }, 4, 1)
}

/// Whether the answer has that setting.
pub(crate) fn is_described(frame: Bytes) -> Result<bool, Breach> {
    Ok(decoded::<describe_configs::Request>(frame, 4)?.results.iter().any(|it| !it.configs.is_empty()))
}

/// The error code of the answer.
pub(crate) fn outcome(frame: Bytes) -> Result<i16, Breach> {
    Ok(decoded::<Request>(frame, 1)?.responses.first().map_or(-1, |it| it.error_code))
}
