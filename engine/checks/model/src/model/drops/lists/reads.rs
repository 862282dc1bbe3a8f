//! What buyers and staff read about waiting carts. Each answer must fit into one page.

use sluice_ledger::Ledger;
use sluice_protocol::Texts;
use sluice_protocol::drops::{DropSubject, ListSummary, Packed, ReadDropItem, WaitingCartView};
use sluice_protocol::response::{ReservationReply, ReservationView};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;

use super::state::ModelWaitingCart;
use crate::model::shop_state::ShopState;
use crate::model::timeline::{PastState, Timeline};

impl dyn ShopState + '_ {
    /// The reply to QueryCart, if the cart waits.
    pub(in crate::model) fn waiting_row(&self, key: u128) -> Option<(ReservationReply, Texts)> {
        let drops = &self.access().drops;
        let cart =
            self.entry_of(&self.known_cart(drops.listed_carts().find(|it| it.key == key)?))?;
        let view = ReservationView {
            id: key.into(),
            product: cart.product.into(),
            user: cart.user.into(),
            quantity: cart.quantity,
            reason: 0,
            sequence: cart.sequence,
            deadline_ms: 0,
            ended_ms: 0,
        };
        let round = &drops.lists[&cart.list].name.to_text();
        let product = self.names().product_name(cart.product);
        let texts = TextFields { product, round, ..cart.texts.fields() };
        Some(((self.waiting_answer(cart), Some(view)).into(), texts.into()))
    }

    fn waiting_view(&self, cart: &ModelWaitingCart) -> WaitingCartView {
        let list = &self.access().drops.lists[&cart.list];
        WaitingCartView {
            round: list.name,
            cart: cart.name().to_owned(),
            user: cart.user.into(),
            user_name: String::from_utf8_lossy(cart.texts.fields().user).into_owned(),
            product: self.names().product_key(cart.product),
            quantity: cart.quantity,
            ahead: list.ahead_of(cart),
        }
    }
}

impl Timeline {
    /// The ledger must be at the newest index.
    pub(in crate::model) fn compare_lists(
        &self,
        ledger: &Ledger,
        name: SaleName,
    ) -> Result<(), String> {
        let shop: &dyn ShopState = &PastState(self, ledger.position());
        let drops = &shop.access().drops;
        let drop = &drops.all[&name];
        let lists = Vec::from_iter(
            drop.trial.iter().chain([&drop.round]).filter_map(|it| drops.list_of(*it)),
        );
        let summaries: Vec<ListSummary> = read_rows(ledger, name, DropSubject::Lists, 0)?;
        self.check_equal(
            &Vec::from_iter(summaries.iter().map(|it| (it.round, it.carts as usize))),
            &lists.iter().map(|it| (it.name, it.carts.len())).collect(),
        )?;
        let Some(list) = lists.first() else { return Ok(()) };
        for product in drop.offers.keys() {
            let mut carts = Vec::from_iter(list.carts.iter().filter(|it| it.product == *product));
            carts.sort_by_key(|it| it.position);
            let units = carts.iter().map(|it| u64::from(it.quantity)).sum();
            let demand = summaries[0].products.iter().find(|it| it.id.0 == *product);
            self.check_equal(
                &demand.map_or((0, 0), |it| (it.carts as usize, it.units)),
                &(carts.len(), units),
            )?;
            let views = Vec::from_iter(carts.iter().map(|cart| shop.waiting_view(cart)));
            self.check_equal(&read_rows(ledger, name, DropSubject::FirstCarts, *product)?, &views)?;
        }
        Ok(())
    }
}

fn read_rows<T: Packed>(
    ledger: &Ledger,
    name: SaleName,
    subject: DropSubject,
    from: u64,
) -> Result<Vec<T>, String> {
    let reply = ledger.read_drop(&ReadDropItem::new(name, subject, from));
    let rows = reply.ok().and_then(|(_, bytes)| Packed::from_packed(&bytes));
    rows.ok_or_else(|| format!("{subject:?} of {name:?} cannot be read"))
}
