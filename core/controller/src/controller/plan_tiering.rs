//! The controller decides whether a topic may have its settings of tiered storage, of racks and of dead letters.

use super::request::Refusal;
use super::state::ClusterState;
use super::{REMOTE_LEVEL, is_internal_topic, not_finalized};
use crate::config::{BrokerLayers, TierSettings, Values, check_tiering};
use crate::protocol::ErrorCode;

/// Checks the overrides that a new or an existing topic is to get.
pub(super) fn check_tiered_topic(
    state: &ClusterState,
    name: &str,
    after: &Values,
    layers: BrokerLayers<'_>,
) -> Result<(), Refusal> {
    let nothing = Values::new();
    let before = state.topic(name).map_or(&nothing, |topic| &topic.configs);
    check_tiering(before, after, layers).map_err(|message| Refusal::new(ErrorCode::InvalidConfig, message))?;
    super::racks::check_settings(state, before, after)?;
    if after.contains_key(crate::config::share::TAKES_DEAD_LETTERS) && state.level() < super::SHARE_LEVEL {
        Err(not_finalized(ErrorCode::InvalidConfig))
    } else if !TierSettings::is_enabled_in(after) {
        Ok(())
    } else if is_internal_topic(name) {
        // Coordinators load their state from the local log.
        Err(Refusal::new(ErrorCode::InvalidConfig, "An internal topic can't have remote.storage.enable=true."))
    } else if state.level() < REMOTE_LEVEL && !TierSettings::is_enabled_in(before) {
        Err(not_finalized(ErrorCode::InvalidConfig))
    } else {
        Ok(())
    }
}
