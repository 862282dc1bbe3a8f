//! Writes and reads the frames of Sluice. It verifies the checksum of each reply, as every client
//! must.
//!
//! Deliberately not here: which requests are sent, and what their answers mean.

use std::io::{Read, Write};
use std::net::TcpStream;

use sluice_protocol::handshake::{Hello, ProtocolFault};
use sluice_protocol::header::{Header, complete_frame};
use sluice_protocol::{Answer, DecodeError, FrameType, HEADER_LEN, PROTOCOL_VERSION_MAX, response};

use super::ReceivedAnswers;
use crate::error::BenchError;

/// Version in the headers of `Hello` and `Welcome` frames, which are sent before a version is
/// negotiated.
const NO_VERSION: u8 = 0;

/// Size of the buffer for reading from a blocking connection.
const READ_BYTES: usize = 64 * 1024;

/// Does the handshake on a new, blocking connection.
pub(crate) fn send_hello(stream: &mut TcpStream) -> Result<(), BenchError> {
    let version = PROTOCOL_VERSION_MAX;
    let mut hello = vec![0; HEADER_LEN];
    Hello { version_min: version, version_max: version, name: "sluice-bench", credentials: &[] }
        .encode(&mut hello);
    complete_frame(&mut hello, FrameType::Hello, NO_VERSION, 0, 0, 0);
    stream.write_all(&hello).map_err(BenchError::io("sending the hello frame"))?;
    read_frame(stream)
}

/// Parses the complete reply frames at the front of `bytes`. Calls `on_frame` for each, and appends
/// its answers to `received`. Returns the number of parsed bytes.
pub(crate) fn read_answer_frames(
    bytes: &[u8],
    received: &mut Vec<ReceivedAnswers>,
    mut on_frame: impl FnMut(&[Answer]),
) -> Result<usize, BenchError> {
    let mut consumed = 0;
    while let Some(header) = Header::parse(&bytes[consumed..])? {
        let Some(frame) = bytes[consumed..].get(..header.frame_len()) else { break };
        check_reply(&header, frame)?;
        // Texts can follow the answers, such as the drop of a purchase.
        let answers_end = HEADER_LEN + usize::from(header.count) * size_of::<Answer>();
        let answers = parse_answers(&frame[HEADER_LEN..answers_end.min(frame.len())])?;
        on_frame(answers);
        let (tag, items) = (Some(header.correlation), answers.len() as u32);
        received.push(ReceivedAnswers { tag, items });
        consumed += frame.len();
    }
    Ok(consumed)
}

/// Appends space for a header, and returns its offset.
pub(crate) fn append_empty_header(out: &mut Vec<u8>) -> usize {
    let start = out.len();
    out.resize(start + HEADER_LEN, 0);
    start
}

/// Checks that a reply has a valid body, and that the server has not closed the connection with a
/// fault.
fn check_reply(header: &Header, frame: &[u8]) -> Result<(), BenchError> {
    header.check_body(frame)?;
    if header.kind == FrameType::Fault {
        let fault = ProtocolFault::decode(&frame[HEADER_LEN..])?;
        return Err(BenchError::Protocol(format!(
            "the server closed the connection with fault {}: {}",
            fault.code, fault.text
        )));
    }
    Ok(())
}

fn parse_answers(body: &[u8]) -> Result<&[Answer], BenchError> {
    response::parse_items::<Answer>(body)
        .ok_or(BenchError::Frame(DecodeError::BadLength { got: body.len() as u32, expected: 0 }))
}

/// Reads and checks one frame from a blocking connection on which no other frame is in flight.
fn read_frame(stream: &mut TcpStream) -> Result<(), BenchError> {
    let mut bytes = Vec::new();
    let mut chunk = vec![0; READ_BYTES];
    loop {
        if let Some(header) = Header::parse(&bytes)?
            && bytes.len() >= header.frame_len()
        {
            return check_reply(&header, &bytes);
        }
        match stream.read(&mut chunk).map_err(BenchError::io("reading a reply"))? {
            0 => return Err(BenchError::Protocol("the server closed the connection".to_owned())),
            got => bytes.extend_from_slice(&chunk[..got]),
        }
    }
}
