//! Applies arbitrary commands to the ledger, and checks the invariants after every entry. The
//! checks are in the module `observed_ledger`.
//!
//! The state is computed in three ways, which must have the same result: from all entries, from all
//! entries with another hash key, and from an image and the entries after it.
//!
//! Like the log of an upgraded node, a script begins with older commands, and goes on with
//! purchases.
//!
//! Deliberately not here: invalid entries. The fuzz target `entry` tests them.

use arbitrary::{Arbitrary, Unstructured};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::command::{CommandBatch, EntryPayload, FORMAT};
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::ledger::{Image, Ledger};

use crate::observed_ledger::{OLDER_FORMAT, ObservedLedger, Sections, load};
use crate::observed_purchases::ObservedPurchases;
use crate::script::{
    BEGIN_MS, ScriptCommand, ScriptPurchase, ScriptSettings, ScriptStep, ScriptTime,
};

const TERM: u64 = 7;

/// The decoded input.
#[derive(Debug, Arbitrary)]
struct LedgerScript {
    settings: ScriptSettings,
    older_steps: Vec<ScriptStep<ScriptCommand>>,
    steps: Vec<ScriptStep<ScriptPurchase>>,
}

/// The fuzz target: runs a script, and then repeats its entries with a new ledger.
pub fn target(data: &[u8]) {
    run(data);
}

/// Returns the ledger at the end of the script.
pub(crate) fn run(data: &[u8]) -> Option<ObservedLedger> {
    let script = LedgerScript::arbitrary(&mut Unstructured::new(data)).ok()?;
    let mut run = ScriptRun {
        observed: ObservedLedger::new(script.settings.settings()),
        log: Vec::new(),
        format: OLDER_FORMAT,
        proposer_time_ms: BEGIN_MS,
        image: None,
    };
    for step in &script.older_steps {
        run.step(step, |command, _| command.to_batches().collect());
    }
    run.format = FORMAT;
    for step in &script.steps {
        run.step(step, ScriptPurchase::to_batches);
    }
    run.check_frozen_image();
    run.replay(script.settings);
    Some(run.observed)
}

/// A ledger, and the entries that were applied to it.
struct ScriptRun {
    observed: ObservedLedger,
    /// The terms and bytes of all entries, starting with entry 1.
    log: Vec<(u64, Vec<u8>)>,
    /// The format of the next entry.
    format: u8,
    /// The time in the last entry.
    proposer_time_ms: u64,
    /// A frozen image whose sections are not encoded yet, and the digest of the ledger at the
    /// freeze.
    image: Option<(Image, u64)>,
}

impl ScriptRun {
    fn step<Command>(
        &mut self,
        step: &ScriptStep<Command>,
        to_batches: fn(&Command, &ObservedPurchases) -> Vec<CommandBatch>,
    ) {
        let batches = |commands: &[Command]| {
            commands.iter().flat_map(|it| to_batches(it, &self.observed.purchases)).collect()
        };
        match step {
            ScriptStep::Entry { time, commands } => {
                self.apply_entry(*time, batches(commands), TERM);
            }
            ScriptStep::OtherTerm(commands) => {
                self.apply_entry(ScriptTime::Later(1), batches(commands), TERM + 1);
            }
            ScriptStep::NoOp => {
                self.log.push((TERM, Vec::new()));
                let result = self.observed.apply(self.log.len() as u64, TERM, &[]);
                assert_eq!(result.map(|applied| applied.commands), Ok(0));
            }
            ScriptStep::Freeze => {
                self.check_frozen_image();
                let digest = self.observed.ledger.digest();
                self.image = Some((self.observed.ledger.freeze(), digest));
            }
            ScriptStep::Reload => self.observed.reload(),
        }
    }

    /// Applies an entry that was proposed in [`TERM`] and committed in `term`.
    fn apply_entry(&mut self, time: ScriptTime, batches: Vec<CommandBatch>, term: u64) {
        self.proposer_time_ms = time.after(self.proposer_time_ms);
        let payload = EntryPayload {
            proposer_term: TERM,
            proposer_time_ms: self.proposer_time_ms,
            grace_ms: time.grace_ms(),
            batches,
        };
        let index = self.log.len() as u64 + 1;
        let data = self.observed.apply_batch_as(self.format, index, term, &payload);
        self.log.push((term, data));
    }

    /// Encodes the frozen image, loads a ledger from it, and applies the later entries to this
    /// ledger. The result must equal the observed ledger. Does nothing if no image is frozen.
    fn check_frozen_image(&mut self) {
        let Some((image, digest)) = self.image.take() else { return };
        let index = image.index();
        let sections: Sections = image.sections().collect();
        let mut loaded = load(&sections, 77).expect("a written image can be loaded");
        assert_eq!(
            (loaded.index(), loaded.digest()),
            (index, digest),
            "an image contains the state at its index"
        );
        self.apply_remaining(&mut loaded);
    }

    /// Applies all entries to a new ledger, and compares the results.
    fn replay(&self, settings: ScriptSettings) {
        self.apply_remaining(&mut Ledger::new(settings.settings(), HashKey::new(78)));
    }

    /// Applies the entries that `ledger` does not contain yet, and compares it with the observed
    /// ledger.
    fn apply_remaining(&self, ledger: &mut Ledger) {
        for (index, (term, data)) in (1..).zip(&self.log).skip(ledger.index() as usize) {
            ledger
                .apply(index, *term, data, &mut DiscardEffects)
                .expect("the entry was applied before");
        }
        assert_eq!(
            ledger.digest(),
            self.observed.ledger.digest(),
            "the digest depends only on the state, not on how it was computed"
        );
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::folded::hash_words;

    use super::*;
    use crate::script::{ScriptOrder, ScriptRule};

    /// User 1, with a valid ticket.
    const BUYER: u8 = 129;

    /// A fuzzer needs long to find a cart that is paid, folded and returned, and then gets a limit.
    #[test]
    fn the_oracles_hold_for_carts_and_folded_orders() {
        let mut folded = 0;
        for seed in 0..20 {
            let mut observed = crate::entry::prepared_ledger();
            for step in 0..60 {
                let bytes = hash_words(&[seed, step]).to_le_bytes();
                let command = match step {
                    0 => ScriptCommand::Rule(ScriptRule::AddProduct { sale: 0, product: 3 }),
                    _ => ScriptCommand::Order(likely_order(bytes)),
                };
                let payload = EntryPayload {
                    proposer_term: TERM,
                    proposer_time_ms: observed.ledger.now_ms() + u64::from(bytes[15]),
                    grace_ms: 0,
                    batches: command.to_batches().collect(),
                };
                observed.apply_batch(observed.ledger.index() + 1, TERM, &payload);
                observed.reload();
            }
            folded += observed.ledger.folded(4_u64.into()).units;
        }
        assert!(folded > 0);
    }

    /// It also needs long to find a hold that ends or changes, and is paid twice.
    #[test]
    fn the_oracles_hold_for_purchases() {
        let (mut held, mut sold) = (0, 0);
        for seed in 0..60 {
            let mut observed = crate::entry::prepared_ledger();
            for step in 0..40 {
                let bytes = hash_words(&[seed, step]).to_le_bytes();
                let payload = EntryPayload {
                    proposer_term: TERM,
                    proposer_time_ms: observed.ledger.now_ms() + u64::from(bytes[15]),
                    grace_ms: 0,
                    batches: likely_purchase(bytes).to_batches(&observed.purchases),
                };
                observed.apply_batch(observed.ledger.index() + 1, TERM, &payload);
                observed.reload();
            }
            held += observed.purchases.references().len();
            sold += observed.purchases.sold().len();
        }
        assert!(sold > 60 && held > 2 * sold, "{held} holds, {sold} sales");
    }

    fn likely_purchase(bytes: [u8; 16]) -> ScriptPurchase {
        let [_, kind, cart, other, stamp, lines, ..] = bytes;
        let reference = if other < 224 { other % 4 } else { other };
        match kind {
            0..150 => {
                let items = (0..lines % 3).map(|nth| (1 + (other / 4 + nth) % 3, 1 + other % 2));
                let (cart, items) = (cart % 2, items.collect());
                ScriptPurchase::Hold { cart, buyer: 1, stamp, hold_ms: None, items }
            }
            150..175 => ScriptPurchase::Notice { reference, is_slow: stamp < 99 },
            175..215 => ScriptPurchase::Settle { reference, payment: stamp, is_anew: lines < 30 },
            215..235 => {
                let payment = (lines < 170).then_some((stamp, lines < 85));
                ScriptPurchase::Return { own_id: 40 + cart % 20, reference, payment }
            }
            235..245 => ScriptPurchase::Other(ScriptCommand::Cancel(vec![(224 + cart % 6, 1)])),
            _ => ScriptPurchase::Other(ScriptCommand::Order(likely_order(bytes))),
        }
    }

    fn likely_order([kind, order, other, stamp, product, ..]: [u8; 16]) -> ScriptOrder {
        let items = Vec::from_iter((product > 20).then_some((3 + product % 2, 1)));
        match kind {
            0..8 => ScriptOrder::SetLimit { sale: 0, limit: other % 2 * 5 },
            8..12 => ScriptOrder::ForgetPurchases { portions: 1 },
            12..40 => ScriptOrder::Return {
                own_id: other,
                order: 224 + order % 6,
                buyer: Some(1),
                terms: [true, stamp < 99],
                lines: None,
                items,
            },
            _ => ScriptOrder::Cart {
                order,
                other_id: (kind < 50).then_some(other),
                buyer: BUYER,
                ticket_holder: other,
                stamp,
                confirms: kind > 170,
                items,
            },
        }
    }
}
