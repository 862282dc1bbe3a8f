//! What a catch-up has done, and what it could not do.

use std::collections::BTreeSet;

use sluice_client::{
    Error, ProductKey, ReservationKey, ReservationState, RestoreStatus, Status, UserKey,
};
use sluice_protocol::Answer;
use sluice_protocol::definition::Definition;
use sluice_protocol::restore::rows::{SavedRow, TakeOverRun};
use sluice_protocol::sale::SaleName;

pub use super::catalogue_doubt::CatalogueDoubt;
use super::database::NewNumbers;
use super::lost_products::FoundProducts;

/// What a catch-up has done.
#[derive(Debug, Default)]
pub struct CatchUpReport {
    /// The versions of orders, the returns and the counts that this run has taken over.
    pub taken_over: u64,
    /// Those that the cluster had already.
    pub known: u64,
    /// The changes of products, sales and bans that this run has repeated.
    pub catalogue_changes: u64,
    /// The restocks and write-offs that it has repeated.
    pub stock_changes: u64,
    /// The refunds that it has taken over.
    pub refunds: u64,
    /// The waiting carts of the backup that it has removed, because they have left or changed.
    pub ended_waits: u64,
    /// Whether a drop that has not ended lets carts wait. Its later entries are lost.
    pub has_lists: bool,
    /// The held and sold baskets of which the record has only a part.
    pub split: Vec<ReservationKey>,
    /// The orders that the ledger has refused. If there are any, it has not caught up.
    pub refused: Vec<(ReservationKey, Status)>,
    /// The returns, counts, restocks and write-offs that the ledger has refused.
    pub left_out: Vec<(ReservationKey, Status)>,
    /// The products with a change that the ledger has refused.
    pub unchanged: Vec<(ProductKey, Status)>,
    /// The products that have taken the name of a retired one, and whose terms are not known.
    pub reused: Vec<ProductKey>,
    /// The units that the stock of a product lacked for its orders.
    pub added: Vec<(ProductKey, u64)>,
    /// Whether the cluster has any drop.
    pub has_drops: bool,
    /// The drops and paused sales of which a change has not come back.
    pub outdated_drops: BTreeSet<SaleName>,
    /// The held and sold orders of this run whose round of a drop was chosen by their time.
    pub guessed_rounds: u64,
    /// The secrets that the operator must add again.
    pub secrets: Vec<LostSecret>,
    /// Why the catalogue may differ from that of the lost cluster.
    pub doubts: BTreeSet<CatalogueDoubt>,
    /// No sale before this time is missing. 0 if the record cannot say.
    pub complete_until_ms: u64,
    /// The sales after the backup that the record has. No consumer gets their events again.
    pub sales: Vec<LostSale>,
    /// Whether the cluster has had each payment that the lost one can have answered.
    pub has_payments: bool,
    pub(super) numbers: NewNumbers,
}

/// One sold item of a record.
#[derive(Clone, Debug)]
pub struct LostSale {
    /// Its order.
    pub order: ReservationKey,
    /// The buyer.
    pub user: UserKey,
    /// The product.
    pub product: ProductKey,
    /// Its units.
    pub quantity: u32,
    /// The provider's id of the payment, if it was settled.
    pub payment: Option<String>,
}

impl LostSale {
    /// `None` unless the row is a sale in the gap, and no part of a bundle.
    pub(super) fn of(row: &SavedRow, status: &RestoreStatus) -> Option<Self> {
        let part = row.texts.order();
        let is_lost = (status.last_known() + 1..=status.gap_end()).contains(&row.sequence);
        let is_sale = row.state == ReservationState::Confirmed;
        (is_lost && is_sale && part.as_ref().is_none_or(|part| !part.is_drawn)).then(|| Self {
            order: part.map_or_else(|| row.texts.id_key(row.id), |part| part.id),
            user: row.texts.user_key(row.user),
            product: row.texts.product_key(row.product),
            quantity: row.quantity,
            payment: row.texts.payment().map(str::to_owned),
        })
    }
}

/// A secret of a sale. No event has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LostSecret {
    /// The ticket key with this id.
    Key(SaleName, u32),
    /// The line, with the places of its users.
    Line(SaleName),
    /// The secret from which the draws of a drop get their keys.
    Draws(SaleName),
}

impl CatchUpReport {
    /// Whether this run may have changed the ledger. A known order can have got its payment.
    pub fn has_changes(&self) -> bool {
        let changes = self.catalogue_changes + self.stock_changes + self.refunds + self.ended_waits;
        self.taken_over + self.known + changes > 0
    }

    pub(super) fn doubt(&mut self, doubt: CatalogueDoubt) {
        self.doubts.insert(doubt);
    }

    pub(super) fn add_outdated_drop(&mut self, name: SaleName) {
        self.outdated_drops.insert(name);
        self.doubt(CatalogueDoubt::OutdatedDrop);
    }

    /// Records the answer to a run.
    pub(super) fn add(
        &mut self,
        run: &TakeOverRun,
        answer: &Answer,
        products: &FoundProducts,
    ) -> Result<(), Error> {
        let status = answer.status().ok_or(Error::Unanswered)?;
        if status == Status::Full {
            return Err(Error::Full { retry_after_ms: answer.retry_after_ms() });
        }
        if run.items[0].is_change() {
            self.add_change(run, answer, status, products);
        } else {
            self.add_row(run, answer, status);
        }
        Ok(())
    }

    fn add_row(&mut self, run: &TakeOverRun, answer: &Answer, status: Status) {
        use ReservationState::{Applied, Confirmed, Held};
        let key = || run.texts.id_key(run.items[0].id());
        let state = ReservationState::from_byte(run.items[0].state());
        match status {
            Status::Done => {
                self.taken_over += u64::from(answer.has_changed());
                self.known += u64::from(!answer.has_changed());
                self.guessed_rounds += u64::from(answer.has_guessed_round());
                let is_split = answer.numbers()[2] != 0 && matches!(state, Some(Held | Confirmed));
                self.split.extend(is_split.then(key));
            }
            _ if state == Some(Applied) => self.left_out.push((key(), status)),
            _ => self.refused.push((key(), status)),
        }
    }

    fn add_change(
        &mut self,
        run: &TakeOverRun,
        answer: &Answer,
        status: Status,
        products: &FoundProducts,
    ) {
        let item = &run.items[0];
        let definition = Definition::decode(run.texts.fields().note);
        if let Some(Definition::DropPiece(head, _)) = definition
            && status != Status::Done
        {
            return self.add_outdated_drop(head.name);
        }
        let moves_units = matches!(definition, Some(Definition::Restock | Definition::WriteOff));
        let is_about_ticket = matches!(
            definition,
            Some(Definition::TicketMove(_) | Definition::TicketUse(_) | Definition::Turn(..))
        );
        let is_refund = matches!(definition, Some(Definition::Refund(..)));
        let ends_wait = matches!(definition, Some(Definition::WaitEnded(_)));
        match (status == Status::Done, moves_units) {
            (true, true) => self.stock_changes += u64::from(answer.has_changed()),
            (true, false) if is_about_ticket => {}
            (true, false) if ends_wait => self.ended_waits += u64::from(answer.has_changed()),
            (true, false) if is_refund => self.refunds += u64::from(answer.has_changed()),
            (true, false) => self.catalogue_changes += u64::from(answer.has_changed()),
            (false, true) => self.left_out.push((run.texts.id_key(item.id()), status)),
            (false, false) => {
                let key = products.keys.get(&item.product()).cloned();
                self.unchanged.push((key.unwrap_or(item.product().into()), status));
                self.doubt(CatalogueDoubt::Refused);
            }
        }
    }
}
