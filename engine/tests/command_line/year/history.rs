//! Generates the history of a shop from a seed. It depends on no answer.
//!
//! The drop `daily` sells all products at 10:00, 14:00 and 20:00. Each Saturday, another drop sells
//! some of them at 17:00. The same customers and the same products are busy in both.

use std::collections::HashSet;
use std::ops::Range;

use super::steps::BuyingWay::{Purchase, PurchaseWithRevisions};
use super::steps::StepSide::{Both, Shop, Twin};
use super::steps::{
    BuyerAction, DAY, HOUR, MINUTE, NodeAction, SCARCE, SECOND, SKUS, STOCK, StaffAction, StepSide,
    YearAction, YearFile, YearOrder, YearPart, YearStep, ZONE, product_key,
};

const SATURDAY: u64 = 5;

/// The customers who come all year. The others come once.
const REGULARS: u64 = 6;

/// Members can buy this much earlier.
const PRESALE_MS: u64 = 20 * MINUTE;

/// Those in a waiting room claim once a second, this often.
const CLAIMS: u64 = 5;

/// The last order comes back after this many days.
const RETURN_DAYS: u64 = 20;

/// The file of a drop, and the terms that it has together with the changes of the staff.
#[derive(Default)]
struct DropSettings {
    file: YearFile,
    effective: YearFile,
}

struct HistoryWriter {
    random: fastrand::Rng,
    steps: Vec<YearStep>,
    /// The part of the next steps.
    part: YearPart,
    /// The products that buyers want in its week.
    popular: Vec<usize>,
    orders: u64,
    /// When the node is lost.
    loss_ms: u64,
}

/// The steps of these weeks, in the order of their times.
pub fn generate(seed: u64, weeks: Range<u64>) -> Vec<YearStep> {
    let mut random = fastrand::Rng::with_seed(seed);
    let lost = YearPart { week: random.u64(weeks.start..weeks.end - 1), is_daily: true };
    let mut writer = HistoryWriter {
        random,
        steps: Vec::new(),
        part: YearPart { week: weeks.start, is_daily: true },
        popular: Vec::new(),
        orders: 0,
        // In the middle of a slot's orders. Nobody waits in a room, whose joins would be lost.
        loss_ms: lost.time_ms(6, "14:00") + 3 * SECOND,
    };
    let mut daily = writer.create_daily();
    writer.node(lost.time_ms(3, "10:01"), NodeAction::BackUp);
    writer.node(writer.loss_ms, NodeAction::Restore);
    let first_ms = writer.part.time_ms(0, "06:00");
    for week in weeks {
        let first = writer.random.usize(1..SKUS - 2);
        writer.popular = (first..first + 3).collect();
        writer.part = YearPart { week, is_daily: true };
        writer.week_of_slots(&mut daily);
        writer.part.is_daily = false;
        writer.weekly_drop(week + seed, first_ms);
    }
    writer.steps.sort_by_key(|step| step.time_ms);
    mark_lost_revisions(&mut writer.steps);
    writer.steps
}

/// Inserts steps of the shop before the requests of random buyers. `actions` gets their number.
pub fn disturb(
    steps: &mut Vec<YearStep>,
    seed: u64,
    count: usize,
    actions: impl Fn(usize) -> Vec<YearAction>,
) {
    let mut random = fastrand::Rng::with_seed(seed);
    let is_point = |step: &YearStep| {
        use BuyerAction::{Claim, Hold, Join};
        matches!(step.action, YearAction::Buyer(_, Join | Claim | Hold))
    };
    let mut points: Vec<_> = (0..steps.len()).filter(|at| is_point(&steps[*at])).collect();
    random.shuffle(&mut points);
    points.truncate(count);
    points.sort_unstable();
    for (nth, at) in points.into_iter().enumerate().rev() {
        let YearStep { time_ms, part, .. } = steps[at];
        let step = |action| YearStep { time_ms, part, side: Shop, action };
        steps.splice(at..at, actions(nth).into_iter().map(step));
    }
}

/// Marks the steps after the restore whose orders were active between the backup and the loss.
fn mark_lost_revisions(steps: &mut [YearStep]) {
    let (mut active, mut is_restored) = (HashSet::new(), false);
    for step in steps {
        match &mut step.action {
            YearAction::Node(NodeAction::BackUp) => active.clear(),
            YearAction::Node(NodeAction::Restore) => is_restored = true,
            YearAction::Buyer(order, _) if is_restored => {
                order.lacks_revision = active.contains(&order.number);
            }
            YearAction::Buyer(order, _) => {
                active.insert(order.number);
            }
            _ => {}
        }
    }
}

impl DropSettings {
    fn set(&mut self, key: &str, value: impl Into<toml::Value> + Clone) {
        self.file.set(key, value.clone());
        self.effective.set(key, value);
    }

    fn add_presale(&mut self) {
        self.set("each_product.tiers.1.early", "20m");
        self.set("each_product.presale", 1);
    }
}

impl HistoryWriter {
    fn new_drop(&mut self, products: impl Iterator<Item = usize>) -> DropSettings {
        let mut drop = DropSettings::default();
        drop.set("drop", self.part.name().as_str());
        drop.set("time_zone", ZONE);
        drop.set("limit", 2);
        drop.set("unpaid_holds", 2);
        drop.set("each_product.hold", "10m");
        drop.set("payment_hold", "25m");
        products.for_each(|it| drop.set(&product_key(it, "quota"), self.random.u32(2..=3)));
        drop
    }

    fn create_daily(&mut self) -> DropSettings {
        let mut drop = self.new_drop(0..SKUS);
        drop.set("opens", self.part.local(0, "07:00"));
        drop.set("slots", vec!["10:00-12:00", "14:00-16:00", "20:00-22:00"]);
        drop.set("each_product.stock", STOCK.cast_signed());
        drop.set("key_limits.user.limit", 3);
        drop.set("key_limits.user.renews", "day");
        drop.set("key_limits.user.renews_at", "06:00");
        drop.add_presale();
        self.apply(self.part.time_ms(0, "05:00"), &drop);
        drop
    }

    fn week_of_slots(&mut self, drop: &mut DropSettings) {
        let part = self.part;
        self.node(part.time_ms(0, "06:30"), NodeAction::Measure);
        self.begin_twin(part.time_ms(0, "07:00"), drop);
        // A late payment meets the present terms, so these do not change near another week.
        let edit_day = self.random.u64(1..SATURDAY);
        if part.week % 2 == 1 {
            self.edit(part.time_ms(edit_day, "14:00") + 2 * SECOND, drop);
        }
        for day in 0..7 {
            for hour in ["10:00", "14:00", "20:00"] {
                let mut opens_ms = part.time_ms(day, hour);
                if hour == "10:00" && self.random.u32(..14) == 0 {
                    self.staff(opens_ms - HOUR, Both, StaffAction::Postpone(15 * MINUTE));
                    opens_ms += 15 * MINUTE;
                }
                self.rush(opens_ms..opens_ms + 2 * HOUR, 4, true);
                if self.random.u32(..60) == 0 {
                    self.pause(opens_ms + 30 * SECOND, false);
                }
            }
        }
        if part.week.is_multiple_of(4) {
            self.trial(part.time_ms(edit_day, "08:00"), false);
        }
        self.read_results();
    }

    /// The bits of `kind` choose its terms.
    fn weekly_drop(&mut self, kind: u64, first_ms: u64) {
        let part = self.part;
        let at = |hour| part.time_ms(SATURDAY, hour);
        let [has_room, has_presale, has_slots] = [1, 2, 4].map(|bit| kind & bit != 0);
        self.popular.push(SCARCE);
        let mut drop = self.new_drop(self.popular.clone().into_iter());
        drop.set("opens", part.local(SATURDAY, "17:00"));
        drop.set("closes", part.local(SATURDAY, "19:00"));
        if has_room {
            drop.set("waiting_room.wave", "1s");
            drop.set("waiting_room.rate", "3/s");
        }
        if has_presale {
            drop.add_presale();
        }
        let mut rounds = vec![(at("12:31"), at("17:00")..at("19:00"))];
        if has_slots {
            drop.set("slots", vec!["Sat 17:00-17:30", "Sat 18:30-19:00"]);
            rounds[0].1.end = at("17:30");
            rounds.push((at("17:45"), at("18:30")..at("19:00")));
        } else if self.random.bool() {
            // The twin has the later times from the beginning.
            self.staff(at("15:00"), Shop, StaffAction::Postpone(15 * MINUTE));
            drop.effective.set("opens", part.local(SATURDAY, "17:15"));
            drop.effective.set("closes", part.local(SATURDAY, "19:15"));
            rounds[0].1 = at("17:15")..at("19:15");
        }
        // It is scheduled before the drop of the week before has run.
        self.apply((at("09:00") - 8 * DAY).max(first_ms), &drop);
        let units = self.random.u32(1..=2);
        self.staff(at("12:20"), Shop, StaffAction::Count(units));
        self.begin_twin(at("12:30"), &drop);
        if self.random.bool() {
            self.trial(at("13:00"), has_room);
        }
        self.edit(at("15:30"), &mut drop);
        self.edit(rounds[0].1.start + 2 * SECOND, &mut drop);
        for (gathers_ms, open_ms) in rounds.clone() {
            if self.random.bool() {
                self.pause(open_ms.start - 10 * MINUTE, has_room);
            }
            match has_room {
                true => self.draw(gathers_ms, open_ms.start, has_presale),
                false => self.rush(open_ms, 12, has_presale),
            }
        }
        if kind.is_multiple_of(9) {
            let last_ms = rounds.last().unwrap().1.end;
            self.staff(last_ms - 30 * SECOND, Both, StaffAction::CallOff);
        }
        self.read_results();
    }

    fn begin_twin(&mut self, time_ms: u64, drop: &DropSettings) {
        self.add(time_ms, Shop, YearAction::NoteStock);
        self.staff(time_ms, Twin, StaffAction::Apply(drop.effective.clone()));
        self.staff(time_ms, Both, StaffAction::AddKey);
    }

    fn apply(&mut self, time_ms: u64, drop: &DropSettings) {
        let action = match self.random.u32(..8) {
            requests @ 1..=2 => StaffAction::ApplyKilled(drop.file.clone(), requests),
            _ => StaffAction::Apply(drop.file.clone()),
        };
        self.staff(time_ms, Shop, action);
    }

    /// The file and the staff change different keys. The twin gets both changes from its file.
    fn edit(&mut self, time_ms: u64, drop: &mut DropSettings) {
        let product = self.popular[self.random.usize(..3)];
        let (key, is_by_staff) = match self.random.u32(..6) {
            0 => ("limit".to_owned(), false),
            1 => ("unpaid_holds".to_owned(), true),
            2 => ("key_limits.card.limit".to_owned(), true),
            _ => (product_key(product, "quota"), product.is_multiple_of(2)),
        };
        let value = self.random.u32(1..=4);
        if is_by_staff {
            drop.effective.set(&key, value);
            self.staff(time_ms, Shop, StaffAction::Save(key, value));
        } else {
            drop.set(&key, value);
            self.apply(time_ms, drop);
        }
        self.staff(time_ms, Twin, StaffAction::Apply(drop.effective.clone()));
    }

    /// Holds are paid during it, and the file does not end it.
    fn pause(&mut self, time_ms: u64, needs_ticket: bool) {
        let order = self.order(0);
        self.staff(time_ms, Shop, StaffAction::Pause);
        self.staff(time_ms + MINUTE, Shop, StaffAction::ApplyUnchanged { overwrites: false });
        if !needs_ticket {
            self.buyer(time_ms + 2 * MINUTE, Shop, order, BuyerAction::MeetPause);
        }
        self.staff(time_ms + 3 * MINUTE, Shop, StaffAction::Resume);
    }

    /// The testers are regular customers. One keeps the units, and one leaves a cart.
    fn trial(&mut self, time_ms: u64, has_room: bool) {
        self.staff(time_ms, Shop, StaffAction::Try(vec![1, 3]));
        for user in [1, 3] {
            let order = YearOrder { user, product: self.popular[0], units: 1, ..self.order(0) };
            if has_room {
                self.buyer(time_ms, Shop, order, BuyerAction::Join);
                self.claims(time_ms + MINUTE, Shop, order);
            } else {
                self.buyer(time_ms + MINUTE, Shop, order, BuyerAction::Hold);
            }
            if user == 1 {
                self.buyer(time_ms + 2 * MINUTE, Shop, order, BuyerAction::Pay);
            }
        }
    }

    /// A round in which the first to come are served. Its last buyer can pay after its end.
    fn rush(&mut self, open_ms: Range<u64>, buyers: u64, has_presale: bool) {
        let early = self.order(0);
        self.buyer(open_ms.start - SECOND, Both, early, BuyerAction::ComeEarly(open_ms.start));
        for nth in 0..buyers {
            let (tier, time_ms) = match self.random.u32(..6) {
                0 if has_presale => (1, open_ms.start - PRESALE_MS),
                1 => (0, open_ms.end - MINUTE),
                _ => (0, open_ms.start + nth * SECOND),
            };
            let order = self.order(tier);
            self.buyer(time_ms, Both, order, BuyerAction::Hold);
            self.send_again(time_ms, order);
            self.settle(time_ms, order);
        }
    }

    /// A round with a waiting room. Members get their places in the public draw by joining again.
    fn draw(&mut self, gathers_ms: u64, opens_ms: u64, has_presale: bool) {
        for nth in 1..=2 * REGULARS {
            let mut order = self.order((has_presale && nth.is_multiple_of(2)).into());
            order.user = if nth <= REGULARS { nth } else { REGULARS + order.number };
            let minutes = self.random.u64(..(opens_ms - PRESALE_MS - gathers_ms) / MINUTE);
            // A tester who joins during a trial would join the trial.
            let wait_ms = if nth <= REGULARS { 0 } else { minutes * MINUTE };
            self.buyer(gathers_ms + wait_ms, Both, order, BuyerAction::Join);
            if order.tier == 1 {
                self.claims(opens_ms - PRESALE_MS, Both, order);
                self.buyer(opens_ms - PRESALE_MS + MINUTE, Both, order, BuyerAction::Pay);
                self.buyer(opens_ms, Both, order, BuyerAction::Join);
            }
            self.claims(opens_ms, Both, order);
            self.send_again(opens_ms + CLAIMS * SECOND, order);
            self.settle(opens_ms, order);
        }
    }

    fn claims(&mut self, from_ms: u64, side: StepSide, order: YearOrder) {
        (0..CLAIMS)
            .for_each(|it| self.buyer(from_ms + it * SECOND, side, order, BuyerAction::Claim));
    }

    /// Some buyers change their carts. Some first requests arrive again, soon or days later.
    fn send_again(&mut self, ordered_ms: u64, order: YearOrder) {
        let other = self.popular[self.random.usize(..3)];
        if other != order.product && self.random.bool() {
            let change = if self.random.bool() { BuyerAction::Add } else { BuyerAction::Swap };
            self.buyer(ordered_ms + SECOND, Both, order, change(other));
        }
        let later_ms = ordered_ms + self.random.u64(1..7) * DAY;
        match self.random.u32(..6) {
            0 | 1 => self.buyer(ordered_ms + 4 * SECOND, Both, order, BuyerAction::CopyDuringHold),
            2 => self.buyer(later_ms, Both, order, BuyerAction::CopyAfterPayment),
            _ => {}
        }
    }

    /// The buyer pays in time, or during a later round, or never. Some units come back.
    fn settle(&mut self, ordered_ms: u64, order: YearOrder) {
        let late_ms = ordered_ms + self.random.choice([1, 3, 4, 6]).unwrap() * HOUR + MINUTE;
        // A restore makes expired holds final.
        let can_be_late = !(ordered_ms..=late_ms).contains(&self.loss_ms);
        match self.random.u32(..8) {
            0 => {}
            // The next slot keeps the few units of the scarce product, and the twin has no slot.
            1 | 2 if can_be_late && order.product != SCARCE => {
                self.buyer(late_ms, Both, order, BuyerAction::PayLate);
            }
            _ => self.buyer(ordered_ms + 2 * MINUTE, Both, order, BuyerAction::Pay),
        }
        if order.number.is_multiple_of(3) {
            self.buyer(ordered_ms + MINUTE, Both, order, BuyerAction::BeginPayment);
        }
        if self.random.u32(..6) == 0 {
            let days = self.random.u64(..if order.product == SCARCE { 6 } else { RETURN_DAYS });
            self.buyer(ordered_ms + days * DAY + 5 * MINUTE, Both, order, BuyerAction::Return);
        }
    }

    fn read_results(&mut self) {
        let [from_ms, until_ms] = [0, 7].map(|day| self.part.time_ms(day, "06:00"));
        self.add(until_ms + RETURN_DAYS * DAY, Both, YearAction::ReadResults(from_ms..until_ms));
    }

    fn order(&mut self, tier: u8) -> YearOrder {
        self.orders += 1;
        let is_regular = self.random.u32(..3) > 0;
        YearOrder {
            number: self.orders,
            user: if is_regular { self.random.u64(1..=REGULARS) } else { REGULARS + self.orders },
            tier,
            product: *self.random.choice(&self.popular).unwrap(),
            units: self.random.choice([1, 1, 2]).unwrap(),
            lacks_revision: false,
            way: match self.random.u32(..5) {
                0..3 => Purchase,
                _ => PurchaseWithRevisions,
            },
        }
    }

    fn buyer(&mut self, time_ms: u64, side: StepSide, order: YearOrder, action: BuyerAction) {
        self.add(time_ms, side, YearAction::Buyer(order, action));
    }

    fn staff(&mut self, time_ms: u64, side: StepSide, action: StaffAction) {
        self.add(time_ms, side, YearAction::Staff(action));
    }

    fn node(&mut self, time_ms: u64, action: NodeAction) {
        self.add(time_ms, Shop, YearAction::Node(action));
    }

    fn add(&mut self, time_ms: u64, side: StepSide, action: YearAction) {
        self.steps.push(YearStep { time_ms, part: self.part, side, action });
    }
}
