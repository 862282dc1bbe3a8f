//! Checks the way from a visitor to the door, with its caches and proxies.

use std::time::{Duration, Instant};

use hyper::header::{AGE, CACHE_CONTROL, SET_COOKIE};
use serde_json::Value;
use tokio::time::sleep;

use super::run::{CheckRun, describe, header_of, json_of};
use crate::visitor::cookies;

/// An address from a range for documentation, which no real visitor has.
const INVENTED_ADDRESS: &str = "192.0.2.77";

/// The door allows one second. Caches round it up, and two of them can follow each other.
const STATE_AGE_MAX: Duration = Duration::from_secs(4);

/// The door renews its state about this often.
const STATE_PAUSE: Duration = Duration::from_millis(250);
const STATE_READS_MAX: usize = 40;

impl CheckRun<'_> {
    /// Returns the answer to a probe, if a door of the sale answers under `/_sluice/`.
    pub(super) async fn check_routes(&mut self) -> Option<Value> {
        let site = &self.plan.site;
        let cookie = format!("{}=check", cookies::OFFER);
        let mut first = self.get(site, "/_sluice/probe", &[("cookie", &cookie)]).await;
        let Some(other) = json_of(&first)["sale"].as_str().map(str::to_owned) else {
            let got = describe(&first);
            let advice = "Send everything under /_sluice/ to the door";
            self.problem("routes", format!("{site}/_sluice/probe gives {got}. {advice}."));
            return None;
        };
        if json_of(&first)["has_rules"] == true {
            first = self.ask_door("probe", &[("cookie", &cookie)]).await;
        } else {
            "/_sluice/".clone_into(&mut self.base);
        }
        let seen = json_of(&first);
        if seen["sale"] != self.plan.sale {
            let sale = &self.plan.sale;
            self.problem("routes", format!("This door serves the drop {other}, but not {sale}."));
            return None;
        }
        self.ok("routes", "The door answers under /_sluice/.");
        if seen["has_cookie"] == true && !header_of(&first, SET_COOKIE).is_empty() {
            self.ok("cookies", "Cookies pass in both directions.");
        } else {
            self.problem(
                "cookies",
                "A proxy removes Cookie or Set-Cookie under /_sluice/, so nobody can keep a place.",
            );
        }
        self.check_caching(&seen, &cookie).await;
        self.check_address(&seen).await;
        Some(seen)
    }

    async fn check_caching(&mut self, seen: &Value, cookie: &str) {
        let second = self.ask_door("probe", &[("cookie", cookie)]).await;
        let state = self.ask_door("state", &[]).await;
        let lasting = header_of(&state, CACHE_CONTROL).split(',').find(|rule| {
            rule.split_once("age=")
                .is_some_and(|(_, age)| age.parse::<u64>().is_ok_and(|age| age > 2))
        });
        let path = format!("{}state", self.base);
        let advice = "Make it obey the door's Cache-Control";
        if json_of(&second)["serial"] == seen["serial"] {
            let message = format!("A cache keeps personal answers of the door. {advice}.");
            return self.problem("caching", message);
        }
        if let Some(rule) = lasting.map(str::trim) {
            return self
                .problem("caching", format!("A proxy gives {path} the rule {rule}. {advice}."));
        }
        let seconds = STATE_AGE_MAX.as_secs();
        let is_old = header_of(&state, AGE).parse().is_ok_and(|age: u64| age > seconds);
        let is_renewed =
            if is_old { Some(false) } else { self.await_renewal(&json_of(&state)).await };
        match is_renewed {
            Some(true) => {
                self.ok("caching", "No personal answer was cached, and the state is fresh.");
            }
            Some(false) => self.problem(
                "caching",
                format!(
                    "A cache keeps {path} for more than {seconds} seconds, so visitors learn of \
                     their turn late. {advice}."
                ),
            ),
            None => self.not_checked(
                "caching",
                format!("No personal answer was cached. The age of {path} could not be found."),
            ),
        }
    }

    /// Whether the site follows when the door renews this state. `None` if the door does not tell.
    async fn await_renewal(&self, first: &Value) -> Option<bool> {
        let first_ms = first["now_ms"].as_u64()?;
        let mut outdated_at = None;
        for _ in 0..STATE_READS_MAX {
            // A door that stalls is no cache, so the time counts from its renewal.
            let probe = json_of(&self.ask_door("probe", &[]).await);
            if probe["state_ms"].as_u64()? > first_ms {
                outdated_at.get_or_insert_with(Instant::now);
            }
            let is_overdue = outdated_at.is_some_and(|at| at.elapsed() > STATE_AGE_MAX);
            if json_of(&self.ask_door("state", &[]).await)["now_ms"].as_u64()? > first_ms {
                return Some(true);
            }
            if is_overdue {
                return Some(false);
            }
            sleep(STATE_PAUSE).await;
        }
        None
    }

    async fn check_address(&mut self, seen: &Value) {
        let site = &self.plan.site;
        let address = seen["address"].as_str().unwrap_or_default();
        let forged = self.ask_door("probe", &[("x-forwarded-for", INVENTED_ADDRESS)]).await;
        if seen["has_untrusted_proxy"] == true {
            self.problem("address", format!("All visitors share the limits of the proxy {address}. Add it to --trusted-proxy."));
        } else if json_of(&forged)["address"] == INVENTED_ADDRESS {
            self.problem("address", "This machine can choose its address with X-Forwarded-For. Let the first proxy replace this header. If --trusted-proxy includes this machine, check from another.");
        } else {
            self.ok("address", format!("The door sees this machine as {address}. If that is a proxy of yours, let it send X-Forwarded-For."));
        }
        match (site.is_https(), seen["is_https"] == true) {
            (true, false) => self.problem("scheme", "The door does not know that the site uses HTTPS, so a buyer can lose the badge on the way back from paying. Send X-Forwarded-Proto."),
            (false, true) => self.problem("scheme", "The door takes this site for HTTPS, so browsers drop its cookies. Correct X-Forwarded-Proto."),
            _ => self.ok("scheme", "The door knows the scheme of the site."),
        }
    }
}
