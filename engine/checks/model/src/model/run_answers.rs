//! Decides whether the answers to a hold or a return are correct. All of them must come from one
//! run in the log, or from the state at one index.

use sluice_ledger::command::{BasketCommand, ReserveCommand, TicketVerdict};
use sluice_protocol::basket::line_id;
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, ReservationState, Status, Texts};

use super::access::tier_of;
use super::cart_plan::{CartAction, SentCart};
use super::order_plan::{OrderPlan, PlannedLine, depends_on_holds, refusal_answers};
use super::record::ModelRecord;
use super::shop_state::ShopState;
use super::ticket::LINE_FAULTS;
use super::timeline::{AnswerSource, PastState, Timeline};
use crate::cart_request::RecordedHold;
use crate::checkout_request::RunItem;
use crate::history::RecordedCall;

impl Timeline {
    /// Whether the call is a hold with a field out of its range. The result is the same at each
    /// position. Too many summed units do not count, because they depend on the draws.
    pub fn is_malformed_hold(&self, call: &RecordedCall, at: LedgerPosition) -> bool {
        let shop: &dyn ShopState = &PastState(self, at);
        let texts = call.item_texts();
        let sent = call.request.hold().map(|hold| self.sent_cart(hold, &texts, at.index));
        sent.is_some_and(|sent| shop.invalid_cart(&sent).is_some())
    }

    /// The text `round` of the answer to one item of a cart.
    pub fn round_of_item(&self, cart: &RecordedHold, item: RunItem, answer: &Answer) -> Vec<u8> {
        let is_held = matches!(answer.status(), Some(Status::Reserved | Status::Already))
            && answer.state() == ReservationState::Held;
        let Some(position) = answer.cart().filter(|_| is_held) else {
            return Vec::new();
        };
        let shop: &dyn ShopState = &PastState(self, answer.as_of());
        let order = RecordedHold::order_key(cart.cart, position.number).id();
        let lines = shop.lines_of_version(line_id(order, position.version, 1).0);
        let own = lines.iter().find(|(_, line)| {
            shop.take_items_of(line.product, &mut vec![(item.product.0, item.name.as_bytes(), 1)])
                > 0
        });
        own.map(|(_, line)| shop.access().drops.stamp_of(line)).unwrap_or_default()
    }

    /// Whether a refusal may name this order: an unpaid one of its user, in another cart.
    pub fn may_be_in_the_way(&self, order: &[u8], cart: &RecordedHold, answer: &Answer) -> bool {
        let Some((name, number)) = split_cart_order_id(order) else { return false };
        let shop: &dyn ShopState = &PastState(self, answer.as_of());
        let is_own_hold = |(_, line): &(u128, ModelRecord)| {
            line.state == ReservationState::Held && line.user == cart.user.0
        };
        answer.status() == Some(Status::LimitReached)
            && name != format!("cart-{}", cart.cart)
            && shop.lines(cart_order_id(name, number).id().0).first().is_some_and(is_own_hold)
    }

    /// Like [`Self::check_reply`]. The position of the first answer is valid.
    pub(super) fn check_run(
        &self,
        call: &RecordedCall,
        answers: &[Answer],
    ) -> Result<AnswerSource, String> {
        let (first, command) = (&answers[0], call.log_command());
        let entry = self.applied_entry(first.as_of().index).map_or(&[][..], |it| &it.answers);
        let is_logged = entry.windows(answers.len()).any(|run| {
            Some(run[0].0) == command && run.iter().map(|(_, answer)| answer).eq(answers)
        });
        let from_state = match call.request.hold() {
            Some(hold) => self.check_unlogged_hold(hold, &call.item_texts(), answers, 0),
            None => Err("only the log decides this request".to_owned()),
        };
        match (is_logged, from_state) {
            (true, Ok(())) => Ok(AnswerSource::LogOrState),
            (true, Err(_)) => Ok(AnswerSource::Log),
            (false, Ok(())) => Ok(AnswerSource::State),
            (false, Err(why)) => Err(format!("{}. {why}", self.not_logged_error(call, first))),
        }
    }

    /// Without the log, a cart can only get an answer that changes nothing, or a true refusal. The
    /// bits of `ticket_items` are the items for which the ticket must count.
    ///
    /// # Errors
    /// The difference from the correct answers.
    pub fn check_unlogged_hold(
        &self,
        hold: &RecordedHold,
        texts: &[Texts],
        answers: &[Answer],
        ticket_items: u32,
    ) -> Result<(), String> {
        let at = answers[0].as_of();
        let shop: &dyn ShopState = &PastState(self, at);
        let request = self.sent_cart(hold, texts, at.index);
        let cart = match shop.find_cart(&request) {
            Ok(cart) => cart,
            Err(invalid) => return self.check_all_equal(answers, invalid),
        };
        cart.last.iter().try_for_each(|order| self.check_not_ending(order.first(), at))?;
        match shop.cart_action(&request, &cart) {
            CartAction::Answer(answer) => self.check_all_equal(answers, answer),
            CartAction::Hold => match shop.basket_of_cart(&request, &cart) {
                Ok(items) => {
                    self.check_unlogged_refusal(hold, &items, answers, ticket_items, |items| {
                        OrderPlan::of_cart(shop, &request, &cart, items)
                    })
                }
                Err(invalid) => self.check_all_equal(answers, invalid),
            },
            CartAction::Wait => {
                self.check_equal(&Some(answers[0]), &shop.unlogged_entry_answer(&request, &cart))
            }
            CartAction::Restamp | CartAction::Empty => Err("the cart must change".to_owned()),
        }
    }

    /// Checks that the state at the index of the answers refuses these items.
    fn check_unlogged_refusal(
        &self,
        hold: &RecordedHold,
        items: &[BasketCommand],
        answers: &[Answer],
        ticket_items: u32,
        plan: impl Fn(&mut [BasketCommand]) -> Result<OrderPlan, Answer>,
    ) -> Result<(), String> {
        let shop: &dyn ShopState = &PastState(self, answers[0].as_of());
        if hold.is_retry() {
            return Err("only the log refuses a retry".to_owned());
        }
        // The verdicts can date from an earlier index, so the ticket may have applied to any items.
        // The checker `linearizability` decides whether a fault is true.
        let check = |with_ticket: u32| {
            let mut items = items.to_vec();
            for (nth, (item, answer)) in items.iter_mut().zip(answers).enumerate() {
                let fault = answer.ticket_fault().filter(|_| {
                    answer.status() == Some(Status::BadTicket) && answer.is_failed_line()
                });
                item.reserve.ticket = match fault {
                    _ if with_ticket >> nth & 1 == 0 => TicketVerdict::Absent,
                    None | Some(TicketFault::Missing) => TicketVerdict::Valid(hold.tier()),
                    Some(fault) => TicketVerdict::Invalid(fault as u8),
                };
            }
            let plan = plan_with_genuine_tickets(&mut items, hold.tier(), &plan);
            self.check_refusal(shop, plan, &items, answers)
        };
        if hold.ticket.is_none() {
            return check(0);
        }
        // A ticket that no item needs is ignored.
        let mut reasons = Vec::new();
        for choice in
            (1..1 << items.len()).chain([0]).filter(|it| it & ticket_items == ticket_items)
        {
            match check(choice) {
                Ok(()) => return Ok(()),
                Err(reason) => {
                    reasons.push(format!("with the ticket for items {choice:b}: {reason}"));
                }
            }
        }
        Err(reasons.join("; "))
    }

    /// Checks that exactly the items which fail are flagged, each with its reason and free units.
    fn check_refusal(
        &self,
        shop: &dyn ShopState,
        plan: Result<OrderPlan, Answer>,
        items: &[BasketCommand],
        answers: &[Answer],
    ) -> Result<(), String> {
        if let ([item], [answer]) = (items, answers)
            && let Ok(plan) = &plan
            && refusals_of_only_item(shop, plan, item).contains(answer)
        {
            return Ok(());
        }
        // A net thread leaves a ban to the log if it may have ended. It can still give the other
        // refusals that apply.
        let plan = match answers[0].status() {
            Some(Status::Banned) => plan.and_then(|it| it.unless_banned(shop)),
            _ => plan,
        };
        let mut plan = match plan {
            Ok(plan) => plan,
            Err(whole) => return self.check_all_equal(answers, whole),
        };
        let (mut reasons, at) = (plan.reasons(shop, items), shop.at());
        for ((reason, item), answer) in reasons.iter_mut().zip(items).zip(answers) {
            // The clock of the leader can have reached an opening before ledger time.
            let is_early = |it: &Answer| it.status() == Some(Status::NotOpen) && !it.is_paused();
            // A net thread knows no promises of a room, and so finds the next reason.
            let is_promised = |it: &Answer| {
                it.status() == Some(Status::BadTicket)
                    && it.ticket_fault() == Some(TicketFault::TooManyUnits)
            };
            let is_untold = |is_kind: fn(&Answer) -> bool| {
                let is_told = is_kind(answer) && answer.is_failed_line();
                reason.as_ref().is_some_and(is_kind) && !is_told
            };
            if is_untold(is_early) || is_untold(is_promised) {
                *reason = plan.stock_reason(shop, item.reserve.product);
            }
            *reason = reason.map(|it| plan.unlogged_answer(shop, item, it, answer));
        }
        let mut products = plan.lines.iter().filter_map(|it| self.product(it.product, at.index));
        if reasons.iter().flatten().any(depends_on_holds)
            && products.any(|product| (1..=at.time_ms).contains(&product.earliest_return_ms))
        {
            return Err("a due hold may have the missing units".to_owned());
        }
        let expected = refusal_answers(&reasons);
        if expected.is_none() && may_spare_promises(shop, &plan, items, answers) {
            return Ok(());
        }
        self.check_equal(&Some(answers), &expected.as_deref())
    }

    pub(super) fn check_all_equal(
        &self,
        answers: &[Answer],
        expected: Answer,
    ) -> Result<(), String> {
        answers.iter().try_for_each(|answer| self.check_equal(answer, &expected))
    }

    /// The request with the numbers that its names have at this index.
    fn sent_cart<'a>(&self, hold: &RecordedHold, texts: &'a [Texts], index: u64) -> SentCart<'a> {
        let commands = hold.commands(TicketVerdict::Absent);
        let numbered = |(line, texts): (BasketCommand, &Texts)| {
            let product = self.number_of(line.reserve.product.into(), texts.fields(), index);
            BasketCommand { reserve: ReserveCommand { product, ..line.reserve }, ..line }
        };
        let items = commands.iter().map(|it| it.item).zip(texts).map(numbered).collect();
        SentCart::new(&commands, items, texts)
    }
}

/// A ticket that only its line refuses is genuine, so the plan has its tier.
fn plan_with_genuine_tickets(
    items: &mut [BasketCommand],
    tier: u8,
    plan: impl Fn(&mut [BasketCommand]) -> Result<OrderPlan, Answer>,
) -> Result<OrderPlan, Answer> {
    let of_line = LINE_FAULTS.map(|fault| TicketVerdict::Invalid(fault as u8));
    let verdicts = items.iter().map(|item| item.reserve.ticket).enumerate();
    let refused: Vec<_> = verdicts.filter(|(_, verdict)| of_line.contains(verdict)).collect();
    for (nth, _) in &refused {
        items[*nth].reserve.ticket = TicketVerdict::Valid(tier);
    }
    let plan = plan(items);
    for (nth, verdict) in refused {
        if items[nth].reserve.ticket == TicketVerdict::Valid(tier) {
            items[nth].reserve.ticket = verdict;
        }
    }
    plan
}

/// Whether these answers refuse a turn some units that are promised to others. The timeline cannot
/// count the stock of a past line, so it accepts any number up to that of these promises.
fn may_spare_promises(
    shop: &dyn ShopState,
    plan: &OrderPlan,
    items: &[BasketCommand],
    answers: &[Answer],
) -> bool {
    plan.turns.keys().filter_map(|name| shop.room_turns(*name)).any(|room| {
        let promised = room.promises.iter().map(|it| it.units).sum();
        plan.beyond_ticket(shop, room.name).first().is_some_and(|(product, _)| {
            let mut refusals =
                (1..=promised).filter_map(|it| plan.turn_refusals(shop, items, *product, it));
            refusals.any(|it| it == answers)
        })
    })
}

/// Without the log, a new hold of one item without draws can get any refusal that applies. These
/// are the ones that need not be its first reason.
pub(super) fn refusals_of_only_item(
    shop: &dyn ShopState,
    plan: &OrderPlan,
    item: &BasketCommand,
) -> Vec<Answer> {
    let ReserveCommand { product, user, quantity, ticket, .. } = item.reserve;
    let PlannedLine { round, sale, .. } = plan.lines[0];
    let Some(offer) = shop.offer_for_user(round, product, user, tier_of(ticket)) else {
        return Vec::new();
    };
    let details = shop.product(product).expect("the product has an offer");
    if item.version > 1 || details.draws().count() > 0 {
        return Vec::new();
    }
    let units = shop.units_in(round, product, user);
    let mut refusals = offer.refusals(shop.at(), units, quantity.into());
    refusals.extend(shop.access().ticket_refusal(&item.reserve, sale, shop.at()));
    let free = (!offer.product.terms.unlimited).then_some(offer.free);
    refusals
        .into_iter()
        .map(|it| plan.with_binding(it, &offer).with_free_units(free).for_failed_line())
        .collect()
}
