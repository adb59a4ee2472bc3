// Compares two lists of lines, and lays them side by side. It knows no schema and no markup.
// Source: Myers, "An O(ND) Difference Algorithm and Its Variations" (1986).

// Beyond these bounds, the lines are only compared by their position.
const EDITS_MAX = 1500, STEPS_MAX = 2e7;

// The runs of equal lines as {from, to, shift}: a[x] equals b[x - shift] for each x of the run. Undefined beyond the bounds.
function equalRuns(a, b) {
  const best = new Map([[1, { to: 0 }]]);
  for (let edits = 0, steps = 0; edits <= EDITS_MAX; edits++) {
    for (let shift = -edits; shift <= edits; shift += 2) {
      const removal = best.get(shift - 1), addition = best.get(shift + 1), adds = !removal || removal.to < addition?.to;
      const run = { from: adds ? addition.to : removal.to + 1, shift, before: adds ? addition : removal };
      for (run.to = run.from; run.to < a.length && a[run.to] === b[run.to - shift];) run.to++;
      if ((steps += run.to - run.from) > STEPS_MAX) return;
      best.set(shift, run);
      if (run.to < a.length || run.to - shift < b.length) continue;
      const runs = [];
      for (let one = run; one.before; one = one.before) if (one === run || one.to > one.from) runs.push(one);
      return runs.reverse();
    }
  }
}

// A row is {number, at: [line of a, line of b], isChanged}. A side without a line is null.
export function sideBySide(a, b) {
  const runs = equalRuns(a, b), rows = [];
  let x = 0, y = 0;
  const advance = (xEnd, yEnd) => {
    while (x < xEnd || y < yEnd) {
      const at = [x < xEnd ? x++ : null, y < yEnd ? y++ : null];
      rows.push({ number: rows.length, at, isChanged: a[at[0]] !== b[at[1]] });
    }
  };
  for (const { from, to, shift } of runs ?? []) {
    advance(from, from - shift);
    advance(to, to - shift);
  }
  advance(a.length, b.length);
  return { rows, isRough: !runs };
}
