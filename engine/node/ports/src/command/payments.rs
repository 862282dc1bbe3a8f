//! The inputs and the calls of the commands about a payment.

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::payments::{PayingOutcome, SettleOutcome, SettleResult, for_buyer};
use sluice_client::{Client, Error, ReservationId, Return};
use sluice_protocol::Answer;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::outcome::Outcome;
use sluice_protocol::payment::{PayingItem, SettleItem};
use sluice_protocol::report::{ReportStatus, refusal};
use sluice_protocol::text::TextFields;

use super::arguments::{Argument, ArgumentError, read_field, read_options};
use super::checkout::{ItemInput, ItemsValue};
use super::customers::KeysValue;
use super::reply::{AdapterReply, AdapterResult, BatchReply};
use super::values::{FlagValue, IdValue, InputValue, PaymentValue, ReferenceValue, TraceValue};

/// A payment that is under way.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct PayingInput {
    pub reference: ReferenceValue,
    /// Whether the payment takes days, as a bank transfer does.
    pub(super) slow: Option<FlagValue>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

/// A payment that the provider has authorised or taken.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct SettleInput {
    pub reference: ReferenceValue,
    payment: PaymentValue,
    pub(super) keys: Option<KeysValue>,
    /// Decides after `unknown`. Staff must have checked that no earlier answer has had an effect.
    anew: Option<FlagValue>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

/// Units of a purchase that come back once.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct PurchaseReturnInput {
    /// The id of this return: a UUID of version 7, or a text.
    id: IdValue,
    /// The reference that was paid.
    reference: ReferenceValue,
    /// What comes back. Default: all units that are left.
    items: Option<ItemsValue>,
    /// The id of the payment whose refund causes the return. Unless it has bought the units,
    /// nothing changes.
    payment: Option<PaymentValue>,
    /// The id of its payment, if this has failed after the sale. The return then has no `items`,
    /// and its id is replaced.
    pub(super) failed_payment: Option<PaymentValue>,
    /// Whether the units leave the stock, instead of being sold again.
    write_off: Option<FlagValue>,
    /// Whether the units still count towards the limits of the buyer.
    keep_limit: Option<FlagValue>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

impl PayingInput {
    pub(super) fn new(reference: ReferenceValue) -> Self {
        Self { reference, slow: None, traceparent: TraceValue(None) }
    }

    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let outcome = client.announce_payment(self.reference.get(), self.is_slow()).await?;
        Ok(for_buyer(outcome.report()).into())
    }

    pub(super) fn visit_item(&self, visit: impl FnOnce(RequestItems<'_>, TextFields<'_>)) {
        let item = PayingItem::new(self.reference.get(), self.is_slow());
        let texts = TextFields { trace: self.traceparent.0.as_ref(), ..TextFields::NONE };
        visit(RequestItems::AnnouncePayment(&[item]), texts);
    }

    pub(super) fn reply_to(answer: &Answer) -> AdapterReply {
        match PayingOutcome::from_answer(answer) {
            Some(outcome) => for_buyer(outcome.report()).into(),
            None => Error::Unanswered.into(),
        }
    }

    fn is_slow(&self) -> bool {
        self.slow.get() == Some(true)
    }
}

impl SettleInput {
    pub(super) fn new(reference: ReferenceValue, payment: PaymentValue) -> Self {
        Self { reference, payment, keys: None, anew: None, traceparent: TraceValue(None) }
    }

    /// Reads `SLUICE.PAYMENT reference SETTLE payment` without serde. After `None`, the syntax in
    /// the table reads its options, or says what is wrong.
    pub(crate) fn from_words(words: &[&[u8]]) -> Option<Self> {
        let [reference, action, payment] = words else { return None };
        if !action.eq_ignore_ascii_case(b"SETTLE") {
            return None;
        }
        Some(Self::new(ReferenceValue::from_word(reference)?, PaymentValue::from_word(payment)?))
    }

    /// Reads the elements of a short call after `"settle"`.
    pub(crate) fn from_short_call(call: &[Argument<'_>]) -> Result<Self, ArgumentError> {
        let [reference, payment, rest @ ..] = call else {
            return Err(ArgumentError::new("call", "must have a reference and a payment"));
        };
        let reference = read_field("reference", reference)?;
        let mut input = Self::new(reference, read_field("payment", payment)?);
        for (name, value) in read_options(rest, &["keys", "traceparent"])? {
            match *name {
                "keys" => input.keys = read_field(name, value)?,
                _ => input.traceparent = value.into(),
            }
        }
        Ok(input)
    }

    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let keys = KeysValue::of(self.keys.as_ref());
        let reference = self.reference.get();
        let found = client.settle_payment(reference, &self.payment.0, keys, self.is_anew()).await?;
        Ok(found.report().into())
    }

    #[inline]
    pub(super) fn visit_item(&self, visit: impl FnOnce(RequestItems<'_>, TextFields<'_>)) {
        let item = SettleItem::new(self.reference.get(), self.is_anew());
        let texts = TextFields {
            note: self.payment.0.as_bytes(),
            keys: KeysValue::of(self.keys.as_ref()),
            trace: self.traceparent.0.as_ref(),
            ..TextFields::NONE
        };
        visit(RequestItems::Settle(&[item]), texts);
    }

    #[inline]
    pub(super) fn reply_to(answer: &Answer, texts: TextFields<'_>) -> BatchReply {
        if let Some(SettleOutcome::Sold { sequence, repeated, .. }) = Outcome::from_answer(answer)
            && answer.order_returns().is_none_or(|(returned, _)| returned == 0)
            && let Ok(order) = str::from_utf8(texts.id)
            && !order.is_empty()
        {
            return BatchReply::Sold { sequence, repeated, order: order.into() };
        }
        BatchReply::Other(match SettleResult::new(answer, texts) {
            Ok(found) => found.report().into(),
            Err(error) => error.into(),
        })
    }

    pub(super) fn is_anew(&self) -> bool {
        self.anew.get() == Some(true)
    }
}

impl PurchaseReturnInput {
    pub(crate) fn own_id_and_cart(&self) -> [ReservationId; 2] {
        [self.id.0.id(), self.reference.0.cart()]
    }

    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        if self.failed_payment.is_some() && self.items.as_ref().is_some_and(|it| !it.0.is_empty()) {
            let detail = "send either failed_payment or items, but not both";
            return Err(refusal(ReportStatus::Invalid).field("items").detail(detail).into());
        }
        if self.failed_payment.is_some() && self.payment.is_some() {
            let detail = "send either failed_payment or payment, but not both";
            return Err(refusal(ReportStatus::Invalid).field("payment").detail(detail).into());
        }
        let request = Return::of_purchase(self.reference.get())
            .with_id(&self.id.0)
            .items(self.items.iter().flat_map(|items| &items.0).map(ItemInput::to_pair))
            .write_off(self.write_off.get() == Some(true))
            .keep_limit(self.keep_limit.get() == Some(true))
            .for_payment(self.payment.as_ref().map(|payment| payment.0.as_ref()))
            .for_failed_payment(self.failed_payment.as_ref().map(|payment| payment.0.as_ref()));
        Ok(for_buyer(client.return_units(&request).await?.report()).into())
    }
}
