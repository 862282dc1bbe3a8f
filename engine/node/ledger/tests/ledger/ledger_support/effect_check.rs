//! Follows a ledger through its effects alone, as the gate and the event stream of a node do. The
//! result must equal the state of the ledger. This holds for all commands.

use std::collections::{BTreeMap, BTreeSet};

use sluice_ledger::command::CommandBatch;
use sluice_ledger::effect::LedgerChange;
use sluice_ledger::{Ledger, ProductState};
use sluice_protocol::{ProductId, Status};

use super::recorded_effects::RecordedEffects;

/// What the effects of a ledger have reported so far.
#[derive(Clone, Default)]
pub(super) struct EffectCheck {
    buyers: BTreeSet<(u64, u64)>,
    known_ids: BTreeSet<u128>,
    /// The free tokens of each product, as a gate would count them from the answers and from the
    /// reported changes of the free units (`RecordedEffects::credits`).
    tokens: BTreeMap<u64, i64>,
    product_states: BTreeMap<u64, ProductState>,
    sequence: u64,
}

impl EffectCheck {
    /// The check for a restored copy of the ledger, whose next event follows `sequence`.
    pub(super) fn after_restore(&self, sequence: u64) -> Self {
        Self { sequence, product_states: BTreeMap::new(), ..self.clone() }
    }

    /// Adds the effects of the entry that the ledger has just applied.
    pub(super) fn add_entry(
        &mut self,
        ledger: &mut Ledger,
        batches: &[CommandBatch],
        effects: &RecordedEffects,
    ) {
        self.add_events(ledger, effects);
        self.add_keys(effects);
        self.add_credits(ledger, batches, effects);
        self.take_tokens(ledger, batches, effects);
        for state in ledger.changed_slots().iter().map(|slot| ledger.state_in(*slot)) {
            self.product_states.insert(state.product.0, state);
        }
        ledger.forget_changes();
        assert!(ledger.changed_slots().is_empty());
    }

    /// Compares the data of the ledger with what its effects have reported.
    pub(super) fn check_state(&self, ledger: &Ledger) {
        assert_eq!(ledger.sequence(), self.sequence);
        let mut buyers = BTreeSet::new();
        ledger.buyers().for_each(|(product, user, units)| {
            assert!(units > 0 && buyers.insert((product.0, user.0)));
            assert_eq!(ledger.user_units(product, user), units);
        });
        assert_eq!(buyers, self.buyers, "the reported users must be those that have units");
        let mut known_ids = BTreeSet::new();
        ledger.known_ids().for_each(|id| assert!(known_ids.insert(id.0)));
        assert_eq!(
            known_ids, self.known_ids,
            "the reported ids must be those that the ledger knows"
        );
        let mut last = None;
        for view in ledger.products_from(ProductId(0)) {
            assert!(last < Some(view.product), "products must be sorted by id");
            last = Some(view.product);
            let state = ledger.product_state(view.product).unwrap();
            assert_eq!(
                self.product_states.get(&view.product.0),
                Some(&state),
                "changed_slots() did not report a change"
            );
            assert_eq!(ledger.product(view.product), Some(view));
            if view.terms.unlimited {
                assert_eq!((view.stock, view.free), (0, 0));
            } else {
                assert_eq!(view.free + view.held + view.sold, view.stock);
                assert_eq!(
                    self.tokens.get(&view.product.0).copied().unwrap_or(0),
                    view.free as i64,
                    "credits and answers must add up to the free units"
                );
            }
        }
    }

    fn add_events(&mut self, ledger: &Ledger, effects: &RecordedEffects) {
        for event in &effects.events {
            assert_eq!(event.sequence, self.sequence + 1, "sequences must not have gaps");
            assert_eq!((event.index, event.time_ms), (ledger.index(), ledger.now_ms()));
            self.sequence = event.sequence;
            // A gate starts with the stock of a new product, whose event has no id.
            if event.change == LedgerChange::Restocked && event.id.0 == 0 {
                *self.tokens.entry(event.product.0).or_default() += event.quantity as i64;
            }
        }
    }

    fn add_keys(&mut self, effects: &RecordedEffects) {
        for &(product, user, has_units) in &effects.buyers {
            let changed = if has_units {
                self.buyers.insert((product, user))
            } else {
                self.buyers.remove(&(product, user))
            };
            assert!(changed, "user {user} of product {product} was reported twice: {has_units}");
        }
        for &(id, is_known) in &effects.known_ids {
            let changed =
                if is_known { self.known_ids.insert(id) } else { self.known_ids.remove(&id) };
            assert!(changed, "id {id} was reported twice: {is_known}");
        }
    }

    fn add_credits(
        &mut self,
        ledger: &Ledger,
        batches: &[CommandBatch],
        effects: &RecordedEffects,
    ) {
        let has_takeover = batches.iter().any(|batch| matches!(batch, CommandBatch::TakeOver(_)));
        let products = ledger.products_from(ProductId(0)).filter(|_| has_takeover);
        let is_new = |product: ProductId| !self.tokens.contains_key(&product.0);
        let created: Vec<_> = products.filter(|it| is_new(it.product)).collect();
        for &(product, units) in &effects.credits {
            assert_ne!(units, 0);
            assert!(
                !is_unlimited(ledger, product),
                "unlimited product {product} got {units} tokens"
            );
            *self.tokens.entry(product).or_default() += units;
        }
        // No event reports the stock of a product that a takeover creates.
        self.tokens.extend(created.iter().map(|it| (it.product.0, it.free as i64)));
    }

    /// Takes the tokens of the reserves and the write-offs that have succeeded.
    fn take_tokens(
        &mut self,
        ledger: &Ledger,
        batches: &[CommandBatch],
        effects: &RecordedEffects,
    ) {
        let commands: usize = batches.iter().map(CommandBatch::len).sum();
        assert_eq!(effects.answers.len(), commands, "each command must have one answer");
        let mut statuses = effects.answers.iter().map(|answer| answer.status().unwrap());
        for batch in batches {
            let statuses: Vec<Status> = statuses.by_ref().take(batch.len()).collect();
            match batch {
                CommandBatch::Reserve(items) => {
                    for (item, status) in items.iter().zip(statuses) {
                        if status == Status::Reserved && !is_unlimited(ledger, item.product) {
                            *self.tokens.entry(item.product).or_default() -=
                                i64::from(item.quantity);
                        }
                    }
                }
                CommandBatch::WriteOff(items) => {
                    for (item, status) in items.iter().zip(statuses) {
                        if status == Status::Done {
                            *self.tokens.entry(item.product).or_default() -=
                                i64::from(item.quantity);
                        }
                    }
                }
                _ => {}
            }
        }
    }
}

fn is_unlimited(ledger: &Ledger, product: u64) -> bool {
    ledger.product(ProductId(product)).is_some_and(|view| view.terms.unlimited)
}
