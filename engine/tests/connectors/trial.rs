//! A shop, its connectors and their servers, with the steps that all scenarios use.

use std::time::{Duration, Instant};
use std::{env, thread};

use sluice_testkit::{TIMEOUT, wait_until};

use crate::comparison::compare;
use crate::connector::ConnectorProcess;
use crate::shop::{BusyShop, HABITS, block_on};
use crate::subject::{Setup, StartSubject, Subject};

pub(crate) struct Trial {
    pub(crate) connectors: Vec<ConnectorProcess>,
    pub(crate) subject: Box<dyn Subject>,
    pub(crate) shop: BusyShop,
    pub(crate) arguments: Vec<String>,
    /// The events that the operator has sent again, so that they follow newer ones.
    pub(crate) late: Vec<u64>,
    /// Whether [`Self::check`] compares. This is slow, and a later check finds the same damage.
    pub(crate) is_comparing: bool,
    rng: fastrand::Rng,
    began: Instant,
}

impl Trial {
    /// Starts the servers, but no connector. `nodes` is the size of the Sluice cluster.
    pub(crate) fn new(start: StartSubject, setup: Setup<'_>, nodes: usize) -> Self {
        let seed = env::var("SLUICE_TEST_SEED").map_or(fastrand::u64(..), |n| n.parse().unwrap());
        eprintln!("SLUICE_TEST_SEED={seed}");
        let (began, rng, subject) = (Instant::now(), fastrand::Rng::with_seed(seed), start(setup));
        let arguments = subject.arguments(match setup {
            Setup::Tls(certificates) => Some(&certificates.ca),
            Setup::Single | Setup::Replicated => None,
        });
        let shop = block_on(BusyShop::open(nodes));
        Self {
            connectors: Vec::new(),
            subject,
            shop,
            arguments,
            late: Vec::new(),
            is_comparing: true,
            rng,
            began,
        }
    }

    /// Starts a connector, and lets it deliver each kind of event.
    pub(crate) fn begin(&mut self) {
        self.start_connector();
        self.sell();
        self.subject.prepare();
        self.check("the first orders");
    }

    pub(crate) fn spawn(&self, arguments: &[String]) -> ConnectorProcess {
        ConnectorProcess::start(arguments, &self.shop.cluster.url(), "60s")
    }

    pub(crate) fn start_connector(&mut self) {
        self.connectors.push(self.spawn(&self.arguments));
    }

    /// Removes the oldest connector, which then may end.
    pub(crate) fn take_connector(&mut self) -> ConnectorProcess {
        self.connectors.remove(0)
    }

    /// Lets a crowd in, and returns at a random moment while it buys.
    pub(crate) fn rush(&mut self) {
        let moment = self.shop.last_sequence() + self.rng.u64(1..8 * HABITS);
        (0..3).for_each(|_| self.shop.let_in(HABITS));
        let deadline = Instant::now() + TIMEOUT;
        while self.shop.last_sequence() < moment {
            assert!(Instant::now() < deadline, "nobody buys");
            self.dawdle(Duration::from_millis(2));
        }
    }

    /// Waits for a random time, so that the next fault hits another step of the connector.
    pub(crate) fn dawdle(&mut self, longest: Duration) {
        thread::sleep(longest.mul_f64(self.rng.f64()));
    }

    /// Serves a few customers, and waits until their events are acknowledged.
    pub(crate) fn sell(&mut self) {
        self.shop.let_in(HABITS);
        self.catch_up();
    }

    pub(crate) fn catch_up(&mut self) {
        let last = self.shop.settle();
        wait_until("all events to be acknowledged", || {
            self.connectors.iter_mut().for_each(ConnectorProcess::assert_runs);
            self.shop.cursor() >= last
        });
    }

    /// As soon as all events are acknowledged, they must have arrived.
    pub(crate) fn check(&mut self, after: &str) {
        self.catch_up();
        assert_eq!(self.shop.dead_letters(), [0; 0], "dead letters after {after}");
        if !self.is_comparing {
            return eprintln!("{:5.1?}: {after}", self.began.elapsed());
        }
        let (arrivals, events) = (self.subject.arrivals(), self.shop.events());
        compare(&arrivals, &events, &self.late)
            .unwrap_or_else(|why| panic!("after {after}: {why}"));
        eprintln!("{:5.1?}: {} events after {after}", self.began.elapsed(), events.len());
    }
}
