//! Says which requests need the badge of which room.
//!
//! A request passes the rules in their order, until one leaves it open or lets it bypass the door.
//! It needs a badge for each rule with rooms that it has matched on the way.
//!
//! - `conditions`: whether a request matches a rule
//! - `query`: the same for its parameters
//! - `file`: reads the rules from a file
//! - `outline`: describes them for `sluice door check`

mod conditions;
mod file;
mod outline;
mod query;

use std::cmp::Reverse;
use std::sync::Arc;

use sluice_client::SaleName;

use crate::error::DoorError;
use crate::host::HostName;
use crate::room::{Room, RoomOptions};
use crate::settings::DoorSettings;
use conditions::{DoorRule, RuleConditions};
pub(crate) use conditions::{RuleEffect, RuledRequest, has_method_override};
pub use file::check_rules;
pub(crate) use file::read_rules_text;
pub(crate) use outline::RuleOutline;

/// The rules of a door at one time.
pub(crate) struct DoorRules {
    /// In the order in which the rules first name them.
    pub(crate) rooms: Vec<Arc<Room>>,
    /// The first of these, or a stand-in if there is none.
    pub(crate) first_room: Arc<Room>,
    /// The options of each room, which it gets when these rules take effect.
    options: Vec<RoomOptions>,
    /// The file from which they come.
    pub(crate) text: String,
    hosts: Vec<HostName>,
    rules: Vec<DoorRule>,
}

impl DoorRules {
    pub(crate) fn load(settings: &DoorSettings) -> Result<Self, DoorError> {
        let Some(path) = &settings.rules_file else { return Self::of_flags(settings) };
        let rules = read_rules_text(path).and_then(|text| Self::parse(text, settings, &[]));
        let rules =
            rules.map_err(|why| DoorError::Setting(format!("{}: {why}", path.display())))?;
        rules.apply_options();
        Ok(rules)
    }

    /// It keeps those of the `known` rooms that the text names.
    pub(crate) fn parse(
        text: String,
        settings: &DoorSettings,
        known: &[Arc<Room>],
    ) -> Result<Self, String> {
        let file::ParsedRules { rooms, options, hosts, rules } =
            file::parse(&text, options_of(settings), known)?;
        let stand_in = || Arc::new(Room::stand_in(options_of(settings)));
        let first_room = rooms.first().map_or_else(stand_in, Arc::clone);
        Ok(Self { rooms, first_room, options, text, hosts, rules })
    }

    pub(crate) fn apply_options(&self) {
        for (room, options) in self.rooms.iter().zip(&self.options) {
            room.set_options(*options);
        }
    }

    pub(crate) fn room(&self, sale: &str) -> Option<&Arc<Room>> {
        self.rooms.iter().find(|room| room.sale == sale)
    }

    pub(crate) fn has_turn_rule(&self, room: &Arc<Room>) -> bool {
        self.rules.iter().any(|rule| match &rule.effect {
            RuleEffect::Turn(rooms) => rooms.iter().any(|it| Arc::ptr_eq(it, room)),
            RuleEffect::Rooms(_) | RuleEffect::Open | RuleEffect::Bypass => false,
        })
    }

    /// The one under which the door probes the shop.
    pub(crate) fn first_host(&self) -> Option<&HostName> {
        self.hosts.first()
    }

    /// `None` for a host that is not the shop's. Servers answer it as one of their own.
    pub(crate) fn known_host(&self, host: &str) -> Option<&HostName> {
        self.hosts.iter().find(|own| own.is(host))
    }

    /// The effects of the rules that a request matches, in their order.
    pub(crate) fn effects<'a>(
        &'a self,
        request: &RuledRequest<'_>,
    ) -> impl Iterator<Item = &'a RuleEffect> {
        self.rules.iter().filter(|rule| rule.is_matched_by(request)).map(|rule| &rule.effect)
    }

    /// The longer path decides, and of equal ones the stricter flag.
    fn of_flags(settings: &DoorSettings) -> Result<Self, DoorError> {
        let name = SaleName::new(&settings.sale)
            .ok_or_else(|| DoorError::Setting("the name of the drop is invalid".to_owned()))?;
        let options = options_of(settings);
        let first_room = Arc::new(Room::only(name, options));
        let rooms = vec![Arc::clone(&first_room)];
        let mut rules = Vec::new();
        for (paths, effect) in [
            (&settings.protect, RuleEffect::Rooms(rooms.clone())),
            (&settings.open, RuleEffect::Open),
            (&settings.bypass, RuleEffect::Bypass),
        ] {
            for path in paths {
                let conditions =
                    RuleConditions { paths: vec![path.clone()], ..RuleConditions::default() };
                rules.push(DoorRule { conditions, effect: effect.clone() });
            }
        }
        rules.sort_by_key(|rule| Reverse(rule.conditions.paths[0].depth()));
        Ok(Self {
            rooms,
            first_room,
            options: vec![options],
            text: String::new(),
            hosts: Vec::new(),
            rules,
        })
    }
}

fn options_of(settings: &DoorSettings) -> RoomOptions {
    RoomOptions { units: settings.units, offers_products: settings.offers_products, lead_ms: None }
}
