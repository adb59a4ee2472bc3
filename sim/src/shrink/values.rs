//! Lists the edits with which `sim shrink` simplifies the values in a failing plan (the description of a simulation). An edit
//! resets a value to its default, rounds a time, or lowers a number. No edit raises a number above its default.

use super::edits::{Edit, add};
use ottla_plan::{Argument, Field, Plan, Setting, Statement, Unit};

/// Times are rounded down to these microseconds.
const ROUND_US: [u64; 3] = [100_000, 10_000, 1_000];
/// A plan with more lines gets only the edits that change all lines at once.
const LINES_MAX: usize = 100;

/// A line with values, by its place in its list.
#[derive(Clone, Copy)]
enum Line {
    Fault(usize),
    Operation(usize),
    Client(usize),
}

impl Line {
    fn all(plan: &Plan) -> Vec<Line> {
        let (faults, operations) = ((0..plan.faults.len()).map(Line::Fault), (0..plan.operations.len()).map(Line::Operation));
        faults.chain(operations).chain((0..plan.clients.len()).map(Line::Client)).collect()
    }

    fn arguments(self, plan: &mut Plan) -> Vec<Argument<'_>> {
        match self {
            Line::Fault(n) => plan.faults[n].kind.arguments(),
            Line::Operation(n) => plan.operations[n].kind.arguments(),
            Line::Client(n) => plan.clients[n].kind.arguments(),
        }
    }

    fn round_time(self, plan: &mut Plan, unit_us: u64) {
        let at = match self {
            Line::Fault(n) => &mut plan.faults[n].at,
            Line::Operation(n) => &mut plan.operations[n].at,
            Line::Client(_) => return,
        };
        *at -= *at % unit_us;
    }

    fn clear_dice(self, plan: &mut Plan) {
        if let Line::Operation(n) = self {
            plan.operations[n].dice = 0;
        }
    }
}

/// The ways to simplify a value, the boldest first.
const WAYS: [fn(&mut Argument<'_>); 3] = [simplest, |it| lower(it, power_of_ten_below), |it| lower(it, first_digit)];

/// All edits: first for all lines at once, then for each line.
pub(super) fn all(plan: &Plan) -> Vec<Edit> {
    let (mut edits, lines) = (Vec::new(), Line::all(plan));
    let singles = lines.iter().filter(|_| lines.len() <= LINES_MAX).map(|line| vec![*line]);
    for group in [lines.clone()].into_iter().chain(singles) {
        type Change = Box<dyn Fn(Line, &mut Plan) + Sync>;
        let mut add_each = |change: Change| {
            let group = group.clone();
            add(&mut edits, move |plan| group.iter().for_each(|line| change(*line, plan)));
        };
        add_each(Box::new(|line, plan| line.arguments(plan).iter_mut().for_each(simplest)));
        add_each(Box::new(Line::clear_dice));
        for unit_us in ROUND_US {
            add_each(Box::new(move |line, plan| line.round_time(plan, unit_us)));
        }
        let [line] = group[..] else { continue };
        for place in 0..line.arguments(&mut plan.clone()).len() {
            for way in WAYS {
                add(&mut edits, move |plan| way(&mut line.arguments(plan)[place]));
            }
        }
    }
    for (&setting, &value) in &plan.settings {
        if setting.row().unit != Unit::Flag && ![Setting::Brokers, Setting::FirstBrokerId].contains(&setting) && value < u64::MAX
        {
            add(&mut edits, move |plan| plan.set(setting, first_digit(value)));
        }
    }
    add(&mut edits, |plan| plan.heal_at -= plan.heal_at % ROUND_US[0]);
    edits
}

fn simplest(argument: &mut Argument<'_>) {
    if argument.default.is_some() {
        argument.reset();
    } else if let Field::Choice(choice) = &mut argument.field {
        choice.choose(0);
    }
}

/// Lowers a number that does not have its default.
fn lower(argument: &mut Argument<'_>, lowered: fn(u64) -> u64) {
    if argument.default == Some(&argument.field.write(0)) {
        return;
    }
    if let Field::Time(us) = &mut argument.field {
        **us = lowered(**us).max(1_000.min(**us));
    } else if let Field::Number(number) | Field::Count(number) | Field::Ppm(number) = &mut argument.field {
        **number = lowered(**number);
    } else if let Field::Step(ms) = &mut argument.field {
        **ms = ms.signum() * lowered(ms.unsigned_abs()).cast_signed();
    }
}

/// 1000 for 3456, and 100 for 1000.
fn power_of_ten_below(number: u64) -> u64 {
    number.saturating_sub(1).checked_ilog10().map_or(number, |digits| 10_u64.pow(digits))
}

/// 3000 for 3456.
fn first_digit(number: u64) -> u64 {
    number - number % 10_u64.pow(number.checked_ilog10().unwrap_or(0))
}
