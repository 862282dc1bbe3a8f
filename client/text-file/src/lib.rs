//! Text files as editors and shells save them: in UTF-8 or UTF-16, with or without a byte order
//! mark, and with any line ending.
//!
//! A code page must be named, because a file does not say which one it has. No message quotes
//! a file, because it may contain a secret.

#![forbid(unsafe_code)]

use std::fs::File;
use std::io::{self, BufRead, Chain, Cursor, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};

/// The number of bytes that show the kind of a file.
const START_LEN: u64 = 4;

/// The number of bytes that are converted at a time.
const CHUNK_LEN: u64 = 64 << 10;

/// Converts a text to UTF-8 with line feeds while it is read, so that a file may be larger than the
/// memory. Bytes that are invalid in UTF-8 pass unchanged.
#[derive(Debug)]
pub struct TextReader<R> {
    input: DecodeReaderBytes<Chain<Cursor<Vec<u8>>, R>, Vec<u8>>,
    /// Whether the input is UTF-16, whose damage the decoder only marks.
    is_utf16: bool,
    /// Whether the last chunk has ended with a carriage return.
    is_after_return: bool,
    converted: Cursor<Vec<u8>>,
}

impl<R: Read> TextReader<R> {
    /// Reads UTF-8 or UTF-16.
    ///
    /// # Errors
    /// The input cannot be read, or is not such a text.
    pub fn new(input: R) -> io::Result<Self> {
        Self::with_encoding(input, None)
    }

    /// A byte order mark overrides the encoding.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn with_encoding(mut input: R, encoding: Option<&'static Encoding>) -> io::Result<Self> {
        let mut start = Vec::new();
        input.by_ref().take(START_LEN).read_to_end(&mut start)?;
        let unmarked = match start[..] {
            [0xFF, 0xFE, 0, 0] | [0, 0, 0xFE, 0xFF] => {
                return Err(invalid("it is in UTF-32: save it as UTF-8"));
            }
            [b'P', b'K', 3, 4] | [0xD0, 0xCF, 0x11, 0xE0] => {
                return Err(invalid("it is a workbook or an archive: save it as CSV or as text"));
            }
            [0x1F, 0x8B, ..] => return Err(invalid("it is compressed: unpack it first")),
            [1..=0xFF, 0, ..] => Some(UTF_16LE),
            [0, 1..=0xFF, ..] => Some(UTF_16BE),
            _ => None,
        };
        let marked = Encoding::for_bom(&start).map(|(encoding, _)| encoding);
        let encoding = encoding.or(unmarked).filter(|_| marked.is_none());
        let is_utf16 = marked.or(encoding).is_some_and(|it| it == UTF_16LE || it == UTF_16BE);
        let input = DecodeReaderBytesBuilder::new()
            .encoding(encoding)
            .utf8_passthru(true)
            .strip_bom(true)
            .build(Cursor::new(start).chain(input));
        Ok(Self { input, is_utf16, is_after_return: false, converted: Cursor::default() })
    }
}

impl<R: Read> BufRead for TextReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.converted.fill_buf()?.is_empty() {
            let mut bytes = Vec::new();
            self.input.by_ref().take(CHUNK_LEN).read_to_end(&mut bytes)?;
            if bytes.is_empty() {
                break;
            }
            if self.is_utf16 && has_damage(self.converted.get_ref(), &bytes) {
                return Err(invalid("it starts in UTF-16, but a later part has another encoding"));
            }
            if self.is_after_return || bytes.contains(&b'\r') {
                bytes.retain_mut(|byte| {
                    let is_second_half = self.is_after_return && *byte == b'\n';
                    self.is_after_return = *byte == b'\r';
                    *byte = if self.is_after_return { b'\n' } else { *byte };
                    !is_second_half
                });
            }
            self.converted = Cursor::new(bytes);
        }
        self.converted.fill_buf()
    }

    fn consume(&mut self, len: usize) {
        self.converted.consume(len);
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.fill_buf()?;
        self.converted.read(buffer)
    }
}

/// Reads a whole text.
///
/// # Errors
/// The input cannot be read, or is neither UTF-8 nor UTF-16.
pub fn decode(input: impl Read) -> io::Result<String> {
    String::from_utf8(read_all(input)?).map_err(|error| {
        let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = before.split(|byte| *byte == b'\n').count();
        invalid(&format!("line {line} is neither UTF-8 nor UTF-16: save the file as UTF-8"))
    })
}

/// Reads a whole text file.
///
/// # Errors
/// As [`decode`].
pub fn read_text_file(path: &Path) -> io::Result<String> {
    decode(File::open(path)?)
}

/// Reads a file with sections such as `-----BEGIN CERTIFICATE-----`, without blank lines and
/// indentation. A parser would skip a section after the byte order mark of an appended file.
///
/// # Errors
/// The file cannot be read.
pub fn read_pem_file(path: &Path) -> io::Result<String> {
    let bytes = read_all(File::open(path)?)?;
    let text = String::from_utf8_lossy(&bytes);
    Ok(text.lines().map(trim).filter(|line| !line.is_empty()).flat_map(|l| [l, "\n"]).collect())
}

/// Returns the token or the key in a text, without quotes, blank lines and comments. A text with
/// several values is returned whole, so that the check of the value refuses it.
pub fn read_secret(text: &str) -> &str {
    let mut lines: Vec<&str> = text.lines().map(trim).filter(|line| !line.is_empty()).collect();
    if lines.len() > 1 {
        lines.retain(|line| !line.starts_with('#'));
    }
    match lines[..] {
        [] => "",
        [line] => {
            let inside = |quote: char| line.strip_prefix(quote)?.strip_suffix(quote);
            inside('"').or_else(|| inside('\'')).unwrap_or(line)
        }
        _ => trim(text),
    }
}

/// Removes the blanks around a text, and the invisible characters that are copied with it: byte
/// order marks, marks of the writing direction, and the end-of-file character of DOS.
pub fn trim(text: &str) -> &str {
    text.trim_matches(|c: char| {
        c.is_whitespace()
            || matches!(c, '\u{1a}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}')
            || matches!(c, '\u{2060}' | '\u{feff}')
    })
}

/// The mark of damage can begin in the chunk before.
fn has_damage(before: &[u8], chunk: &[u8]) -> bool {
    let bytes = [&before[before.len().saturating_sub(2)..], chunk].concat();
    bytes.windows(3).any(|it| it == "\u{fffd}".as_bytes())
}

fn read_all(input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    TextReader::new(input)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
