//! Compares a ledger with the model at the same index.
//!
//! Deliberately not here: sales, tiers and bans (`access_history`), and lines (`line_history`).

use std::collections::BTreeMap;

use sluice_ledger::Ledger;
use sluice_protocol::{ProductId, ReservationId, UserId};

use super::shop_state::ShopState;
use super::timeline::{PastState, Timeline};

impl Timeline {
    /// Compares a ledger with the model at the ledger's index.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn compare_ledger(&self, ledger: &Ledger) -> Result<(), String> {
        let index = ledger.index();
        let at = self.at(index);
        if ledger.position() != at {
            return Err(format!("the ledger is at {:?}, the log at {at:?}", ledger.position()));
        }
        let sequence = self.sequence_at(index);
        if ledger.sequence() != sequence {
            return Err(format!(
                "the last event is {} at index {index}, expected {sequence}",
                ledger.sequence()
            ));
        }
        let expected: Vec<_> = self.products_from(0, index).copied().collect();
        let actual: Vec<_> = ledger.products_from(ProductId(0)).collect();
        if let Some((expected, actual)) =
            expected.iter().zip(&actual).find(|(expected, actual)| expected != actual)
        {
            return Err(format!("at index {index} a product is {actual:?}, expected {expected:?}"));
        }
        if expected.len() != actual.len() {
            return Err(format!(
                "at index {index} there are {} products, expected {}",
                actual.len(),
                expected.len()
            ));
        }
        let expected = self.applied_entry(index).and_then(|entry| entry.next_time_entry_ms);
        if ledger.next_time_entry_ms() != expected {
            return Err(format!(
                "at index {index} the next time entry is due at {:?}, expected {expected:?}",
                ledger.next_time_entry_ms()
            ));
        }
        actual.iter().try_for_each(|view| self.compare_product(view.product.0, ledger))?;
        self.compare_access(ledger)?;
        self.compare_lines(ledger)?;
        self.compare_drops(ledger)?;
        self.compare_records(ledger)?;
        self.compare_groups(ledger)?;
        self.compare_restore(ledger)?;
        self.compare_users(ledger)
    }

    /// Compares one product with the model: the reply to a query, its name, draws and tiers.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn compare_product(&self, product: u64, ledger: &Ledger) -> Result<(), String> {
        let (at, id) = (ledger.position(), ProductId(product));
        let reply = |view| (ledger.product_reply(view), ledger.product_name(id));
        let expected =
            |view: &_| (self.found_product_reply(*view, at), self.state().product_name(product));
        self.check_equal(
            &ledger.product(id).map(reply),
            &self.product(product, at.index).map(expected),
        )
        .map_err(|difference| format!("at index {} a product is {difference}", at.index))?;
        let draws = self.product_details(product, at.index).into_iter().flat_map(|it| it.draws());
        let actual = ledger.components_of(id).map(|(source, units)| (source.0, u64::from(units)));
        self.check_equal(&Vec::from_iter(actual), &Vec::from_iter(draws))?;
        self.compare_tiers(product, ledger)
    }

    /// Compares the consumer groups of a ledger with the model.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn compare_groups(&self, ledger: &Ledger) -> Result<(), String> {
        let index = ledger.index();
        let expected: Vec<_> = self.groups_at(index).collect();
        let actual: Vec<_> = ledger.groups().iter().collect();
        if expected.len() != actual.len() {
            return Err(format!(
                "at index {index} there are {} groups, expected {}",
                actual.len(),
                expected.len()
            ));
        }
        for (expected, actual) in expected.iter().zip(actual) {
            expected
                .compare(actual)
                .map_err(|difference| format!("at index {index} {difference}"))?;
            let reply = ledger.binding_reply(expected.name);
            let binding = (reply.answer.numbers()[0], reply.destination);
            self.check_equal(&binding, &(expected.binding_version, expected.destination))?;
            self.check_equal(&reply.answer.has_consent(), &expected.accepts_replacements)?;
        }
        Ok(())
    }

    /// Compares the read of the cart whose first order has this id.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn compare_cart(&self, key: ReservationId, ledger: &Ledger) -> Result<(), String> {
        let at = ledger.position();
        let shop: &dyn ShopState = &PastState(self, at);
        if let Some((row, expected)) = shop.waiting_row(key.0) {
            let (rows, texts) = ledger.cart_replies(key, &[]);
            return self.check_equal(&(rows, texts.get(0)), &(vec![row], expected.fields()));
        }
        let cart = shop.referred_cart(key.0);
        let orders = cart.last().map_or(Vec::new(), |last| shop.orders_of_sale(last));
        let lines = orders.iter().flatten().filter(|(_, line)| !line.is_drawn());
        let expected = lines.map(|(id, line)| match shop.record(*id) == Some(*line) {
            true => self.record_reply(*id, Some(line), at),
            false => self.folded_reply(*id, line, at),
        });
        let (rows, texts) = ledger.cart_replies(key, &[]);
        self.check_equal(&rows, &expected.collect())?;
        (0..rows.len()).try_for_each(|nth| {
            self.check_equal(&texts.get(nth), &self.row_texts(&rows[nth]).fields())
        })
    }

    /// The timeline has only the newest state of a restore.
    fn compare_restore(&self, ledger: &Ledger) -> Result<(), String> {
        if ledger.index() != self.last_index() {
            return Ok(());
        }
        let restore = &self.state().restore;
        self.check_equal(&ledger.restore_status(), &restore.status())?;
        for id in self.state().products.keys() {
            let [actual, ..] = ledger.restore_reply(ProductId(*id)).answer.numbers();
            let expected = restore.added_units.get(id).copied().unwrap_or(0);
            if actual != expected {
                return Err(format!("product {id} has {actual} added units, expected {expected}"));
            }
        }
        Ok(())
    }

    fn compare_records(&self, ledger: &Ledger) -> Result<(), String> {
        let mut actual = 0;
        ledger.known_ids().for_each(|_| actual += 1);
        let mut expected = 0;
        for id in self.ids.keys() {
            self.compare_record(*id, ledger)?;
            expected += usize::from(self.record(*id, ledger.index()).is_some());
        }
        if expected == actual {
            return Ok(());
        }
        Err(format!("at index {} there are {actual} records, expected {expected}", ledger.index()))
    }

    /// Compares the record of one id in a ledger with the model.
    ///
    /// # Errors
    /// A description of the difference.
    pub fn compare_record(&self, id: u128, ledger: &Ledger) -> Result<(), String> {
        let at = ledger.position();
        let view = self.record(id, at.index).map(|it| it.view(id, self.cutoff_ms(at.index)));
        let expected = (view, self.record_texts(id, at.index));
        let actual = (ledger.reservation(ReservationId(id)), ledger.reservation_texts(id.into()));
        if expected == actual {
            let reply = (self.reservation_reply(id, &[], at), self.query_texts(id, &[], at.index));
            return self.check_equal(&ledger.named_reservation_reply(id.into(), &[]), &reply);
        }
        Err(format!("at index {} id {id:032x} is {actual:?}, expected {expected:?}", at.index))
    }

    fn compare_users(&self, ledger: &Ledger) -> Result<(), String> {
        let index = ledger.index();
        let mut remaining = BTreeMap::new();
        ledger.buyers().for_each(|(product, user, units)| {
            remaining.insert((product.0, user.0), units);
        });
        for (product, user) in self.users.keys() {
            let expected = self.units(*product, *user, index);
            let actual = remaining.remove(&(*product, *user)).unwrap_or(0);
            if expected != actual {
                let user = UserId(*user);
                return Err(format!(
                    "at index {index} user {user} has {actual} units of product {product}, expected {expected}"
                ));
            }
        }
        match remaining.into_iter().next() {
            None => Ok(()),
            Some(((product, user), units)) => Err(format!(
                "at index {index} user {user} has {units} units of product {product}, expected none"
            )),
        }
    }
}
