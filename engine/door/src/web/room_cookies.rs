//! Chooses the names and the domain under which a response sets a cookie.

use hyper::HeaderMap;
use hyper::header::SET_COOKIE;

use super::visit::Visit;
use crate::visitor::cookies;

/// Sets a cookie for the room of the visit. An empty value removes it.
pub(super) fn set_cookie(response: &mut HeaderMap, name: &str, value: &str, visit: &Visit<'_>) {
    if !matches!(name, cookies::BADGE | cookies::PLACE | cookies::OTHER_PLACE | cookies::PASS) {
        return append(response, name, value, visit);
    }
    let sale = &visit.room.sale;
    append(response, &format!("{name}_{sale}"), value, visit);
    if value.is_empty() {
        return;
    }
    let is_needed =
        |sale: &str| visit.rules.room(sale).is_some_and(|room| room.is_guarding(visit.now.ms));
    for other in cookies::surplus_rooms(visit.headers, name, sale, is_needed) {
        append(response, &format!("{name}_{other}"), "", visit);
    }
}

fn append(response: &mut HeaderMap, name: &str, value: &str, visit: &Visit<'_>) {
    let is_https = visit.origin.is_https;
    // A browser drops a cookie for a domain that does not include the host.
    let domain = visit.door.settings.cookie_domain.as_ref();
    let domain = domain.filter(|domain| visit.host.is_empty() || domain.includes(visit.host));
    if domain.is_some() && cookies::values(visit.headers, name).next().is_some() {
        // An older value for this host alone would hide the new one.
        response.append(SET_COOKIE, cookies::set(name, "", is_https, None));
    }
    response.append(SET_COOKIE, cookies::set(name, value, is_https, domain));
}
