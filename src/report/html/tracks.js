// The charts above the lanes: latency, rate, availability, leaders and clocks. They are cached for
// the visible time range, so hovering does not repaint them.

/** With more visible calls than this, a heat map replaces the dots. */
const DOTS_MAX = 20000;
/** The minimum pixel width and average call count of one point in a line chart. */
const POINT_PIXELS = 6, POINT_CALLS = 20;
const QUANTILES = [[0.5, "p50", []], [0.95, "p95", [5, 3]], [0.99, "p99", [2, 2]]];
const LEADERS_MAX = 3;

/** Calls sorted by start time, since recorded times may be out of order. */
const byBegin = Uint32Array.from(ops.begin.keys());
if (ops.begin.some((begin, row) => row && begin < ops.begin[row - 1])) {
  byBegin.sort((a, b) => ops.begin[a] - ops.begin[b]);
}

const leaderRows = stacked(data.leaders, LEADERS_MAX);

/** Tracks that have data, from top to bottom. `fit` positions them. */
const tracks = cells ? [
  { name: "latency", tall: 118, narrow: 92, paint: paintLatency },
  { name: "ops per second", tall: 54, narrow: 44, paint: paintRate },
  { name: "outages", tall: 30, narrow: 26, paint: paintServed },
] : [];
if (data.leaders.length) {
  const tall = 16 * (Math.max(...leaderRows) + 1) + 4;
  tracks.push({ name: "leader", tall, narrow: tall, paint: paintLeaders });
}
const clocks = Object.entries(data.clocks);
if (clocks.length) tracks.push({ name: "clock", tall: 50, narrow: 44, paint: paintClocks });

const sheet = { canvas: document.createElement("canvas"), key: "", cloud: null };

/** Stacks the tracks downwards from `top`. Returns the y coordinate below the last track. */
function placeTracks(top, narrow) {
  sheet.key = "";
  sheet.cloud = null;
  for (const track of tracks) {
    track.top = top;
    track.height = narrow ? track.narrow : track.tall;
    top += track.height;
  }
  return top;
}

/** Draws the tracks, from the cache if the view is unchanged. */
function drawTracks() {
  if (!tracks.length) return;
  const top = tracks[0].top;
  const height = size.head - top;
  const key = `${view.begin} ${view.end} ${view.f}`;
  const ratio = canvas.width / size.width;
  if (key !== sheet.key) {
    sheet.key = key;
    sheet.canvas.width = canvas.width;
    sheet.canvas.height = Math.round(height * ratio);
    const on = sheet.canvas.getContext("2d");
    on.setTransform(ratio, 0, 0, ratio, 0, -top * ratio);
    on.font = FONT;
    on.textBaseline = "middle";
    on.fillStyle = colour.paper;
    on.fillRect(0, top, size.width, height);
    for (const track of tracks) paintTrack(on, track);
  }
  pen.drawImage(sheet.canvas, 0, top, size.width, height);
}

function paintTrack(on, track) {
  on.fillStyle = colour.panel;
  on.fillRect(0, track.top, size.gutter, track.height);
  on.save();
  on.beginPath();
  on.rect(size.gutter, track.top, size.width - size.gutter, track.height);
  on.clip();
  for (const fault of data.faults) {
    const at = stripe(fault);
    if (!at) continue;
    on.fillStyle = faultColour(fault);
    on.globalAlpha = 0.11;
    on.fillRect(at[0], track.top, at[1], track.height);
    on.globalAlpha = 1;
  }
  const ticks = track.paint(on, track) ?? [];
  on.restore();
  on.fillStyle = colour.line;
  on.fillRect(0, track.top + track.height - 1, size.width, 1);
  on.fillStyle = colour.soft;
  on.textAlign = "right";
  for (const [said, y] of ticks) on.fillText(said, size.gutter - 5, y);
  on.textAlign = "left";
  if (size.gutter > 80) {
    on.fillStyle = colour.ink;
    const lines = track.name.split(" per ");
    lines.forEach((line, n) => on.fillText(n ? `per ${line}` : line, 7, track.top + 11 + n * 14));
  } else {
    halo(on, track.name, size.gutter + 4, track.top + 9);
  }
}

/** Merges the visible bins into groups that hold, on average, at least `callsMin` calls. */
function groupsInSight(callsMin) {
  const first = Math.max(0, Math.floor(view.begin / cells.step));
  const last = Math.min(cells.count, Math.ceil(view.end / cells.step));
  const pixels = (cells.step / span()) * (size.width - size.gutter);
  const calls = countKinds(first, last).reduce((sum, count) => sum + count, 0);
  const each = Math.max(calls / Math.max(last - first, 1), 1e-9);
  const wide = Math.ceil(Math.max(POINT_PIXELS / pixels, callsMin / each, 1));
  const groups = [];
  // Align groups to bin 0 so that they stay stable while panning.
  for (let from = Math.floor(first / wide) * wide; from < last; from += wide) {
    const to = Math.min(from + wide, cells.count);
    groups.push({ from, to, begin: from * cells.step, end: to * cells.step });
  }
  return groups;
}

const latencyY = (bucket, { top, height }) =>
  top + height - 5 - ((bucket - cells.low) / (cells.high - cells.low)) * (height - 12);

function paintLatency(on, track) {
  const ticks = [];
  for (let ns = 1e3; ns < 1e13; ns *= 10) {
    const bucket = bucketOf(ns);
    if (bucket < cells.low || bucket > cells.high) continue;
    const y = latencyY(bucket, track);
    on.fillStyle = colour.line;
    on.fillRect(size.gutter, y, size.width, 1);
    ticks.push([stretch(ns).replace(/\.0+ /, " "), y]);
  }
  const from = firstWhere(byBegin, (row) => ops.begin[row] >= view.begin);
  const to = firstWhere(byBegin, (row) => ops.begin[row] > view.end);
  const hasGap = data.gaps.some((gap) => gap.end > view.begin && gap.begin < view.end);
  if (hasGap || to - from > DOTS_MAX) {
    paintCells(on, track);
  } else {
    paintDots(on, track, byBegin.subarray(from, to));
  }
  paintQuantiles(on, track);
  return ticks;
}

/** The colour of each outcome, in the order of `KINDS`. */
const kindColours = () =>
  [colour["ok-edge"], colour["fail-edge"], colour.failed, colour["info-edge"]];

function paintCells(on, track) {
  sheet.cloud ??= paintCloud(kindColours());
  const cloud = sheet.cloud;
  const first = Math.max(0, view.begin / cells.step);
  const last = Math.min(cells.count, view.end / cells.step);
  const [left, right] = [toX(first * cells.step), toX(last * cells.step)];
  const [upper, lower] = [latencyY(cells.high, track), latencyY(cells.low, track)];
  on.imageSmoothingEnabled = false;
  on.drawImage(cloud, first, 0, last - first, cloud.height, left, upper, right - left, lower - upper);
}

function paintDots(on, track, rows) {
  const radius = rows.length > 4000 ? 1 : 1.5;
  const colours = [colour["ok-edge"], colour["fail-edge"], colour["info-edge"]];
  for (const [outcome, paint] of colours.entries()) {
    on.fillStyle = paint;
    for (const row of rows) {
      if (ops.outcome[row] !== outcome || !isShown(row)) continue;
      const y = latencyY(bucketOf(ops.end[row] - ops.begin[row]), track);
      on.fillRect(toX(ops.begin[row]) - radius, y - radius, 2 * radius, 2 * radius);
    }
  }
  on.fillStyle = colour.error;
  for (const row of failuresOf.keys()) {
    if (ops.outcome[row] === OPEN || !isShown(row)) continue;
    const y = latencyY(bucketOf(ops.end[row] - ops.begin[row]), track);
    on.fillRect(toX(ops.begin[row]) - 3, y - 3, 6, 6);
  }
}

function paintQuantiles(on, track) {
  const groups = groupsInSight(POINT_CALLS);
  const parts = QUANTILES.map(([part]) => part);
  const found = groups.map(({ from, to }) => quantiles(parts, from, to));
  on.strokeStyle = colour.ink;
  QUANTILES.forEach(([, , dashes], n) => {
    on.setLineDash(dashes);
    on.beginPath();
    groups.forEach(({ begin, end }, at) => {
      // A group without successful calls has no latency to plot.
      if (!found[at]) return;
      const [x, y] = [toX((begin + end) / 2), latencyY(found[at][n], track)];
      if (found[at - 1]) on.lineTo(x, y); else on.moveTo(x, y);
    });
    on.stroke();
  });
  on.setLineDash([]);
}

/** Draws outlined text that is legible on any background. */
function halo(on, said, x, y) {
  on.strokeStyle = colour.paper;
  on.lineWidth = 3;
  on.strokeText(said, x, y);
  on.lineWidth = 1;
  on.strokeStyle = on.fillStyle = colour.ink;
  on.fillText(said, x, y);
}

function paintRate(on, { top, height }) {
  const groups = groupsInSight(0).map((group) => ({
    ...group,
    rates: countKinds(group.from, group.to).map((count) =>
      count / ((group.end - group.begin) / 1e9)),
  }));
  const sum = (rates) => rates.reduce((sum, rate) => sum + rate, 0);
  const highest = Math.max(...groups.map(({ rates }) => sum(rates)), 1e-9);
  const colours = kindColours();
  for (const { begin, end, rates } of groups) {
    const [left, right] = [Math.round(toX(begin)), Math.round(toX(end))];
    let y = top + height - 1;
    rates.forEach((rate, kind) => {
      const tall = (rate / highest) * (height - 10);
      on.fillStyle = colours[kind];
      on.fillRect(left, y - tall, right - left, tall);
      y -= tall;
    });
  }
  return [[highest < 10 ? highest.toPrecision(2) : Math.round(highest).toLocaleString("en"), top + 10]];
}

// Faults that overlap can share an outage, which is then drawn once.
function outages() {
  const merged = [];
  const all = data.faults.map(({ away }) => away).filter(Boolean);
  for (const [begin, end] of all.sort((a, b) => a[0] - b[0])) {
    const last = merged.at(-1);
    if (last && begin < last[1]) last[1] = Math.max(last[1], end);
    else merged.push([begin, end]);
  }
  return merged;
}

function paintServed(on, { top, height }) {
  const [upper, tall] = [top + 5, height - 9];
  for (const { from, to, begin, end } of groupsInSight(0)) {
    const counts = countKinds(from, to);
    const all = counts.reduce((sum, count) => sum + count, 0);
    if (!all) continue;
    const left = Math.round(toX(begin));
    const width = Math.round(toX(end)) - left;
    const served = (counts[0] + counts[1]) / all;
    on.fillStyle = colour["info-edge"];
    on.fillRect(left, upper, width, tall);
    on.fillStyle = colour.ok;
    on.fillRect(left, upper + tall * (1 - served), width, tall * served);
  }
  for (const away of outages()) {
    const at = stripe({ begin: away[0], end: away[1] });
    if (!at || at[1] < 3) continue;
    on.fillStyle = colour.ink;
    on.fillRect(at[0], upper + tall / 2 - 1.5, at[1], 3);
    const said = stretch(away[1] - away[0]);
    const width = on.measureText(said).width;
    if (width + 12 > at[1]) continue;
    const left = at[0] + (at[1] - width) / 2;
    on.fillStyle = colour.paper;
    on.fillRect(left - 3, upper, width + 6, tall);
    on.fillStyle = colour.ink;
    on.fillText(said, left, upper + tall / 2 + 0.5);
  }
}

function paintLeaders(on, { top }) {
  data.leaders.forEach((reign, n) => {
    const at = stripe(reign, 2);
    if (!at) return;
    const y = top + 2 + leaderRows[n] * 16;
    on.fillStyle = colour.ok;
    on.fillRect(at[0], y, at[1] - 1, 14);
    on.fillStyle = colour["ok-ink"];
    const left = Math.max(at[0], size.gutter) + 5;
    on.fillText(clip(reign.what, at[0] + at[1] - left - 2), left, y + 7.5);
  });
}

/** A symmetric log scale, because clock offsets range from milliseconds to days. */
const magnitude = (ns) => Math.sign(ns) * Math.log10(1 + Math.abs(ns) / 1e6);

function paintClocks(on, { top, height }) {
  const all = clocks.flatMap(([, { ahead }]) => ahead);
  const most = Math.max(...all.map((ns) => Math.abs(magnitude(ns))), 1);
  const y = (ns) => top + height / 2 - (magnitude(ns) / most) * (height / 2 - 7);
  on.fillStyle = colour.line;
  on.fillRect(size.gutter, y(0), size.width, 1);
  clocks.forEach(([node, { at, ahead }], n) => {
    on.strokeStyle = colour.faults[n % 5];
    on.lineWidth = 1.5;
    on.beginPath();
    on.moveTo(toX(0), y(0));
    at.forEach((moment, n) => {
      on.lineTo(toX(moment), y(n ? ahead[n - 1] : 0));
      on.lineTo(toX(moment), y(ahead[n]));
    });
    on.lineTo(toX(data.end), y(ahead.at(-1)));
    on.stroke();
    on.lineWidth = 1;
    const worst = ahead.findIndex((ns) => ns);
    if (worst >= 0 && at[worst] >= view.begin && at[worst] <= view.end) {
      halo(on, node, toX(at[worst]) + 4, y(ahead[worst]) + (ahead[worst] > 0 ? 6 : -6));
    }
  });
  const largest = all.reduce((a, b) => (Math.abs(b) > Math.abs(a) ? b : a), 0);
  const said = `${largest > 0 ? "+" : "−"}${stretch(Math.abs(largest))}`;
  return largest ? [[said, largest > 0 ? top + 8 : top + height - 8]] : [];
}

