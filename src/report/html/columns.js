// The history as typed columns, decoded from the JSON in the page (`data.rs` writes it).

const data = JSON.parse(document.getElementById("data").textContent);

const OUTCOMES = ["ok", "fail", "info", "open"];
const FAIL = 1, INFO = 2, OPEN = 3;
const NONE = -1;

/** Decodes a delta-encoded column. */
function summed(differences) {
  let sum = 0;
  return Float64Array.from(differences, (difference) => (sum += difference));
}

const ops = (() => {
  const from = data.ops;
  const begin = summed(from.begin);
  const count = begin.length;
  const end = Float64Array.from(from.length, (length, row) =>
    length < 0 ? data.end : begin[row] + length);
  return {
    count, begin, end,
    invoke: summed(from.invoke),
    complete: from.complete, process: from.process, lane: from.lane, outcome: from.outcome,
    f: from.f, key: from.key, node: from.node,
    value: from.value, result: from.result, error: from.error,
  };
})();

const text = (id) => (id === NONE ? "" : data.texts[id]);

/** Whether the outcome is unknown. Such bars fade out. */
const indefinite = (row) => ops.outcome[row] >= INFO;

/** A bar's label: function, argument and result. */
function label(row, withKey) {
  const parts = [text(ops.f[row])];
  if (ops.value[row] !== NONE) parts.push(text(ops.value[row]));
  if (ops.result[row] !== NONE) {
    if (ops.value[row] !== NONE) parts.push("→");
    parts.push(text(ops.result[row]));
  }
  const said = parts.join(" ");
  return withKey && ops.key[row] !== NONE ? `${text(ops.key[row])}: ${said}` : said;
}

/** Each lane lists its calls (as rows of `ops`) and its processes, in time order. */
const lanes = data.lanes.map((node) => ({ node, all: [], rows: [], processes: [] }));
for (let row = 0; row < ops.count; row++) {
  const lane = lanes[ops.lane[row]];
  lane.all.push(row);
  if (lane.processes.at(-1) !== ops.process[row]) lane.processes.push(ops.process[row]);
}
for (const lane of lanes) {
  // Recorded times may be out of order, but binary search needs them sorted.
  lane.all.sort((a, b) => ops.begin[a] - ops.begin[b]);
  lane.rows = lane.all;
  lane.processes = [...new Set(lane.processes)];
}

const failures = data.failures.map((failure, number) => {
  const begins = failure.ops.map((row) => ops.begin[row]);
  const ends = failure.ops.map((row) =>
    ops.outcome[row] === OPEN ? ops.begin[row] : ops.end[row]);
  const [begin, end] = [Math.min(...begins), Math.max(...ends)];
  return { ...failure, number, begin, end };
});
/** The failures that have calls in the timeline, in page order. */
const shown = failures.filter((failure) => failure.ops.length > 0);
/** Maps a call's row to the failures that include it. */
const failuresOf = new Map();
for (const failure of shown) {
  for (const row of [...failure.ops, ...failure.alike]) {
    failuresOf.set(row, [...(failuresOf.get(row) ?? []), failure]);
  }
}

/** Maps a call's row to its linearization point. */
const pointOf = new Map(data.points.map((point, order) => [point.op, { ...point, order }]));

/** Binary search for the first row that satisfies the monotonic predicate `holds`. */
function firstWhere(rows, holds) {
  let low = 0, high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(rows[middle])) high = middle; else low = middle + 1;
  }
  return low;
}

const UNITS = [[1e9, "s"], [1e6, "ms"], [1e3, "µs"], [1, "ns"]];

/** Formats a time with the precision `step`. */
function moment(at, step) {
  if (!data.timed) return `op ${Math.round(at + data.origin)}`;
  const digits = Math.min(9, Math.max(0, Math.ceil(-Math.log10(step / 1e9))));
  return `${((at + data.origin) / 1e9).toFixed(digits)} s`;
}

/** Formats a duration. */
function stretch(length) {
  if (!data.timed) return `${Math.round(length)} ops`;
  const [size, unit] = UNITS.find(([size]) => length >= size) ?? UNITS.at(-1);
  const value = length / size;
  return `${value < 100 ? value.toPrecision(3) : value.toFixed(0)} ${unit}`;
}

