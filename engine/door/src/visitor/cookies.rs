//! Reads and sets the cookies of the door.
//!
//! The badge, the place and the pass belong to a room, whose name ends theirs: `sluice_badge_air`.

use hyper::HeaderMap;
use hyper::header::{COOKIE, HeaderValue};
use sluice_client::SaleName;

use crate::host::HostName;

pub(crate) const BADGE: &str = "sluice_badge";
pub(crate) const PLACE: &str = "sluice_place";
/// A second place: that of an account that has logged out, or the one that a member got as a guest.
pub(crate) const OTHER_PLACE: &str = "sluice_other";
pub(crate) const PASS: &str = "sluice_pass";
/// Has the visitor counted apart from the address, without a place.
pub(crate) const PERMIT: &str = "sluice_permit";
/// Shows that the visitor keeps cookies, before it takes a seat.
pub(crate) const OFFER: &str = "sluice_offer";
/// Shows at a join that the visitor keeps cookies, so that the page need not ask again.
pub(crate) const PROBE: &str = "sluice_probe";
/// The product for which the visitor waits. The page or the shop sets it. With a badge, the door
/// sets a copy for all paths, whose name ends with the room.
pub(crate) const ITEM: &str = "sluice_item";
/// The same for the number of units.
pub(crate) const UNITS: &str = "sluice_units";
/// Names a room whose rules `sluice door check` wants to meet before they apply to others.
pub(crate) const CHECK: &str = "sluice_check";
/// The token with which the shop vouches for a login. The shop sets it.
pub(crate) const LOGIN: &str = "sluice_login";

/// The most values of one cookie that the door tries, because each costs a signature.
const COPIES_MAX: usize = 4;

/// How long a browser keeps a cookie of the door, in seconds. The sealed value has its own end.
const AGE_SECONDS: u32 = 30 * 24 * 3600;

/// The same for the badge and the pass of a room, whose keys end after a little more than a day.
const SHORT_AGE_SECONDS: u32 = 2 * 24 * 3600;

/// The probe must only outlast a puzzle.
const PROBE_AGE_SECONDS: u32 = 300;

/// A browser keeps a kind of cookie for this many rooms. With more, the head of a request could
/// exceed the 8 KiB that many servers allow.
const ROOMS_MAX: usize = 6;

/// All values of a cookie. A browser sends several if another path or domain has a stale one.
pub(crate) fn values<'a>(headers: &'a HeaderMap, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    endings(headers, name).filter_map(|rest| rest.strip_prefix(b"=")).take(COPIES_MAX)
}

/// The same for a cookie of a room.
pub(crate) fn room_values<'a>(
    headers: &'a HeaderMap,
    name: &'a str,
    sale: &'a str,
) -> impl Iterator<Item = &'a [u8]> {
    let own = endings(headers, name).filter_map(|rest| {
        rest.strip_prefix(b"_")?.strip_prefix(sale.as_bytes())?.strip_prefix(b"=")
    });
    own.take(COPIES_MAX)
}

/// Whether the request has this cookie for any room.
pub(crate) fn has_any(headers: &HeaderMap, name: &str) -> bool {
    endings(headers, name).next().is_some()
}

/// The rooms whose cookie must go before that of `sale` is set. Browsers send the oldest first.
pub(crate) fn surplus_rooms<'a>(
    headers: &'a HeaderMap,
    name: &'a str,
    sale: &str,
    is_needed: impl Fn(&str) -> bool,
) -> Vec<&'a str> {
    let rooms = endings(headers, name).filter_map(|rest| {
        let (room, _) = std::str::from_utf8(rest.strip_prefix(b"_")?).ok()?.split_once('=')?;
        (room != sale && SaleName::new(room).is_some()).then_some(room)
    });
    let mut rooms: Vec<_> = rooms.take(2 * ROOMS_MAX).collect();
    rooms.sort_by_cached_key(|room| is_needed(room));
    rooms.truncate((rooms.len() + 1).saturating_sub(ROOMS_MAX));
    rooms
}

/// What follows `start` in each cookie that begins with it.
fn endings<'a>(headers: &'a HeaderMap, start: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let pairs = headers.get_all(COOKIE).iter().flat_map(|list| split_pairs(list.as_bytes()));
    pairs.filter_map(|pair| pair.trim_ascii().strip_prefix(start.as_bytes()))
}

/// The cookies of a shop can be long, so this looks at many bytes at once.
fn split_pairs(list: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    let ends = memchr::memchr_iter(b';', list).chain([list.len()]);
    ends.map(move |end| &list[std::mem::replace(&mut start, end + 1)..end])
}

/// The value of `Set-Cookie`. An empty value removes the cookie.
pub(crate) fn set(
    name: &str,
    value: &str,
    is_https: bool,
    domain: Option<&HostName>,
) -> HeaderValue {
    let opens_shop = name.starts_with(BADGE) || name.starts_with(PASS) || name == PERMIT;
    let age = match value {
        "" => 0,
        _ if name == PROBE => PROBE_AGE_SECONDS,
        _ if opens_shop => SHORT_AGE_SECONDS,
        _ if name.starts_with(ITEM) => SHORT_AGE_SECONDS,
        _ => AGE_SECONDS,
    };
    // A payment page can send the buyer back with a POST, which has no cookies of the kind `Lax`.
    let site = match (is_https, opens_shop) {
        (true, true) => "Secure; SameSite=None",
        (true, false) => "Secure; SameSite=Lax",
        (false, _) => "SameSite=Lax",
    };
    let domain = domain.map(|domain| format!("; Domain={domain}")).unwrap_or_default();
    let header = format!("{name}={value}; Path=/; Max-Age={age}; HttpOnly; {site}{domain}");
    header.try_into().expect("a sealed value is base64")
}
