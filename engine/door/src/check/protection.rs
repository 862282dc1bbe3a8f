//! Checks that a protected path needs a badge, and that a badge opens it.

use hyper::header::LOCATION;

use super::run::{
    CheckRun, FORGED_VISITOR, MISSING_NAME, describe, header_of, is_sent_to_wait, is_success,
    is_unanswered, json_of,
};

impl CheckRun<'_> {
    /// Returns whether the site has refused a GET without a badge.
    pub(super) async fn check_protection(&mut self, path: &str, cookie: &str) -> bool {
        let probe = json_of(&self.ask_door(&format!("probe?{path}"), &[]).await);
        let methods: Option<Vec<String>> = serde_json::from_value(probe["methods"].clone()).ok();
        let sale = &self.plan.sale;
        match methods.filter(|_| probe["has_rules"] == true) {
            Some(methods) if methods.is_empty() => {
                self.problem("protection", format!("No rule sends {path} to the room {sale}."));
            }
            Some(methods) if !methods.iter().any(|it| it == "GET") => {
                self.try_other_methods(path, &methods.join(", ")).await;
            }
            _ => return self.try_path(path, cookie).await,
        }
        false
    }

    /// A real POST could place an order. The door takes a GET with an override for any method.
    async fn try_other_methods(&mut self, path: &str, methods: &str) {
        const CODE: &str = "protection";
        // A cache may rightly have the page of the path itself.
        let target = format!("{path}{}{MISSING_NAME}", if path.contains('?') { '&' } else { '?' });
        let fetched =
            self.get(&self.plan.site, &target, &[("x-http-method-override", "GET")]).await;
        if is_sent_to_wait(&fetched) {
            let message = format!(
                "A rule names {path} for {methods}, and has stopped a harmless request in its \
                 place."
            );
            return self.ok(CODE, message);
        }
        let message = format!(
            "A rule names {path} for {methods}, but a request that it should stop gives {}. Let \
             the gateway ask the door about every path, with all headers.",
            describe(&fetched)
        );
        self.problem(CODE, message);
    }

    async fn try_path(&mut self, path: &str, cookie: &str) -> bool {
        let site = &self.plan.site;
        let forged = [("sluice-visitor", FORGED_VISITOR), ("sluice-tickets", "forged")];
        let plain = self.get(site, path, &forged).await;
        if !is_sent_to_wait(&plain) {
            let advice = match &plain {
                Ok(response) if response.status().is_server_error() => {
                    "The gateway may not reach the door, or is not in --trusted-proxy"
                }
                _ if header_of(&plain, LOCATION).contains("/_sluice/") => {
                    "The gateway must keep the door's Location as it is"
                }
                _ => "Protect it, and let the gateway ask the door about every path",
            };
            self.problem(
                "protection",
                format!("{path} without a badge gives {}. {advice}.", describe(&plain)),
            );
            return false;
        }
        self.check_aliases(path, cookie).await;
        self.check_admission(path, cookie).await;
        true
    }

    async fn check_admission(&mut self, path: &str, cookie: &str) {
        const CODE: &str = "admission";
        let site = &self.plan.site;
        let admitted = self.get(site, path, &[("cookie", cookie)]).await;
        let next = header_of(&admitted, LOCATION);
        if is_sent_to_wait(&admitted) {
            if !next.starts_with(&self.base) {
                return self.not_checked(CODE, format!("{path} also needs a turn at {next}."));
            }
            let message = format!(
                "{path} sends an admitted visitor back to the waiting page. Let the gateway pass \
                 Cookie to the door."
            );
            return self.problem(CODE, message);
        }
        if is_unanswered(&admitted) {
            let got = format!("{path} with a badge gives {}", describe(&admitted));
            return match admitted.is_ok_and(|response| response.status() == 429) {
                true => self.not_checked(CODE, format!("{got}. Check again later.")),
                false => self.problem(CODE, format!("{got}. The shop may be down.")),
            };
        }
        if is_sent_to_wait(&self.get(site, path, &[]).await) {
            let answer = if is_success(&admitted) {
                String::new()
            } else {
                format!(", which gives {}", describe(&admitted))
            };
            return self.ok(CODE, format!("A badge opens {path}{answer}."));
        }
        let advice = "Do not cache protected paths";
        self.problem(CODE, format!("A cache serves {path} to visitors without a badge. {advice}."));
    }
}
