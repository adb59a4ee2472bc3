//! [`Body`]: the body of a response, whole or as a stream of pieces.

use super::limits::PIECE_BYTES_MAX;
use hyper::body::{Bytes, Frame, SizeHint};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::{Response, StatusCode};
use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::sync::mpsc;

/// A body.
#[derive(Debug)]
pub enum Body {
    /// The bytes that are still to send.
    Whole(Bytes),
    /// The pieces of a [`super::Sink`].
    Pieces(mpsc::Receiver<Bytes>),
}

impl Body {
    /// A response with these bytes.
    pub fn whole(status: StatusCode, content_type: &'static str, bytes: impl Into<Bytes>) -> Response<Body> {
        Body::Whole(bytes.into()).into_response(status, content_type)
    }

    /// A response with plain text.
    pub fn text(status: StatusCode, text: impl Into<Bytes>) -> Response<Body> {
        Body::whole(status, "text/plain; charset=utf-8", text)
    }

    /// A response with JSON.
    pub fn json(status: StatusCode, value: &serde_json::Value) -> Response<Body> {
        Body::whole(status, "application/json", value.to_string() + "\n")
    }

    /// A response with this body.
    pub fn into_response(self, status: StatusCode, content_type: &'static str) -> Response<Body> {
        let mut response = Response::new(self);
        *response.status_mut() = status;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        response
    }
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(self: Pin<&mut Body>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let piece = match self.get_mut() {
            // The connection copies each piece into its buffer.
            Body::Whole(bytes) => {
                Poll::Ready(Some(bytes.split_to(bytes.len().min(PIECE_BYTES_MAX))).filter(|bytes| !bytes.is_empty()))
            }
            Body::Pieces(pieces) => pieces.poll_recv(cx),
        };
        piece.map(|piece| piece.map(|bytes| Ok(Frame::data(bytes))))
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, Body::Whole(bytes) if bytes.is_empty())
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Body::Whole(bytes) => SizeHint::with_exact(bytes.len() as u64),
            Body::Pieces(_) => SizeHint::default(),
        }
    }
}
