// Computes rates, quantiles and the latency heat map from the histogram that `tracks.rs` writes.
// The cost does not depend on the number of calls.

const KINDS = ["ok", "declined", "failed", "unknown"];
/** Latency buckets per doubling. Must match `tracks.rs`. */
const PER_DOUBLING = 8;
const BUCKETS = 64 * PER_DOUBLING;

/** Converts a latency in nanoseconds to a fractional bucket index. */
function bucketOf(ns) {
  const power = Math.floor(Math.log2(Math.max(ns, PER_DOUBLING)));
  return (power + Math.max(ns, PER_DOUBLING) / 2 ** power - 1) * PER_DOUBLING;
}

/** The latency at the lower edge of a bucket. */
const latencyOf = (bucket) =>
  2 ** Math.floor(bucket / PER_DOUBLING) * (1 + (bucket % PER_DOUBLING) / PER_DOUBLING);

const cells = (() => {
  if (!data.tracks) return null;
  const { step, series } = data.tracks;
  const count = Math.floor(data.end / step) + 1;
  const placed = series.map((from) => {
    const bin = Uint32Array.from(summed(from.bin));
    // The index of each bin's first cell.
    const start = new Uint32Array(count + 1);
    for (const at of bin) start[at + 1]++;
    for (let at = 0; at < count; at++) start[at + 1] += start[at];
    return { ...from, bin, start, f: data.tracks.functions[from.function] };
  });
  const buckets = placed.flatMap(({ bucket }) => [...new Set(bucket)]).filter((b) => b > 0);
  const whole = (bucket, round) => round(bucket / PER_DOUBLING) * PER_DOUBLING;
  return {
    step, count, series: placed,
    /** The range of the axis, in buckets. */
    low: whole(Math.min(...buckets, BUCKETS), Math.floor),
    high: whole(Math.max(...buckets, 0) + 1, Math.ceil),
  };
})();

/** The series of the selected function, optionally filtered by kind. */
const seriesShown = (kind) => cells.series.filter((series) =>
  (view.f === NONE || series.f === text(view.f)) && (kind === undefined || series.kind === kind));

/** Prefix sums of calls per kind, cached for the selected function. */
const before = { f: null, kinds: [] };

/** Counts the calls of each kind in the bins [from, to). */
function countKinds(from, to) {
  if (before.f !== view.f) {
    before.f = view.f;
    before.kinds = KINDS.map((_, kind) => {
      const sums = new Float64Array(cells.count + 1);
      for (const { bin, count } of seriesShown(kind)) {
        bin.forEach((at, cell) => (sums[at + 1] += count[cell]));
      }
      for (let at = 0; at < cells.count; at++) sums[at + 1] += sums[at];
      return sums;
    });
  }
  return before.kinds.map((sums) => sums[to] - sums[from]);
}

/** Latency quantiles of successful calls, as buckets; null if none succeeded. */
function quantiles(parts, from, to) {
  const histogram = new Uint32Array(BUCKETS);
  let total = 0;
  for (const { start, bucket, count } of seriesShown(0)) {
    for (let at = start[from]; at < start[to]; at++) {
      histogram[bucket[at]] += count[at];
      total += count[at];
    }
  }
  if (!total) return null;
  const found = [];
  let below = 0;
  for (let bucket = 0; bucket < BUCKETS && found.length < parts.length; bucket++) {
    below += histogram[bucket];
    while (found.length < parts.length && below >= parts[found.length] * total) {
      found.push(bucket + 0.5);
    }
  }
  return found;
}

/** Red, green and blue of a colour written as `#rrggbb`. */
const channels = (colour) => [1, 3, 5].map((at) => parseInt(colour.slice(at, at + 2), 16));

/** Renders a heat map with one pixel per cell, to be scaled to the view. */
function paintCloud(colours) {
  const cloud = document.createElement("canvas");
  cloud.width = cells.count;
  cloud.height = cells.high - cells.low;
  const pen = cloud.getContext("2d");
  const image = pen.createImageData(cloud.width, cloud.height);
  const shown = seriesShown();
  const largest = (series) => series.count.reduce((a, b) => Math.max(a, b), 1);
  const most = Math.log1p(Math.max(1, ...shown.map(largest)));
  // Draw failed and unknown calls on top, because they are rare.
  for (const { kind, bin, bucket, count } of shown.sort((a, b) => a.kind - b.kind)) {
    const rgb = channels(colours[kind]);
    for (let at = 0; at < bin.length; at++) {
      if (!bucket[at]) continue;
      const pixel = 4 * ((cells.high - 1 - bucket[at]) * cloud.width + bin[at]);
      image.data.set(rgb, pixel);
      image.data[pixel + 3] = 90 + (165 * Math.log1p(count[at])) / most;
    }
  }
  pen.putImageData(image, 0, 0);
  return cloud;
}

