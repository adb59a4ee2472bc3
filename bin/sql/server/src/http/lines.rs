//! [`Lines`]: reads a request's body as lines, on a thread that may block.

use super::AnyBody;
use crate::error::{ApiError, Code};
use crate::limits::{SQL_BODY_BYTES_MAX, SQL_IDLE_MAX};
use crate::memory;
use http_body_util::BodyExt;
use tokio::runtime::Handle;
use tokio::time::timeout;

/// Each item has the lines that are complete, at least one. Blank lines are left out.
pub struct Lines {
    /// `None` after its end.
    body: Option<AnyBody>,
    /// The beginning of the next line.
    open: Vec<u8>,
    runtime: Handle,
}

impl Lines {
    pub fn new(body: AnyBody) -> Lines {
        Lines { body: Some(body), open: Vec::new(), runtime: Handle::current() }
    }

    fn read(&mut self) -> Result<Vec<Vec<u8>>, ApiError> {
        let mut lines = Vec::new();
        while let Some(body) = self.body.as_mut().filter(|_| lines.is_empty()) {
            memory::settle()?;
            let frame = self.runtime.block_on(async { timeout(SQL_IDLE_MAX, body.frame()).await });
            let bytes =
                match frame.map_err(|_| Code::Timeout.error(format!("No row came for {} seconds.", SQL_IDLE_MAX.as_secs())))? {
                    Some(frame) => frame.map_err(|error| Code::BadRequest.error(error))?.into_data().unwrap_or_default(),
                    None => {
                        self.body = None;
                        "\n".into()
                    }
                };
            for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
                self.open.extend_from_slice(piece);
                if self.open.len() > SQL_BODY_BYTES_MAX {
                    return Err(Code::TooLarge.error(format!("A row may have at most {SQL_BODY_BYTES_MAX} bytes.")));
                }
                if piece.ends_with(b"\n") {
                    lines.extend(Some(std::mem::take(&mut self.open)).filter(|line| !line.trim_ascii().is_empty()));
                }
            }
            memory::unmetered(|| drop(bytes));
        }
        Ok(lines)
    }
}

impl Iterator for Lines {
    type Item = Result<Vec<Vec<u8>>, ApiError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().map(|lines| Some(lines).filter(|lines| !lines.is_empty())).transpose()
    }
}
