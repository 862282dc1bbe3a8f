//! The *added settings* of a drop: all that the layout of ledger format 4 has no place for.
//! `docs/internals/contributing.md` says how to add one.
//!
//! Each row has the number of a setting, and the first ledger format that has it. A new setting
//! gets the next number, counted from 1 over all four structs. Its default must mean what drops did
//! without it. The samples have no effect: in tests, they stand for those of a later release.

use super::list::ListTerms;
use super::tagged::added_settings;

added_settings! {
    /// Those of the drop itself and of its limits.
    pub struct AddedTerms {
        /// How long a payment that is under way keeps its units. 0 = to the maximum age of a hold.
        1, since 5: payment_hold_ms: u32,
        /// The same for a payment that takes days. 0 = no longer than any other.
        2, since 5: slow_payment_hold_ms: u32,
        /// What buyers read in place of its name.
        3, since 5: title: String,
        /// Whether its products also sell on their own terms, to items that do not ask.
        9, since 5: has_usual_orders: bool,
        /// Whether the next round keeps its quota from other orders.
        10, since 5: keeps_back: bool,
        /// The most ordered units of all its products in one round. 0 = no such quota.
        11, since 5: shared_quota: u64,
        /// The most of them before the public start. 0 = all.
        12, since 5: shared_presale: u64,
        /// The share from which a plan has computed that number. The ledger does not read it.
        13, since 5: shared_presale_percent: u8,
        /// The most ordered units of one user in all rounds together. 0 = no limit.
        16, since 5: limit_in_all_slots: u32,
        /// The bits of each kind of key whose limit counts all rounds together, unless it renews.
        17, since 5: kinds_in_all_slots: Vec<u64>,
        /// The list in which carts can wait.
        18, since 5: list: ListTerms,
        /// The address of the shop's form for that list. The ledger does not read it.
        19, since 5: list_form: String,
        #[cfg(feature = "sample-settings")]
        1001, since 5: sample_text: String,
        #[cfg(feature = "sample-settings")]
        1002, since 5: sample_flag: bool,
    }

    pub struct AddedCalendar {
        /// The start and the end of each span of time whose slots are left out, in ascending order.
        /// A slot belongs to the span that has its regular start.
        15, since 5: skipped_ms: Vec<u64>,
        #[cfg(feature = "sample-settings")]
        1003, since 5: sample_list: Vec<u64>,
    }

    #[derive(Copy)]
    pub struct AddedRoom {
        /// How long the cart that has used a ticket can grow without another. 0 = not at all.
        4, since 5: turn_ms: u32,
        /// Whether each visitor must log in before joining.
        5, since 5: needs_login: bool,
        /// Whether each visitor must pass a captcha before joining.
        6, since 5: needs_captcha: bool,
        /// How long before a draw visitors can join it. 0 = at any time.
        7, since 5: list_opens_ms: u64,
        /// The joins of one address in one draw that need no login or captcha. 0 = all.
        8, since 5: lots_per_address: u32,
        #[cfg(feature = "sample-settings")]
        1004, since 5: sample_number: u32,
    }

    /// Those of an offer and of its tiers.
    pub struct AddedOffer {
        /// The share from which a plan has computed the presale. The ledger does not read it.
        14, since 5: presale_percent: u8,
        #[cfg(feature = "sample-settings")]
        1005, since 5: sample_number: u32,
        #[cfg(feature = "sample-settings")]
        1006, since 7: sample_of_next_format: bool,
    }
}
