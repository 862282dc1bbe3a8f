//! Checks that a visitor can give the proofs that the drop or the door asks for.

use hyper::header::LOCATION;
use serde_json::Value;
use sluice_protocol::drops::AddedRoom;

use super::run::{CheckRun, describe, header_of, is_sent_to_wait, is_success};

/// A login page can add a slash or a language, and then lead to a form.
const REDIRECTS_MAX: usize = 5;

impl CheckRun<'_> {
    /// `seen` is the answer to a probe.
    pub(super) async fn check_joining(&mut self, seen: &Value, room: AddedRoom) {
        const CODE: &str = "joining";
        let has_captcha = seen["has_captcha"] == true;
        let login_page = seen["login_page"].as_str();
        if room.needs_captcha && !has_captcha {
            self.problem(CODE, "The drop needs a captcha, but the door has no --captcha.");
        }
        if room.needs_login && login_page.is_none() {
            self.problem(CODE, "The drop needs a login, but the door has no --login-page.");
        }
        if room.lots_per_address > 0 && !has_captcha && login_page.is_none() {
            let message = format!(
                "With lots_per_address = {}, further visitors from one office or mobile network \
                 have no way to join. Give the door --captcha with --captcha-if-needed, or \
                 --login-page with --login-if-needed.",
                room.lots_per_address
            );
            self.advise("lots", message);
        }
        if let Some(page) = login_page {
            self.check_login_page(page).await;
        }
    }

    async fn check_login_page(&mut self, page: &str) {
        const CODE: &str = "login_page";
        let site = &self.plan.site;
        let mut address = page.to_owned();
        for _ in 0..REDIRECTS_MAX {
            let path = address.strip_prefix(site.as_str()).unwrap_or(&address);
            if !path.starts_with('/') || path.starts_with("//") {
                break;
            }
            let fetched = self.get(site, path, &[]).await;
            if is_success(&fetched) {
                return self.ok(CODE, format!("A visitor without a badge can open {page}."));
            }
            if is_sent_to_wait(&fetched) {
                let message =
                    format!("Nobody can log in, because {path} leads back to the room. Open it.");
                return self.problem(CODE, message);
            }
            if header_of(&fetched, LOCATION).is_empty() {
                let message = format!("The login page {path} gives {}.", describe(&fetched));
                return match fetched.is_ok_and(|it| matches!(it.status().as_u16(), 401 | 429)) {
                    true => self.not_checked(CODE, message),
                    false => self.problem(CODE, message),
                };
            }
            header_of(&fetched, LOCATION).clone_into(&mut address);
        }
        self.not_checked(CODE, format!("The login goes on at {address}. Try it in a browser."));
    }
}
