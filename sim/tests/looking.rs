//! Tests the views of a simulation: the HTML page, `sim why`, `--until` and `--trace`. All show the same events with the same
//! numbers, and none changes the run.

use ottla_core::mutant::Mutant;
use ottla_plan::Plan;
use ottla_sim::campaign::mutant_of;
use ottla_sim::{Options, World, draw_plan, page, until, why};
use std::process::Command;

/// One record, which the final check reads.
const ONE_RECORD: &str = "ottla-plan 1\nseed 1\nset first_broker_id 0\nset brokers 3\ntopic t0 partitions=1 replicas=3\n\
                          client 0 plain\nat 3s client=0 produce topic=t0 partition=0\n";

fn plan(more: &str) -> Plan {
    Plan::parse(&format!("{ONE_RECORD}{more}")).unwrap()
}

fn with(mutant: Mutant) -> Options {
    Options { mutant, ..Options::default() }
}

/// The numbered lines of a command's output.
fn events(arguments: &[&str]) -> Vec<String> {
    let output = Command::new(env!("CARGO_BIN_EXE_sim")).args(arguments).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(str::trim_start).filter(|line| line.starts_with('#')).map(str::to_string).collect()
}

/// Number, time, sentence and causes of a line of the trace.
fn parts(line: &str) -> (usize, &str, &str, Vec<usize>) {
    let number = |word: &str| word[1..].parse::<usize>().unwrap();
    let (line, causes) = line.split_once("  <-").unwrap_or((line, ""));
    let words: Vec<&str> = line.split_whitespace().take(3).collect();
    let text = line.split_once(&format!("s {}", words[2])).unwrap().1.trim_start();
    (number(words[0]), words[1], text, causes.split_whitespace().map(number).collect())
}

fn assert_in_order(text: &str, phrases: &[&str]) {
    let mut rest = text;
    for phrase in phrases {
        rest = rest.split_once(phrase).unwrap_or_else(|| panic!("\"{phrase}\" is missing or too early in:\n{text}")).1;
    }
}

#[test]
fn a_run_that_a_person_looks_at_is_the_same_run() {
    for (seed, world) in (0..4).flat_map(|seed| [(seed, World::Heap), (seed, World::Madsim)]) {
        let (plan, options) = (draw_plan(seed), Options::default());
        let report = world.run_plan(&plan, &options).unwrap();
        assert_eq!(world.page(&plan, &options).unwrap().0, report);
        assert_eq!(world.why(&plan, &options, "t0-0", 1).unwrap().0, report);
    }
}

#[test]
fn each_arrival_names_its_sending_and_each_fsync_its_write() {
    assert_causes(&events(&["replay", "1", "--trace"]));
    assert_causes(&events(&["replay", "1", "--trace", "--madsim"]));
}

fn assert_causes(trace: &[String]) {
    let (mut arrivals, mut fsyncs) = (0, 0);
    for (place, line) in trace.iter().enumerate() {
        let (number, _, text, causes) = parts(line);
        assert_eq!(number, place + 1);
        assert!(causes.iter().all(|cause| *cause < number), "{line}");
        let cause = causes.first().map_or("", |cause| parts(&trace[cause - 1]).2);
        if let Some((receiver, rest)) = text.split_once(" receives from ") {
            let words: Vec<&str> = rest.splitn(3, ' ').collect();
            // The receiver may know the name of a log that was new when the frame left.
            let sent = format!("{} {} sends {receiver} {}", words[0], words[1], words[2]);
            assert!(cause == sent || cause.contains(" log ") && sent.get(..24) == cause.get(..24), "{line} after {cause}");
            arrivals += 1;
        } else if text.contains(" has fsynced ") {
            assert_eq!(cause, text.replace("has fsynced", "starts to write"));
            fsyncs += 1;
        }
    }
    assert!(arrivals > 100 && fsyncs > 10, "{arrivals} arrivals, {fsyncs} fsyncs");
}

#[test]
fn an_event_has_one_number_in_all_commands() {
    let seed = (0..20).map(|seed: u64| seed.to_string()).find(|seed| events(&["why", seed, "t0-0@0"]).len() > 5).unwrap();
    let trace = events(&["replay", &seed, "--trace"]);
    for step in events(&["why", &seed, "t0-0@0"]) {
        let step = step.replacen("s  ", "s - ", 1);
        let (number, time, ..) = parts(&step);
        assert_eq!(parts(&trace[number - 1]).1, time, "{step}");
    }
    for number in [1, trace.len() / 2, trace.len()] {
        assert_eq!(events(&["replay", &seed, "--until", &number.to_string()]).last(), Some(&trace[number - 1]));
    }
}

#[test]
fn why_follows_a_record_from_its_producer_to_its_consumer() {
    let (_, text) = why(&plan("heal 4s"), &Options::default(), "t0-0", 0).unwrap();
    let path =
        ["sends it to broker", "receives it from client", "appends it as leader", "appends it as follower", "has fsynced it"];
    assert_in_order(&text, &path);
    assert_in_order(&text, &["has fsynced it", "has fsynced it", "commits it", "receives the acknowledgement", "reads it"]);
    assert!(text.ends_with("It was committed and acknowledged. At the end, brokers 0, 1, 2 have it.\n"), "{text}");
}

#[test]
fn why_says_so_if_no_record_had_the_offset() {
    let answer = |partition, offset| why(&plan("heal 4s"), &Options::default(), partition, offset).unwrap().1;
    assert_in_order(&answer("t0-0", 1_000_000), &["No record ever had the offset t0-0@1000000. The highest offset of t0-0 was "]);
    assert_in_order(&answer("t9-0", 0), &["The run has no partition t9-0. It has ", "t0-0"]);
}

#[test]
fn why_shows_an_acknowledgement_before_the_fsyncs() {
    let (report, text) = why(&plan("heal 4s"), &with(mutant_of(3).unwrap()), "t0-0", 0).unwrap();
    assert_eq!(report.failure.unwrap().check, "I7");
    assert!(text.contains("the acknowledgement") && text.matches("has fsynced it").count() < 2, "{text}");
}

#[test]
fn why_shows_each_record_that_had_the_offset() {
    let (_, calm) = why(&plan("heal 4s"), &Options::default(), "t0-0", 0).unwrap();
    let leader = calm.split_once(" appends it as leader").unwrap().0.rsplit(' ').next().unwrap();
    let produce = "client=0 produce topic=t0 partition=0";
    let lines = format!("at 4s isolate broker={leader} for=3s\nat 4001ms {produce} acks=1\nat 6s {produce} retries=5\nheal 8s");
    let (_, text) = why(&plan(&lines), &Options::default(), "t0-0", 1).unwrap();
    assert_in_order(
        &text,
        &["2 records had the offset t0-0@1", "the network loses", "truncates it", "no disk has it", "commits it"],
    );
}

#[test]
fn why_tells_retention_from_compaction() {
    let produce = |n: u64| format!("at {}00ms client=0 produce topic=t1 partition=0 records=2 dice={n}\n", 10 + n);
    let settings = "set log.segment_bytes_cap 500\nconfig log.retention.check.interval.ms 200\nheal 4s\n";
    let lines =
        format!("{settings}topic t1 partitions=1 replicas=2 retention.bytes=300\n{}", (0..20).map(produce).collect::<String>());
    let (_, text) = why(&plan(&lines), &Options::default(), "t1-0", 3).unwrap();
    assert!(text.matches("deletes it with its segment").count() == 2 && !text.contains("compaction"), "{text}");
}

#[test]
fn until_shows_the_brokers_and_the_faults_in_force() {
    let plan = plan("at 3500ms crash broker=2 how=power-cut for=1s\nat 3400ms cut broker=0 other=1 for=1s\nheal 6s");
    let last = until(&plan, &Options::default(), usize::MAX).unwrap();
    assert!(last.report.is_some() && last.text.contains("No fault is in force."), "{}", last.text);
    assert_in_order(&last.text, &["broker 0 is up", "t0-0", "broker 1 is up", "t0-0", "broker 2 is up", "t0-0"]);
    let numbers: Vec<usize> = (1..last.event).collect();
    let stop = |event: usize| until(&plan, &Options::default(), event).unwrap();
    let is_before = |event: &usize| stop(*event).text.split_once(", at ").unwrap().1[..8].parse::<f64>().unwrap() < 3.6;
    let during = stop(numbers.partition_point(is_before));
    assert_eq!(during.report, None);
    assert_in_order(&during.text, &["broker 2 is down", "the link from broker 0 to broker 1 is cut", "until 4.400000s"]);
}

#[test]
fn a_page_needs_no_other_file_and_keeps_hostile_text_inside_its_data() {
    let plan = plan("breaks </script><img/src=x>\nheal 4s");
    let (report, html) = page(&plan, &with(mutant_of(3).unwrap())).unwrap();
    assert!(html.contains("\\u003c/script>\\u003cimg/src=x>") && !html.contains("<img"));
    assert!(html.contains(&report.failure.unwrap().what));
    for attribute in [" src=\"", " href=\""] {
        assert!(html.split(attribute).skip(1).all(|value| value.starts_with("data:")));
    }
    let imports: Vec<&str> = html.split("} from '").skip(1).filter_map(|rest| Some(rest.split_once('\'')?.0)).collect();
    assert!(imports.contains(&"timeline.js"));
    for name in imports {
        assert!(html.contains(&format!("\"{name}\":\"data:")), "a module imports {name}; add it to MODULES in look/page.rs");
    }
}
