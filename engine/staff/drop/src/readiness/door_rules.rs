//! The rules for the doors of a waiting room. The leader knows them by their signs of life.

use std::time::Duration;

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error, SaleName, Standstill};
use sluice_protocol::door::{HAS_CAPTCHA, HAS_LOGIN_PAGE};
use sluice_protocol::drops::{AddedRoom, DoorCensus};

use crate::catalogue::read_status;
use crate::problems::ProblemSeverity::{Error as Fault, Hint};
use crate::problems::{ReadinessRule, SaleProblem};

/// In this time, a door that has just started or has lost its leader shows itself.
const PATIENCE: Duration = Duration::from_secs(1);

const NO_DOOR: &str = "No door serves its waiting room. Add a rule for this drop to the rules of \
    your doors, unless your shop has its own waiting page.";

/// The doors of a waiting room, and what the room asks of them.
#[derive(Debug)]
pub struct RoomDoors {
    census: DoorCensus,
    room: AddedRoom,
    standstill: Option<Standstill>,
}

const DOOR_RULES: &[ReadinessRule<RoomDoors>] = &[
    ReadinessRule {
        severity: Fault,
        code: "no_door",
        message: NO_DOOR,
        applies: |it| it.count() == 0 && it.expects_door(),
    },
    ReadinessRule {
        severity: Hint,
        code: "no_door",
        message: NO_DOOR,
        applies: |it| it.count() == 0 && !it.expects_door(),
    },
    ReadinessRule {
        severity: Fault,
        code: "door_without_login",
        message: "The drop needs a login, but a door cannot send visitors to one. Give it \
            --login-page.",
        applies: |it| it.room.needs_login && it.has_door_without(HAS_LOGIN_PAGE),
    },
    ReadinessRule {
        severity: Fault,
        code: "door_without_captcha",
        message: "The drop needs a captcha, but a door has none. Give it --captcha.",
        applies: |it| it.room.needs_captcha && it.has_door_without(HAS_CAPTCHA),
    },
    ReadinessRule {
        severity: Fault,
        code: "room_off",
        message: "The room is off, so everybody passes. Switch it on with `sluice door on`.",
        applies: |it| it.standstill == Some(Standstill::Off),
    },
    ReadinessRule {
        severity: Fault,
        code: "shop_down",
        message: "The doors cannot reach the shop, so they admit nobody. Start the shop, or \
            correct their --upstream or --shop-health.",
        applies: |it| it.standstill == Some(Standstill::ShopDown),
    },
    ReadinessRule {
        severity: Hint,
        code: "no_way_past_lots",
        message: "A door has neither a captcha nor a login page, so visitors cannot join once \
            their address has used its lots.",
        applies: |it| {
            it.room.lots_per_address > 0 && it.has_door_without(HAS_CAPTCHA | HAS_LOGIN_PAGE)
        },
    },
];

impl RoomDoors {
    /// Takes a second if no door serves the room.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn read(client: &Client, name: SaleName) -> Result<Self, Error> {
        let calls = DropCalls { client, name };
        let mut census = calls.doors().await?;
        if census.abilities.is_empty() {
            tokio::time::sleep(PATIENCE).await;
            census = calls.doors().await?;
        }
        let room =
            read_status(client, name).await?.and_then(|it| it.terms?.room).unwrap_or_default();
        let standstill = client.room(name.as_str()).await?.and_then(|room| room.standstill);
        Ok(Self { census, room: room.added, standstill })
    }

    /// The doors that serve the room.
    pub fn count(&self) -> usize {
        self.census.abilities.len()
    }

    /// Applies all rules.
    pub fn problems(&self) -> Vec<SaleProblem> {
        DOOR_RULES.iter().filter_map(|rule| rule.check(self)).collect()
    }

    /// Whether a problem is one of these rules.
    pub fn has_rule(code: &str) -> bool {
        DOOR_RULES.iter().any(|rule| rule.code == code)
    }

    /// Otherwise the shop may have its own waiting page, which no check can see.
    fn expects_door(&self) -> bool {
        self.census.has_doors || self.room.restricts_joins()
    }

    fn has_door_without(&self, abilities: u8) -> bool {
        self.census.abilities.iter().any(|it| it & abilities == 0)
    }
}
