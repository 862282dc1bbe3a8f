//! Chooses buyer keys, their limits and bans, and the users whom a shop forgets.

use std::time::Duration;

use sluice_ledger::command::{CommandBatch as Batch, SaleCommand};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem, Renewal};
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName, SaleProductItem};
use sluice_protocol::text::{BuyerKey, TextFields};

use crate::shop::{RandomShop, texts_batch, user_name};

const SECRETS: [&[u8]; 2] = [&[1; 32], &[2; 32]];

impl RandomShop {
    /// Puts most products into a sale with a limit for cards.
    pub(crate) fn limit_cards(&mut self) {
        let name = SaleName::new("a").unwrap();
        let open = SaleChange { opens_ms: Some(0), closes_ms: Some(0), ..SaleChange::default() };
        let member = |id: u64| SaleCommand::AddProduct(SaleProductItem::new(name, id.into()));
        let put = SaleCommand::Put(PutSaleItem::new(name, open));
        let limit = KeyLimit::new("card".parse().unwrap(), self.pick(&[1, 2, 4, 8]));
        let limit = limit.keeping_count(self.one_in(2));
        let limit = KeyLimitItem::new(name, limit.required(self.one_in(3)), 0);
        let sale = Batch::Sales(vec![put, member(1), member(3), member(4)]);
        self.pair.apply(0, vec![sale]);
        self.pair.apply(0, vec![Batch::SetKeyLimit(vec![limit])]);
    }

    /// The keys of one request.
    pub(crate) fn keys(&mut self) -> Vec<BuyerKey> {
        let kinds = self.pick::<&[&str]>(&[&[], &["card"], &["address"], &["card", "address"]]);
        let kinds = if self.has_keys { kinds } else { &[] };
        kinds.iter().map(|kind| self.key(kind)).collect()
    }

    /// Lets the only command of a batch come with keys.
    pub(crate) fn with_keys(&mut self, batch: Batch) -> Vec<Batch> {
        let keys = self.keys();
        vec![texts_batch([TextFields { keys: &keys, ..TextFields::NONE }]), batch]
    }

    pub(crate) fn change_customer(&mut self) -> Vec<Batch> {
        match self.random.u32(..if self.has_keys { 10 } else { 3 }) {
            0..3 => {
                let user = self.user();
                let name = TextFields { user: user_name(user), ..TextFields::NONE };
                vec![texts_batch([name]), Batch::ForgetUser(vec![user])]
            }
            3 => {
                let until_ms = self.pair.now_ms() + self.pick(&[90, 400]);
                let terms = BanTerms { until_ms, reason: 3, cancels_holds: self.one_in(2) };
                let key = self.key("card");
                let name = key.to_string();
                let name = texts_batch([TextFields { user: name.as_bytes(), ..TextFields::NONE }]);
                vec![name, Batch::AddBan(vec![AddBanItem::new(key.number(), terms)])]
            }
            _ => vec![Batch::SetKeyLimit(vec![self.key_limit()])],
        }
    }

    fn key(&mut self, kind: &str) -> BuyerKey {
        let secret = SECRETS[usize::from(self.one_in(60))];
        BuyerKey::new(secret, kind, self.pick(&["one", "two", "three"])).unwrap()
    }

    pub(crate) fn key_limit(&mut self) -> KeyLimitItem {
        let name = SaleName::new(self.pick(&["a", "a", "b"])).unwrap();
        let kind = self.pick(&["card", "address", "user"]).parse().unwrap();
        let mut limit = KeyLimit::new(kind, self.pick(&[0, 3, 8, 20])).required(self.one_in(5));
        if self.one_in(2) {
            let starts_ms = [self.pair.now_ms() - 300, self.pair.now_ms() + 900];
            limit = limit.renewing(Renewal::new("", Duration::from_secs(1), starts_ms).unwrap());
        }
        let secret_id = if self.one_in(4) { self.key("card").secret_id() } else { 0 };
        KeyLimitItem::new(name, limit.keeping_count(self.one_in(2)), secret_id)
    }
}
