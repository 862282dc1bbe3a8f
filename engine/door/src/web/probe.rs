//! Shows `sluice door check` how a request arrives, and what this door would do with another.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use hyper::Method;
use serde_json::json;

use super::clearance::find_pass;
use super::responses::{DoorResponse, ResponseHeaders, json};
use super::visit::Visit;
use crate::address::{DoorPeer, FORWARDED_FOR};
use crate::rules::{RuleEffect, RuledRequest};
use crate::visitor::cookies;

/// No limit counts a probe, so it must stay cheap.
const TARGET_LEN_MAX: usize = 2000;

/// `GET probe?TARGET`. Each answer differs, so a cache is noticed.
pub(super) fn answer(visit: &Visit<'_>, peer: DoorPeer) -> DoorResponse {
    let settings = &visit.door.settings;
    let has_untrusted_proxy = !peer.is_trusted && visit.headers.contains_key(FORWARDED_FOR);
    let useless_status = visit.door.useless_shop_status.load(Relaxed);
    let mut body = json!({
        "sale": visit.room.sale,
        "guards": visit.room.is_guarding(visit.now.ms),
        "address": visit.origin.address.to_string(),
        "has_untrusted_proxy": has_untrusted_proxy,
        "is_https": visit.origin.is_https,
        "has_cookie": cookies::values(visit.headers, cookies::OFFER).next().is_some(),
        "serial": visit.now.steady_us,
        "state_ms": visit.room.view.load().made_ms,
        "has_rules": settings.rules_file.is_some(),
        "methods": ruled_methods(visit, visit.query()),
        "needs_login": settings.demands_login(),
        "watches_shop": settings.shop_health.address(settings.upstream.as_ref()).is_some(),
        "useless_health_status": (useless_status != 0).then_some(useless_status),
        "has_captcha": settings.captcha.is_some(),
        "login_page": settings.login_page(),
    });
    if find_pass(visit, visit.room).is_some() {
        let rules = visit.rules;
        match visit.query() {
            "" => body["rules"] = json!(rules.outline(visit.room)),
            target => body["meets"] = json!(rules.met_by(rules.known_host(visit.host), target)),
        }
    }
    json(&body).with_cookie(cookies::OFFER, "", visit)
}

/// The methods with which the rules send a target to the room of the visit.
fn ruled_methods(visit: &Visit<'_>, target: &str) -> Option<Vec<String>> {
    if !target.starts_with('/') || target.len() > TARGET_LEN_MAX {
        return None;
    }
    let host = visit.rules.known_host(visit.host);
    let is_ruled = |method: &&Method| {
        let request = RuledRequest::new(host, method, target, visit.headers);
        let lists = visit.rules.effects(&request).map_while(RuleEffect::rooms);
        lists.flatten().any(|room| Arc::ptr_eq(room, visit.room))
    };
    let methods = [Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE];
    Some(methods.iter().filter(is_ruled).map(Method::to_string).collect())
}
