//! The simulated network. Messages can be delayed, duplicated, reordered or lost.
//!
//! Each direction of a link has its own condition. A cut link delivers nothing. A link with limited
//! bandwidth sends one message at a time. Deliberately not here: the contents of the messages, and
//! the decision when a condition changes.

use std::collections::BTreeMap;

use crate::random::SimRng;

/// One end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Endpoint {
    /// A machine. The number is that of the machine, not of the node that runs on it.
    Host(usize),
    /// A client.
    Client(usize),
}

/// The properties of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkCondition {
    /// How many of 10,000 messages are lost.
    pub loss: u64,
    /// How many of 10,000 messages are duplicated.
    pub duplication: u64,
    /// The shortest and the longest delay in microseconds.
    pub delay_us: (u64, u64),
    /// How many of 10,000 messages are delayed by `delay_spike_us` instead of `delay_us`. Later
    /// messages can overtake them.
    pub delay_spikes: u64,
    /// The shortest and the longest delay of the messages that `delay_spikes` counts, in
    /// microseconds.
    pub delay_spike_us: (u64, u64),
    /// The bandwidth in bytes per second. 0 means unlimited.
    pub bytes_per_s: u64,
}

impl LinkCondition {
    /// A healthy network within a data centre.
    pub const HEALTHY: Self = Self {
        loss: 0,
        duplication: 0,
        delay_us: (20, 400),
        delay_spikes: 0,
        delay_spike_us: (0, 0),
        bytes_per_s: 0,
    };
}

/// Whether and when one message arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct SendResult {
    /// The arrival time. `None` if the message is lost.
    pub at_us: Option<u64>,
    /// The arrival time of the duplicate, if there is one.
    pub duplicate_at_us: Option<u64>,
    /// Whether the message was lost at random. This is false if the link is cut.
    pub lost: bool,
    /// Whether the message was delayed by [`LinkCondition::delay_spike_us`].
    pub had_delay_spike: bool,
}

/// The network of one simulation. [`Self::send`] returns the arrival time of each message.
#[derive(Clone, Debug)]
pub struct SimNet {
    random: SimRng,
    /// The default condition between two hosts.
    between_hosts: LinkCondition,
    /// The default condition between a host and a client.
    with_clients: LinkCondition,
    links: BTreeMap<(Endpoint, Endpoint), LinkCondition>,
    /// The number of active cuts per direction. Several faults can cut the same direction. It is
    /// open again when all of them have removed their cuts.
    cuts: BTreeMap<(Endpoint, Endpoint), u32>,
    /// The time at which a slow link has sent all its messages.
    busy_until_us: BTreeMap<(Endpoint, Endpoint), u64>,
}

impl SimNet {
    /// A healthy network.
    pub fn new(random: SimRng) -> Self {
        Self {
            random,
            between_hosts: LinkCondition::HEALTHY,
            with_clients: LinkCondition::HEALTHY,
            links: BTreeMap::new(),
            cuts: BTreeMap::new(),
            busy_until_us: BTreeMap::new(),
        }
    }

    /// Sets the default condition between hosts.
    pub fn set_between_hosts(&mut self, condition: LinkCondition) {
        self.between_hosts = condition;
    }

    /// Sets the default condition between hosts and clients.
    pub fn set_with_clients(&mut self, condition: LinkCondition) {
        self.with_clients = condition;
    }

    /// Sets the condition of one direction of a link. `None` restores the default.
    pub fn set_link(&mut self, from: Endpoint, to: Endpoint, condition: Option<LinkCondition>) {
        match condition {
            Some(condition) => drop(self.links.insert((from, to), condition)),
            None => drop(self.links.remove(&(from, to))),
        }
    }

    /// Cuts one direction of a link.
    pub fn cut(&mut self, from: Endpoint, to: Endpoint) {
        *self.cuts.entry((from, to)).or_default() += 1;
    }

    /// Removes one cut.
    pub fn remove_cut(&mut self, from: Endpoint, to: Endpoint) {
        if let Some(cuts) = self.cuts.get_mut(&(from, to)) {
            *cuts -= 1;
            if *cuts == 0 {
                self.cuts.remove(&(from, to));
            }
        }
    }

    /// Restores a healthy network. Messages in transit keep their delays.
    pub fn heal(&mut self) {
        self.between_hosts = LinkCondition::HEALTHY;
        self.with_clients = LinkCondition::HEALTHY;
        self.links.clear();
        self.cuts.clear();
        self.busy_until_us.clear();
    }

    /// Whether a message that is sent now can arrive.
    pub fn is_open(&self, from: Endpoint, to: Endpoint) -> bool {
        !self.cuts.contains_key(&(from, to))
    }

    fn condition(&self, from: Endpoint, to: Endpoint) -> LinkCondition {
        if let Some(condition) = self.links.get(&(from, to)) {
            return *condition;
        }
        match (from, to) {
            (Endpoint::Host(_), Endpoint::Host(_)) => self.between_hosts,
            _ => self.with_clients,
        }
    }

    /// Sends a message of this size, and returns whether and when it arrives.
    pub fn send(&mut self, from: Endpoint, to: Endpoint, bytes: usize, now_us: u64) -> SendResult {
        let mut result = SendResult::default();
        if !self.is_open(from, to) {
            return result;
        }
        let condition = self.condition(from, to);
        if condition.loss > 0 && self.random.chance(condition.loss, 10_000) {
            result.lost = true;
            return result;
        }
        let mut sent_us = now_us;
        if let Some(transfer_us) = (bytes as u64 * 1_000_000).checked_div(condition.bytes_per_s) {
            let busy_until_us = self.busy_until_us.entry((from, to)).or_default();
            *busy_until_us = (*busy_until_us).max(now_us) + transfer_us;
            sent_us = *busy_until_us;
        }
        result.had_delay_spike =
            condition.delay_spikes > 0 && self.random.chance(condition.delay_spikes, 10_000);
        let (low, high) =
            if result.had_delay_spike { condition.delay_spike_us } else { condition.delay_us };
        result.at_us = Some(sent_us + self.random.log_uniform(low, high));
        if condition.duplication > 0 && self.random.chance(condition.duplication, 10_000) {
            let (low, high) =
                if condition.delay_spikes > 0 { condition.delay_spike_us } else { (low, high) };
            result.duplicate_at_us = Some(sent_us + self.random.log_uniform(low, high));
        }
        result
    }
}
