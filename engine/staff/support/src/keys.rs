//! The limits for cards and addresses. Only the shop knows the keys of an order, so an explanation
//! cannot check them, and must say so.

use sluice_client::{Client, Error, KeyKind, SaleName};

use crate::refusals::ToldRefusal;
use crate::words::units;

/// The kinds of keys that can still refuse a purchase which the account may make.
#[derive(Default)]
pub(crate) struct UncheckedKeys {
    pub(crate) kinds: Vec<String>,
    pub(crate) remarks: Vec<String>,
}

impl UncheckedKeys {
    pub(crate) fn add_refusals(&mut self, refusals: &[ToldRefusal]) {
        for kind in refusals.iter().filter_map(|refusal| refusal.key_kind.as_deref()) {
            let remark = format!("The customer's {kind} was refused recently, and may be again.");
            self.add(kind, remark);
        }
    }

    pub(crate) async fn add_limits(
        &mut self,
        client: &Client,
        sale: SaleName,
    ) -> Result<(), Error> {
        if !sale.is_valid() {
            return Ok(());
        }
        let limits = client.key_limits(sale.as_str()).await?.unwrap_or_default();
        for limit in limits.iter().filter(|limit| limit.kind != KeyKind::USER) {
            let kind = limit.kind;
            let remark = match limit.units() {
                0 => format!("In {sale}, the shop must send the {kind} with the order."),
                most => format!(
                    "In {sale}, each {kind} may buy {}{}, over all accounts. Only a real order \
                     can check this.",
                    units(most.into()),
                    if limit.renews() { " in each period" } else { "" }
                ),
            };
            self.add(kind.as_str(), remark);
        }
        Ok(())
    }

    fn add(&mut self, kind: &str, remark: String) {
        if self.kinds.iter().all(|known| known != kind) {
            self.kinds.push(kind.to_owned());
        }
        if !self.remarks.contains(&remark) {
            self.remarks.push(remark);
        }
    }
}
