//! Decides which paths need a badge.
//!
//! Servers differ in how they decode and shorten a path, and the door does not know the shop's. So
//! it matches only a *plain* path exactly. Any other spelling is protected if some server could
//! read it as a protected path, and it never bypasses the door.

use std::borrow::Cow;
use std::str::FromStr;

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

/// A path that is encoded more often than this is protected without a further look.
const DECODINGS_MAX: usize = 4;

/// A path and everything below it. A segment `*` stands for any one segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathPattern {
    /// As it was written, but decoded.
    segments: Vec<String>,
    /// The same without differences of case.
    folded: Vec<String>,
}

impl FromStr for PathPattern {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if !text.starts_with('/') {
            return Err("expected a path that begins with a slash, such as /checkout");
        }
        if text.contains(['?', '#']) {
            return Err("a path has no query: protect the whole path, and list the exceptions");
        }
        let path = text.strip_suffix("/*").unwrap_or(text);
        let path = plain_path(path).ok_or("write the path without '..', '//', ';' and '\\'")?;
        let segments: Vec<String> = segments_of(&path).map(str::to_owned).collect();
        if segments.iter().any(|segment| segment != "*" && segment.contains('*')) {
            return Err("'*' stands for a whole segment, as in /*/checkout");
        }
        Ok(Self { folded: segments.iter().map(|it| fold(it).into_owned()).collect(), segments })
    }
}

impl PathPattern {
    /// A path that it matches, encoded for a request.
    pub fn example(&self) -> String {
        const UNSAFE: &AsciiSet = &CONTROLS.add(b' ');
        let path = format!("/{}", self.segments.join("/")).replace('*', "en");
        utf8_percent_encode(&path, UNSAFE).to_string()
    }

    fn is_prefix_of(&self, path: &str) -> bool {
        let mut segments = segments_of(path);
        self.segments.iter().all(|own| segments.next().is_some_and(|it| own == "*" || it == own))
    }

    /// Also takes `/index.php/checkout`, and the endings of formats, as in `/checkout.json`.
    fn covers(&self, folded: &str) -> bool {
        fn matches(pattern: &[String], path: &str, may_skip: bool) -> bool {
            let Some((own, later)) = pattern.split_first() else { return true };
            let path = path.trim_start_matches('/');
            let (segment, rest) = path.split_once('/').unwrap_or((path, ""));
            !segment.is_empty() && is_alike(own, segment) && matches(later, rest, may_skip)
                || may_skip && segment.ends_with(".php") && matches(pattern, rest, false)
        }
        matches(&self.folded, folded, true)
    }

    /// Whether the path has all segments in their order. A server can only remove the others.
    fn is_scattered_in(&self, folded: &str) -> bool {
        let is_separator = |c: char| matches!(c, '/' | '\\' | ';' | '?' | '#') || c.is_control();
        let mut segments = folded.split(is_separator).map(str::trim).filter(|it| !it.is_empty());
        self.folded.iter().all(|own| segments.any(|it| is_alike(own, it)))
    }
}

/// What the door does with a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PathClass {
    /// It needs a badge.
    Protected,
    /// It has limits, and needs no badge.
    Public,
    /// It passes without any check.
    Bypass,
}

/// `path` is as the visitor has sent it, without its query. If both lists have the path, the longer
/// pattern decides.
pub(crate) fn classify(path: &str, protect: &[PathPattern], bypass: &[PathPattern]) -> PathClass {
    let Some(plain) = plain_path(path) else {
        let folded = readings_of(path);
        let is_protected = |pattern: &PathPattern| match &folded {
            Some(folded) => pattern.is_scattered_in(folded),
            None => true,
        };
        return if protect.iter().any(is_protected) {
            PathClass::Protected
        } else {
            PathClass::Public
        };
    };
    let folded = fold(&plain);
    let protected = protect.iter().filter(|it| it.covers(&folded)).map(|it| it.segments.len());
    let bypassed = bypass.iter().filter(|it| it.is_prefix_of(&plain)).map(|it| it.segments.len());
    match (protected.max(), bypassed.max()) {
        (None, None) => PathClass::Public,
        (protected, bypassed) if bypassed > protected => PathClass::Bypass,
        _ => PathClass::Protected,
    }
}

/// The decoded path, if all servers split it into the same segments.
fn plain_path(path: &str) -> Option<Cow<'_, str>> {
    let decoded = percent_decode_str(path).decode_utf8().ok()?;
    let slashes = |text: &str| text.bytes().filter(|byte| *byte == b'/').count();
    let is_special =
        |c: char| matches!(c, '%' | '\\' | ';' | '?' | '#') || c.is_control() || narrow(c) != c;
    let is_odd = |segment: &str| segment.ends_with('.') || segment.trim() != segment;
    let is_plain = !decoded.contains(is_special)
        && !decoded.contains("//")
        && slashes(&decoded) == slashes(path)
        && !segments_of(&decoded).any(is_odd);
    is_plain.then_some(decoded)
}

/// The path after all decodings, folded. `None` if servers would guess its characters.
fn readings_of(path: &str) -> Option<String> {
    let mut path = path.to_owned();
    for _ in 0..DECODINGS_MAX {
        let decoded: String =
            percent_decode_str(&path).decode_utf8().ok()?.chars().map(narrow).collect();
        if decoded == path {
            let folded = fold(&decoded).into_owned();
            return (!folded.contains("%u")).then_some(folded);
        }
        path = decoded;
    }
    None
}

fn segments_of(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|segment| !segment.is_empty())
}

fn is_alike(own: &str, segment: &str) -> bool {
    let rest = segment.strip_prefix(own);
    own == "*" || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', ':']))
}

/// Upper case comes first, because it makes ASCII of letters such as the long s.
fn fold(text: &str) -> Cow<'_, str> {
    if text.bytes().all(|byte| byte.is_ascii() && !byte.is_ascii_uppercase()) {
        return text.into();
    }
    text.to_uppercase().to_lowercase().into()
}

/// The ASCII character of a full-width form. Servers that normalise Unicode read it so.
fn narrow(c: char) -> char {
    match u32::from(c) {
        wide @ 0xFF01..=0xFF5E => char::from((wide - 0xFEE0) as u8),
        _ => c,
    }
}

#[cfg(test)]
mod tests {
    use super::PathClass::{Bypass, Protected, Public};
    use super::*;

    fn assert_class(class: PathClass, protect: &str, bypass: &str, paths: &str) {
        let list = |text: &str| -> Vec<PathPattern> {
            text.split_whitespace().map(|it| it.parse().unwrap()).collect()
        };
        for path in paths.split_whitespace() {
            assert_eq!(classify(path, &list(protect), &list(bypass)), class, "{path}");
        }
    }

    #[test]
    fn no_spelling_of_a_protected_path_is_open() {
        let paths = "/checkout /checkout/ /checkout/pay /CheckOut /%63heckout /%2563heckout \
            //checkout /./checkout /a/../checkout /a/%2e%2e/checkout /a/..%2fcheckout \
            /a\\..\\checkout /checkout;v=1 /;/checkout /a/..;/checkout /checkout%00 /checkout%20 \
            /checkout. /checkout.json /index.php/checkout /chec%E2%84%AAout /%EF%BD%83heckout \
            /%u0063heckout /a/%c0%ae%c0%ae/x /%25252525252563heckout /checkout%3f /checkout%0a \
            /checkout/../about /checkout::$DATA /checkout/callback/../pay /checkout/callback%2f..";
        assert_class(Protected, "/checkout", "/checkout/callback", paths);
        assert_class(Protected, "/cart.php /结算", "", "/cart.php /%E7%BB%93%E7%AE%97/1");
        let paths = "/de/cart /zh/cart/add /index.php/de/cart /de.php/cart /shoes/7.php/buy";
        assert_class(Protected, "/*/cart/* /shoes/*/buy", "", paths);
    }

    #[test]
    fn other_paths_stay_public() {
        let paths = "/ /checkouts /about/checkout /50%25-off /a//b /%E9%9E%8B /index.php";
        assert_class(Public, "/checkout", "", paths);
    }

    #[test]
    fn only_a_plain_path_bypasses_and_the_longer_pattern_decides() {
        assert_class(Bypass, "/ /api/cart", "/static /api", "/static/a%20b.png /api/stock");
        let paths = "/static/../cart /static.php /STATIC/a /api/cart/1 /static/..;/a /";
        assert_class(Protected, "/ /api/cart", "/static /api", paths);
    }

    #[test]
    fn a_pattern_that_would_match_nothing_is_refused() {
        for text in ["checkout", "/checkout*", "/?page=cart", "/a/../b", "https://a/b"] {
            assert!(text.parse::<PathPattern>().is_err(), "{text}");
        }
    }
}
