//! Generates the operations of a simulated operator, who changes the cluster while faults occur. A quarter of the random seeds
//! have no operator.

use super::{Author, SECOND, partition};
use crate::dice::Draw;
use ottla_plan::{ClientKind, Coordinator, OperationKind, Setting, Side};

impl Author<'_> {
    pub(super) fn operator(&mut self) {
        let mut dice = self.dice(5);
        let brokers = self.plan.brokers();
        if brokers == 1 || dice.chance(1, 4) {
            return;
        }
        let client = self.client(ClientKind::Admin {});
        let mut to_upgrade: Vec<usize> = (0..brokers).rev().filter(|_| self.plan.is(Setting::Outdated)).collect();
        let mut controllers: Vec<usize> = (0..brokers.min(self.plan.count(Setting::Founders))).collect();
        let mut leaving = Some((dice.index(brokers), dice.below(self.plan.heal_at)));
        let gap_us_max = dice.log_between(300_000, 3 * SECOND / 2);
        for at in self.times(&mut dice, gap_us_max) {
            let mut kinds = Vec::new();
            if let Some(&node) = to_upgrade.last() {
                if dice.chance(2, 3) {
                    kinds.extend(to_upgrade.pop().map(|_| OperationKind::Upgrade { node }));
                }
                // The controller must refuse it until the last broker is upgraded.
                kinds.push(OperationKind::Finalize {});
            } else if self.plan.is(Setting::Outdated) && dice.chance(1, 2) {
                kinds.push(OperationKind::Finalize {});
            } else if let Some((node, _)) = leaving.take_if(|(_, from)| at >= *from) {
                controllers.retain(|other| *other != node);
                kinds.push(if dice.chance(1, 6) { OperationKind::Drain { node } } else { OperationKind::ReplaceBroker { node } });
            } else {
                kinds = self.change(&mut dice, &mut controllers);
            }
            for (number, kind) in (0..).zip(kinds) {
                self.operation(at + number * dice.log_between(1_000, 300_000), client, kind, &mut dice);
            }
        }
    }

    /// One change of the cluster. `controllers` are those that the operator expects.
    fn change(&self, dice: &mut Draw, controllers: &mut Vec<usize>) -> Vec<OperationKind> {
        match dice.below(16) {
            0..4 => {
                let node = dice.index(self.plan.brokers());
                if controllers.len() > 1 && controllers.contains(&node) {
                    controllers.retain(|other| *other != node);
                    return vec![OperationKind::RemoveController { node }];
                }
                controllers.retain(|other| *other != node);
                controllers.push(node);
                vec![OperationKind::AddController { node }]
            }
            4 => {
                let side = *dice.pick(&[Side::Leader, Side::Follower]);
                vec![OperationKind::Throttle { side, bytes_per_s: dice.log_between(100_000, 2_000_000) }]
            }
            5..7 => {
                let has = |wanted: fn(&ClientKind) -> bool| self.plan.clients.iter().any(|client| wanted(&client.kind));
                let of = match dice.below(3) {
                    0 if has(|kind| matches!(kind, ClientKind::Transactional { .. })) => Coordinator::Transactions,
                    1 if has(|kind| matches!(kind, ClientKind::Tally {})) => Coordinator::Tally,
                    _ => Coordinator::Groups,
                };
                vec![OperationKind::MoveCoordinator { of, partition: dice.chance(1, 4).into(), to: self.replicas(dice) }]
            }
            _ => {
                let topic = dice.pick(&self.plan.topics);
                let (topic, partition) = partition(dice, topic);
                let first = OperationKind::Move { topic: topic.clone(), partition, to: self.replicas(dice) };
                match dice.below(8) {
                    0 => vec![first, OperationKind::CancelMove { topic, partition }],
                    1 => vec![first, OperationKind::Move { topic, partition, to: self.replicas(dice) }],
                    _ => vec![first],
                }
            }
        }
    }

    /// Some brokers in random order. If a disk gets lost, no log may come to depend on one broker.
    fn replicas(&self, dice: &mut Draw) -> Vec<usize> {
        let loses_disk = self.plan.faults.iter().any(|fault| fault.kind.is_loss());
        let mut nodes: Vec<usize> = (0..self.plan.brokers()).collect();
        nodes.sort_by_cached_key(|_| dice.next());
        nodes.truncate((1 + usize::from(loses_disk)).max(*dice.pick(&[1, 2, 2, 3, 3, 5])));
        nodes
    }
}
