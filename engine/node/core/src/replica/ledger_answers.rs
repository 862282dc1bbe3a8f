//! Answers queries from the ledger, without a log entry.

use sluice_protocol::availability::AvailabilityReply;
use sluice_protocol::ban::{BanReply, ListBansItem};
use sluice_protocol::consumer_response::{DeadLetterReply, GroupReply, MemberReply};
use sluice_protocol::deal::DealReply;
use sluice_protocol::drops::{DropPieceReply, ReadDropItem};
use sluice_protocol::group::GroupName;
use sluice_protocol::key_limit::KeyLimitReply;
use sluice_protocol::line::LineReply;
use sluice_protocol::response::{ProductReply, ProductView, RefusedField};
use sluice_protocol::sale::SaleName;
use sluice_protocol::sale::{SalePageItem, SaleReply};
use sluice_protocol::staff::PurchaseReply;
use sluice_protocol::text::TextFields;
use sluice_protocol::tier::TierReply;
use sluice_protocol::{Answer, ProductId, Status, limits, pool};

use super::applied_ledger::AppliedLedger;
use crate::frontend::BUSY_RETRY_MS;
use crate::ledger::Ledger;
use crate::ledger::groups::GroupDeadLetter;
use crate::request::{ReplicaOperation, ReplicaRequest, ReplyItems};

/// Answers a query from the current state of the ledger.
pub(super) fn answer_query(applied: &mut AppliedLedger, request: &mut ReplicaRequest) {
    let ledger = applied.ledger();
    let at = ledger.position();
    let texts = &request.texts;
    request.reply_items = match &request.operation {
        ReplicaOperation::ReadReservations(_)
        | ReplicaOperation::ListReservations(_)
        | ReplicaOperation::ReadCart(_)
        | ReplicaOperation::ReadTurns(_)
            if ledger.awaits_takeover() =>
        {
            return request.answer_all(Answer::busy(Answer::RESTORED_RETRY_MS));
        }
        ReplicaOperation::ReadRestore(ids) => {
            ReplyItems::from_rows(ids.iter().map(|id| ledger.restore_reply(*id)))
        }
        ReplicaOperation::CheckOldNodes => ReplyItems::default(),
        ReplicaOperation::ReadReservations(ids) => {
            let reply =
                |(nth, id): (usize, &_)| ledger.named_reservation_reply(*id, texts.get(nth).id);
            let rows: Vec<_> = ids.iter().enumerate().map(reply).collect();
            ReplyItems::from_named_rows(rows.iter().map(|(row, texts)| (*row, texts.fields())))
        }
        ReplicaOperation::ListReservations(item) => {
            match ledger.reservation_page(item, texts.get(0_usize).user) {
                Ok((rows, texts)) => ReplyItems::with_texts(&rows, texts),
                Err(answer) => ReplyItems::Answers(vec![answer]),
            }
        }
        ReplicaOperation::ReadTurns(items) => {
            ReplyItems::Answers(items.iter().map(|item| ledger.turn_of(item)).collect())
        }
        ReplicaOperation::ReadCart(cart) => {
            let (rows, texts) = ledger.cart_replies(*cart, texts.get(0_usize).id);
            ReplyItems::with_texts(&rows, texts)
        }
        ReplicaOperation::ReadProducts(ids) => ReplyItems::from_named_rows(
            ids.iter().enumerate().map(|(nth, id)| product(ledger, *id, texts.get(nth).product)),
        ),
        ReplicaOperation::ReadAvailability(ids) => ReplyItems::from_rows(
            ids.iter()
                .enumerate()
                .map(|(nth, id)| availability(ledger, *id, texts.get(nth).product)),
        ),
        ReplicaOperation::ReadDeals(ids) => ReplyItems::from_rows(
            ids.iter().enumerate().map(|(nth, id)| deal(applied, *id, texts.get(nth).product)),
        ),
        ReplicaOperation::ReadPurchases(items) => {
            let busy = PurchaseReply::undecided(Answer::busy(BUSY_RETRY_MS));
            ReplyItems::from_rows(items.iter().map(|it| ledger.purchase_reply(it).unwrap_or(busy)))
        }
        ReplicaOperation::ListProducts { from, limit } => {
            product_page(ledger, ledger.products_from(*from), *limit)
        }
        ReplicaOperation::ListVisits(user) => {
            let visits = applied.published().recent_visits.of_user(user.0);
            ReplyItems::from_rows(ledger.visit_rows(*user, visits))
        }
        ReplicaOperation::ListSales(item) => sales(ledger, item),
        ReplicaOperation::ListSaleProducts(item) => {
            match ledger.sale_products_from(item.name, item.first_product()) {
                Some(products) => product_page(ledger, products, item.limit() as usize),
                None => not_found(ledger, Status::UnknownSale),
            }
        }
        ReplicaOperation::ListTiers(product) => tiers(ledger, *product),
        ReplicaOperation::ListKeyLimits(name) => key_limits(ledger, *name),
        ReplicaOperation::ReadDrop(item) => drop_value(ledger, item),
        ReplicaOperation::ListDraws(product) => components(ledger, *product),
        ReplicaOperation::ReadReturnTerms(ids) => {
            ReplyItems::Answers(ids.iter().map(|id| ledger.return_terms(*id)).collect())
        }
        ReplicaOperation::ListBans(item) => bans(ledger, item),
        ReplicaOperation::ReadLine(name)
            if ledger.sale_named(*name).is_some_and(|sale| sale.is_room_off()) =>
        {
            not_found(ledger, Status::UnknownLine)
        }
        ReplicaOperation::ReadLine(name) => match ledger.line(*name) {
            Some(view) => ReplyItems::from_rows([LineReply::new(Answer::done(at, 0), Some(&view))]),
            None => not_found(ledger, Status::UnknownLine),
        },
        ReplicaOperation::ListGroups(name) => groups(ledger, *name),
        ReplicaOperation::ListMembers(name) => members(ledger, *name),
        ReplicaOperation::ReadBinding(name) => ReplyItems::from_rows([ledger.binding_reply(*name)]),
        ReplicaOperation::ListDeadLetters { group_id, from, limit } => {
            dead_letters(ledger, *group_id, *from, *limit)
        }
        ReplicaOperation::Commands(_) | ReplicaOperation::CheckThenPropose(_) => {
            unreachable!("commands are not reads")
        }
    };
}

fn product<'a>(ledger: &'a Ledger, id: ProductId, name: &[u8]) -> (ProductReply, TextFields<'a>) {
    let id = if name.is_empty() { Some(id) } else { ledger.find_name(name) };
    let Some(view) = id.and_then(|id| ledger.product(id)) else {
        let unknown = Answer::status_only(ledger.position(), Status::UnknownProduct);
        return ((unknown, None).into(), TextFields::NONE);
    };
    product_row(ledger, view)
}

fn availability(ledger: &Ledger, id: ProductId, name: &[u8]) -> AvailabilityReply {
    let id = if name.is_empty() { Some(id) } else { ledger.find_name(name) };
    AvailabilityReply::new(ledger.position(), id.and_then(|id| ledger.availability(id)))
}

/// The replica publishes the applied entries before it answers reads.
fn deal(applied: &mut AppliedLedger, id: ProductId, name: &[u8]) -> DealReply {
    let id = if name.is_empty() { Some(id) } else { applied.ledger().find_name(name) };
    id.inspect(|id| applied.publish_now(*id));
    let at = applied.ledger().position();
    DealReply::new(at, id.and_then(|id| applied.published().availability_at(&id.into(), at)))
}

fn product_row(ledger: &Ledger, view: ProductView) -> (ProductReply, TextFields<'_>) {
    let product = ledger.product_name(view.product);
    (ledger.product_reply(view), TextFields { product, ..TextFields::NONE })
}

fn not_found(ledger: &Ledger, status: Status) -> ReplyItems {
    ReplyItems::Answers(vec![Answer::status_only(ledger.position(), status)])
}

/// The reply to a request for a page of `limit` items, if this number is not from 1 to `high`.
fn invalid_limit(ledger: &Ledger, limit: usize, high: usize) -> Option<ReplyItems> {
    let answer =
        Answer::invalid(ledger.position(), RefusedField::Limit, limit as u64, 1, high as u64);
    (!(1..=high).contains(&limit)).then(|| ReplyItems::Answers(vec![answer]))
}

fn product_page(
    ledger: &Ledger,
    products: impl Iterator<Item = ProductView>,
    limit: usize,
) -> ReplyItems {
    if let Some(reply) = invalid_limit(ledger, limit, limits::ITEMS_MAX) {
        return reply;
    }
    ReplyItems::from_named_rows(products.take(limit).map(|view| product_row(ledger, view)))
}

fn sales(ledger: &Ledger, item: &SalePageItem) -> ReplyItems {
    let limit = item.limit() as usize;
    let found = |name| Answer::sale_found(ledger.position(), ledger.limit_of_sale(name));
    if let Some(reply) = invalid_limit(ledger, limit, limits::SALES_PAGE_MAX) {
        return reply;
    }
    let page = ledger.sales_from(item.name).take(limit);
    ReplyItems::from_rows(page.map(|view| SaleReply::new(found(view.name), Some(&view))))
}

fn components(ledger: &Ledger, bundles: ProductId) -> ReplyItems {
    if ledger.product(bundles).is_none() {
        return not_found(ledger, Status::UnknownProduct);
    }
    ReplyItems::from_named_rows(ledger.components_of(bundles).map(|(source, units)| {
        let (reply, texts) = product(ledger, source, &[]);
        (ProductReply { answer: reply.answer.with_draws(units), ..reply }, texts)
    }))
}

fn tiers(ledger: &Ledger, product: ProductId) -> ReplyItems {
    let at = ledger.position();
    let Some(tiers) = ledger.tiers(product) else {
        return not_found(ledger, Status::UnknownProduct);
    };
    let views = tiers.views().iter();
    ReplyItems::from_rows(
        views.map(|view| TierReply::new(Answer::done(at, 0), Some((product, *view)))),
    )
}

fn key_limits(ledger: &Ledger, name: SaleName) -> ReplyItems {
    let Some(limits) = ledger.key_limits_of(name) else {
        return not_found(ledger, Status::UnknownSale);
    };
    let answer = Answer::done(ledger.position(), 0);
    ReplyItems::from_rows(limits.iter().map(|limit| KeyLimitReply { answer, limit: *limit }))
}

fn drop_value(ledger: &Ledger, item: &ReadDropItem) -> ReplyItems {
    match ledger.read_drop(item) {
        Ok((answer, packed)) => ReplyItems::from_rows(DropPieceReply::split(answer, &packed)),
        Err(answer) => ReplyItems::Answers(vec![answer]),
    }
}

fn bans(ledger: &Ledger, item: &ListBansItem) -> ReplyItems {
    let done = Answer::done(ledger.position(), 0);
    let limit = item.limit() as usize;
    if let Some(reply) = invalid_limit(ledger, limit, limits::ITEMS_MAX) {
        return reply;
    }
    let page = ledger.bans_from(item.first_user()).take(limit);
    ReplyItems::from_named_rows(page.map(|view| {
        let texts = TextFields { user: ledger.banned_name(view.user), ..TextFields::NONE };
        (BanReply::new(done, Some(view)), texts)
    }))
}

fn groups(ledger: &Ledger, name: GroupName) -> ReplyItems {
    let at = ledger.position();
    let last = ledger.sequence();
    let replies =
        ledger.groups().iter().filter(|group| name == GroupName::NONE || group.name() == name);
    let replies = ReplyItems::from_rows(replies.map(|group| {
        let numbers = [last, group.is_pool().into(), ledger.groups().acked_after_cursor(group)];
        GroupReply::from((pool::done(at, numbers), Some(group.view())))
    }));
    if replies.is_empty() && name != GroupName::NONE {
        return not_found(ledger, Status::UnknownGroup);
    }
    replies
}

fn members(ledger: &Ledger, name: GroupName) -> ReplyItems {
    let answer = Answer::done(ledger.position(), ledger.sequence());
    let Some(group) = ledger.groups().by_name(name) else {
        return not_found(ledger, Status::UnknownGroup);
    };
    let replies = group.members().map(|member| {
        MemberReply::new(answer, member.id, member.partitions, member.joined_epoch, member.cursor)
    });
    ReplyItems::from_rows(replies)
}

fn dead_letters(ledger: &Ledger, group: u32, from: u64, limit: usize) -> ReplyItems {
    let at = ledger.position();
    if let Some(reply) = invalid_limit(ledger, limit, limits::DEAD_LETTERS_PAGE_MAX) {
        return reply;
    }
    let Some(group) = ledger.groups().get(group) else {
        return not_found(ledger, Status::UnknownGroup);
    };
    let page = group.dead_letters_from(from).take(limit).map(|letter| {
        let event = letter.event.with_delivery_state(letter.attempts, letter.redrive != 0);
        let GroupDeadLetter { parked_ms, cause, redrive, .. } = *letter;
        let reply = DeadLetterReply::new(Answer::done(at, 0), event, parked_ms, cause, redrive);
        (reply, letter.texts.fields())
    });
    ReplyItems::from_named_rows(page)
}
