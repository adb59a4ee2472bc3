//! [`Listener`]: the caller's function for notices.

use crate::Notice;
use std::fmt;
use std::sync::Arc;

/// By default, it drops the notices.
#[derive(Clone)]
pub(crate) struct Listener(pub(crate) Arc<dyn Fn(&Notice) + Send + Sync>);

impl Listener {
    pub(crate) fn tell(&self, notice: &Notice) {
        (self.0)(notice);
    }
}

impl Default for Listener {
    fn default() -> Listener {
        Listener(Arc::new(|_| {}))
    }
}

impl fmt::Debug for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Listener")
    }
}
