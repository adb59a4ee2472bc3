//! Writes the authorizer's decisions to the audit log.

use ottla_core::security::AuditEvents;
use ottla_core::security::{AuditEvent, Audited};
use slog::{Logger, info, warn};

/// One line for each event.
pub(crate) fn write(log: &Logger, audit: AuditEvents) {
    for AuditEvent { principal, address, api, what } in audit.events {
        let (api, address) = (api.to_string(), address.map(|address| address.to_canonical().to_string()));
        match what {
            Audited::Decision { operation, resource_type, resource, is_allowed, rule } => {
                info!(log, "{}", if is_allowed { "allowed" } else { "denied" };
                    "rule" => rule, "resource" => resource, "resource_type" => resource_type.name(), "operation" => operation.name(),
                    "api" => api, "address" => address, "principal" => principal);
            }
            Audited::Change(change) => {
                info!(log, "change"; "change" => change, "api" => api, "address" => address, "principal" => principal)
            }
        }
    }
    if audit.lost > 0 {
        warn!(log, "the audit log dropped lines here, because clients caused too many"; "dropped" => audit.lost);
    }
}
