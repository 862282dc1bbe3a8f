//! The forms of a shop's texts in a path, in a query and in the header `Idempotency-Key`.
//!
//! No reader replaces a byte that it cannot read, because two texts would then become one.

use std::fmt::Display;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The forms of the header: bare, a string, and a display string. RFC 9651 defines the last two.
/// The encoded bytes are those of one character other than NUL, as RFC 3629 lists them.
pub(super) const ID_HEADER_PATTERN: &str = concat!(
    r#"^([!-~]([\t -~]{0,126}[!-~])?|"([ !#-\[\]-~]|\\["\\]){1,128}"|%"([ !#$&-~]|"#,
    "%0[1-9a-f]|%[1-7][0-9a-f]|",
    "%(c[2-9a-f]|d[0-9a-f]|(e0%[ab]|ed%[89]|e[1-9a-cef]%[89ab])[0-9a-f]|",
    "(f0%[9ab]|f[1-3]%[89ab]|f4%8)[0-9a-f]%[89ab][0-9a-f])%[89ab][0-9a-f]",
    r#"){1,128}")$"#
);

/// A segment whose text is in the query, under the name of its field after [`PATH_PARAMETER`].
///
/// Many proxies decode a path, so that `a%2Fb` becomes two segments. They leave a query as it is.
pub(super) const SEGMENT_IN_QUERY: &str = ",query";
pub(super) const PATH_PARAMETER: &str = "path_";

/// All characters except those that RFC 3986 calls unreserved.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The text of a segment of a path. `None` if it is not UTF-8.
///
/// Browsers and many libraries remove the segments `.` and `..`, even if they are encoded. So these
/// two texts may have a comma before them. A comma of a text itself is `%2C`.
pub(super) fn read_segment(segment: &str) -> Option<String> {
    decode(if matches!(segment, ",." | ",..") { &segment[1..] } else { segment })
}

/// A name or a value of a query, in which `+` is a blank. `None` if it is not UTF-8.
pub(super) fn read_query_part(part: &str) -> Option<String> {
    decode(&part.replace('+', " "))
}

/// The id in the header. `None` if it is not UTF-8.
pub(super) fn read_id_header(value: &[u8]) -> Option<String> {
    let text = str::from_utf8(value).ok()?;
    let inside = |start| text.strip_prefix(start)?.strip_suffix('"');
    if let Some(encoded) = inside("%\"") {
        return decode(encoded);
    }
    if let Some(unquoted) = inside("\"").and_then(unescape) {
        return Some(unquoted);
    }
    Some(text.to_owned())
}

/// Writes a text as a segment of a path.
pub(super) fn segment(text: impl Display) -> String {
    let encoded = utf8_percent_encode(&text.to_string(), ENCODED).to_string();
    if matches!(&encoded[..], "." | "..") { format!(",{encoded}") } else { encoded }
}

fn decode(text: &str) -> Option<String> {
    percent_decode_str(text).decode_utf8().ok().map(Into::into)
}

/// Removes the backslashes before `"` and `\`. `None` if one of the two stands alone.
fn unescape(escaped: &str) -> Option<String> {
    let mut text = String::with_capacity(escaped.len());
    let mut letters = escaped.chars();
    while let Some(letter) = letters.next() {
        text.push(match letter {
            '\\' => letters.next().filter(|next| matches!(next, '"' | '\\'))?,
            '"' => return None,
            _ => letter,
        });
    }
    Some(text)
}
