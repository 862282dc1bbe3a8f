//! Applies the faults of the network: partitions, links that work in one direction only, and bad
//! connections.
//!
//! Deliberately not here: when a fault begins and ends (`faults`), and the network itself (`net`).

use super::{ActiveFault, World};
use crate::coverage::Path;
use crate::nemesis::{FaultTarget, InjectedFault};
use crate::net::{Endpoint, LinkCondition};

impl World {
    /// Cuts or changes links between hosts, or between hosts and clients.
    pub(super) fn apply_network_fault(&mut self, fault: &InjectedFault, active: &mut ActiveFault) {
        match *fault {
            InjectedFault::Partition(target, count) => self.partition(target, count, active),
            InjectedFault::OneWay(target, cuts_outgoing) => {
                self.coverage.hit(Path::OneWay);
                let hosts = self.hosts_from_target(target);
                let Some((first, others)) = hosts.split_first() else { return };
                for other in others {
                    let (from, to) =
                        if cuts_outgoing { (*first, *other) } else { (*other, *first) };
                    self.cut(Endpoint::Host(from), Endpoint::Host(to), active);
                }
            }
            InjectedFault::PeerNetwork(condition) => {
                self.coverage.hit(Path::BadPeerNetwork);
                self.net.set_between_hosts(condition);
            }
            InjectedFault::ClientNetwork(condition) => {
                self.coverage.hit(Path::BadClientNetwork);
                self.net.set_with_clients(condition);
            }
            InjectedFault::Link(target, condition) => {
                self.coverage.hit(Path::SlowLink);
                self.change_links(target, Some(condition), active);
            }
            _ => {}
        }
    }

    fn partition(&mut self, target: FaultTarget, count: u64, active: &mut ActiveFault) {
        self.coverage.hit(if target == FaultTarget::Leader {
            Path::LeaderSeparated
        } else {
            Path::Partition
        });
        let hosts = self.hosts_from_target(target);
        let (cut_off, others) = hosts.split_at((count as usize).min(hosts.len()));
        for host in cut_off {
            for other in others {
                self.cut(Endpoint::Host(*host), Endpoint::Host(*other), active);
                self.cut(Endpoint::Host(*other), Endpoint::Host(*host), active);
            }
        }
        // Half of the time, half of the clients are separated from these hosts too.
        if self.random.chance(1, 2) {
            for client in 0..self.plan.clients / 2 {
                for host in cut_off {
                    self.cut(Endpoint::Client(client), Endpoint::Host(*host), active);
                    self.cut(Endpoint::Host(*host), Endpoint::Client(client), active);
                }
            }
        }
    }

    pub(super) fn cut(&mut self, from: Endpoint, to: Endpoint, active: &mut ActiveFault) {
        self.net.cut(from, to);
        active.changed_links.push((from, to));
    }

    /// Changes the condition of all links between the target and the other hosts.
    fn change_links(
        &mut self,
        target: FaultTarget,
        condition: Option<LinkCondition>,
        active: &mut ActiveFault,
    ) {
        let hosts = self.hosts_from_target(target);
        let Some((first, others)) = hosts.split_first() else { return };
        for other in others {
            active.changed_links.extend([
                (Endpoint::Host(*first), Endpoint::Host(*other)),
                (Endpoint::Host(*other), Endpoint::Host(*first)),
            ]);
        }
        for (from, to) in &active.changed_links {
            self.net.set_link(*from, *to, condition);
        }
    }

    /// Restores the links that the step has cut.
    pub(super) fn remove_cuts(&mut self, active: &mut ActiveFault) {
        for (from, to) in active.changed_links.drain(..) {
            self.net.remove_cut(from, to);
        }
    }
}
