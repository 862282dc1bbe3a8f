//! Adyen's payment accounting report. Each row has the id of its payment.

use super::ExportKind;
use super::header::ExportHeader;
use super::steps::{Step, StepColumns};
use crate::words::{fold_name, is_among};

const STEP_WORDS: [(Step, &str); 11] = [
    (Step::Begun, "received authorisedpending refused error retried"),
    (Step::Authorised, "authorised"),
    (Step::Voided, "cancelled expired"),
    (Step::CaptureSent, "sentforsettle"),
    (
        Step::Captured,
        "settled settledbulk settledexternally settledexternallywithinfo settledininstallments",
    ),
    (Step::CaptureFailed, "capturefailed"),
    (Step::RefundSent, "sentforrefund"),
    (
        Step::Refunded,
        "refunded refundedbulk refundedexternally refundedexternallywithinfo refundedininstallments",
    ),
    (
        Step::Chargeback,
        "chargeback secondchargeback chargebackexternally chargebackexternallywithinfo \
         settledreversed",
    ),
    (Step::CameBack, "refundfailed refundedreversed chargebackreversed"),
    (Step::NoEffect, "refundauthorised refundscheduled fee authorisationschemefee paidout"),
];

pub(super) fn columns(header: &ExportHeader) -> Result<StepColumns, String> {
    // The settlement report has a `Type` instead, and lacks each payment for some days.
    let step = header.find(&["recordtype"])?.ok_or_else(|| {
        "it has no column `Record Type`: export Adyen's payment accounting report".to_owned()
    })?;
    let date = header.need(&["bookingdate", "creationdate"], "Booking Date")?;
    Ok(StepColumns {
        kind: ExportKind::Adyen,
        id: header.need(&["pspreference"], "Psp Reference")?,
        related_id: header.find(&["modificationpspreference"])?,
        references: vec![header.need(&["merchantreference"], "Merchant Reference")?],
        step,
        status: None,
        amount: header.find(&["capturedpc", "mainamount", "amount"])?,
        time: [Some(date), None, header.find(&["timezone"])?],
    })
}

pub(super) fn step_of(record_type: &str) -> Option<Step> {
    let word = fold_name(record_type);
    STEP_WORDS.iter().find(|(_, words)| is_among(&word, words)).map(|(step, _)| *step)
}
