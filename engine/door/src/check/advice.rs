//! Names settings that work, but have a known weakness.

use serde_json::Value;
use sluice_protocol::drops::AddedRoom;

use super::run::{CheckRun, MISSING_NAME, is_sent_to_wait};

impl CheckRun<'_> {
    /// `seen` is the answer to a probe.
    pub(super) async fn give_advice(&mut self, seen: &Value, has_tickets: bool, room: AddedRoom) {
        let unlisted = format!("/{MISSING_NAME}");
        if !has_tickets && !is_sent_to_wait(&self.get(&self.plan.site, &unlisted, &[]).await) {
            self.advise(
                "protect_all",
                "No ticket guards the stock, so one address that the door does not know lets a \
                 script buy without waiting. Protect all but the paths that you list: --protect / \
                 with --open and --bypass, or a room under [otherwise] in the rules.",
            );
        }
        if seen["needs_login"] == false && !room.needs_login {
            let setting =
                if has_tickets { "login = true in the drop's file" } else { "--login-page" };
            let who = if room.lots_per_address > 0 { "with many addresses" } else { "easily" };
            let message = format!(
                "Visitors need no login, so a script {who} gets many places. With {setting}, each \
                 account has one chance."
            );
            self.advise("logins", message);
        }
        if seen["watches_shop"] != true {
            self.advise(
                "shop_health",
                "The door that has answered does not watch the shop. If no door does, turns run \
                 out while the shop is down. Name a page with --shop-health.",
            );
        }
    }
}
