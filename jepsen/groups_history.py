"""Judges what the members of consumer groups saw in groups.py.

A member writes an event for each thing that it sees, with the time in milliseconds of one clock for all processes:

    ("assigned", time, partitions)           ("read", time, partition, offset, message)
    ("revoked", time, partitions)            ("committed", begin, end, {partition: offset})
    ("restarted", time, []): the member has closed its consumer, and joins with a new one

Knows neither processes nor clients.
"""


def check_group(acked, members, fetched):
    """Returns one sentence for each broken promise.

    acked:   for each partition {message: acknowledged offset}
    members: for each process that was a member its events, in order; a killed process has no end
    fetched: [(begin, end, {partition: offset})], the committed offsets that an observer fetched meanwhile
    """
    findings = []
    read = [{} for _ in acked]
    # Committed offsets that somebody saw: for each partition (begin, end, offset, who).
    seen = [[] for _ in acked]
    for begin, end, offsets in fetched:
        for partition, offset in offsets.items():
            seen[partition].append((begin, end, offset, "an observer"))
    for n, events in enumerate(members):
        findings += follow(n, events, read, seen)
    for partition, (messages, found) in enumerate(zip(acked, read)):
        lost = [m for m, offset in messages.items() if found.get(offset) != m]
        if lost:
            findings.append("partition %d: no member read %d of %d acknowledged messages: %s" % (partition, len(lost), len(messages), sorted(lost)[:5]))
        findings += ["partition %d: %s" % (partition, back) for back in steps_back(seen[partition])[:1]]
    return findings


def follow(n, events, read, seen):
    """Checks the order in which one member reads, and adds what it read and which committed offsets it saw."""
    findings = []
    begun, position = {}, {}
    # Before librdkafka (2.16) reports a rebalance, one of its threads pauses the partitions that the member keeps, and notes their
    # positions. A message that `poll` returns in that moment is not counted yet, so the member gets it once more afterwards.
    paused = set()
    for kind, time, *rest in events:
        if kind in ("assigned", "revoked"):
            paused = set(position)
        if kind == "assigned":
            for partition in rest[0]:
                begun[partition] = time
                position.pop(partition, None)
        elif kind == "revoked":
            for partition in rest[0]:
                begun.pop(partition, None)
        elif kind == "restarted":
            begun.clear()
        elif kind == "committed":
            end, offsets = rest
            for partition, offset in offsets.items():
                seen[partition].append((time, end, offset, "member %d" % n))
        else:
            partition, offset, message = rest
            if partition not in begun:
                findings.append("member %d read offset %d of partition %d, which it does not own" % (n, offset, partition))
            elif partition not in position:
                # A new owner starts at the committed offset.
                seen[partition].append((begun[partition], time, offset, "the start of member %d" % n))
            elif offset != position[partition] and not (partition in paused and offset == position[partition] - 1):
                findings.append("member %d read offset %d of partition %d when %d was next" % (n, offset, partition, position[partition]))
            position[partition] = offset + 1
            paused.discard(partition)
            if read[partition].setdefault(offset, message) != message:
                findings.append("offset %d of partition %d has two messages: %s and %s" % (offset, partition, read[partition][offset], message))
    return findings


def steps_back(seen):
    """Each committed offset that is lower than one that somebody saw before. Two that overlap in time may come in any order."""
    findings = []
    highest = (-1, "", 0)
    ended = sorted(seen, key=lambda one: one[1])
    at = 0
    for begin, _, offset, who in sorted(seen):
        while ended[at][1] < begin:
            highest = max(highest, (ended[at][2], ended[at][3], ended[at][1]))
            at += 1
        if offset < highest[0]:
            findings.append("the committed offset went back from %d (%s, %d ms earlier) to %d (%s)" % (highest[0], highest[1], begin - highest[2], offset, who))
    return findings


def check_the_check():
    """Shows that `check_group` finds each kind of broken promise."""
    a, b, c = (0, 0), (0, 1), (1, 0)
    acked = [{a: 0, b: 1, c: 2}]

    def reads(time, *offsets):
        return [("read", time + n, 0, offset, (a, b, c)[offset]) for n, offset in enumerate(offsets)]

    def check(*members, fetched=()):
        return check_group(acked, members, fetched)

    def only(word, *members, fetched=()):
        findings = check(*members, fetched=fetched)
        assert len(findings) == 1 and word in findings[0], (word, findings)

    joins = [("assigned", 0, [0])]
    first = joins + reads(1, 0, 1) + [("committed", 5, 9, {0: 2})]
    later = [("assigned", 20, [0])]
    assert check(first, later + reads(21, 2)) == []
    assert check(joins + reads(1, 0, 1), later + reads(21, 0, 1, 2)) == []  # not committed, so it is read again
    assert check(first, [("assigned", 8, [0])] + reads(21, 0, 1, 2)) == []  # started before the commit was answered
    only("no member read 1 of 3", first)
    only("no member read 1 of 3", first, later + [("read", 21, 0, 2, (9, 9))])
    only("when 1 was next", joins + reads(1, 0, 2), later + reads(21, 1))
    only("when 2 was next", joins + reads(1, 0, 1, 1, 2))
    rebalance = [("assigned", 5, [])]
    assert check(joins + reads(1, 0, 1) + rebalance + reads(6, 1, 2)) == []  # librdkafka repeats the last message
    only("when 2 was next", joins + reads(1, 0, 1) + rebalance + reads(6, 0, 1, 2))
    only("when 2 was next", joins + reads(1, 0, 1) + rebalance + reads(6, 1, 1, 2))
    only("when 3 was next", joins + reads(1, 0, 1) + rebalance + reads(6, 2, 2))
    only("does not own", joins + reads(1, 0, 1, 2) + [("revoked", 9, [0])] + reads(10, 2))
    restarted = first + [("restarted", 10, [])]
    assert check(restarted + later + reads(21, 2)) == []
    only("does not own", restarted + reads(21, 2))
    only("went back", restarted + later + reads(21, 0, 1, 2))
    only("has two messages", joins + reads(1, 0, 1, 2), later + [("read", 21, 0, 2, a)])
    only("went back from 2 (member 0, 11 ms earlier) to 0 (the start of member 1)", first, later + reads(21, 0, 1, 2))
    only("went back", first, later + reads(21, 2), fetched=[(30, 31, {0: 2}), (32, 33, {0: 1})])
    assert check(first, later + reads(21, 2), fetched=[(4, 8, {0: 2}), (7, 9, {0: 0})]) == []  # at the same time
