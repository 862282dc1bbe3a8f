//! Reads and sets the cookies of the door.

use hyper::HeaderMap;
use hyper::header::{COOKIE, HeaderValue};

pub(crate) const BADGE: &str = "sluice_badge";
pub(crate) const PLACE: &str = "sluice_place";
/// Shows that the visitor keeps cookies, before it takes a seat.
pub(crate) const OFFER: &str = "sluice_offer";
/// The product for which the visitor waits. The page or the shop sets it.
pub(crate) const ITEM: &str = "sluice_item";
/// The token with which the shop vouches for a login. The shop sets it.
pub(crate) const LOGIN: &str = "sluice_login";

/// The most values of one cookie that the door tries, because each costs a signature.
const COPIES_MAX: usize = 4;

/// How long a browser keeps a cookie of the door, in seconds. The sealed value has its own end.
const AGE_SECONDS: u32 = 30 * 24 * 3600;

/// All values of a cookie. A browser sends several if another path or domain has a stale one.
pub(crate) fn values<'a>(headers: &'a HeaderMap, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let lists = headers.get_all(COOKIE).iter();
    let pairs = lists.flat_map(|list| split_pairs(list.as_bytes()));
    let values = pairs
        .filter_map(|pair| pair.trim_ascii().strip_prefix(name.as_bytes())?.strip_prefix(b"="));
    values.take(COPIES_MAX)
}

/// The cookies of a shop can be long, so this looks at many bytes at once.
fn split_pairs(list: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    let ends = memchr::memchr_iter(b';', list).chain([list.len()]);
    ends.map(move |end| &list[std::mem::replace(&mut start, end + 1)..end])
}

/// The value of `Set-Cookie`. An empty value removes the cookie.
pub(crate) fn set(name: &str, value: &str, is_https: bool) -> HeaderValue {
    let age = if value.is_empty() { 0 } else { AGE_SECONDS };
    // A payment page can send the buyer back with a POST, which has no cookies of the kind `Lax`.
    let site = match (is_https, name) {
        (true, BADGE) => "Secure; SameSite=None",
        (true, _) => "Secure; SameSite=Lax",
        (false, _) => "SameSite=Lax",
    };
    let header = format!("{name}={value}; Path=/; Max-Age={age}; HttpOnly; {site}");
    header.try_into().expect("a sealed value is base64")
}
