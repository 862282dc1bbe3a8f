//! Reads and writes the table `[waiting_list]`.

use sluice_input::is_unprintable;
use sluice_protocol::drops::{AddedTerms, LIST_FORM_MAX, ListTerms};
use sluice_protocol::limits::{HOLD_MS_MAX, LIST_CARTS_MAX};

use super::beacon::BeaconKeys;
use super::fields::{EARLY_MS_MAX, FieldReader, parse_count};
use super::format::{DropFileTable, ListTable};
use super::writer::FileWriter;
use crate::error::DropError;
use crate::values::format_span;

/// A list of this size needs about 25 MB of each node's memory when it is full.
const SIZE_DEFAULT: u32 = 100_000;

impl FieldReader<'_> {
    pub(super) fn add_list(
        &self,
        file: &DropFileTable,
        added: &mut AddedTerms,
    ) -> Result<(), DropError> {
        let Some(list) = &file.waiting_list else { return Ok(()) };
        if let Some(at) = &list.beacon
            && file.waiting_room.as_ref().is_some_and(|room| room.beacon.is_some())
        {
            return Err(self.error(at, "a drop has one beacon: remove that of the waiting room"));
        }
        added.list = self.list_terms(list)?;
        added.list_form = self.field(&list.form, parse_form)?.unwrap_or_default();
        Ok(())
    }

    fn list_terms(&self, list: &ListTable) -> Result<ListTerms, DropError> {
        let size = self.field(&list.size, |text| parse_count(text, 1..=LIST_CARTS_MAX.into()))?;
        let answer_ms = self.span(&Some(list.answer_time.clone()), 1..=HOLD_MS_MAX.into())?;
        let opens_lead_ms = self.span(&list.raffle_opens, 1..=EARLY_MS_MAX)?.unwrap_or(0);
        let closes_lead_ms = self.span(&list.raffle_closes, 0..=EARLY_MS_MAX)?.unwrap_or(0);
        if list.raffle_opens.is_none()
            && let Some(at) = list.raffle_closes.as_ref().or(list.beacon.as_ref())
        {
            return Err(self.error(at, "this needs a raffle: add raffle_opens"));
        }
        if let Some(at) = list.raffle_opens.as_ref().filter(|_| opens_lead_ms <= closes_lead_ms) {
            let closes = format_span(closes_lead_ms);
            let why = format!("the raffle closes {closes} before the start, so write more");
            return Err(self.error(at, why));
        }
        let beacon = BeaconKeys {
            source: &list.beacon,
            round: &list.beacon_round,
            time: &list.beacon_time,
            period: &list.beacon_period,
            is_required: &list.wait_for_beacon,
            closing_key: "raffle_closes",
        };
        Ok(ListTerms {
            size: size.unwrap_or(SIZE_DEFAULT),
            answer_ms: answer_ms.expect("the key is required"),
            opens_lead_ms,
            closes_lead_ms,
            beacon: self.beacon_terms(&beacon, closes_lead_ms)?,
        })
    }
}

impl FileWriter<'_> {
    pub(super) fn list_terms(&mut self, list: &ListTerms, form: &str) {
        self.text += "\n[waiting_list]\n";
        self.number("size", list.size.into());
        self.span("answer_time", list.answer_ms.into());
        self.span("raffle_opens", list.opens_lead_ms);
        self.span("raffle_closes", list.closes_lead_ms);
        self.beacon(list.beacon);
        self.text("form", Some(form).filter(|form| !form.is_empty()));
    }
}

fn parse_form(text: &str) -> Result<String, String> {
    if text.len() > LIST_FORM_MAX {
        return Err(format!("an address has at most {LIST_FORM_MAX} bytes"));
    }
    // A browser takes `//` and `/\` for the beginning of a host.
    let rest = ["/", "https://", "http://"].iter().find_map(|start| text.strip_prefix(start));
    let is_address = text == "/" || rest.is_some_and(|it| !it.is_empty() && !it.starts_with('/'));
    if !is_address || text.contains(|it| it == ' ' || it == '\\' || is_unprintable(it)) {
        return Err("expected a path such as \"/waitlist\", or an address with https://".to_owned());
    }
    Ok(text.to_owned())
}
