//! The checker `payments` judges a real ledger without the model, and finds falsified runs.

use sluice_checker::checkers::payments::check_run;
use sluice_core::ledger::command::{CommandBatch, TicketVerdict};
use sluice_model::history::{RecordedCall, RecordedReply, RecordedRequest};
use sluice_protocol::Answer;
use sluice_protocol::event::EventKind;
use sluice_protocol::payment::{Reference, SettleItem};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::text::TextFields;

use crate::scripted::ScriptedLog;
use crate::scripted::run::{CheckResult, ScriptedRun, TERMS, assert_found, call_of, cart};

/// Calls that have reached only a ledger.
struct PaymentRun {
    log: ScriptedLog,
    calls: Vec<RecordedCall>,
}

impl PaymentRun {
    /// Buyers change their carts and pay any of their references, while a product runs out.
    fn random(seed: u64) -> Self {
        let mut setup = ScriptedRun::new();
        setup.put(1, 3, TERMS);
        setup.put(2, 20, TERMS);
        let mut run = Self { log: setup.log, calls: Vec::new() };
        let mut random = fastrand::Rng::with_seed(seed);
        let mut references = Vec::new();
        for _ in 0..60 {
            run.log.now_ms += random.u64(..20_000);
            match random.choice(&references).filter(|_| random.u8(..3) == 0) {
                Some(reference) => run.pay(*reference, random.u8(..2)),
                None => references.extend(run.hold(random.u64(..6), random.u64(1..=2))),
            }
        }
        run
    }

    fn hold(&mut self, number: u64, product: u64) -> Option<Reference> {
        let hold = cart(number, product, 7, 1);
        let call = call_of(RecordedRequest::Hold(hold), 0);
        let batch = CommandBatch::Cart(hold.commands(TicketVerdict::Absent));
        self.send(call.request, call.texts.fields(), batch).reference_in(hold.id)
    }

    fn pay(&mut self, reference: Reference, number: u8) {
        let item = SettleItem::new(reference, false);
        let payment = format!("pay-{}-{number}", reference.sequence());
        let texts = TextFields { note: payment.as_bytes(), ..TextFields::NONE };
        self.send(RecordedRequest::Settle(item), texts, CommandBatch::Settle(vec![item]));
    }

    fn send(
        &mut self,
        request: RecordedRequest,
        texts: TextFields<'_>,
        batch: CommandBatch,
    ) -> Answer {
        let mut bytes = Vec::new();
        texts.encode(&mut bytes);
        let entry = self.log.entry(vec![CommandBatch::Texts(bytes), batch]);
        let answer = self.log.apply(&entry)[0];
        let reply = Some((0, RecordedReply::Answer(answer)));
        self.calls.push(RecordedCall {
            texts: texts.into(),
            reply,
            ..RecordedCall::new(1, 1, request, 0)
        });
        answer
    }

    fn check(&self) -> CheckResult {
        check_run(&self.calls, &self.log.events, 86_400_000).map(drop)
    }
}

#[test]
fn random_payments_keep_the_invariant() {
    for seed in 0..10 {
        if let Err(violation) = PaymentRun::random(seed).check() {
            panic!("seed {seed}\nviolation: {violation}");
        }
    }
}

#[test]
fn only_a_replacement_may_sell_a_paid_reference_again() {
    let mut run = PaymentRun::random(1);
    let nth = run.log.events.iter().position(|it| it.0.kind == EventKind::Confirmed).unwrap();
    let mut transfer = run.log.events[nth].clone();
    transfer.0.detail += ReplacementKind::Transfer.detail();
    run.log.events.push(transfer.clone());
    run.check().unwrap();
    run.log.events.insert(nth, transfer);
    assert_found(run.check(), "payments");
}

#[test]
fn a_doubled_or_missing_reference_sale_or_refund_is_found() {
    for kind in [EventKind::Reserved, EventKind::Confirmed, EventKind::TermsChanged] {
        let mut run = PaymentRun::random(1);
        let nth = run.log.events.iter().rposition(|(event, _)| event.kind == kind).unwrap();
        run.log.events.insert(nth, run.log.events[nth].clone());
        assert_found(run.check(), "payments");
        run.log.events.retain(|(event, _)| event.kind != kind);
        assert_found(run.check(), "payments");
    }
}
