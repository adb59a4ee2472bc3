//! [`Force`]: the flag without which a command does not harm one of Ottla's internal topics or groups.

use super::Failed;

/// `--force`.
#[derive(Debug, clap::Args)]
pub struct Force {
    /// Run the command even if it harms an internal topic or group, such as _schemas, in which the registry keeps all schemas.
    #[arg(long)]
    force: bool,
}

impl Force {
    /// Fails with the refusal of a check in `ottla_client::internal`, unless the user has given the flag.
    pub(super) fn allow(&self, checked: Result<(), String>) -> Result<(), Failed> {
        checked.or_else(|why| if self.force { Ok(()) } else { Err(Failed(format!("{why}. To do it anyway, add --force"))) })
    }
}
