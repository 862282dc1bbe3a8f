//! Visits a shop as visitors and scripts would, and names what is wrong with its set-up.
//!
//! It sends only GET requests, joins no line, and takes no unit.

use std::path::PathBuf;

use axum::body::Body;
use bytes::Bytes;
use hyper::header::{AsHeaderName, CACHE_CONTROL, LOCATION, SET_COOKIE};
use hyper::{Request, Response};
use serde::Serialize;
use serde_json::Value;
use sluice_client::{Client, Ticket, new_reservation_id};

use crate::error::DoorError;
use crate::http_client::{SiteClient, SiteUrl, fetch, site_client, tls_for};
use crate::room::{RoomFacts, RoomPhase};
use crate::staff::{reader_of, unknown_sale};
use crate::visitor::{Badge, DoorKeys, cookies};

/// An address from a range for documentation, which no real visitor has.
const INVENTED_ADDRESS: &str = "192.0.2.77";

/// The visitor of the badge with which the check enters, and the one that it forges.
const GENUINE_VISITOR: &str = "door-check-genuine";
const FORGED_VISITOR: &str = "door-check-forged";

/// What to check.
#[derive(Clone, Debug)]
pub struct CheckPlan {
    /// The sale.
    pub sale: String,
    /// The shop as visitors reach it.
    pub site: SiteUrl,
    /// The paths that should need a badge.
    pub protected: Vec<String>,
    /// The shop's own servers, which visitors should not reach.
    pub origins: Vec<SiteUrl>,
    /// A path that is not protected, and prints the header `Sluice-Visitor`.
    pub echo: Option<String>,
    /// The certificate authorities of these sites, instead of those of the operating system.
    pub trust: Option<PathBuf>,
}

/// How one check has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckResult {
    /// It has found nothing wrong.
    Ok,
    /// Something must change.
    Problem,
    /// It could not be made.
    NotChecked,
}

/// One check and its result.
#[derive(Clone, Debug, Serialize)]
pub struct CheckFinding {
    /// Its name, for programs.
    pub code: &'static str,
    /// How it has ended.
    pub result: CheckResult,
    /// What it has found, and what to do.
    pub message: String,
}

/// Runs all checks.
///
/// # Errors
/// The sale does not exist, the cluster does not answer, or the file `trust` is wrong.
pub async fn check(client: &Client, plan: &CheckPlan) -> Result<Vec<CheckFinding>, DoorError> {
    let exchanged = reader_of(client, &plan.sale)?.exchange(&[]).await?;
    let reply = exchanged.ok_or_else(|| unknown_sale(&plan.sale))?.reply;
    let phase = RoomFacts::read(client, &plan.sale).await?.phase();
    let secure = plan.origins.iter().find(|origin| origin.is_https()).unwrap_or(&plan.site);
    let http = site_client(tls_for(secure, plan.trust.as_deref())?);
    let mut run = CheckRun { plan, http, findings: Vec::new() };

    let has_door = run.check_routes().await;
    match DoorKeys::from_reply(&reply).filter(|_| phase != RoomPhase::Off) {
        None => run.problem(
            "room",
            format!("The room is off or has no line: run `sluice door on {}`.", plan.sale),
        ),
        Some(keys) if has_door => {
            // With a ticket, the door looks for no seat. This one is invalid, so it buys nothing.
            let badge = Badge {
                visitor: GENUINE_VISITOR.to_owned(),
                turn: new_reservation_id(),
                expires_ms: reply.clock_ms.get() + 120_000,
                ticket: Some(Ticket::from_bytes([0; _])),
            };
            let cookie = format!("{}={}", cookies::BADGE, badge.seal(&keys));
            for path in &plan.protected {
                run.check_protection(path, &cookie).await;
            }
            run.check_headers(&cookie).await;
        }
        Some(_) => {}
    }
    run.check_origins().await;
    Ok(run.findings)
}

struct CheckRun<'a> {
    plan: &'a CheckPlan,
    http: SiteClient,
    findings: Vec<CheckFinding>,
}

type Fetched = Result<Response<Bytes>, String>;

impl CheckRun<'_> {
    /// Returns whether a door of the sale answers under `/_sluice/`.
    async fn check_routes(&mut self) -> bool {
        let site = &self.plan.site;
        let cookie = format!("{}=check", cookies::OFFER);
        let first = self.get(site, "/_sluice/probe", &[("cookie", &cookie)]).await;
        let seen = json_of(&first);
        if !seen["sale"].is_string() {
            let got = describe(&first);
            self.problem(
                "routes",
                format!(
                    "{site}/_sluice/probe gives {got}. Send everything under /_sluice/ to the door."
                ),
            );
            return false;
        }
        if seen["sale"] != self.plan.sale {
            self.problem("routes", format!("This door serves the sale {}.", seen["sale"]));
            return false;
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
        true
    }

    async fn check_caching(&mut self, seen: &Value, cookie: &str) {
        let second = self.get(&self.plan.site, "/_sluice/probe", &[("cookie", cookie)]).await;
        let state = self.get(&self.plan.site, "/_sluice/state", &[]).await;
        let lasting = header_of(&state, CACHE_CONTROL).split(',').find(|rule| {
            rule.split_once("age=")
                .is_some_and(|(_, age)| age.parse::<u64>().is_ok_and(|age| age > 2))
        });
        if json_of(&second)["serial"] == seen["serial"] {
            self.problem(
                "caching",
                "A cache keeps personal answers of the door. Make it obey Cache-Control.",
            );
        } else if let Some(rule) = lasting {
            self.problem("caching", format!("/_sluice/state has {}, so visitors miss their turn. Keep the door's Cache-Control.", rule.trim()));
        } else {
            self.ok("caching", "No personal answer was cached.");
        }
    }

    async fn check_address(&mut self, seen: &Value) {
        let site = &self.plan.site;
        let address = seen["address"].as_str().unwrap_or_default();
        let forged =
            self.get(site, "/_sluice/probe", &[("x-forwarded-for", INVENTED_ADDRESS)]).await;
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

    async fn check_protection(&mut self, path: &str, cookie: &str) {
        let site = &self.plan.site;
        let forged = [("sluice-visitor", FORGED_VISITOR), ("sluice-ticket", "forged")];
        let plain = self.get(site, path, &forged).await;
        if !is_sent_to_wait(&plain) {
            let advice = match &plain {
                Ok(response) if response.status().is_server_error() => {
                    "The gateway may not reach the door, or is not in --trusted-proxy"
                }
                _ if header_of(&plain, LOCATION).contains("/_sluice/") => {
                    "The gateway must keep the door's Location as it is"
                }
                _ => "Add it to --protect, and let the gateway ask the door about every path",
            };
            return self.problem(
                "protection",
                format!("{path} without a badge gives {}. {advice}.", describe(&plain)),
            );
        }
        let mut open = Vec::new();
        for spelling in spellings(path) {
            let fetched = self.get(site, &spelling, &[]).await;
            if fetched.is_ok_and(|response| response.status().is_success()) {
                open.push(spelling);
            }
        }
        match open.is_empty() {
            true => self.ok("protection", format!("{path} needs a badge, also in other spellings.")),
            false => self.problem("protection", format!("These spellings pass without a badge: {}. Let the gateway ask the door about every path.", open.join(" "))),
        }
        let admitted = self.get(site, path, &[("cookie", cookie)]).await;
        if is_sent_to_wait(&admitted) {
            return self.problem("admission", format!("{path} sends an admitted visitor back to the waiting page. Let the gateway pass Cookie to the door."));
        }
        if !admitted.as_ref().is_ok_and(|response| !response.status().is_server_error()) {
            return self.problem(
                "admission",
                format!("{path} with a badge gives {}. The shop may be down.", describe(&admitted)),
            );
        }
        match is_sent_to_wait(&self.get(site, path, &[]).await) {
            true => self.ok("admission", format!("A badge opens {path}.")),
            false => self.problem("admission", format!("A cache serves {path} to visitors without a badge. Do not cache protected paths.")),
        }
    }

    async fn check_headers(&mut self, cookie: &str) {
        const CODE: &str = "forged_headers";
        let Some(echo) = &self.plan.echo else {
            return self.add(
                CODE,
                CheckResult::NotChecked,
                "To see whether the shop believes forged headers, name a path with --echo.",
            );
        };
        let site = &self.plan.site;
        for name in ["sluice-visitor", "sluice_visitor", "sluice.visitor"] {
            for cookie in ["", cookie] {
                let forged =
                    self.get(site, echo, &[(name, FORGED_VISITOR), ("cookie", cookie)]).await;
                if has_text(&forged, FORGED_VISITOR) {
                    return self.problem(CODE, format!("The shop believes a visitor's own header {name}. Let the gateway remove it on every path."));
                }
            }
        }
        let genuine = self.get(site, echo, &[("cookie", cookie)]).await;
        match has_text(&genuine, GENUINE_VISITOR) {
            true => self.ok(CODE, "The shop gets the door's headers, and no forged ones."),
            false => self.problem(CODE, format!("{echo} gives {} without the visitor. Either it does not print Sluice-Visitor, or the gateway does not pass it on.", describe(&genuine))),
        }
    }

    async fn check_origins(&mut self) {
        const CODE: &str = "way_around";
        if self.plan.origins.is_empty() {
            self.add(CODE, CheckResult::NotChecked, "To see whether the shop can be reached around the door, name its servers with --origin.");
        }
        let path = self.plan.protected.first().map_or("/", String::as_str);
        for origin in &self.plan.origins {
            let mut direct = self.get(origin, path, &[]).await;
            // A protected path can also refuse because it needs a login.
            for open in self.plan.echo.as_deref().into_iter().chain(["/"]) {
                if is_refused(&direct) {
                    direct = self.get(origin, open, &[]).await;
                }
            }
            match &direct {
                _ if is_sent_to_wait(&direct) => self.ok(CODE, format!("{origin} is behind the door too.")),
                _ if is_refused(&direct) => self.ok(CODE, format!("{origin} refuses this machine.")),
                Ok(_) => self.problem(CODE, format!("This machine reaches {origin} around the door, and could send it any headers. Close it to all but the door or the gateway, and check from outside.")),
                Err(why) if why.contains("certificate") => self.problem(CODE, format!("{origin} accepts connections from this machine: {why}.")),
                Err(why) => self.ok(CODE, format!("This machine does not reach {origin}: {why}.")),
            }
        }
    }

    async fn get(&self, site: &SiteUrl, path: &str, headers: &[(&str, &str)]) -> Fetched {
        let mut request = Request::get(format!("{site}{path}")).header("accept", "text/html");
        for (name, value) in headers.iter().filter(|(_, value)| !value.is_empty()) {
            request = request.header(*name, *value);
        }
        fetch(&self.http, request.body(Body::empty()).map_err(|error| error.to_string())?).await
    }

    fn ok(&mut self, code: &'static str, message: impl Into<String>) {
        self.add(code, CheckResult::Ok, message);
    }

    fn problem(&mut self, code: &'static str, message: impl Into<String>) {
        self.add(code, CheckResult::Problem, message);
    }

    fn add(&mut self, code: &'static str, result: CheckResult, message: impl Into<String>) {
        self.findings.push(CheckFinding { code, result, message: message.into() });
    }
}

/// Other ways to write a path, which some servers read as the same.
fn spellings(path: &str) -> Vec<String> {
    let rest = path.trim_matches('/');
    let Some(first) = rest.bytes().next().filter(u8::is_ascii_alphanumeric) else {
        return Vec::new();
    };
    vec![
        format!("/{}", rest.to_ascii_uppercase()),
        format!("/%{first:02X}{}", &rest[1..]),
        format!("//{rest}"),
        format!("/{rest}/"),
        format!("/{rest};a"),
        format!("/{rest}.json"),
        format!("/a/../{rest}"),
        format!("/a/..%2F{rest}"),
        format!("/index.php/{rest}"),
        format!("/_sluice/../{rest}"),
    ]
}

fn is_refused(fetched: &Fetched) -> bool {
    fetched.as_ref().is_ok_and(|response| matches!(response.status().as_u16(), 401 | 403))
}

fn is_sent_to_wait(fetched: &Fetched) -> bool {
    header_of(fetched, LOCATION).starts_with("/_sluice/")
}

fn header_of(fetched: &Fetched, name: impl AsHeaderName) -> &str {
    let value = fetched.as_ref().ok().and_then(|response| response.headers().get(name));
    value.and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn json_of(fetched: &Fetched) -> Value {
    let body = fetched.as_ref().map(|response| serde_json::from_slice(response.body()));
    body.ok().and_then(Result::ok).unwrap_or_default()
}

fn has_text(fetched: &Fetched, text: &str) -> bool {
    fetched.as_ref().is_ok_and(|response| String::from_utf8_lossy(response.body()).contains(text))
}

fn describe(fetched: &Fetched) -> String {
    match fetched {
        Ok(response) => format!("the status {}", response.status().as_u16()),
        Err(why) => format!("no answer ({why})"),
    }
}
