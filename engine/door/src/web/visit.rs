//! One request of a visitor, whether it came directly or through a gateway's question.

use std::sync::Arc;

use hyper::header::{ACCEPT, AUTHORIZATION, AsHeaderName, CONTENT_TYPE, COOKIE, UPGRADE};
use hyper::{HeaderMap, Method};
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};

use crate::address::RequestOrigin;
use crate::clock::DoorTime;
use crate::door::Door;
use crate::room::{Room, RoomView};
use crate::rules::{DoorRules, has_method_override};
use crate::visitor::{Badge, CheckedBadge, DoorKeys, KeptPlace, SealPurpose, cookies};

/// A browser reads a backslash as a slash.
const UNSAFE_IN_ADDRESS: &AsciiSet = &CONTROLS.add(b' ').add(b'\\').add(b'#').add(b'"');
const UNSAFE_IN_VALUE: &AsciiSet = &CONTROLS.add(b'%').add(b'&').add(b'+');

/// The longest address to which a visitor returns. Gateways refuse longer headers.
const RETURN_LEN_MAX: usize = 3000;

#[derive(Clone, Copy)]
pub(super) struct Visit<'a> {
    pub(super) door: &'a Arc<Door>,
    pub(super) rules: &'a DoorRules,
    /// The room that the address or a rule has chosen. Until then, it is the first.
    pub(super) room: &'a Arc<Room>,
    /// As the visitor has sent it. It is empty if the door cannot know which one the shop reads.
    pub(super) host: &'a str,
    pub(super) headers: &'a HeaderMap,
    pub(super) method: &'a Method,
    /// The path and the query, as the visitor has sent them.
    pub(super) target: &'a str,
    /// Also true if a gateway does not show whether it has one.
    pub(super) has_body: bool,
    pub(super) origin: RequestOrigin,
    pub(super) now: DoorTime,
}

impl Visit<'_> {
    pub(super) fn path(&self) -> &str {
        self.target.split_once('?').map_or(self.target, |(path, _)| path)
    }

    pub(super) fn query(&self) -> &str {
        self.target.split_once('?').map_or("", |(_, query)| query)
    }

    /// It is empty if the header is missing.
    pub(super) fn header(&self, name: impl AsHeaderName) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Whether a person will see the answer. Otherwise an app or a script reads it.
    pub(super) fn wants_page(&self) -> bool {
        self.header(ACCEPT).contains("text/html")
    }

    pub(super) fn is_read(&self) -> bool {
        matches!(*self.method, Method::GET | Method::HEAD)
    }

    /// Whether its head brings the shop no session, no content and no other method.
    pub(super) fn is_bare(&self) -> bool {
        let names = [COOKIE, AUTHORIZATION, CONTENT_TYPE, UPGRADE];
        !names.iter().any(|name| self.headers.contains_key(name))
            && !has_method_override(self.headers, self.query())
    }

    /// The badge that lets this visitor in. While the room is held up, none ends.
    pub(super) fn badge(&self, keys: &DoorKeys, view: &RoomView) -> Option<Box<CheckedBadge>> {
        let open = |sealed| {
            let with_former = || CheckedBadge::open(sealed, self.room.former_keys.load().as_ref()?);
            CheckedBadge::open(sealed, keys).or_else(with_former)
        };
        let mut badges = self.cookies(cookies::BADGE).filter_map(open);
        let checked = badges.find(|it| view.is_held_up || it.badge.expires_ms >= self.now.ms)?;
        let Badge { ticket, turn, .. } = &checked.badge;
        let has_lapsed = ticket.is_none() && self.room.seats.has_lapsed(*turn);
        (!has_lapsed && !self.is_other_account(&checked.badge.visitor, view)).then_some(checked)
    }

    pub(super) fn place(&self, keys: &DoorKeys) -> Option<KeptPlace> {
        self.cookies(cookies::PLACE).find_map(|it| KeptPlace::open(it, SealPurpose::Place, keys))
    }

    /// The values of a cookie that can be for its room.
    pub(super) fn cookies(&self, name: &'static str) -> impl Iterator<Item = &[u8]> {
        cookies::room_values(self.headers, name, &self.room.sale)
    }

    /// The address of the waiting page. The return address is in its fragment, which no cache sees.
    pub(super) fn waiting_address(&self, target: &str) -> String {
        format!("{}wait#{}", self.room.base, return_address(target))
    }

    /// The same for a redirect. Its fragment would replace the visitor's own, and Turbo cannot read
    /// it. So browsers and Turbo, which accept XHTML, get a query. Apps expect the fragment.
    pub(super) fn waiting_location(&self, target: &str) -> String {
        let to = percent_encode(return_address(target).as_bytes(), UNSAFE_IN_VALUE).to_string();
        if !self.header(ACCEPT).contains("application/xhtml+xml") || to.len() > RETURN_LEN_MAX {
            return self.waiting_address(target);
        }
        format!("{}wait?to={to}", self.room.base)
    }
}

/// The path and the query of a URL, or the target itself if it is no URL.
pub(super) fn without_site(target: &str) -> &str {
    match target.split_once("://") {
        Some((_, rest)) if !target.starts_with('/') => rest.find('/').map_or("/", |at| &rest[at..]),
        _ => target,
    }
}

/// An address on this site that is safe in `Location`. It is `/` if `target` could lead elsewhere.
pub(super) fn return_address(target: &str) -> String {
    let address = percent_encode(target.as_bytes(), UNSAFE_IN_ADDRESS).to_string();
    let is_own = address.starts_with('/')
        && !address.starts_with("//")
        && !address.starts_with("/_sluice")
        && address.len() <= RETURN_LEN_MAX;
    if is_own { address } else { "/".to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_return_address_stays_on_the_site() {
        for target in ["//evil.example", "https://evil.example", "", "\\/x", "/_sluice/enter?/a"] {
            assert_eq!(return_address(target), "/", "{target}");
        }
        assert_eq!(return_address("/\\evil.example"), "/%5Cevil.example");
        assert_eq!(return_address("/\t/evil.example"), "/%09/evil.example");
        assert_eq!(return_address("/a%20b?c=é&d=//e"), "/a%20b?c=%C3%A9&d=//e");
    }
}
