//! gRPC over HTTP/2, and the little of protobuf that is written without a type.

use std::convert::Infallible;

use bytes::{Buf, Bytes};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use http::{HeaderMap, HeaderValue, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Empty, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use percent_encoding::{CONTROLS, utf8_percent_encode};
use prost::encoding::{WireType, encode_key, encode_varint};
use tonic::Code;

use crate::talos::model::Refusal;

/// The size of the largest request, in bytes.
const LIMIT: usize = 32 << 20;

/// The messages of an answer. A refusal is the last one.
pub(super) type Messages = BoxStream<'static, Result<Vec<u8>, Refusal>>;

pub(super) type Body = UnsyncBoxBody<Bytes, Infallible>;

/// A string, bytes or a message as the field with this number.
pub(super) fn field(number: u32, content: impl AsRef<[u8]>) -> Vec<u8> {
    let mut field = Vec::new();
    encode_key(number, WireType::LengthDelimited, &mut field);
    encode_varint(content.as_ref().len() as u64, &mut field);
    field.extend_from_slice(content.as_ref());
    field
}

/// A truth value, or the first or second value of an enumeration.
pub(super) fn flag(number: u32, value: bool) -> Vec<u8> {
    let mut field = Vec::new();
    encode_key(number, WireType::Varint, &mut field);
    field.push(value.into());
    field
}

/// All messages of a request.
pub(super) async fn read(body: Incoming) -> Result<Vec<Bytes>, Refusal> {
    let whole = Limited::new(body, LIMIT).collect().await;
    let too_large = |_| Refusal::new(Code::ResourceExhausted, "received message larger than max");
    let mut rest = whole.map_err(too_large)?.to_bytes();
    let mut messages = Vec::new();
    while !rest.is_empty() {
        let (compressed, length) = (rest.try_get_u8(), rest.try_get_u32());
        match (compressed, length.map(|length| length as usize)) {
            (Ok(0), Ok(length)) if length <= rest.len() => messages.push(rest.split_to(length)),
            (Ok(1), _) => {
                let why = "grpc: Decompressor is not installed for grpc-encoding";
                return Err(Refusal::new(Code::Unimplemented, why));
            }
            _ => return Err(Refusal::new(Code::Internal, "unexpected EOF")),
        }
    }
    Ok(messages)
}

fn status(refusal: Option<&Refusal>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let code = refusal.map_or(Code::Ok, |refusal| refusal.code);
    headers.insert("grpc-status", i32::from(code).into());
    if let Some(refusal) = refusal {
        const ESCAPED: &percent_encoding::AsciiSet = &CONTROLS.add(b'%');
        let message = utf8_percent_encode(refusal.message.trim_end_matches(' '), ESCAPED);
        if let Ok(message) = message.to_string().parse() {
            headers.insert("grpc-message", message);
        }
    }
    headers
}

fn frame(message: &[u8]) -> Frame<Bytes> {
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    Frame::data([&[0][..], &length.to_be_bytes(), message].concat().into())
}

/// The response with these messages. As in Go, its headers wait for the first of them, and have the
/// status if there is none.
pub(super) async fn respond(mut messages: Messages) -> Response<Body> {
    let (mut headers, body) = match messages.next().await {
        Some(Ok(first)) => {
            let rest = stream::unfold(Some(messages), |messages| async {
                let mut messages = messages?;
                Some(match messages.next().await {
                    Some(Ok(message)) => (frame(&message), Some(messages)),
                    end => {
                        let refusal = end.and_then(Result::err);
                        (Frame::trailers(status(refusal.as_ref())), None)
                    }
                })
            });
            let frames = stream::iter([frame(&first)]).chain(rest);
            let body = StreamBody::new(frames.map(Ok)).boxed_unsync();
            (HeaderMap::new(), body)
        }
        end => (
            status(end.and_then(Result::err).as_ref()),
            Empty::new().boxed_unsync(),
        ),
    };
    headers.insert("content-type", HeaderValue::from_static("application/grpc"));
    let mut response = Response::new(body);
    *response.headers_mut() = headers;
    response
}
