//! Takes the steps of a history on one node, and notes what a shop can see of them.

use std::collections::BTreeMap;
use std::ops::Range;

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Product, ProductKey, Utc};
use sluice_protocol::drops::DropResults;
use sluice_protocol::report::Report;

use super::buyers::{OrderStage, YearBuyers};
use super::server::{LedgerSizes, YearServer};
use super::staff::YearStaff;
use super::steps::{
    BuyerAction, NodeAction, SCARCE, SKUS, STOCK, StepSide, YearAction, YearPart, YearStep, sku,
};

/// What a history has left.
#[derive(Default)]
pub struct YearDiary {
    /// The answers and the results of each part.
    pub answers: BTreeMap<YearPart, Vec<String>>,
    /// The free units of each product when the twin of a part begins.
    pub stocks: BTreeMap<YearPart, Vec<u64>>,
    /// How often each kind of step or answer has occurred.
    pub happenings: BTreeMap<String, u32>,
    /// One element for each week.
    pub sizes: Vec<LedgerSizes>,
}

struct YearPlayer {
    server: YearServer,
    staff: YearStaff,
    buyers: YearBuyers,
    diary: YearDiary,
}

/// Plays the whole history. Afterwards, the stock must match the shop's own books.
pub async fn play_shop(steps: &[YearStep]) -> YearDiary {
    let own = steps.iter().filter(|step| step.side != StepSide::Twin);
    let shop = YearPlayer::play(own.collect(), Vec::new()).await;
    for (nth, product) in shop.read_products().await.into_iter().enumerate() {
        let sold = shop.buyers.units(|it, product| product == nth && it.stage == OrderStage::Paid);
        assert_eq!((product.sold, product.held), (sold, 0), "{product:?}");
        assert!(nth == SCARCE || product.free == STOCK - sold, "{product:?}");
    }
    shop.diary
}

/// Plays one part on a new node that has this stock.
pub async fn play_twin(steps: &[YearStep], part: YearPart, stock: Vec<u64>) -> YearDiary {
    let own = steps.iter().filter(|step| step.part == part && step.side != StepSide::Shop);
    YearPlayer::play(own.collect(), stock).await.diary
}

impl YearDiary {
    /// The first answer of the other diary that this one does not have.
    pub fn first_difference(&self, other: &Self) -> Option<String> {
        other.answers.iter().find_map(|(part, expected)| {
            let own = &self.answers[part];
            let at =
                (0..own.len().max(expected.len())).find(|at| own.get(*at) != expected.get(*at))?;
            let [got, expected] = [own, expected].map(|it| it.get(at).map_or("nothing", |it| it));
            Some(format!("{part:?}\n     got {got}\nexpected {expected}"))
        })
    }

    fn count(&mut self, happening: impl Into<String>) {
        *self.happenings.entry(happening.into()).or_default() += 1;
    }

    fn note(&mut self, step: &YearStep, text: &str) {
        if step.side == StepSide::Both {
            self.answers
                .entry(step.part)
                .or_default()
                .push(format!("{} {text}", Utc(step.time_ms)));
        }
    }
}

impl YearPlayer {
    async fn play(steps: Vec<&YearStep>, stock: Vec<u64>) -> Self {
        let mut player = Self {
            server: YearServer::start(steps[0].time_ms),
            staff: YearStaff::new(stock),
            buyers: YearBuyers::default(),
            diary: YearDiary::default(),
        };
        for step in steps {
            player.server.node.advance_to(step.time_ms);
            player.take(step).await;
        }
        player
    }

    async fn take(&mut self, step: &YearStep) {
        let client = &self.server.client;
        match &step.action {
            YearAction::Buyer(order, action) => {
                if matches!(action, BuyerAction::Pay)
                    && let Some(deadline_ms) = self.buyers.read_deadline(client, *order).await
                {
                    self.diary.note(step, &format!("{order:?} is held until {deadline_ms}"));
                }
                for (request, mut report) in self.buyers.act(client, step, *order, *action).await {
                    report.revision = report.revision.filter(|_| !order.lacks_revision);
                    let unpaid = report.unpaid_holds.map(|_| "unpaid");
                    let cause =
                        report.key_name.as_deref().or(unpaid).or(report.cause).unwrap_or_default();
                    self.diary.count(format!("{request}: {:?} {cause}", report.status).trim_end());
                    self.diary.note(step, &format!("{order:?} {request}: {}", comparable(report)));
                }
            }
            YearAction::Staff(action) => {
                self.diary.count(self.staff.act(client, step.part.name(), action).await);
            }
            YearAction::Node(action) => self.operate(*action).await,
            YearAction::NoteStock => {
                let free = self.read_products().await.into_iter().map(|product| product.free);
                self.diary.stocks.insert(step.part, free.collect());
            }
            YearAction::ReadResults(times_ms) => self.read_results(step, times_ms).await,
        }
    }

    async fn operate(&mut self, action: NodeAction) {
        match action {
            NodeAction::Snapshot => self.server.take_snapshot(),
            NodeAction::Kill => self.server.kill().await,
            NodeAction::BackUp => self.server.back_up().await,
            NodeAction::Restore => {
                self.server.restore().await;
                self.staff.replace_lost_secrets(&self.server.client).await;
            }
            NodeAction::Measure => self.diary.sizes.push(self.server.measure()),
        }
        self.diary.count(format!("{action:?}").to_lowercase());
    }

    /// Notes each round, and the products of the last. Their sums must match the shop's own books.
    async fn read_results(&mut self, step: &YearStep, times_ms: &Range<u64>) {
        let calls = DropCalls { client: &self.server.client, name: step.part.name() };
        let mut rounds = calls.rounds().await.unwrap();
        rounds.retain(|it| !it.round.is_trial && times_ms.contains(&it.opens_ms));
        let mut sum = DropResults::default();
        for round in &mut rounds {
            sum += round.results;
            // They have ids and sequences. The answers to the claims show their order.
            round.draws.clear();
            self.diary.note(step, &format!("{round:?}"));
        }
        for product in calls.products(rounds.last().map(|it| it.round)).await.unwrap() {
            if product.results != DropResults::default() {
                self.diary.note(step, &format!("{} {:?}", product.product, product.results));
            }
        }
        let booked = [OrderStage::Paid, OrderStage::Returned].map(|stage| {
            self.buyers.units(|it, _| it.part == Some(step.part) && it.stage == stage)
        });
        assert_eq!([sum.sold(), sum.ordered.returned], booked, "{step:?}");
    }

    async fn read_products(&self) -> Vec<Product> {
        let keys: Vec<ProductKey> = (0..SKUS).map(|product| sku(product).into()).collect();
        let found = self.server.client.find_products(&keys).await.unwrap();
        found.into_iter().map(Option::unwrap).collect()
    }
}

/// An answer without the numbers that count over the life of a node, and what is signed with them.
fn comparable(report: Report) -> String {
    let report = Report {
        sequence: None,
        reference: None,
        line_id: None,
        place_text: None,
        ticket_text: None,
        ..report
    };
    serde_json::to_string(&report).unwrap()
}
