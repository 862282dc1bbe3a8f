//! Checks that the shop believes no forged header, and cannot be reached around the door.

use super::run::{
    CheckRun, FORGED_VISITOR, Fetched, GENUINE_VISITOR, describe, is_sent_to_wait, json_of,
};

impl CheckRun<'_> {
    pub(super) async fn check_health(&mut self) {
        let probe = json_of(&self.ask_door("probe", &[]).await);
        if let Some(status) = probe["useless_health_status"].as_u64() {
            let message = format!(
                "The shop answers the door's health probe with the status {status}, which it may \
                 also give in an outage. Put your site first in `hosts` of the rules, or name a \
                 page that gives 200 with --shop-health."
            );
            self.advise("shop_health", message);
        }
    }

    pub(super) async fn check_headers(&mut self, cookie: &str) {
        const CODE: &str = "forged_headers";
        let Some(echo) = &self.plan.echo else {
            return self.not_checked(
                CODE,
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

    pub(super) async fn check_origins(&mut self) {
        const CODE: &str = "way_around";
        if self.plan.origins.is_empty() {
            self.not_checked(CODE, "To see whether the shop can be reached around the door, name its servers with --origin.");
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
}

fn is_refused(fetched: &Fetched) -> bool {
    fetched.as_ref().is_ok_and(|response| matches!(response.status().as_u16(), 401 | 403))
}

fn has_text(fetched: &Fetched, text: &str) -> bool {
    fetched.as_ref().is_ok_and(|response| String::from_utf8_lossy(response.body()).contains(text))
}
