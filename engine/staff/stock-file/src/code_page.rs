//! The code page of a text that is not Unicode. chardetng names it.
//!
//! With a few letters, it can err. So a header that has a meaning in another code page decides, and
//! what hardly any Western text has makes the names in such a text unclear.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use sluice_input::TextEncoding;

use crate::layout::{HEADER_ROWS_MAX, is_known_column};
use crate::words::fold_name;

/// Words in Western languages have fewer letters beyond ASCII in a row. Other scripts have more.
const FOREIGN_RUN_LEN: usize = 4;

/// In Windows-1252, these bytes are no characters, or rare ones such as `†`. They are more likely
/// letters of DOS or of the Mac.
const UNLIKELY_BYTES: [u8; 12] = *b"\x81\x83\x86\x87\x88\x89\x8B\x8D\x8F\x90\x98\x9D";

/// The library reads this many of the lines that have more than ASCII.
const SAMPLE_LINES: usize = 10_000;

/// `None` if it is unclear, or the text is mostly UTF-8.
pub(crate) fn code_page_of(bytes: &[u8]) -> Option<TextEncoding> {
    let lines = || bytes.split_inclusive(|byte| *byte == b'\n');
    let sample: Vec<&[u8]> = lines().filter(|line| !line.is_ascii()).take(SAMPLE_LINES).collect();
    let utf8_lines = sample.iter().filter(|line| str::from_utf8(line).is_ok()).count();
    if utf8_lines * 2 >= sample.len() {
        return None;
    }
    let sample = sample.concat();
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&sample, true);
    let named = TextEncoding(detector.guess(None, Utf8Detection::Deny));
    let start: Vec<&[u8]> = lines().take(HEADER_ROWS_MAX).collect();
    let has_header_in = |encoding: &TextEncoding| {
        let text = encoding.decode(&start.concat());
        let mut names = text.split([',', ';', '\t', '|', '\n']).map(fold_name);
        names.any(|name| !name.is_ascii() && is_known_column(&name))
    };
    let is_odd = |run: &[u8]| {
        run.len() >= FOREIGN_RUN_LEN || run.iter().any(|byte| UNLIKELY_BYTES.contains(byte))
    };
    let is_clear = named != TextEncoding::WESTERN || !sample.split(u8::is_ascii).any(is_odd);
    [named]
        .into_iter()
        .chain(TextEncoding::EASTERN)
        .find(has_header_in)
        .or(is_clear.then_some(named))
}
