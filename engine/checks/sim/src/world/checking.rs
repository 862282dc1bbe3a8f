//! Each time a process has processed its inputs, this module reports the changes to the checkers
//! and counts the rare situations that occurred.

use sluice_core::ledger::JointUnits;
use sluice_core::replica::Divergence;
use sluice_protocol::ProductId;

use super::World;
use crate::coverage::Path;

impl World {
    /// Checks the changes since the last call: the applied entries, the leadership and the gate.
    pub(super) fn check_process(&mut self, host_index: usize) {
        self.check_applied(host_index);
        self.check_true_time(host_index);
        self.check_leadership(host_index);
        self.check_gate(host_index);
    }

    /// Reports each newly applied entry, or a newly installed snapshot.
    fn check_applied(&mut self, host_index: usize) {
        let clients_wait = self.has_open_frames(host_index);
        let now_us = self.now_us();
        let (checker_id, node) = (self.hosts[host_index].checker_id, self.hosts[host_index].node);
        let Some(process) = &mut self.hosts[host_index].process else { return };
        if std::mem::take(&mut process.truncated) {
            self.coverage.hit(Path::LogTruncated);
        }
        if process.last_checked_index >= process.replica.ledger().index() {
            return;
        }
        // Several new entries may have changed the membership, but the replica keeps only the
        // newest membership. So only this one is reported, with the index of the last of these
        // entries.
        let change_index = process.last_membership_change_index();
        let members = process.replica.membership().clone();
        let term = process.replica.status().term;
        while let Some(entry) = process.next_applied() {
            if !process.leads && process.terms_led.contains(&entry.term) {
                self.coverage.hit(Path::LateCommit);
            }
            if let Err(violation) =
                self.checkers.on_entry_applied(checker_id, &entry, term, process.replica.ledger())
            {
                return self.fail(violation.checker, violation.what);
            }
            if entry.index == change_index && change_index > self.newest_membership.0 {
                self.checkers.on_membership(change_index, &members);
                self.contact_nodes = members.voters.clone();
                self.newest_membership = (change_index, members.clone());
            }
        }
        self.ledger_ms = self.ledger_ms.max(process.replica.ledger().now_ms());
        let index = process.replica.ledger().index();
        if process.last_checked_index < index {
            process.last_checked_index = index;
            self.coverage.hit(Path::SnapshotInstalled);
            if clients_wait || self.workload.has_open_frames() {
                self.coverage.hit(Path::SnapshotInstalledUnderLoad);
            }
            self.trace
                .add_line(now_us, || format!("node {node} installs a snapshot at index {index}"));
            if let Err(violation) =
                self.checkers.on_snapshot_installed(checker_id, index, process.replica.ledger())
            {
                return self.fail(violation.checker, violation.what);
            }
        }
        if members != process.members {
            self.trace.add_line(now_us, || {
                format!("node {node} has members {members:?} at index {index}")
            });
            process.members = members;
        }
    }

    /// Reports a new leader, and counts how leaderships end and how reads are answered.
    fn check_leadership(&mut self, host_index: usize) {
        let clients_wait = self.has_open_frames(host_index);
        let now_us = self.now_us();
        let (checker_id, node) = (self.hosts[host_index].checker_id, self.hosts[host_index].node);
        let Some(process) = &mut self.hosts[host_index].process else { return };
        let status = process.replica.status();
        let leads = status.leader == node;
        let has_deferred = process.has_deferred();
        if status.digests.compared > process.digests_compared {
            process.digests_compared = status.digests.compared;
            self.coverage.hit(Path::DigestsCompared);
        }
        let before = std::mem::replace(&mut process.follower_read_counts, status.follower_reads);
        for (occurred, path) in [
            (status.follower_reads.answered > before.answered, Path::FollowerRead),
            (status.follower_reads.retried > before.retried, Path::ReadIndexRepeated),
            (status.follower_reads.redirected > before.redirected, Path::ReadIndexRedirected),
        ] {
            if occurred {
                self.coverage.hit(path);
            }
        }
        self.checkers.on_voters_offset(process.published.voters_offset_ms());
        if leads && process.terms_led.last() != Some(&status.term) {
            process.terms_led.push(status.term);
            self.coverage.hit(Path::LeaderElected);
            self.trace
                .add_line(now_us, || format!("node {node} becomes leader of term {}", status.term));
            if let Err(violation) = self.checkers.on_leader(checker_id, status.term) {
                return self.fail(violation.checker, violation.what);
            }
        }
        if process.leads && !leads {
            self.trace.add_line(now_us, || {
                format!("node {node} is no longer the leader, in term {}", status.term)
            });
            if clients_wait {
                self.coverage.hit(Path::LeadershipLostUnderLoad);
            }
            if has_deferred || process.had_deferred {
                self.coverage.hit(Path::ReadIndexAcrossTerms);
            }
        }
        process.had_deferred = has_deferred;
        process.leads = leads;
    }

    /// Handles a digest mismatch that a replica has reported. This is a failure unless the disks of
    /// the run are unreliable.
    pub(super) fn handle_divergence(&mut self, host_index: usize, divergence: &Divergence) {
        if self.plan.disks_are_reliable {
            self.fail(
                "digests",
                format!(
                    "node {} reports a digest mismatch: {divergence:x?}",
                    self.hosts[host_index].node
                ),
            );
        }
    }

    /// Compares the tokens of the gate with the free units of the ledger.
    fn check_gate(&mut self, host_index: usize) {
        let Some(process) = &self.hosts[host_index].process else { return };
        let checker_id = self.hosts[host_index].checker_id;
        let Some(gate) = process.published.gate() else { return };
        let nothing_in_flight = process.awaits_only_events()
            && process.has_nothing_in_flight()
            && process.frontends.iter().all(|frontend| frontend.in_flight() == 0);
        let others = process.replica.ledger().products_from(ProductId(self.plan.products + 1));
        let others: Vec<u64> = others.map(|view| view.product.0).collect();
        let ledger = process.replica.ledger();
        // Each has a product or a drop, the gate that lends its tokens, and its free units.
        let mut lenders = Vec::new();
        for product in (1..=self.plan.products).chain(others).map(ProductId) {
            let Some(own) = gate.product_gate(product) else { continue };
            let deal = ledger.separate_deal(product).map(|deal| deal.state);
            for (is_deal, state) in [(false, ledger.product_state(product)), (true, deal)] {
                let limited = state.filter(|state| !state.unlimited);
                lenders.extend(
                    limited.map(|it| (product.0, own.lender_for(is_deal).clone(), it.free)),
                );
            }
        }
        ledger.visit_joint_units(
            true,
            |joint @ (JointUnits::Quota(id) | JointUnits::Spare(id)), free| {
                lenders.push((id, gate.joint_gate(joint).expect("joint units have a gate"), free));
            },
        );
        for (id, lender, free) in lenders {
            let tokens = lender.tokens.available();
            if let Err(violation) = self.checkers.check_gate(checker_id, id, tokens, free) {
                return self.fail(violation.checker, violation.what);
            }
            // If nothing is in flight, the gate must have one token for each free unit. This check
            // finds a lost token before the end of the run.
            if nothing_in_flight && tokens != free {
                let debt = lender.tokens.debt();
                let what = format!(
                    "node {checker_id} has no requests in flight, but {tokens} tokens and a \
                     debt of {debt} for {free} free units of the product or the drop {id}"
                );
                return self.fail("gate", what);
            }
        }
    }

    /// Returns the host of the leader, if its gate is open. If there are several leaders, returns
    /// the one with the latest term.
    pub(super) fn leader(&self) -> Option<usize> {
        let term_and_host = |host: &usize| {
            let process = self.hosts[*host].process.as_ref()?;
            let status = process.replica.status();
            (process.leads && status.gate_open).then_some((status.term, *host))
        };
        (0..self.hosts.len()).filter_map(|host| term_and_host(&host)).max().map(|(_, host)| host)
    }
}
