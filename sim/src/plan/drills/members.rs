//! Generates small simulations (*drills*) that stress leader elections, and changes of the replicas and the controllers.

use super::{Drill, READY_MS};
use ottla_plan::Setting;

/// Leaders with uncommitted records are deposed. Each round has many messages, because the brokers are slow or paused.
pub(super) fn slow_brokers(drill: &mut Drill) {
    drill.quick_elections();
    drill.set(Setting::RoundMax, 30_000, 100_000);
    drill.set(Setting::NetLossPpm, 0, 200_000);
    drill.heal_ms *= 2;
    drill.line(format_args!("topic t0 partitions=6 replicas=3"));
    drill.writer(0, 6, "0", 60, 100);
    for at in drill.times(READY_MS, 400) {
        let (broker, lasts) = (drill.dice.below(3), drill.dice.between(200, 700));
        let word = *drill.dice.pick(&["isolate", "pause"]);
        drill.fault(at, format_args!("{word} broker={broker} for={lasts}ms"));
    }
}

/// A candidate with uncommitted records pauses until another one has won. In its next round, it wins its election and is deposed.
pub(super) fn paused_candidates(drill: &mut Drill) {
    drill.quick_elections();
    drill.set(Setting::NetDelayMax, 300, 5_000);
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.line(format_args!("topic t0 partitions=4 replicas=3\nclient 0 plain"));
    for at in (1_500..drill.heal_ms).step_by(1_200) {
        for partition in 0..4 {
            for at in [at - 200, at + 1] {
                drill.operation(at, 0, format_args!("produce topic=t0 partition={partition} acks=1"));
            }
        }
        for broker in 0..2 {
            drill.fault(at, format_args!("isolate broker={broker} for=100ms"));
        }
        let lasts = drill.dice.between(400, 700);
        drill.fault(at + 90, format_args!("crash-all how=kill for=1ms"));
        drill.fault(at + 91, format_args!("aim after=campaign do=pause for={lasts}ms"));
    }
}

/// Some of five controllers can't reach the others for the first seconds of a new cluster.
pub(super) fn late_founders(drill: &mut Drill) {
    drill.set(Setting::Brokers, 5, 5);
    drill.heal_ms = 8_000;
    drill.line(format_args!("topic t0 partitions=1 replicas=3"));
    drill.writer(0, 1, "all", 500, 100);
    let (late, lasts) = (*drill.dice.pick(&["0", "0,1", "1,2"]), drill.dice.between(5_000, 7_500));
    drill.fault(0, format_args!("split brokers={late} for={lasts}ms"));
}

/// All partitions elect leaders over lossy links. The broker without a replica of a partition must still learn its leader.
pub(super) fn lost_news(drill: &mut Drill) {
    drill.set(Setting::NetLossPpm, 200_000, 400_000);
    drill.set(Setting::AwaitsLeaders, 1, 1);
    drill.set(Setting::RaftPreVote, 1, 1);
    drill.set(Setting::RaftCheckQuorum, 0, 0);
    drill.set(Setting::RaftTickMs, 40, 80);
    drill.set(Setting::RaftElectionTicks, 6, 6);
    drill.line(format_args!("topic t0 partitions=12 replicas=2"));
    drill.writer(0, 12, "all", 300, 100);
    drill.fault(2_500, format_args!("crash-all how=kill for=1ms"));
}

/// Partitions with two replicas must elect a leader with long timeouts and without pre-vote. Only one of the two can win.
pub(super) fn slow_elections(drill: &mut Drill) {
    drill.set(Setting::RaftPreVote, 0, 0);
    drill.set(Setting::RaftTickMs, 180, 200);
    drill.set(Setting::RaftElectionTicks, 20, 20);
    drill.set(Setting::RaftHeartbeatTicks, 3, 6);
    drill.set(Setting::NetDelayMax, 300, 2_000);
    drill.set(Setting::DiskSyncMax, 500, 5_000);
    drill.set(Setting::RoundMax, 5, 500);
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.line(format_args!("topic t0 partitions=24 replicas=2\nclient 0 plain"));
    drill.heal_ms = 3_500;
    let end = drill.heal_ms;
    for partition in 0..24 {
        drill.operation(end - 1_400, 0, format_args!("produce topic=t0 partition={partition} acks=1"));
    }
    for broker in 0..2 {
        drill.fault(end - 1_500, format_args!("isolate broker={broker} for=1400ms"));
    }
    // They start a third of a tick apart. With the same ticks, they would split the vote too often.
    drill.fault(end - 250, format_args!("crash-all how=kill for=190ms"));
}

/// Busy partitions with few replicas move back and forth, over bad links or disks, while their leaders change.
pub(super) fn moves(drill: &mut Drill) {
    if drill.dice.chance(1, 2) {
        drill.quick_elections();
    }
    drill.set(Setting::RaftInflightMax, 1, 2);
    drill.set(Setting::RaftMessageBytesMax, 64, 256);
    if drill.dice.chance(1, 2) {
        drill.set(Setting::NetDelayMax, 5_000, 40_000);
    } else {
        drill.set(Setting::NetDelayMax, 1_000, 3_000);
        drill.set(Setting::DiskStallPpm, 100_000, 200_000);
        drill.set(Setting::DiskStallMax, 500_000, 500_000);
    }
    drill.set(Setting::NetLossPpm, 0, 150_000);
    drill.line(format_args!("topic t0 partitions=2 replicas=2\nclient 1 admin"));
    drill.writer(0, 2, "0", 30, 100);
    for at in drill.times(1_500, 300) {
        let ([one, other, third], partition) = (drill.brokers(), drill.dice.below(2));
        let to = [format!("{one}"), format!("{other}"), format!("{one},{other}"), format!("{one},{other},{third}")];
        let to = drill.dice.pick(&to);
        drill.operation(at, 1, format_args!("move topic=t0 partition={partition} to={to}"));
        if drill.dice.chance(1, 2) {
            let later = at + drill.dice.below(300);
            drill.fault(later, format_args!("crash broker={third} how=power-cut for=2ms"));
        }
    }
}

/// A controller is removed while a second one is cut off. Then the third one loses its disk.
pub(super) fn leaving_controller(drill: &mut Drill) {
    let has_pre_vote = u64::from(drill.dice.chance(1, 3));
    drill.set(Setting::RaftPreVote, has_pre_vote, has_pre_vote);
    drill.set(Setting::RaftCheckQuorum, has_pre_vote, has_pre_vote);
    drill.set(Setting::RaftTickMs, 40, 60);
    drill.set(Setting::RaftElectionTicks, 12, 18);
    drill.set(Setting::RaftHeartbeatTicks, 3, 4);
    drill.heal_ms = 7_000;
    drill.set(Setting::RoundMax, 5, 500);
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.line(format_args!("topic t0 partitions=1 replicas=3\nclient 1 admin"));
    drill.writer(0, 1, "all", 500, 100);
    // The operator keeps the first two controllers if a disk gets lost. The first one is usually active.
    let (apart, at) = (u64::from(drill.dice.chance(3, 4)), drill.dice.between(1_500, 2_000));
    let (lost, lost_after) = (1 - apart, drill.dice.between(200, 4_000));
    let (cut_at, lasts) = (at + drill.dice.below(30), lost_after + drill.dice.between(100, 1_000));
    drill.operation(at, 1, format_args!("remove-controller broker=2"));
    drill.fault(cut_at, format_args!("isolate broker={apart} for={lasts}ms"));
    drill.fault(at + lost_after, format_args!("lose-disk broker={lost} for=5ms"));
}

/// A broker loses a folder while it is cut off and runs for leader. The cluster may still have the previous release.
pub(super) fn lost_folder(drill: &mut Drill) {
    if drill.dice.chance(2, 3) {
        drill.quick_elections();
    }
    drill.set(Setting::Outdated, 0, 1);
    drill.set(Setting::NetDelayMax, 1_000, 40_000);
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.line(format_args!("topic t0 partitions=3 replicas=3"));
    drill.writer(0, 3, "all", 150, 100);
    let ([broker, other, _], at, lasts) = (drill.brokers(), drill.dice.between(1_500, 2_000), drill.dice.between(200, 1_000));
    drill.fault(at, format_args!("isolate broker={broker} for={lasts}ms"));
    drill.fault(at + lasts - 10, format_args!("lose-folder broker={broker} for=20ms logs=ffffffffffffffff"));
    if drill.dice.chance(1, 2) {
        let later = at + lasts + drill.dice.below(1_000);
        drill.fault(later, format_args!("crash broker={other} how=power-cut for=2ms"));
    }
}

/// A broker that has lost its disk catches up slowly. It is cut off for so long that it asks for its promises again.
pub(super) fn slow_recovery(drill: &mut Drill) {
    drill.set(Setting::RaftPreVote, 1, 1);
    drill.set(Setting::RaftInflightMax, 1, 1);
    drill.set(Setting::RaftMessageBytesMax, 64, 64);
    drill.set(Setting::NetDelayMax, 15_000, 25_000);
    drill.set(Setting::RoundMax, 5, 500);
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.line(format_args!("topic t0 partitions=6 replicas=3"));
    drill.heal_ms = 2_500;
    drill.writer(0, 6, "0", 20, 20);
    drill.heal_ms = 10_500;
    let ([broker, one, other], at) = (drill.brokers(), 2_800 + drill.dice.between(700, 1_100));
    drill.fault(2_800, format_args!("lose-disk broker={broker} for=5ms"));
    for (peer, lasts) in [(one, 5_300), (other, 5_300 + drill.dice.between(100, 700))] {
        drill.fault(at, format_args!("cut broker={broker} other={peer} for={lasts}ms"));
    }
}

/// Several partitions move at once, and the requests of their leaders reach the controller a second time.
pub(super) fn late_requests(drill: &mut Drill) {
    drill.set(Setting::NetReplayPpm, 600_000, 900_000);
    drill.set(Setting::NetReplayMax, 1_000_000, 2_000_000);
    drill.set(Setting::NetDelayMax, 1_000, 3_000);
    drill.set(Setting::DiskSyncMax, 40_000, 80_000);
    drill.line(format_args!("topic t0 partitions=4 replicas=2\nclient 1 admin"));
    drill.writer(0, 4, "0", 50, 100);
    for at in drill.times(1_200, 400) {
        for partition in 0..4 {
            let [one, other, _] = drill.brokers();
            let to = if drill.dice.chance(1, 3) { format!("{one}") } else { format!("{one},{other}") };
            drill.operation(at, 1, format_args!("move topic=t0 partition={partition} to={to}"));
        }
    }
}
