//! Passes an answer to its connection. A client that stops reading can't keep the answer in memory.

use crate::limits::SQL_PIECE_BYTES_MAX;
use bytes::Bytes;
use std::time::Duration;
use tokio::sync::mpsc;

/// Sends the parts in pieces. It frees the rest if the reader takes nothing for so long.
pub async fn feed(pieces: mpsc::Sender<Bytes>, parts: Vec<Bytes>, stall_max: Duration) {
    for mut part in parts {
        while !part.is_empty() {
            // A slice would keep the whole part in memory.
            let piece = Bytes::copy_from_slice(&part.split_to(part.len().min(SQL_PIECE_BYTES_MAX)));
            if pieces.send_timeout(piece, stall_max).await.is_err() {
                return;
            }
        }
    }
}
