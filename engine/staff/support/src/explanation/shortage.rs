//! Says what lacks the units for a purchase: the stock, a quota, a presale or a capacity.

use sluice_client::{Binding, Error, Product, Status};
use sluice_protocol::drops::RoundView;

use super::JudgedPurchase;
use crate::words::units;

impl JudgedPurchase<'_> {
    pub(super) async fn shortage(&self, part: &Product) -> Result<String, Error> {
        let product = self.product.key();
        let binds = self.reply.verdict.binding();
        if binds == Some(Binding::Kept) {
            return Ok(format!(
                "{product} has {} free for this order. A drop keeps the rest of {} for its quota.",
                units(self.reply.verdict.free()),
                part.key()
            ));
        }
        let round = self.round().filter(|_| part.terms.unlimited || part.free + part.held > 0);
        let round = round.filter(|_| binds != Some(Binding::Stock));
        if part.id == self.product.id {
            return Ok(match round {
                Some(round) => self.quota_shortage(round),
                None => self.stock_shortage(part, &product.to_string()),
            });
        }
        let name = match part.is_capacity {
            true => format!("The capacity {}, which {product} needs,", part.key()),
            false => format!("{}, a part of {product},", part.key()),
        };
        let each = self.parts().await?.iter().find(|it| it.0.id == part.id).map_or(1, |it| it.1);
        let is_in_stock =
            part.terms.unlimited || part.free / u64::from(each) >= self.quantity.into();
        Ok(match round.filter(|_| is_in_stock) {
            Some(view) => {
                let round = self.words.round(view.round);
                format!("{name} has too few units left for {round}.{}", self.next_return())
            }
            None => self.stock_shortage(part, &name),
        })
    }

    /// The ordered product has unsold units, but its round can give too few of them.
    fn quota_shortage(&self, view: &RoundView) -> String {
        let verdict = self.reply.verdict;
        let product = self.product.key();
        let round = self.words.round(view.round);
        let is_shared = verdict.binding() == Some(Binding::SharedQuota);
        if verdict.free() + verdict.held() == 0 {
            let owner = if is_shared { "all products".to_owned() } else { product.to_string() };
            return format!("The quota of {owner} in {round} is sold.{}", self.next_slot());
        }
        let is_presale = self.reply.answer.as_of().time_ms < view.opens_ms;
        let others = match verdict.held() {
            0 => String::new(),
            held if is_presale => format!(" Carts, other tiers or the public have {held} more."),
            held => format!(" Carts or other tiers have {held} more."),
        };
        let phase = match (is_shared, is_presale) {
            (true, _) => "the shared quota of ",
            (_, true) => "the presale of ",
            _ => "",
        };
        let free = units(verdict.free());
        format!("{product} has {free} free in {phase}{round}.{others}{}", self.next_return())
    }

    fn stock_shortage(&self, part: &Product, name: &str) -> String {
        let verdict = self.reply.verdict;
        if verdict.status() == Some(Status::SoldOut) || part.free + verdict.held() == 0 {
            return format!("{name} is sold out.");
        }
        let set_aside = verdict.held().saturating_sub(part.held).min(part.free);
        let mut told = format!("{name} has {} free.", units(part.free - set_aside));
        if part.held > 0 {
            told += &format!(" Carts hold {}.", units(part.held));
        }
        if set_aside > 0 {
            told += &format!(" Other tiers have {} set aside.", units(set_aside));
        }
        told + &self.next_return()
    }

    /// A sentence with a blank before it, or nothing.
    fn next_return(&self) -> String {
        match self.reply.verdict.earliest_return_ms() {
            0 | u64::MAX => String::new(),
            ms => format!(" Some can become free at {}.", self.words.time(ms)),
        }
    }
}
