//! What the users of a line do after each reply: they present their places, wait, buy, or leave.
//! Some use a ticket twice, bind it to accounts, move their place, or present it again.
//! Bots copy and forge places.
//!
//! Deliberately not here: the operator and the first joins (`line_jobs`).

use sluice_core::ledger::command::LineCommand;
use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::RunItem;
use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_model::line_request::LineRequest;
use sluice_model::model::Timeline;
use sluice_protocol::line::{
    BindTicketItem, ClaimItem, JoinLineItem, JoinOnceItem, LinePhase, MovePlaceItem,
    MoveToTierItem, Place, SignedReply, WaitStage, WantedUnits, WishItem, WishObstacle,
};
use sluice_protocol::lots::{AddressBanItem, DoorJoinItem, JoinProofs};
use sluice_protocol::ticket::{KeySecret, TicketKey};
use sluice_protocol::{ProductId, Status, UserId};

use super::choices::{SECOND_US, edit, new_hold, one, purchase};
use super::client_job::{ClientJob, JobSteps};
use super::gateway::ledger_ms;
use super::line_jobs::{LINE_PRODUCT, line_sale, line_sizes, line_start_us, turn_ms};
use super::payers::blank_payment;
use crate::coverage::{Coverage, Path};
use crate::plan::RunPlan;
use crate::random::SimRng;

/// The user of all bots. It never joins the line.
const BOT: UserId = UserId(9_999);

/// The accounts to which users bind their tickets. They are few, so that they meet their limits.
const ACCOUNTS: [UserId; 3] = [UserId(9_000), UserId(9_004), UserId(9_008)];

/// Creates the next jobs of the users of a line. Pass each final reply to [`Self::react`].
#[derive(Debug)]
pub(super) struct LineUsers {
    plan: RunPlan,
    random: SimRng,
    sizes: Vec<ProductId>,
}

impl LineUsers {
    pub(super) fn new(plan: &RunPlan) -> Self {
        Self { plan: plan.clone(), random: plan.random("line users", 0), sizes: line_sizes(plan) }
    }

    /// Appends the jobs that follow a reply to `jobs`. Returns the jobs that must be started, each
    /// with its delay in microseconds.
    pub(super) fn react(
        &mut self,
        (request, reply): (&LineRequest, &SignedReply),
        (client, now_us): (usize, u64),
        jobs: &mut Vec<ClientJob>,
    ) -> Vec<(usize, u64)> {
        let mut started = Vec::new();
        for (delay_us, steps) in self.next_jobs(request, reply, now_us) {
            let (first, request) = (jobs.len(), steps[0].1);
            started.push((first, delay_us));
            jobs.push(ClientJob::with_steps(client, u64::MAX, steps));
            // The claim of a bot is in the same frame as the genuine one.
            if let RecordedRequest::Line(LineRequest::Claim(item)) = request
                && self.random.chance(1, 12)
            {
                jobs[first].batched_jobs.push(first + 1);
                jobs.push(ClientJob::with_steps(client, u64::MAX, claim(self.forge(item))));
            }
        }
        started
    }

    fn next_jobs(
        &mut self,
        request: &LineRequest,
        reply: &SignedReply,
        now_us: u64,
    ) -> Vec<(u64, JobSteps)> {
        let (answer, random) = (reply.answer, &mut self.random);
        let poll_us = random.log_uniform(SECOND_US / 5, 3 * SECOND_US);
        let until_start_us = line_start_us(&self.plan).saturating_sub(now_us);
        if let Some(item) = request.claim()
            && item.user() != BOT
            && matches!(answer.status(), Some(Status::Queueing | Status::Done))
            && random.chance(1, 24)
        {
            // The giver tries its copy of the place too.
            return vec![(1000, log_in(item, random)), (poll_us, claim(item))];
        }
        match (*request, answer.status()) {
            (
                LineRequest::Move(_)
                | LineRequest::MoveToTier(_)
                | LineRequest::JoinOnce(_)
                | LineRequest::JoinAtDoor(_),
                Some(Status::Done),
            ) => {
                let item = ClaimItem::new(line_sale(), reply.place().holder(), 1, reply.place());
                vec![(poll_us / 4, self.choose(item))]
            }
            (LineRequest::Join(item), Some(Status::Done)) if !random.chance(1, 8) => {
                let quantity = if random.chance(3, 4) { 1 } else { random.between(2, 4) as u32 };
                let item = ClaimItem::new(item.name, item.user(), quantity, reply.place());
                [vec![(poll_us / 4, self.choose(item))], bring_guest(item, poll_us)].concat()
            }
            (LineRequest::Claim(item), Some(Status::Queueing)) if !random.chance(1, 16) => {
                let is_early = answer.wait_stage() == Some(WaitStage::BeforeDraw);
                vec![(poll_us + if is_early { until_start_us } else { 0 }, claim(item))]
            }
            (LineRequest::Wish(wish), Some(Status::Queueing)) => {
                let is_early = answer.wait_stage() == Some(WaitStage::BeforeDraw);
                let steps = match random.weighted(&[12, 2, 1]) {
                    0 => line_request(*request),
                    1 => self.choose(wish.claim),
                    _ => line_request(LineRequest::Leave(wish.claim)),
                };
                vec![(poll_us + if is_early { until_start_us } else { 0 }, steps)]
            }
            (LineRequest::Wish(wish), Some(Status::Done)) => {
                // Some users change the size. Some give the ticket back while they use it.
                let named = wish.wanted.items().next().filter(|_| random.chance(2, 3));
                let product = named.map_or(*random.pick(&self.sizes), |(product, _)| product);
                let leave =
                    random.chance(1, 4).then(|| line_request(LineRequest::Leave(wish.claim)));
                let mut jobs = self.use_ticket((wish.claim, product), reply, now_us);
                jobs.extend(leave.map(|steps| (poll_us, steps)));
                jobs
            }
            (LineRequest::Claim(item), Some(Status::PlacePassed)) if random.chance(1, 3) => {
                vec![(poll_us, join_again(item, random))]
            }
            (LineRequest::Claim(item), Some(Status::Done)) => {
                self.use_ticket((item, LINE_PRODUCT), reply, now_us)
            }
            (LineRequest::Bind(item), Some(Status::Done)) => {
                let product =
                    if self.sizes.is_empty() { LINE_PRODUCT } else { *random.pick(&self.sizes) };
                self.buy(item.user(), product, reply, now_us)
            }
            _ => Vec::new(),
        }
    }

    /// A claim, which mostly names products if the run has sizes.
    fn choose(&mut self, item: ClaimItem) -> JobSteps {
        let random = &mut self.random;
        if self.sizes.is_empty() || random.chance(1, 5) {
            return claim(item);
        }
        let count = 1 + random.weighted(&[3, 1]) as u32;
        let items: Vec<_> = (0..count).map(|_| (*random.pick(&self.sizes), 1)).collect();
        let wanted = WantedUnits::new(&items).expect("a wish can have two items");
        let claim = ClaimItem::new(item.name, item.user(), *random.pick(&[1, count]), item.place);
        line_request(LineRequest::Wish(WishItem::new(claim, wanted)))
    }

    /// The user buys, and may bind the ticket to accounts or present the place again.
    fn use_ticket(
        &mut self,
        (item, product): (ClaimItem, ProductId),
        reply: &SignedReply,
        now_us: u64,
    ) -> Vec<(u64, JobSteps)> {
        let mut jobs = self.buy(item.user(), product, reply, now_us);
        let (longest_us, random) = (longest_wait_us(reply, now_us), &mut self.random);
        if random.chance(1, 3) {
            jobs.push((random.below(longest_us), claim(item)));
        }
        for _ in 0..random.weighted(&[4, 1, 1]) {
            let bind = BindTicketItem::new(reply.ticket(), *random.pick(&ACCOUNTS));
            jobs.push((
                random.log_uniform(1000, longest_us),
                line_request(LineRequest::Bind(bind)),
            ));
        }
        jobs
    }

    /// The user fills no, one or two carts with the ticket of this reply.
    fn buy(
        &mut self,
        user: UserId,
        product: ProductId,
        reply: &SignedReply,
        now_us: u64,
    ) -> Vec<(u64, JobSteps)> {
        let (ticket, random) = (reply.ticket(), &mut self.random);
        let mut jobs = Vec::new();
        for _ in 0..random.weighted(&[2, 5, 3]) {
            let quantity = reply.answer.numbers()[1] as u32 + u32::from(random.chance(1, 10));
            let mut hold = new_hold(random, user, &[RunItem { quantity, ..one(product) }]);
            hold.ticket = Some(ticket);
            let steps = match turn_ms(&self.plan) {
                _ if random.chance(1, 3) => purchase(hold, random, false),
                0 => change_size(hold, &self.sizes, random),
                _ => shop_in_turn(hold, &self.sizes, random),
            };
            jobs.push((random.log_uniform(10_000, longest_wait_us(reply, now_us)), steps));
        }
        jobs
    }

    /// A bot presents the place of another user, or signs a place of its own with a guessed key.
    fn forge(&mut self, item: ClaimItem) -> ClaimItem {
        let mut claims = item.place.claims();
        claims.user = BOT;
        let forged = Place::sign(&claims, &TicketKey::new(1, &KeySecret([7; 32])));
        ClaimItem::new(item.name, BOT, 1, *self.random.pick(&[item.place, forged]))
    }
}

/// Counts the situations that a reply to a request about a line shows.
pub(super) fn count_paths(
    (request, reply): (&LineRequest, &RecordedReply),
    timeline: &Timeline,
    coverage: &mut Coverage,
) {
    let Some(answer) = reply.answer() else { return };
    let line = timeline.line(line_sale(), timeline.last_index());
    let term = |index: u64| timeline.applied_entry(index).map(|entry| entry.term);
    let path = match (request, answer.status(), line) {
        (LineRequest::Join(_), Some(Status::Done), _) if answer.numbers()[1] == 0 => {
            Path::JoinedEarly
        }
        (LineRequest::Join(_), Some(Status::Done), _) => Path::JoinedLate,
        (LineRequest::Claim(_), Some(Status::BadTicket), _) => Path::PlaceRefused,
        (LineRequest::Claim(item), Some(Status::Done), Some(line)) => {
            let (place, index) = (item.place.claims(), answer.as_of().index);
            if !place.is_late && line.beacon_value.is_some() {
                coverage.hit(Path::AdmittedWithBeacon);
            }
            let joined = (1..=index).rfind(|index| timeline.at(*index).time_ms <= place.joined_ms);
            if joined.and_then(term) == term(index) {
                return;
            }
            Path::AdmittedByNextLeader
        }
        (LineRequest::Wish(_), Some(Status::Done), _) => Path::WishGranted,
        (LineRequest::Wish(_), Some(Status::Queueing), _)
            if answer.wish_obstacle() == Some(WishObstacle::AllTaken) =>
        {
            Path::WishWaited
        }
        (LineRequest::Bind(_), Some(Status::Done), _) => Path::TicketBound,
        (LineRequest::Move(_), Some(Status::Done), _) => Path::PlaceMoved,
        (LineRequest::Leave(_), Some(Status::Done), _) if answer.has_changed() => Path::LineLeft,
        (_, Some(Status::Queueing), Some(line)) if line.phase == LinePhase::Paused => {
            Path::LinePaused
        }
        (_, Some(Status::Queueing), Some(line)) if line.phase == LinePhase::AllTaken => {
            Path::LineAllTaken
        }
        _ => return,
    };
    coverage.hit(path);
}

/// Holds a cart, perhaps takes another size, and usually pays. The first request may come again.
fn change_size(first: RecordedHold, sizes: &[ProductId], random: &mut SimRng) -> JobSteps {
    let mut steps = vec![(0, RecordedRequest::Hold(first))];
    if !sizes.is_empty() && random.chance(1, 3) {
        let item = first.only_item().expect("the ticket is for one item");
        let other = edit(first, &[RunItem { product: *random.pick(sizes), ..item }]);
        steps.push((random.log_uniform(1000, 2 * SECOND_US), RecordedRequest::Hold(other)));
    }
    for request in [blank_payment(first.id), steps[0].1] {
        if random.chance(2, 3) {
            steps.push((random.log_uniform(10_000, 20 * SECOND_US), request));
        }
    }
    steps
}

/// Holds a cart, and lets it grow, shrink or become empty. After a login, it has no ticket.
fn shop_in_turn(first: RecordedHold, sizes: &[ProductId], random: &mut SimRng) -> JobSteps {
    let wanted = first.only_item().expect("the ticket is for one item");
    let (mut hold, mut items) = (first, vec![wanted]);
    let mut steps = JobSteps::new();
    for _ in 0..random.between(2, 5) {
        steps.push((random.log_uniform(1000, 2 * SECOND_US), RecordedRequest::Hold(hold)));
        let product = if sizes.is_empty() { wanted.product } else { *random.pick(sizes) };
        match random.below(8) {
            0 => items.clear(),
            1 => hold.user = *random.pick(&ACCOUNTS),
            2 => steps.push((SECOND_US, blank_payment(hold.id))),
            _ => items.push(RunItem { quantity: random.log_uniform(1, 4) as u32, ..one(product) }),
        }
        hold = edit(hold, &items);
        hold.ticket = first.ticket.filter(|_| hold.user == first.user && random.chance(1, 3));
    }
    steps
}

/// The longest time until a user acts with the ticket of this reply. It can be too long.
fn longest_wait_us(reply: &SignedReply, now_us: u64) -> u64 {
    let valid_ms = reply.ticket().claims().latest_ms.saturating_sub(ledger_ms(now_us));
    1000 * valid_ms.clamp(1000, 15_000) + SECOND_US
}

/// The place moves to an account, which may have a tier.
fn log_in(item: ClaimItem, random: &mut SimRng) -> JobSteps {
    let account = *random.pick(&[ACCOUNTS[0], UserId(item.user().0 + 5000)]);
    let moved = MovePlaceItem::new(item.name, item.place, item.user(), account);
    let to_tier = LineRequest::MoveToTier(MoveToTierItem::new(&moved, 1));
    line_request(*random.pick(&[LineRequest::Move(moved), to_tier]))
}

/// Some users bring a guest, who joins through a door. Staff ban an address without guests.
fn bring_guest(item: ClaimItem, delay_us: u64) -> Vec<(u64, JobSteps)> {
    let user = item.user().0;
    if !user.is_multiple_of(7) {
        return Vec::new();
    }
    let line_id = item.place.claims().line_id;
    let once = JoinOnceItem::new(JoinLineItem::new(item.name, UserId(user + 2500), 0), 0);
    let join = DoorJoinItem::new(once, 1 + user % 2, line_id, JoinProofs::default());
    let ban = AddressBanItem::new(item.name, 3, line_id, user.is_multiple_of(2));
    let requests =
        [LineRequest::JoinAtDoor(join), LineRequest::Change(LineCommand::BanAddress(ban))];
    requests.map(|request| (delay_us, line_request(request))).to_vec()
}

/// The join has an old proof, a new one, or none.
fn join_again(item: ClaimItem, random: &mut SimRng) -> JobSteps {
    let join = JoinLineItem::new(item.name, item.user(), item.place.claims().tier);
    let once = LineRequest::JoinOnce(JoinOnceItem::new(join, *random.pick(&[0, u64::MAX])));
    line_request(*random.pick(&[LineRequest::Join(join), once]))
}

fn claim(item: ClaimItem) -> JobSteps {
    line_request(LineRequest::Claim(item))
}

fn line_request(request: LineRequest) -> JobSteps {
    vec![(0, RecordedRequest::Line(request))]
}
