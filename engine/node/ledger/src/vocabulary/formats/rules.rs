//! The rules that older formats lack, each with the first format that has it.
//!
//! Deliberately not here: the format that a command needs (`command::format_min`).

macro_rules! rules {
    ($(#[$doc:meta])+ $name:ident $(, $number:ident)?;
        $($(#[$meaning:meta])+ $rule:ident: $first:literal,)+) => {
        $(#[$doc])+
        #[derive(Clone, Copy, Debug, Default)]
        pub(crate) struct $name {
            $($number: u8,)?
            $($(#[$meaning])+ pub(crate) $rule: bool,)+
        }

        impl $name {
            #[inline]
            pub(crate) const fn of(format: u8) -> Self {
                Self { $($number: format,)? $($rule: format >= $first,)+ }
            }
        }
    };
}

rules! {
    /// An entry is applied under the rules of its format, on every node and in every replay.
    Rules, format;
    /// An id whose time is not plausible has no time.
    random_ids: 2,
    /// Waiting users and tiers are protected: see "Honest buyers" in `docs/reference/line.md`.
    protects_buyers: 2,
    /// No eviction or `NotOpen` ends a single-use ticket.
    single_use_tickets: 2,
    /// A product can forbid late confirms.
    late_confirm_setting: 2,
    /// A consumer group can ask for each `EventKind`.
    all_event_types: 2,
    /// A new product records that names exist, even if it has none.
    named_products: 2,
    /// Records and bans can have texts.
    texts: 2,
    /// A product knows the time of its last folded order.
    dated_folding: 2,
    /// A folded order leaves a folded record, and returns rely on it.
    folded_records: 3,
    /// A takeover accepts the orders of a shop's own list.
    listed_orders: 3,
    /// A restored ledger repeats the lost changes of the catalogue, in any order with orders.
    repeats_changes: 3,
    /// A change shortens a hold that is too long for a new item.
    shortening_changes: 3,
    /// A pool remembers how far its events were delivered.
    pool_deliveries: 3,
    /// A consumer group can have a destination.
    group_bindings: 3,
    /// A line keeps the place of each claim, takes all tiers, and closes with its products.
    keeps_places: 3,
    /// In a ledger that is older than names, a new text with leading zeros is a number.
    padded_numbers: 3,
    /// A reserve and a basket of one item get the same decision.
    one_admission: 3,
    /// The end of a pause starts a ban sweep.
    resume_sweeps_bans: 3,
    /// The old time of a row that was taken over affects neither its refusal nor a later count.
    settled_takeovers: 3,
    /// A new buyer total gets the start of the newest import.
    dated_totals: 3,
    /// A part of a bundle can come back alone.
    returns_parts: 3,
    /// A takeover follows moved holds and transfers.
    repeats_new_owners: 3,
    /// A new dead letter lacks the texts of a forgotten user.
    forgets_in_dead_letters: 3,
    /// A return can mix parts and items.
    mixed_returns: 4,
    /// An exchange needs the keys of a sale that it adds to.
    exchanges_need_keys: 4,
    /// The forgetting of a user follows moved holds, and a limit can keep its count.
    thorough_forgetting: 4,
    /// The ban of a key checks its secret.
    bans_check_secret: 4,
    /// A takeover repeats tiers, and ends the turns of buyers.
    repeats_admissions: 4,
    /// A takeover repeats drops, rounds and capacities.
    repeats_drops: 4,
    /// A line forgives absences, and gives tickets at once.
    forgives_absences: 4,
    /// A filter has the forgotten orders, and the [`LastingRules`] begin.
    lasting_orders: 4,
    /// A restored line accepts the places that were given after its backup.
    takes_lost_places: 5,
    /// A takeover keeps the start and the end of each hold.
    repeats_hold_times: 5,
    /// The single-use ticket of a cart has an event, which a takeover repeats.
    repeats_ticket_uses: 5,
    /// A drop that is removed leaves its name.
    ended_drops: 5,
    /// A command that ends a trial never moves its end to a later time.
    keeps_trial_ends: 5,
    /// All large work of an entry counts towards one budget.
    one_budget: 5,
    /// Drops and rounds that a command makes due are removed after it.
    removes_between_commands: 5,
    /// In a large ledger, a new limit waits while later entries count the buyers.
    recalls_in_steps: 5,
    /// Large drops that have ended lose the offers that nobody has ordered.
    trims_ended_drops: 5,
    /// The counts that a drop keeps of forgotten users have events.
    announces_kept_tallies: 5,
    /// A takeover repeats refunds and turns. Its end says whether answers may be lost.
    repeats_payments: 5,
    /// A request without items never empties a cart that has sold units.
    keeps_paid_carts: 5,
    /// A join returns a remembered early place also while this has a ticket or a wish.
    rejoins_claimed_places: 5,
    /// A product with orders can lose its capacities.
    sheds_capacities: 5,
    /// A takeover removes the waiting carts that have left their list or have changed.
    repeats_waits: 5,
    /// A nak does not store the texts of a `Joined` whose user was forgotten since.
    notes_forgettings: 5,

    /// A takeover finds a purchase by its reference and its payment, since its id can repeat.
    finds_purchases: 6,
    /// Payments that get `unknown` are in a list, and a provider's list can decide them.
    lists_payments: 6,
    /// A slow payment that was announced can buy for longer than its hold is remembered.
    awaits_slow_payments: 6,
    /// A change that would shorten an offer, or a hold with a notice, is refused.
    keeps_promised_times: 6,
    /// The new order of an exchange or a transfer belongs to the purchase of the old one.
    follows_exchanges: 6,
    /// Refunds give way while memory is short.
    sheds_refunds: 6,
    /// The carts of a list and the users of a room have one order, and offers are made up to the
    /// end of a round. A sale stays shut until its raffle is drawn.
    one_queue: 6,
    /// An offer does not run out in a pause, or before its event is read.
    offers_wait: 6,
    /// A hold with a tier of a room keeps its user.
    tiers_keep_users: 6,
    /// The change of a drop can have deliveries.
    deliveries: 6,

    /// Each ban revokes the holds of its user.
    safe_defaults: 7,
    /// A payment buys for the user of its reference, whoever has the cart now.
    payments_keep_users: 7,
    /// The units of a failed payment have a mark in their event, and are no return of their round.
    /// No other use of its order's id hides it.
    marks_failed_payments: 7,
    /// The limits of a drop count the imported buyers of its products.
    imports_into_drops: 7,
    /// A put changes a stored sale or a drop, and creates no sale.
    no_new_sales: 7,
    /// An offer for which a count has found no units ends, and its cart waits again.
    recalls_offers: 7,
    /// The event of a forgetting has a mark, with which it reaches each group that gets names. The
    /// ledger notes enough forgettings to hide their customers in all stored events.
    hides_forgotten: 7,
    /// The payments of a provider's list are claims, which one rule decides together. Returns and
    /// the decisions of staff work in the pause.
    decides_claims: 7,
    /// A refund has the order, the buyer and the goods of its reference.
    refunds_keep_goods: 7,
    /// The change of a drop can have several deliveries for one product. One without the name of a
    /// drop sets only titles.
    enters_sheets: 7,
    /// A new reference has the short text.
    short_references: 7,
}

impl Rules {
    /// For a decision without a log entry.
    pub(crate) const LATEST: Self = Self::of(u8::MAX);

    /// For the decoders of a drop's settings, which know the first format of each setting.
    pub(crate) fn settings_format(&self) -> u8 {
        self.format
    }
}

rules! {
    /// The rules that stay after one entry has had them, also for queries and for older entries.
    /// The state remembers this only of format 4.
    LastingRules;
    /// The id of an order can name a cart.
    carts: 4,
    /// The refusal of a limit says when it renews.
    tells_renewals: 4,
    /// A recorded catalogue has events for tiers and moved tickets.
    records_admissions: 4,
    /// An order without its name and its note counts as forgotten, even if it has new keys.
    sees_lost_words: 4,
}
