//! The end of a run: all faults end. Then the cluster must recover within a time limit, and all
//! clients must get the outcomes of their requests.

use sluice_core::ledger::Ledger;
use sluice_core::replica::disk::Membership;
use sluice_protocol::ProductId;

use super::World;
use super::event::WorldEvent;
use super::process::BUDGET_MS_MAX;

/// The longest allowed time from a request to its answer after all faults have ended, in
/// microseconds: the time budget, the network delay and a tolerance.
pub(super) const WAIT_US_MAX: u64 = BUDGET_MS_MAX as u64 * 1000 + 5_000_000;
/// The time limit for recovery, in microseconds. It must be enough for elections, retries,
/// snapshots and replacements of nodes, and then for the longest hold to expire.
const CONVERGENCE_US_MAX: u64 = 300_000_000;
/// How often the simulator checks whether the cluster has recovered, in microseconds.
const CHECK_INTERVAL_US: u64 = 20_000;

impl World {
    /// Ends all faults and waits until the cluster and the clients have recovered.
    pub(super) fn converge(&mut self) {
        let healed_us = self.now_us();
        self.trace.add_line(healed_us, || "all faults have ended".to_owned());
        self.heal_faults();
        self.set_clocks();
        let until_us = healed_us + CONVERGENCE_US_MAX;
        // After `on_faults_ended`, the checkers require an answer to each request. But the operator
        // may still be removing a node, and this node would not answer. So wait for the recovery
        // first.
        self.wait_until(until_us, Self::why_not_recovered);
        let now_us = self.now_us();
        if self.plan.fills_up {
            self.workload.abandon_all();
        } else {
            // A fault may still have affected a request that was sent in this microsecond.
            self.checkers.on_faults_ended(now_us + 1);
        }
        self.workload.consumers.heal();
        for (job, delay_us) in self.workload.heal() {
            self.schedule.after(delay_us, WorldEvent::Job(job));
        }
        self.wait_until(until_us, Self::why_not_finished);
        self.check_idle();
        self.end_ticket_drops(until_us);
        self.check_free_units_can_be_held(until_us);
        self.check_idle();
    }

    /// Ends the drops of the ordinary products, so that no rule hides a unit that cannot be sold.
    fn end_ticket_drops(&mut self, until_us: u64) {
        for job in self.workload.end_ticket_drops() {
            self.schedule.after(1, WorldEvent::Job(job));
        }
        self.wait_until(until_us, Self::why_not_finished);
    }

    /// Checks that the gate has tokens for the free units. For each product, a new user sends one
    /// hold for all free units, or for the per-user limit if this is lower.
    fn check_free_units_can_be_held(&mut self, until_us: u64) {
        if self.failure.is_some() || self.plan.fills_up || !self.plan.disks_are_reliable {
            return;
        }
        let Some(leader_process) =
            self.leader().and_then(|leader| self.hosts[leader].process.as_ref())
        else {
            return;
        };
        let ledger = leader_process.replica.ledger();
        let free: Vec<(u64, u32)> = (1..=self.plan.products)
            .filter_map(|product| {
                let state = ledger.product_state(ProductId(product))?;
                let units = match state.per_user_limit {
                    0 => state.free,
                    limit => state.free.min(u64::from(limit)),
                };
                (units > 0 && !state.unlimited).then_some((product, units as u32))
            })
            .collect();
        let node = leader_process.published.leader();
        let jobs = self.workload.create_probes(&free, node, &mut self.plan.random("probe", 0));
        for job in jobs {
            self.schedule.after(1, WorldEvent::Job(job));
        }
        self.wait_until(until_us, Self::why_not_finished);
        if self.workload.probe_retries > 0 {
            let what = format!(
                "no request was in flight and {free:?} (product, units) were free, but not \
                 all could be held at once"
            );
            self.fail("gate", what);
        }
    }

    /// Runs the simulation until `why` returns no reason to wait. If this takes too long, the run
    /// fails, unless its disks are unreliable.
    fn wait_until(&mut self, until_us: u64, why: impl Fn(&Self) -> Option<String>) {
        while self.failure.is_none() {
            let Some(reason) = why(self) else { return };
            if self.now_us() >= until_us {
                if self.plan.disks_are_reliable {
                    let s = CONVERGENCE_US_MAX / 1_000_000;
                    self.fail(
                        "liveness",
                        format!("not recovered {s} s after the end of all faults: {reason}"),
                    );
                }
                return;
            }
            self.run_until(self.now_us() + CHECK_INTERVAL_US);
        }
    }

    /// Sets all clocks to the same time. Normally this is the true time. But a clock fault may have
    /// moved ledger time ahead, and ledger time never goes back. In this case the clocks are set to
    /// ledger time.
    fn set_clocks(&mut self) {
        let now_us = self.now_us();
        let correct_ms = (crate::clock::START_MS + now_us / 1000).max(self.ledger_ms);
        self.clocks_ahead_ms = correct_ms - (crate::clock::START_MS + now_us / 1000);
        self.hosts.iter_mut().for_each(|host| host.clock.set(now_us, correct_ms));
    }

    /// The reason why the cluster has not recovered yet, or `None` if it has: it has a leader, the
    /// operator has finished, removed nodes have stopped, and all members are running.
    fn why_not_recovered(&self) -> Option<String> {
        let Some(leader) = self.leader() else { return Some("there is no leader".to_owned()) };
        if !self.operator.is_idle() && !self.plan.scope.no_operator {
            return Some(format!("the operator has not finished: {}", self.operator.describe()));
        }
        let members = self.hosts[leader].process.as_ref()?.replica.membership();
        // A removed node stops when a member tells it that it was removed. This check requires the
        // stop only if two conditions hold. First, the node still regards itself as a voter, so it
        // soon requests votes. Second, at least one voter that it knows is still a voter, so a
        // member answers these requests.
        let knows_a_voter = |own: &Membership| {
            own.voters.iter().any(|node| members.voters.contains(node)) && !own.voters.is_empty()
        };
        let must_stop = |host: &&super::Host| {
            let own = host.process.as_ref().map(|process| &process.members);
            let can_notice =
                own.is_some_and(|own| own.voters.contains(&host.node) && knows_a_voter(own));
            can_notice && members.removed.contains(&host.node)
        };
        if let Some(host) = self.hosts.iter().find(must_stop) {
            return Some(format!("node {} was removed but is still running", host.node));
        }
        // A host with a copy of another host's disk has its own `checker_id`, and is no member.
        let is_member =
            |host: &&super::Host| members.contains(host.node) && host.checker_id == host.node;
        let down = self.hosts.iter().filter(is_member).find(|host| host.process.is_none());
        // Without an operator, a node whose disk was lost is never replaced.
        let must_run = |host: &&super::Host| !self.plan.scope.no_operator || host.can_run();
        down.filter(must_run).map(|host| format!("member {} is down: {:?}", host.node, host.down))
    }

    /// The reason why the run cannot end yet, or `None` if it can: the cluster has recovered, all
    /// outcomes are known, no units are held, all members have applied the whole log, and all
    /// consumer groups have processed all events.
    fn why_not_finished(&self) -> Option<String> {
        if let Some(why) = self.why_not_recovered() {
            return Some(why);
        }
        if !self.workload.is_done() {
            return Some(format!(
                "clients have unknown outcomes: {:?}",
                self.workload.unfinished_jobs()
            ));
        }
        let leader_process = self.hosts[self.leader()?].process.as_ref()?;
        let held = leader_process.replica.totals().held;
        if held > 0 {
            return Some(format!("{held} units are still held"));
        }
        let (index, members) =
            (leader_process.replica.ledger().index(), leader_process.replica.membership());
        // A host with a copy of another host's disk has its own `checker_id`, and is no member.
        let is_member =
            |host: &&super::Host| members.contains(host.node) && host.checker_id == host.node;
        for host in self.hosts.iter().filter(is_member) {
            let Some(process) = &host.process else { continue };
            if !process.has_nothing_in_flight() {
                return Some(format!("node {} still has work in progress", host.node));
            }
            let applied = process.replica.ledger().index();
            if applied != index {
                return Some(format!(
                    "node {} has applied index {applied}, the leader {index}",
                    host.node
                ));
            }
        }
        self.lagging_group(self.leader()?)
    }

    /// Checks the final states of all ledgers, of the gate, and of the consumers.
    fn check_idle(&mut self) {
        if self.failure.is_some() {
            return;
        }
        let Some(leader) = self.leader() else { return };
        let Some(leader_process) = &self.hosts[leader].process else { return };
        let now_us = self.schedule.now_us();
        let members = leader_process.replica.membership().clone();
        // A host with a copy of another host's disk has its own `checker_id`, and is no member.
        let is_member =
            |host: &&super::Host| members.contains(host.node) && host.checker_id == host.node;
        let ledgers: Vec<(u64, &Ledger)> = self
            .hosts
            .iter()
            .filter(is_member)
            .filter_map(|host| {
                host.process.as_ref().map(|process| (host.node, process.replica.ledger()))
            })
            .collect();
        for (_, ledger) in &ledgers {
            self.trace.add(ledger.digest());
        }
        let tokens: Vec<(u64, u64)> =
            leader_process.published.gate().map_or_else(Vec::new, |gate| {
                let products = leader_process.replica.ledger().products_from(ProductId(0));
                let limited =
                    products.filter(|view| !view.terms.unlimited).map(|view| view.product.0);
                let free = limited.map(|product| {
                    let product_gate = gate
                        .product_gate(ProductId(product))
                        .expect("the gate contains every product");
                    (product, product_gate.tokens.available())
                });
                free.collect()
            });
        self.trace.add_line(now_us, || {
            format!("no request in flight at index {}", leader_process.replica.ledger().index())
        });
        let result = self.checkers.check_idle(&ledgers, &tokens);
        self.record_check(result);
        if self.workload.consumers.len() > 0 {
            let result = self.checkers.check_effects(self.workload.consumers.tables());
            self.record_check(result);
        }
    }
}
