//! Publishes the state of the ledger for the net threads. The net threads rely on the order in
//! which changes are published: first the gate's tokens, then the bans and product states, then the
//! applied index.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sluice_protocol::event::EventRecord;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use super::product_cells::{AT_ONCE_MAX, ProductCells};
use super::unpaid_holds::UnpaidHolds;
use crate::fault::mutant;
use crate::gate::{
    Gate, ProductRules, ProductStateCell, PublishedLine, PublishedProductState, PublishedSale,
};
use crate::ledger::command::CommandBatch;
use crate::ledger::effect::{EffectSink, LedgerChange, LedgerEvent};
use crate::ledger::{Ledger, LedgerSale, LineVisit, ProductState, ProductTiers};
use crate::published::{ItemBuyer, PublishedState};
use crate::request::{ReplicaOperation, ReplicaRequest};
use crate::stream::{EventBlock, EventLogStep};

/// The replica returns tokens to the first stripe. Net threads find them there when their own
/// stripes are empty.
const RETURN_STRIPE: usize = 0;

/// Writes the published state. The replica owns it, and is the only writer.
#[derive(Debug)]
pub(super) struct Publisher {
    published: Arc<PublishedState>,
    cells: ProductCells,
    /// The newest published version of each sale, by its id.
    sales: BTreeMap<u64, Arc<PublishedSale>>,
    stripes: usize,
    /// Whether the tickets of the rooms follow the ledger. They do while the gate is open.
    has_tickets: bool,
}

/// Collects the effects of one entry. The id horizon is published at once.
#[derive(Debug)]
pub(super) struct EffectCollector<'a> {
    pub(super) published: &'a PublishedState,
    pub(super) answers: &'a mut Vec<Answer>,
    pub(super) answer_texts: &'a mut TextList,
    /// Changes of the free units: the product and the sum of its changes, in the order of the
    /// effects.
    pub(super) credits: &'a mut Vec<(ProductId, i64)>,
    pub(super) events: &'a mut Vec<EventRecord>,
    pub(super) event_texts: &'a mut TextList,
    pub(super) unpaid_holds: &'a mut UnpaidHolds,
    /// The event whose texts come next.
    pub(super) last_event: Option<(LedgerChange, UserId, ReservationId)>,
    /// The users whose ban may have changed.
    pub(super) ban_changes: &'a mut Vec<UserId>,
    pub(super) disclosed: &'a mut Vec<u8>,
}

impl EffectSink for EffectCollector<'_> {
    fn on_answer(&mut self, answer: Answer) {
        self.answers.push(answer);
    }

    fn on_disclosure(&mut self, value: &mut [u8]) {
        self.disclosed.extend_from_slice(value);
    }

    fn on_answer_text(&mut self, id: &[u8]) {
        self.answer_texts.set(self.answers.len(), TextFields { id, ..TextFields::NONE });
    }

    fn on_answer_round(&mut self, round: &[u8]) {
        self.answer_texts.set(self.answers.len(), TextFields { round, ..TextFields::NONE });
    }

    fn on_event(&mut self, event: LedgerEvent) {
        self.last_event = Some((event.change, event.user, event.id));
        self.events.push(event.into());
    }

    fn on_event_texts(&mut self, texts: TextFields<'_>) {
        use LedgerChange::{Cancelled, Confirmed, ConfirmedAs, Expired, Reserved};
        match self.last_event.filter(|_| !texts.payment.is_empty()) {
            Some((Reserved { .. }, user, id)) => self.unpaid_holds.add(user, id),
            Some((Confirmed | ConfirmedAs(_) | Cancelled { .. } | Expired, user, id)) => {
                self.unpaid_holds.remove(user, id);
            }
            _ => {}
        }
        self.event_texts.set(self.events.len() - 1, texts);
    }

    fn on_available_change(&mut self, product: ProductId, units: i64) {
        // Add up consecutive changes of one product. A sweep often causes many of them in a row.
        match self.credits.last_mut() {
            Some((last, sum)) if *last == product => *sum += units,
            _ => self.credits.push((product, units)),
        }
    }

    fn on_id_horizon(&mut self, time_ms: u64) {
        self.published.set_id_horizon(time_ms);
    }

    fn on_ban_change(&mut self, user: UserId) {
        self.ban_changes.push(user);
    }

    fn on_visit(&mut self, user: UserId, visit: LineVisit) {
        self.published.recent_visits.record(user.0, visit);
    }

    fn on_refused_payment(&mut self, user: UserId, product: ProductId, answer: &Answer) {
        let buyer = ItemBuyer { user: user.0, product: product.0 };
        self.published.recent_refusals.record_payment(buyer, answer);
    }
}

impl Publisher {
    /// Publishes a loaded ledger: its tables, product states and the applied index. The gate stays
    /// shut.
    pub(super) fn new(published: Arc<PublishedState>, stripes: usize, ledger: &mut Ledger) -> Self {
        let (cells, sales) = Default::default();
        let mut publisher = Self { published, cells, sales, stripes, has_tickets: false };
        publisher.replace(ledger);
        publisher
    }

    /// Publishes another ledger instead of the last one, and shuts the gate.
    pub(super) fn replace(&mut self, ledger: &mut Ledger) {
        self.published.set_gate(None);
        self.stop_tickets();
        self.published.stream.recent.reset(ledger.sequence() + 1);
        self.published.stream.replace_groups(ledger.groups());
        self.published.stream.forgotten.replace(ledger.forgettings());
        self.published.set_keys(ledger);
        let mut names: BTreeSet<_> = self.published.sales.pin().keys().copied().collect();
        names.extend(ledger.shared_sales().iter().map(|sale| sale.name));
        names.into_iter().for_each(|name| self.publish_sale(name, ledger));
        self.published.bans.clear();
        for ban in ledger.stored_bans() {
            self.published.bans.set(ban.user, Some(ban.terms), ledger.index());
        }
        self.cells = ProductCells::default();
        for slot in 0..ledger.product_slots() {
            // A net thread can still use the cell of a gate that is shut.
            let known = self.published.products.pin().get(&ledger.product_in(slot)).cloned();
            if let Some(cell) = known.filter(|cell| cell.slot == slot) {
                self.cells.insert(cell);
            }
            self.publish_product(slot, ledger, None);
        }
        ledger.forget_changes();
        self.publish_changes(ledger, None);
    }

    pub(super) fn published(&self) -> &Arc<PublishedState> {
        &self.published
    }

    /// The last published version of the sale with this id.
    pub(super) fn sale(&self, id: u64) -> Option<&PublishedSale> {
        self.sales.get(&id).map(Arc::as_ref)
    }

    /// Creates and opens the gate for a term. No request may be in flight.
    pub(super) fn open_gate(&mut self, term: u64, ledger: &mut Ledger) -> Arc<Gate> {
        self.stop_tickets();
        self.publish_tickets(ledger, BTreeSet::new());
        let gate = Gate::new(term, self.stripes, self.published.hash_key());
        for cell in self.cells.all() {
            let product = ledger.product_in(cell.slot);
            gate.add_within(product, Arc::clone(cell), ledger.free_and_allowed(product));
            follow_deal(&gate, ledger, product);
        }
        ledger.visit_joint_units(true, |joint, units| gate.follow_joint(joint, units));
        let gate = Arc::new(gate);
        self.published.padded_users.store(ledger.padded_users());
        self.published.stream.forget_pools();
        self.published.set_gate(Some(Arc::clone(&gate)));
        gate
    }

    /// Updates the tokens of the gate after the free units have changed, for example because holds
    /// have expired. See [`EffectSink::on_available_change`].
    pub(super) fn credit(
        &self,
        gate: &Gate,
        ledger: &Ledger,
        available_changes: &mut Vec<(ProductId, i64)>,
    ) {
        // The gate of an outdated product follows its quota when the product is published.
        let is_published = ledger.changed_slots().len() <= AT_ONCE_MAX;
        let changed = || ledger.changed_with_drops().take_while(|_| is_published);
        available_changes.extend(changed().map(|product| (product, 0)));
        // With one sum for each product, the units that a change keeps never appear as tokens.
        available_changes.sort_unstable_by_key(|(product, _)| *product);
        for changes in available_changes.chunk_by(|change, next| change.0 == next.0) {
            let product = changes[0].0;
            let units = changes.iter().map(|it| it.1).sum::<i64>();
            gate.follow(product, units, ledger.free_and_allowed(product));
        }
        changed().for_each(|product| follow_deal(gate, ledger, product));
        ledger.visit_joint_units(false, |joint, units| gate.follow_joint(joint, units));
    }

    /// Publishes the current bans of these users. Call it before [`Self::publish_changes`].
    pub(super) fn publish_bans(&self, ledger: &Ledger, users: &mut Vec<UserId>) {
        for user in users.drain(..) {
            self.published.bans.set(user, ledger.ban(user).map(|ban| ban.terms), ledger.index());
        }
    }

    /// Publishes the changed product states, lines and groups, then the applied index.
    pub(super) fn publish_changes(&mut self, ledger: &mut Ledger, gate: Option<&Arc<Gate>>) {
        let at = ledger.position();
        mutant!(IndexBeforeProductStates => self.published.set_applied(at));
        let are_many = ledger.changed_slots().len() > AT_ONCE_MAX;
        for &slot in ledger.changed_slots() {
            if !(are_many && self.cells.mark_outdated(slot)) {
                self.publish_product(slot, ledger, gate);
            }
        }
        ledger.forget_changes();
        let mut names = ledger.take_changed_sales();
        let changed_lines = ledger.take_changed_rooms();
        names.extend(changed_lines.iter().filter_map(|id| Some(ledger.sale(*id)?.name)));
        names.iter().for_each(|name| self.publish_sale(*name, ledger));
        if gate.is_none() {
            self.stop_tickets();
        } else if ledger.has_rooms() {
            let changed = names.iter().filter_map(|name| Some(ledger.sale_named(*name)?.id));
            let changed = changed.collect();
            self.publish_tickets(ledger, changed);
        }
        if let Some(settled) = ledger.settled_padded_users()
            && self
                .published
                .padded_users
                .load()
                .as_ref()
                .is_none_or(|it| !Arc::ptr_eq(it, settled))
        {
            self.published.padded_users.store(Some(Arc::clone(settled)));
        }
        if !Arc::ptr_eq(&self.published.unknown_payments.load(), ledger.unknown_payments()) {
            self.published.unknown_payments.store(Arc::clone(ledger.unknown_payments()));
        }
        self.published.stream.set_groups(ledger.groups());
        self.published.stream.forgotten.add_newest(ledger.forgettings());
        if !self.cells.has_outdated() {
            self.published.set_complete(at);
        }
        self.published.set_applied(at);
        self.published.set_paused(ledger.is_paused());
    }

    #[inline]
    pub(super) fn has_outdated(&self) -> bool {
        self.cells.has_outdated()
    }

    /// Publishes the next outdated products. The ledger must have no unpublished changes.
    pub(super) fn publish_part(&mut self, ledger: &Ledger) {
        let part = self.cells.take_part();
        self.publish_outdated(part, ledger);
        if !self.cells.has_outdated() {
            self.published.set_complete(ledger.position());
        }
    }

    /// Does the same for those of these slots that are outdated.
    pub(super) fn publish_outdated(
        &mut self,
        slots: impl IntoIterator<Item = u32>,
        ledger: &Ledger,
    ) {
        let gate = self.published.gate();
        for slot in slots {
            if self.cells.is_outdated(slot) {
                self.publish_product(slot, ledger, gate.as_ref());
            }
        }
    }

    /// Publishes the events of the last applied entries. Returns them, so that the caller can write
    /// them to the event files.
    pub(super) fn publish_events(
        &self,
        events: &mut Vec<EventRecord>,
        texts: TextList,
    ) -> Option<EventLogStep> {
        if events.is_empty() {
            return None;
        }
        // The next block probably has a similar size, so its events need not move while it grows.
        let next = Vec::with_capacity(events.len());
        let block = Arc::new(EventBlock::with_texts(std::mem::replace(events, next), texts));
        self.published.stream.push(Arc::clone(&block));
        Some(EventLogStep::Append(block))
    }

    fn publish_product(&mut self, slot: u32, ledger: &Ledger, gate: Option<&Arc<Gate>>) {
        let state = ledger.state_in(slot);
        let published_state = PublishedProductState::new(&state, ledger.position());
        let sale = ledger.sale_of(state.product).map(|sale| self.published_sale(sale));
        let (tiers, round) =
            ledger.selling_tiers(state.product).expect("the ledger contains each changed product");
        let deal = ledger.separate_deal(state.product).map(|it| (self.published_sale(it.sale), it));
        let is_new = self.cells.get(slot).is_none();
        if is_new {
            let mut cell = ProductStateCell::new(published_state);
            cell.slot = slot;
            cell.predates_names = ledger.predates_names(state.product);
            self.cells.insert(Arc::new(cell));
        }
        let cell = self.cells.get(slot).expect("the product has a cell");
        let is_bundle = ledger.components_of(state.product).next().is_some();
        if sale.is_some()
            || deal.is_some()
            || !tiers.views().is_empty()
            || is_bundle
            || cell.has_rules()
        {
            let deal = deal.map(|(sale, it)| {
                Arc::new(rules_of(ledger, slot, &it.state, Some(sale), it.tiers, it.round))
            });
            let own = rules_of(ledger, slot, &state, sale, tiers.clone(), round);
            cell.publish_with_rules(ProductRules { deal, ..own });
        } else {
            cell.publish(published_state);
        }
        if cell.is_outdated() {
            if let Some(gate) = gate {
                gate.follow(state.product, 0, ledger.free_and_allowed(state.product));
                follow_deal(gate, ledger, state.product);
            }
            cell.set_outdated(false);
        }
        // A net thread must not find a new product without its rules, so the gate gets it last.
        if let Some(gate) = gate
            && is_new
        {
            gate.add_within(
                state.product,
                Arc::clone(cell),
                ledger.free_and_allowed(state.product),
            );
            follow_deal(gate, ledger, state.product);
        }
        if is_new {
            self.published.products.pin().insert(state.product, Arc::clone(cell));
        }
        let name = if is_new { ledger.product_name(state.product) } else { &[] };
        if !name.is_empty() && ledger.find_name(name) == Some(state.product) {
            self.published.product_names.pin().insert(name.into(), state.product);
        }
    }

    /// Publishes a sale and its line, or that they do not exist.
    fn publish_sale(&mut self, name: SaleName, ledger: &Ledger) {
        let sale = ledger.sale_named(name);
        let earlier_id = match sale {
            Some(sale) => self.published.sales.pin().insert(name, Arc::clone(sale)).map(|it| it.id),
            None => self.published.sales.pin().remove(&name).map(|it| it.id),
        };
        if let Some(id) = earlier_id.filter(|id| ledger.sale(*id).is_none()) {
            self.sales.remove(&id);
            if let Some(gate) = self.published.gate() {
                gate.forget_joint(id);
            }
        }
        let sale = sale.map(|sale| self.published_sale(sale));
        let Some((sale, view)) = sale.zip(ledger.line(name)) else {
            self.published.lines.pin().remove(&name);
            return;
        };
        let line = PublishedLine::new(sale, view, ledger);
        self.published.lines.pin().insert(name, Arc::new(line));
    }

    /// Publishes the changed tickets and turns. `sales` have the rooms that have changed.
    fn publish_tickets(&mut self, ledger: &mut Ledger, mut sales: BTreeSet<u64>) {
        if std::mem::replace(&mut self.has_tickets, true) {
            sales.extend(ledger.rooms_with_users());
        } else {
            sales.extend(self.sales.keys());
        }
        for id in sales {
            if let Some(tickets) = self.sales.get(&id).and_then(|sale| sale.tickets.as_ref())
                && let Some(news) = ledger.take_holder_news(id, tickets.is_outdated())
            {
                tickets.follow(&news, ledger.index());
            }
        }
    }

    /// A net thread can still use a gate that is shut, with a later applied index.
    fn stop_tickets(&mut self) {
        if std::mem::take(&mut self.has_tickets) {
            let all = self.sales.values().filter_map(|sale| sale.tickets.as_ref());
            all.for_each(|tickets| tickets.mark_outdated());
        }
    }

    /// Returns this version of a sale, prepared for the net threads.
    fn published_sale(&mut self, sale: &Arc<LedgerSale>) -> Arc<PublishedSale> {
        let previous = self.sales.get(&sale.id);
        if let Some(current) = previous.filter(|previous| Arc::ptr_eq(&previous.source, sale)) {
            return Arc::clone(current);
        }
        let hash_key = self.published.hash_key();
        let published =
            Arc::new(PublishedSale::new(Arc::clone(sale), previous.map(Arc::as_ref), hash_key));
        self.sales.insert(sale.id, Arc::clone(&published));
        published
    }
}

fn rules_of(
    ledger: &Ledger,
    slot: u32,
    state: &ProductState,
    sale: Option<Arc<PublishedSale>>,
    tiers: ProductTiers,
    round: u32,
) -> ProductRules {
    ProductRules {
        state: PublishedProductState::new(state, ledger.position()),
        sale_limit: sale.as_ref().map_or(0, |sale| sale.source.per_user_limit()),
        key_limit: sale.as_ref().map_or(0, |sale| sale.source.lowest_key_limit()),
        components: ledger.components_of(state.product).collect(),
        sale,
        tiers,
        round,
        quota: ledger.quota_in(round, slot),
        joint: ledger.joint_units_of(round, slot),
        deal: None,
    }
}

fn follow_deal(gate: &Gate, ledger: &Ledger, product: ProductId) {
    if let Some(deal) = ledger.separate_deal(product) {
        gate.follow_deal(product, (!deal.state.unlimited).then_some(deal.state.free));
    }
}

/// Reconciles the gate with the ledger's answers to a request: it loses the tokens of units that
/// were written off, and gets back those that it has lent to holds.
pub(super) fn reconcile_tokens(
    request: &mut ReplicaRequest,
    answers: &[Answer],
    gate: Option<&Arc<Gate>>,
) {
    if let ReplicaOperation::Commands(CommandBatch::WriteOff(items)) = &request.operation
        && let Some(gate) = gate
    {
        let is_done = |answer: &Answer| answer.status() == Some(Status::Done);
        for (item, _) in items.iter().zip(answers).filter(|(_, answer)| is_done(answer)) {
            if let Some(product_gate) = gate.product_gate(ProductId(item.product)) {
                product_gate.tokens.debit(u64::from(item.quantity));
            }
        }
    }
    mutant!(TokenNotReturned if answers.iter().any(Answer::is_failed_line) => return);
    request.lent_tokens.put_back(RETURN_STRIPE);
}
