//! Splits received bytes into commands. A command is an array of bulk strings, or a line of words.
//!
//! The parser skips an oversized array while it arrives. So it needs little memory, and the client
//! can keep its connection. Deliberately not here: the meaning of commands.

use thiserror::Error;

/// The largest command in bytes. A cart of 100 items with the longest names has about 17,000.
pub const COMMAND_BYTES_MAX: usize = 20 * 1024;

/// The largest number of words in an array. Each item of a cart has three.
pub const WORDS_MAX: usize = 320;

/// The limits of a stream command. A worker may acknowledge thousands of ids at once.
pub(super) const STREAM_BYTES_MAX: usize = 200 * 1024;
pub(super) const STREAM_WORDS_MAX: usize = 5120;

/// The most digits in a length. So a length cannot overflow.
const DIGITS_MAX: usize = 10;

/// Why the bytes cannot be parsed. The connection must be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum RespError {
    /// The client speaks HTTP. A web page may try to hide commands in the body of its request.
    #[error("this is the Redis port of Sluice: send HTTP requests to its HTTP port")]
    Http,
    /// A length is not a number.
    #[error("Protocol error: invalid length")]
    BadLength,
    /// An array contains something other than a bulk string.
    #[error("Protocol error: expected '$'")]
    NotBulk,
    /// A bulk string is longer than its length says.
    #[error("Protocol error: expected CRLF after a bulk string")]
    NoLineEnd,
    /// A line of words is longer than [`COMMAND_BYTES_MAX`].
    #[error("Protocol error: too big inline request")]
    LineTooLong,
    /// The client starts a TLS handshake.
    #[error("Protocol error: this port does not use TLS")]
    Tls,
}

/// The result of [`RespParser::next`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RespEvent {
    /// There is a command with at least one word.
    Command,
    /// There is an empty line or an empty array. It gets no reply.
    Empty,
    /// An oversized command has ended. Its bytes were dropped.
    Oversized,
    /// More bytes are needed. Fewer than the limit of the command + 16 remain in the input.
    NeedsInput,
}

/// The parser of one connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RespParser {
    /// The rest of an oversized command: its bytes until the next word, and its further words.
    skipping: Option<(u64, u64)>,
    /// Whether commands that start with `X` have the limits of stream commands.
    pub(super) allows_long: bool,
}

impl RespParser {
    /// Removes the next command from the start of `input`, and puts its words into `words`.
    ///
    /// # Errors
    /// [`RespError`].
    pub fn next<'a>(
        &mut self,
        input: &mut &'a [u8],
        words: &mut Vec<&'a [u8]>,
    ) -> Result<RespEvent, RespError> {
        words.clear();
        let is_complete = match input.first() {
            _ if self.is_skipping() => false,
            None => false,
            Some(b'*') => self.array(input, words)?,
            // The first byte of a TLS handshake.
            Some(0x16) => return Err(RespError::Tls),
            Some(_) => line(input, words)?,
        };
        match is_complete {
            true if words.is_empty() => Ok(RespEvent::Empty),
            true => Ok(RespEvent::Command),
            false if self.is_skipping() => self.skip(input),
            false => Ok(RespEvent::NeedsInput),
        }
    }

    /// Whether the parser is in the middle of an oversized command.
    pub fn is_skipping(&self) -> bool {
        self.skipping.is_some()
    }

    /// Parses an array. Returns `false` if it is incomplete or oversized.
    fn array<'a>(
        &mut self,
        input: &mut &'a [u8],
        words: &mut Vec<&'a [u8]>,
    ) -> Result<bool, RespError> {
        let mut rest = *input;
        let Some(count) = length(&mut rest, b'*')? else { return Ok(false) };
        for words_left in (0..count).rev() {
            let Some(len) = length(&mut rest, b'$')? else { return Ok(false) };
            let bytes = (input.len() - rest.len()) as u64 + len + 2;
            if (bytes > COMMAND_BYTES_MAX as u64 || count > WORDS_MAX as u64)
                && !self.may_be_long(words.first().copied(), bytes, count)
            {
                self.skipping = Some((len + 2, words_left));
                *input = rest;
                return Ok(false);
            }
            let Some((word, after)) = rest.split_at_checked(len as usize + 2) else {
                return Ok(false);
            };
            words.push(word.strip_suffix(b"\r\n").ok_or(RespError::NoLineEnd)?);
            rest = after;
        }
        *input = rest;
        Ok(true)
    }

    #[cold]
    fn may_be_long(&self, name: Option<&[u8]>, bytes: u64, words: u64) -> bool {
        self.allows_long
            && matches!(name, None | Some([b'X' | b'x', ..]))
            && bytes <= STREAM_BYTES_MAX as u64
            && words <= STREAM_WORDS_MAX as u64
    }

    fn skip(&mut self, input: &mut &[u8]) -> Result<RespEvent, RespError> {
        while let Some((bytes_left, words_left)) = &mut self.skipping {
            let skipped = (*bytes_left).min(input.len() as u64);
            *input = &input[skipped as usize..];
            *bytes_left -= skipped;
            if (*bytes_left, *words_left) == (0, 0) {
                self.skipping = None;
            } else if let Some(len) = length(input, b'$')? {
                *bytes_left = len + 2;
                *words_left -= 1;
            } else {
                return Ok(RespEvent::NeedsInput);
            }
        }
        Ok(RespEvent::Oversized)
    }
}

/// Removes a line with a marker and a number from `input`. `None` if the line is incomplete.
fn length(input: &mut &[u8], marker: u8) -> Result<Option<u64>, RespError> {
    let Some((first, rest)) = input.split_first() else { return Ok(None) };
    if *first != marker {
        return Err(RespError::NotBulk);
    }
    let digits = rest.iter().take(DIGITS_MAX).take_while(|byte| byte.is_ascii_digit()).count();
    match &rest[digits..] {
        [] => Ok(None),
        [b'\r'] if digits > 0 => Ok(None),
        [b'\r', b'\n', after @ ..] if digits > 0 => {
            *input = after;
            Ok(Some(rest[..digits].iter().fold(0, |sum, digit| sum * 10 + u64::from(digit - b'0'))))
        }
        _ => Err(RespError::BadLength),
    }
}

/// Parses a line of words. Returns `false` if it is incomplete.
fn line<'a>(input: &mut &'a [u8], words: &mut Vec<&'a [u8]>) -> Result<bool, RespError> {
    let Some(end) = input.iter().take(COMMAND_BYTES_MAX).position(|byte| *byte == b'\n') else {
        return if input.len() < COMMAND_BYTES_MAX {
            Ok(false)
        } else {
            Err(RespError::LineTooLong)
        };
    };
    words.extend(input[..end].split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()));
    let is_request_line = words.len() > 1 && words.last().is_some_and(|w| w.starts_with(b"HTTP/"));
    let starts_with = |start: &[u8]| {
        words
            .first()
            .and_then(|w| w.get(..start.len()))
            .is_some_and(|w| w.eq_ignore_ascii_case(start))
    };
    if is_request_line || starts_with(b"POST") || starts_with(b"Host:") {
        return Err(RespError::Http);
    }
    *input = &input[end + 1..];
    Ok(true)
}
