//! Lists the edits that remove lines or time from a failing plan (the description of a simulation). The edits that remove the
//! most come first.
//!
//! `sim shrink` minimizes a failing test by edits. To remove a broker, client or topic, it must find all lines of the test that
//! name it. Each argument in a line has a type, such as broker or topic, so one search serves all kinds of faults and operations.
//! If the simulator rejects the edited test, `sim shrink` skips that edit.

use ottla_core::sorted::SortedSet;
use ottla_plan::time::SECOND;
use ottla_plan::{Argument, Field, Plan, Setting, Statement};

/// A change that makes a plan simpler, or leaves it as it is.
pub(super) type Edit = Box<dyn Fn(&mut Plan) + Sync>;

/// Edits move the healing and other lines by multiples of this time.
const STEP_US: u64 = 100_000;
/// Longer lists are not tried line by line. Gambles shorten them faster.
const SINGLES_MAX: usize = 32;

/// Adds an edit to a list.
pub(super) fn add(edits: &mut Vec<Edit>, edit: impl Fn(&mut Plan) + Sync + 'static) {
    edits.push(Box::new(edit));
}

/// The plan after an edit, if that changes it.
pub(super) fn apply(edit: &Edit, plan: &Plan) -> Option<Plan> {
    let mut edited = plan.clone();
    edit(&mut edited);
    edited.sort();
    (edited != *plan).then_some(edited)
}

/// Removes the lines after a failure. The healing leaves room for a failure that comes a little later after the next edit.
pub(super) fn trim(failed_at: u64) -> Edit {
    Box::new(move |plan| {
        plan.faults.retain(|fault| fault.at <= failed_at);
        plan.operations.retain(|operation| operation.at <= failed_at);
        plan.heal_at = plan.heal_at.min((failed_at / SECOND).saturating_add(2).saturating_mul(SECOND));
    })
}

/// Removes whole parts: all faults, rates, brokers, clients, topics, partitions, and all lines of one kind.
pub(super) fn parts(plan: &Plan) -> Vec<Edit> {
    let mut edits = Vec::new();
    add(&mut edits, |plan| plan.operations.clear());
    add(&mut edits, |plan| plan.faults.clear());
    add(&mut edits, |plan| plan.settings.retain(|setting, _| !setting.row().is_fault));
    add(&mut edits, |plan| {
        let busy: SortedSet<usize> = plan.operations.iter().map(|operation| operation.client).collect();
        remove_clients(plan, &|id| !busy.contains(&id));
    });
    // Kinds come from their tables, so that a success does not shift the rest of the list.
    for name in ottla_plan::ClientKind::blanks().iter().map(|kind| kind.row().name) {
        add(&mut edits, move |plan| {
            let ids: Vec<usize> = plan.clients.iter().filter(|it| it.kind.row().name == name).map(|it| it.id).collect();
            remove_clients(plan, &|id| ids.contains(&id));
        });
    }
    for name in plan.topics.iter().map(|topic| topic.name.clone()) {
        add(&mut edits, move |plan| remove_topic(plan, &name));
    }
    for id in plan.clients.iter().map(|client| client.id) {
        add(&mut edits, move |plan| remove_clients(plan, &|other| other == id));
    }
    for setting in Setting::ALL.iter().filter(|setting| setting.row().is_fault) {
        add(&mut edits, move |plan| plan.settings.retain(|other, _| other != setting));
    }
    for name in ottla_plan::OperationKind::blanks().iter().map(|kind| kind.row().name) {
        add(&mut edits, move |plan| plan.operations.retain(|operation| operation.kind.row().name != name));
    }
    for n in 0..plan.topics.len() {
        add(&mut edits, move |plan| keep_partitions(plan, n, 1));
        add(&mut edits, move |plan| keep_partitions(plan, n, (plan.topics[n].partitions - 1).max(1)));
    }
    // Clusters have an odd number of brokers, so two of them go at once.
    for high in (1..plan.brokers()).rev() {
        for low in (0..high).rev() {
            add(&mut edits, move |plan| {
                remove_broker(plan, high);
                if plan.brokers().is_multiple_of(2) {
                    remove_broker(plan, low);
                }
            });
        }
    }
    edits
}

/// Splits the faults into about so many pieces, and removes one of them.
pub(super) fn faults(plan: &Plan, pieces: usize) -> Vec<Edit> {
    let mut edits = Vec::new();
    for range in ranges(plan.faults.len(), pieces) {
        add(&mut edits, move |plan| drop(plan.faults.drain(range.clone())));
    }
    edits
}

/// The same for the operations.
pub(super) fn operations(plan: &Plan, pieces: usize) -> Vec<Edit> {
    let mut edits = Vec::new();
    for range in ranges(plan.operations.len(), pieces) {
        add(&mut edits, move |plan| drop(plan.operations.drain(range.clone())));
    }
    edits
}

/// With `usize::MAX` pieces, each line is one. Otherwise a piece has at least two lines, so that no line is tried twice.
fn ranges(count: usize, pieces: usize) -> Vec<std::ops::Range<usize>> {
    let size = count.div_ceil(pieces).max(1);
    let is_useful = if pieces == usize::MAX { count <= SINGLES_MAX } else { size > 1 };
    (0..count).step_by(size).filter(|_| is_useful).map(|first| first..count.min(first + size)).collect()
}

/// Shortens the pauses between lines, and the one before the healing.
pub(super) fn gaps(plan: &Plan) -> Vec<Edit> {
    let lines = plan.faults.iter().map(|fault| fault.at).chain(plan.operations.iter().map(|operation| operation.at));
    let times: Vec<u64> = lines.chain([0, plan.heal_at]).collect::<SortedSet<u64>>().into_iter().collect();
    let mut edits = Vec::new();
    for pair in times.windows(2) {
        // A fault needs some time before the healing ends it.
        let (from, spare_us) = (pair[1], (pair[1] - pair[0]).saturating_sub(3 * STEP_US));
        for by_us in [spare_us, spare_us / 2].map(|us| us / STEP_US * STEP_US).into_iter().filter(|us| *us >= 2 * STEP_US) {
            add(&mut edits, move |plan| {
                let lines = plan.faults.iter_mut().map(|fault| &mut fault.at);
                let lines = lines.chain(plan.operations.iter_mut().map(|operation| &mut operation.at));
                lines.chain([&mut plan.heal_at]).filter(|at| **at >= from).for_each(|at| *at -= by_us);
            });
        }
    }
    edits
}

/// Gives settings their defaults: all at once, then those of one family such as `raft.`, then single ones.
pub(super) fn settings(plan: &Plan) -> Vec<Edit> {
    let mut edits = Vec::new();
    let is_free = |setting: &Setting| ![Setting::Brokers, Setting::FirstBrokerId].contains(setting);
    let family = |name: &str| name.split('.').next().unwrap_or_default().to_string();
    add(&mut edits, |plan| plan.configs.clear());
    let families: SortedSet<String> = Setting::ALL.iter().map(|setting| family(setting.row().name)).collect();
    for prefix in [String::new()].into_iter().chain(families.into_iter().map(|family| family + ".")) {
        add(&mut edits, move |plan| {
            plan.settings.retain(|it, _| !is_free(it) || it.row().is_fault || !it.row().name.starts_with(&prefix));
        });
    }
    for prefix in plan.configs.keys().map(|name| family(name)).collect::<SortedSet<_>>() {
        add(&mut edits, move |plan| plan.configs.retain(|name, _| !name.starts_with(&prefix)));
    }
    for setting in plan.settings.keys().copied().filter(is_free) {
        add(&mut edits, move |plan| plan.settings.retain(|other, _| *other != setting));
    }
    for name in plan.configs.keys() {
        let name = name.clone();
        add(&mut edits, move |plan| drop(plan.configs.remove(&name)));
    }
    for (n, topic) in plan.topics.iter().enumerate() {
        for place in 0..topic.configs.len() {
            add(&mut edits, move |plan| drop(plan.topics[n].configs.remove(place)));
        }
    }
    edits
}

/// Lets `change` see each value of all faults, operations and clients. Removes the lines for which it returns false once.
fn retain_lines(plan: &mut Plan, change: &dyn Fn(&mut Field<'_>) -> bool) {
    let stays = |arguments: Vec<Argument<'_>>| arguments.into_iter().all(|mut argument| change(&mut argument.field));
    plan.clients.retain_mut(|client| stays(client.kind.arguments()));
    plan.faults.retain_mut(|fault| stays(fault.kind.arguments()));
    let clients = &plan.clients;
    plan.operations.retain_mut(|it| clients.iter().any(|client| client.id == it.client) && stays(it.kind.arguments()));
}

fn remove_clients(plan: &mut Plan, goes: &dyn Fn(usize) -> bool) {
    plan.clients.retain(|client| !goes(client.id));
    retain_lines(plan, &|field| !field.client().is_some_and(goes));
}

fn remove_topic(plan: &mut Plan, name: &str) {
    plan.topics.retain(|topic| topic.name != name);
    retain_lines(plan, &|field| {
        if let Field::Topics(names) = field {
            names.retain(|other| other != name);
            return !names.is_empty();
        }
        field.topics().iter().all(|other| other != name)
    });
}

/// The operations of the other partitions go to the remaining ones.
fn keep_partitions(plan: &mut Plan, topic: usize, count: u64) {
    let topic = &mut plan.topics[topic];
    topic.partitions = count;
    for operation in &mut plan.operations {
        let mut is_named = false;
        for Argument { field, .. } in operation.kind.arguments() {
            is_named |= field.topics().contains(&topic.name);
            if let (Field::Partition(partition), true) = (field, is_named) {
                *partition %= i32::try_from(count).expect("a topic has few partitions");
            }
        }
    }
}

/// The brokers after it move up by one place.
fn remove_broker(plan: &mut Plan, node: usize) {
    let brokers = plan.get(Setting::Brokers) - 1;
    plan.settings.insert(Setting::Brokers, brokers);
    for topic in &mut plan.topics {
        topic.replicas = topic.replicas.min(brokers);
    }
    retain_lines(plan, &|field| {
        if let Field::Brokers(nodes) = field {
            nodes.retain(|other| *other != node);
            if nodes.is_empty() {
                return false;
            }
        }
        let stays = !field.brokers().contains(&node);
        field.brokers().iter_mut().filter(|other| **other > node).for_each(|other| *other -= 1);
        stays
    });
}
