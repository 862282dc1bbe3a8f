//! The results of reads. Each field is declared once, with its meaning and its source. Times are in
//! milliseconds since 1970.

use base64::prelude::{BASE64_STANDARD, Engine};
use sluice_client::{
    Beacon, Client, CountEffect, Group, Itemised, KeyView, Line, Name, NamedReservation, Product,
    ProductAvailability, REASON_CALLED_OFF, REASON_CHANGED, REASON_SHORTFALL, RateLimit,
    ReplaceOutcome, ReservationId, ReservationPage, ReservationState, ReturnTerms, RoomStatus,
    Sale, Texts, TierProgress, WholeOrder,
};
use sluice_protocol::payment::{PaymentState, REASON_RELEASED};
use sluice_protocol::report::{NumberOrText, Report, ReportStatus, count, refusal, success};

use crate::declaration::views;
use crate::drops::AvailableJson;

views! {
    /// A product with its stock and its terms.
    ProductJson from |product: &Product| {
        /// The name of the product, or its number if it has none.
        product: NumberOrText = NumberOrText::new(product.id.0, product.name.as_ref().map(Name::as_str)),
        /// All units: free, held and sold.
        stock: u64 = product.total(),
        /// The units that can be held. 2^40 if the stock is unlimited.
        free: u64 = product.available(),
        /// The units in holds.
        held: u64 = product.held,
        /// The sold units that have not come back.
        sold: u64 = product.sold,
        /// Whether the stock has no limit.
        unlimited: bool = product.terms.unlimited,
        /// The most units for one user. 0 = only `sale_limit` applies.
        per_user_limit: u32 = product.terms.per_user_limit,
        /// How long a hold lasts.
        hold_ms: u32 = product.terms.hold_ms,
        /// When selling starts.
        opens_ms: u64 = product.terms.opens_ms,
        /// When selling ends. 0 = never.
        closes_ms: u64 = product.terms.closes_ms,
        /// Whether the product can never be restocked.
        sealed: bool = product.sealed,
        /// Whether the product can never change again.
        retired: bool = product.retired,
        /// Whether a new hold can be sold after it has expired.
        late_confirms: bool = product.late_confirms,
        /// When the first held unit can return. 0 = never.
        earliest_return_ms: u64 = product.earliest_return_ms,
        /// The longest time from the start of a hold to its deadline.
        hold_age_ms_max: u32 = product.hold_age_ms_max,
        /// The held units that the last count has not found. Units that return pay it first.
        shortfall: u64 = product.shortfall,
        /// When the last count was taken. 0 = never.
        counted_ms: u64 = product.counted_ms,
        /// The number that the ledger has given to a product with a name.
        #[serde(skip_serializing_if = "Option::is_none")]
        product_number: Option<u64> = product.name.map(|_| product.id.0),
        /// The sold units that have come back.
        returned: u64 = product.returned,
        /// The number of products on which it draws. They may allow fewer units than `free`.
        draw_count: u32 = product.draws,
        /// The most units that one user may have of all products of its stored sale. 0 = no limit.
        sale_limit: u32 = product.sale_limit,
        /// What a new order meets instead, while a drop offers the product or its stored sale is
        /// paused.
        #[serde(skip_serializing_if = "Option::is_none")]
        offer: Option<AvailableJson> = None,
    }

    /// A product on which another one draws.
    DrawJson from |draw: &(Product, u32)| {
        /// The name or the number of the product.
        product: NumberOrText = NumberOrText::new(draw.0.id.0, draw.0.key().text()),
        /// The units that each unit of the other product takes.
        quantity: u32 = draw.1,
        /// Its units that can be held. 2^40 if the stock is unlimited.
        free: u64 = draw.0.available(),
    }

    /// What a product draws on.
    DrawListJson from |draws: &Vec<(Product, u32)>| {
        /// The products on which it draws.
        draws: Vec<DrawJson> = draws.iter().map(Into::into).collect(),
    }

    /// The return terms of a product.
    ReturnTermsJson from |terms: &ReturnTerms| {
        /// How long after its sale the return of an order is checked against it.
        period_ms: u64 = terms.period_ms,
        /// Whether units can come back although their order is forgotten.
        allow_unverified: bool = terms.allows_unverified,
        /// The sold units whose orders the ledger remembers.
        verifiable: u64 = terms.verifiable_units,
        /// The other sold units. Unverified returns can bring back at most this many.
        unverifiable: u64 = terms.unverifiable_units,
    }

    /// One product in an order.
    OrderItemJson from |item: &NamedReservation| {
        /// The name or the number of the product.
        product: NumberOrText = NumberOrText::new(item.product.0, item.texts.product()),
        /// Its units in the order.
        quantity: u32 = item.quantity,
        /// Those that have come back.
        returned: u64 = item.returned.into(),
        /// Whether other items draw on these units. Leave it out of a return.
        drawn: bool = item.is_drawn(),
        /// The drop that has sold the units.
        #[serde(skip_serializing_if = "Option::is_none")]
        drop: Option<String> = item.texts.round().map(|round| round.drop.to_string()),
        /// The regular start of its time slot, or the start of its trial.
        #[serde(skip_serializing_if = "Option::is_none")]
        slot_ms: Option<u64> = item.texts.round().map(|round| round.slot_ms).filter(|ms| *ms != 0),
        /// Whether staff have only tried the drop.
        #[serde(skip_serializing_if = "Option::is_none")]
        trial: Option<bool> = item.texts.round().map(|round| round.is_trial),
    }

    /// What an order has besides its report.
    OrderItemsJson from |order: &WholeOrder| {
        /// The ordered items, and then the drawn ones.
        items: Vec<OrderItemJson> = order.items.iter().map(Into::into).collect(),
    }

    /// An ordered item in the result of a lookup.
    ReservationJson from |found: &NamedReservation| {
        /// The id of the item: a text, or 32 hexadecimal digits.
        id: String = found.id_key().to_string(),
        /// Its status, and its other fields.
        #[serde(flatten)]
        report: Report = reservation_report(found),
        /// When its hold has ended. 0 = not yet.
        ended_ms: u64 = found.ended_ms,
        /// The number that the ledger has given to a product with a name.
        #[serde(skip_serializing_if = "Option::is_none")]
        product_number: Option<u64> = product_number(found),
    }

    /// A page of ordered items.
    ReservationPageJson from |page: &ReservationPage| {
        /// The items, in no particular order.
        reservations: Vec<ReservationJson> = page.reservations.iter().map(Into::into).collect(),
        /// The cursor of the next page. Only without it is the list complete.
        #[serde(skip_serializing_if = "Option::is_none")]
        next: Option<u32> = page.next,
        /// Ended orders that began before this time may be missing. 0 = none is missing.
        remembers_from_ms: u64 = page.remembers_from_ms,
        /// True if space was short, so that paid orders may be missing within their return period.
        #[serde(skip_serializing_if = "Option::is_none")]
        forgotten_early: Option<bool> = page.is_forgotten_early.then_some(true),
    }

    /// A rate limit. All 0 = no limit.
    RateJson from |rate: &RateLimit| {
        /// The requests in each period.
        requests: u32 = rate.requests,
        /// The length of the period.
        period_ms: u32 = rate.period_ms,
        /// The requests that may arrive at once.
        burst: u32 = rate.burst,
    }

    /// A ticket key, without its secret.
    KeyJson from |key: &KeyView| {
        /// The id of the key.
        key: u32 = key.id,
        /// Identifies the secret.
        fingerprint: String = format!("{:016x}", key.fingerprint),
    }

    /// A drop or a stored sale with its settings and its keys.
    SaleJson from |sale: &Sale| {
        /// The name of the drop.
        sale: String = sale.name.to_string(),
        /// When selling starts. 2^64 - 1 = not scheduled.
        opens_ms: u64 = sale.settings.opens_ms,
        /// When selling ends. 0 = never.
        closes_ms: u64 = sale.settings.closes_ms,
        /// Whether each hold needs a ticket.
        requires_ticket: bool = sale.settings.requires_ticket,
        /// The limit for each user.
        user_rate: RateJson = (&sale.settings.user_rate).into(),
        /// The limit for all users.
        sale_rate: RateJson = (&sale.settings.sale_rate).into(),
        /// The number of products.
        product_count: u32 = sale.products,
        /// The ticket keys.
        keys: Vec<KeyJson> = sale.keys.iter().map(Into::into).collect(),
        /// The ledger time.
        time_ms: u64 = sale.at.time_ms,
        /// The most units that one user may have of all its products. 0 = no limit.
        per_user_limit: u32 = sale.per_user_limit,
    }

    /// The progress of one tier in a waiting room.
    LineTierJson from |progress: &TierProgress| {
        /// The tier. 0 = users without a tier.
        tier: u8 = progress.tier,
        /// The waiting room has passed all positions below this one.
        passed_below: i64 = count(progress.passed_below),
        /// Users with a position below this one should claim now.
        called_below: i64 = count(progress.called_below),
        /// The units for this tier that are not promised yet.
        spare_units: i64 = count(progress.spare_units),
        /// The recent tickets for each million passed places.
        turnout_ppm: u32 = progress.turnout_ppm,
    }

    /// The public state of a waiting room. A CDN may serve it to all users, so it contains no
    /// secret.
    LineJson from |line: &Line| {
        /// The name of the drop.
        sale: String = line.state.name.to_string(),
        /// The id of the draw.
        line_id: u64 = line.state.id,
        /// What the waiting room is doing: `gathering`, `awaiting_draw`, `admitting`, `paused`,
        /// `all_taken`, `no_stock` or `closed`.
        phase: &'static str = line.state.phase.name(),
        /// The ledger time.
        time_ms: u64 = line.at.time_ms,
        /// When the order is drawn. 2^64 - 1 = not scheduled.
        start_ms: u64 = line.state.start_ms,
        /// The most users who get a ticket in a minute.
        rate_per_minute: u32 = line.state.settings.rate_per_minute,
        /// The time in which called users must claim their tickets.
        wave_ms: u32 = line.state.settings.wave_ms,
        /// The time in which a user must use a ticket.
        ticket_ms: u32 = line.state.settings.ticket_ms,
        /// When the early list closes. 0 = at the start.
        early_until_ms: u64 = line.state.settings.announcement.early_until_ms,
        /// The SHA-256 hash of the ordering key.
        commitment: String = line.state.commitment.to_string(),
        /// The Merkle root of the early list, after it has closed.
        #[serde(skip_serializing_if = "Option::is_none")]
        root: Option<String> = line.state.root.map(|root| root.to_string()),
        /// When the early list has closed. 0 = not yet.
        listed_ms: u64 = line.state.listed_ms,
        /// The service that publishes the beacon's value.
        #[serde(skip_serializing_if = "Option::is_none")]
        beacon_source: Option<String> = beacon(line).map(|beacon| beacon.source.to_string()),
        /// The number of the beacon's value at its source.
        #[serde(skip_serializing_if = "Option::is_none")]
        beacon_round: Option<u64> = beacon(line).map(|beacon| beacon.round),
        /// When the source publishes the beacon's value.
        #[serde(skip_serializing_if = "Option::is_none")]
        beacon_ms: Option<u64> = beacon(line).map(|beacon| beacon.time_ms),
        /// The value that the beacon's source has published.
        #[serde(skip_serializing_if = "Option::is_none")]
        beacon_value: Option<String> = line.state.beacon_value.map(|value| value.to_string()),
        /// The ordering key, from the start on.
        #[serde(skip_serializing_if = "Option::is_none")]
        ordering_key: Option<String> = line.state.ordering_key.map(|key| key.to_string()),
        /// The HMAC key for the positions of early users, from the start on.
        #[serde(skip_serializing_if = "Option::is_none")]
        seed: Option<String> = line.state.draw().map(|draw| draw.seed().to_string()),
        /// The length of the early list, with repeated joins.
        early_joins: i64 = count(line.state.early_joins),
        /// The different users in the early list. An estimate above 1,000.
        crowd: i64 = count(line.state.crowd),
        /// The joins after the early list has closed.
        late_joins: i64 = count(line.state.late_joins),
        /// When the current wave ends. 0 = it has no applicant yet.
        wave_ends_ms: u64 = line.state.wave_ends_ms,
        /// The applicants of the current wave.
        applicants: i64 = count(line.state.applicants),
        /// The valid, unused tickets.
        tickets: i64 = count(line.state.tickets),
        /// All tickets that the waiting room has issued in this draw.
        issued: i64 = count(line.state.issued),
        /// The tickets that have held units.
        used: i64 = count(line.state.used),
        /// The progress of each tier whose users have joined.
        tiers: Vec<LineTierJson> = line.state.tiers.iter().map(Into::into).collect(),
        /// The time for which an absent user keeps the place.
        #[serde(skip_serializing_if = "Option::is_none")]
        absence_ms: Option<u32> = None,
        /// Why the waiting room stands still: `paused`, `shop_down` or `held_up`.
        #[serde(skip_serializing_if = "Option::is_none")]
        standstill: Option<&'static str> = None,
    }

    /// A consumer group.
    GroupJson from |group: &Group| {
        /// The name of the consumer group.
        group: String = group.name.to_string(),
        /// All events up to this sequence are acknowledged.
        cursor: u64 = group.cursor,
        /// The sequence of the last event.
        last: u64 = group.last,
        /// The number of members.
        members: u32 = group.members,
        /// The number of dead letters.
        dead_letters: u32 = group.dead_letters,
        /// The failed deliveries that make a dead letter. 0 = never.
        attempts_max: u32 = group.settings.attempts_max,
        /// The delay after the first failed delivery.
        retry_delay_ms: u32 = group.settings.retry_delay_ms,
        /// The longest delay after a failed delivery.
        retry_delay_ms_max: u32 = group.settings.retry_delay_ms_max,
        /// The group removes a member that is silent for this time.
        session_timeout_ms: u32 = group.settings.session_timeout_ms,
    }
}

impl ProductJson {
    /// A product with the field `offer`, if its own stock and terms do not say what buyers meet.
    pub fn with_offer(product: &Product, found: Option<ProductAvailability>) -> Self {
        let offer = found.as_ref().filter(|it| {
            it.is_drop || it.is_paused || it.deal.is_some_and(|deal| deal.has_usual_orders)
        });
        Self { offer: offer.map(Into::into), ..product.into() }
    }
}

/// The report of a reservation. It has the status and the fields of the request that led to its
/// state.
pub fn reservation_report(found: &NamedReservation) -> Report {
    let with_sequence = |status| success(status).sequence(found.sequence);
    let report = match found.state {
        ReservationState::Held => {
            with_sequence(ReportStatus::Reserved).deadline_ms(found.deadline_ms)
        }
        ReservationState::Confirmed => with_sequence(ReportStatus::Confirmed),
        ReservationState::Expired => with_sequence(ReportStatus::Expired),
        ReservationState::Cancelled => with_sequence(ReportStatus::Cancelled).reason(found.reason),
        ReservationState::Refused => success(ReportStatus::Refused),
        ReservationState::Applied => with_sequence(ReportStatus::Done),
        ReservationState::Tombstone => {
            return success(ReportStatus::Tombstone).is_final(found.is_final).at(found.at);
        }
        ReservationState::None => return refusal(ReportStatus::UnknownReservation),
    };
    let (note, note_base64) = note_fields(&found.texts);
    let returned = (found.returned > 0).then_some(found.returned.into());
    let mut report = Report {
        note,
        note_base64,
        keys: key_fields(&found.texts),
        returned,
        cause: cause_of(found.reason),
        reference: found.texts.reference().map(|reference| reference.to_string()),
        payment: found.texts.payment().map(str::to_owned),
        payment_state: found.payment_state.map(PaymentState::name),
        staff_reason: found.texts.staff_reason().map(str::to_owned),
        ..report
    }
    .product(NumberOrText::new(found.product.0, found.texts.product()))
    .user(NumberOrText::new(found.user.0, found.texts.user()))
    .quantity(found.quantity)
    .with_round(found.texts.round());
    report.refusal = found.refusal.map(|status| ReportStatus::of_refusal(status).name());
    if let Some(part) = found.texts.order() {
        report = report.order(part.id.to_string()).version(part.version).drawn(part.is_drawn);
        report = report.item(part.line).item_count(part.lines);
    }
    report.is_final(found.is_final).at(found.at)
}

/// The report of a whole order: what all its items have in common.
pub fn order_report(order: &WholeOrder) -> Report {
    let mut ordered = order.items.iter().filter(|item| !item.is_drawn());
    let round = order.items[0].texts.round();
    let round = round.filter(|_| ordered.all(|item| item.texts.round() == round));
    let first = reservation_report(&order.items[0]).with_round(round).order(order.id.to_string());
    Report {
        product: None,
        quantity: None,
        returned: None,
        item: None,
        item_count: None,
        drawn: Default::default(),
        ..first
    }
    .version(order.version)
}

/// The report of an exchange or a transfer. It names a group that has not accepted them.
pub async fn replacement_report(client: &Client, result: &Itemised<ReplaceOutcome>) -> Report {
    let mut report = result.report();
    if let ReplaceOutcome::NotAccepted { group: Some(id), .. } = result.outcome {
        let groups = client.groups().await.unwrap_or_default();
        let group = groups.into_iter().find(|group| group.id == id);
        report.group_name = group.map(|group| group.name.to_string());
    }
    report
}

/// Completes the report of a count, or of its preview, with a later read of the product.
pub fn count_report(
    report: Report,
    effect: Option<CountEffect>,
    product: &Product,
    unshipped: u32,
) -> Report {
    let report = report.held(product.held);
    match effect {
        Some(effect) => {
            report.may_be_sold(effect.may_be_sold(product.sold.saturating_sub(unshipped.into())))
        }
        None => report.free(product.free).shortfall(product.shortfall),
    }
}

/// The field `keys`, if there are any.
pub fn key_fields(texts: &Texts) -> Option<Vec<String>> {
    let keys: Vec<_> = texts.keys().map(|key| key.to_string()).collect();
    (!keys.is_empty()).then_some(keys)
}

/// The fields `note` and `note_base64`. At most one of them has the note.
pub fn note_fields(texts: &Texts) -> (Option<String>, Option<String>) {
    match texts.note().map(|note| (str::from_utf8(note), note)) {
        Some((Ok(text), _)) => (Some(text.to_owned()), None),
        Some((Err(_), bytes)) => (None, Some(BASE64_STANDARD.encode(bytes))),
        None => (None, None),
    }
}

/// The field `cause` for the reason of a cancellation, if the ledger has chosen this reason.
pub fn cause_of(reason: u32) -> Option<&'static str> {
    match reason {
        REASON_SHORTFALL => Some("shortfall"),
        REASON_CHANGED => Some("changed"),
        REASON_CALLED_OFF => Some("called_off"),
        REASON_RELEASED => Some("released"),
        _ => None,
    }
}

/// If a confirm has found its hold cancelled, reads whether the ledger was the cause.
pub async fn with_cause(client: &Client, id: ReservationId, report: Report) -> Report {
    if report.status != ReportStatus::Cancelled {
        return report;
    }
    let found = Box::pin(client.reservation(id)).await.ok().flatten();
    match found.and_then(|found| cause_of(found.reason)) {
        Some(cause @ "shortfall") => {
            report.cause(cause).detail("A count has found too few units for this hold.")
        }
        Some(cause @ "called_off") => {
            report.cause(cause).detail("The drop was called off, or its trial has ended.")
        }
        cause => Report { cause, ..report },
    }
}

/// A request that has named an unknown product has a name, but no number.
pub(crate) fn product_number(found: &NamedReservation) -> Option<u64> {
    found.texts.product().map(|_| found.product.0).filter(|number| *number != 0)
}

impl LineJson {
    /// Adds what only the room of the sale says.
    #[must_use]
    pub fn with_room(self, room: Option<&RoomStatus>) -> Self {
        let absence_ms = room.map(|room| room.absence_ms);
        let standstill = room.and_then(|room| Some(room.standstill?.name()));
        Self { absence_ms, standstill, ..self }
    }
}

fn beacon(line: &Line) -> Option<Beacon> {
    line.state.settings.announcement.beacon
}
