// The viewport: the visible time range and lanes, with panning and zooming.

/** The narrowest view, in nanoseconds or operations. */
const SPAN_MIN = data.timed ? 200 : 4;
const JUMP_MS = 220;

const still = matchMedia("(prefers-reduced-motion: reduce)");

const whole = (() => {
  const pad = Math.max(data.end * 0.01, SPAN_MIN / 4);
  return { begin: -pad, end: data.end + pad };
})();

const view = {
  begin: whole.begin,
  end: whole.end,
  /** Vertical scroll offset in pixels. */
  top: 0,
  /** The rows of the hovered call and the selected call. */
  hover: NONE,
  selected: NONE,
  failure: null,
  fault: null,
  /** The time under the pointer while it hovers over the charts. */
  moment: null,
  /** The time of the chosen log line. */
  mark: null,
  /** The pointer's x coordinate. */
  x: 0,
  /** Text ids of the key and function filters. */
  key: NONE,
  f: NONE,
};

/** Whether a call passes the filters. */
const isShown = (row) => (view.key === NONE || ops.key[row] === view.key)
  && (view.f === NONE || ops.f[row] === view.f);

let pending = 0;

/** Schedules one redraw for the next frame. */
function changed() {
  const fine = span() / 100;
  document.getElementById("range").textContent =
    `${moment(Math.max(view.begin, 0), fine)} – ${moment(Math.min(view.end, data.end), fine)}`;
  followInLogs();
  pending ||= requestAnimationFrame(() => {
    pending = 0;
    draw();
    drawOverview();
  });
}

function limited(begin, end) {
  const widest = whole.end - whole.begin;
  const span = Math.min(Math.max(end - begin, Math.min(SPAN_MIN, widest)), widest);
  const middle = (begin + end) / 2;
  const from = Math.min(Math.max(middle - span / 2, whole.begin), whole.end - span);
  return [from, from + span];
}

let flight = 0;

/** Sets the visible range without animation. */
function look(begin, end) {
  flight++;
  [view.begin, view.end] = limited(begin, end);
  changed();
}

/** Animates to a range, unless the user prefers reduced motion. */
function fly(begin, end) {
  if (still.matches || document.hidden) return look(begin, end);
  const [from, to] = [[view.begin, view.end], limited(begin, end)];
  const mine = ++flight;
  const start = performance.now();
  const step = (now) => {
    if (flight !== mine) return;
    const part = Math.min(1, Math.max(0, (now - start) / JUMP_MS));
    const eased = 1 - (1 - part) ** 3;
    view.begin = from[0] + (to[0] - from[0]) * eased;
    view.end = from[1] + (to[1] - from[1]) * eased;
    changed();
    if (part < 1) requestAnimationFrame(step);
  };
  requestAnimationFrame(step);
}

const span = () => view.end - view.begin;

/** Pans by a fraction of the visible range. */
const pan = (part) => look(view.begin + span() * part, view.end + span() * part);

/** Zooms around `at`. Returns false at the zoom limits. */
function zoom(factor, at = (view.begin + view.end) / 2) {
  const before = span();
  look(at - (at - view.begin) * factor, at + (view.end - at) * factor);
  return Math.abs(span() - before) > before * 1e-6;
}

function scroll(pixels) {
  view.top = Math.min(Math.max(view.top + pixels, 0), Math.max(0, size.lanes - size.room));
  changed();
}

/** Scrolls a lane into view. */
function reveal(lane) {
  const upper = lane * size.row;
  if (upper < view.top) scroll(upper - view.top);
  if (upper + size.row > view.top + size.room) {
    scroll(upper + size.row - view.top - size.room);
  }
}

/** Selects a call and brings it into view. */
function choose(row) {
  view.selected = row;
  view.fault = null;
  reveal(ops.lane[row]);
  const length = Math.max(ops.end[row] - ops.begin[row], SPAN_MIN);
  const hidden = ops.end[row] < view.begin || ops.begin[row] > view.end;
  const tiny = length < span() / 200;
  if (hidden || tiny) {
    const half = Math.min(span(), length * 40) / 2;
    const middle = ops.begin[row] + Math.min(length, half) / 2;
    fly(middle - half, middle + half);
  }
  changed();
}

/** Zooms to a failure's calls, with a margin. */
function showFailure(failure) {
  view.failure = failure;
  view.selected = failure.about ?? NONE;
  view.fault = null;
  if (!failure.ops.every(isShown)) filterBy({ key: NONE, f: NONE });
  const pad = Math.max((failure.end - failure.begin) * 0.25, SPAN_MIN);
  reveal(ops.lane[failure.about ?? failure.ops[0]]);
  fly(failure.begin - pad, failure.end + pad);
}

/** Selects a fault and zooms to it, with a margin. */
function showFault(fault) {
  Object.assign(view, { fault, failure: null, selected: NONE, hover: NONE });
  const end = Math.max(fault.end, fault.away?.[1] ?? 0);
  const pad = Math.max((end - fault.begin) * 0.5, SPAN_MIN);
  fly(fault.begin - pad, end + pad);
}

/** Sets the `key` and `f` filters. NONE clears a filter. */
function filterBy(only) {
  Object.assign(view, only);
  const all = view.key === NONE && view.f === NONE;
  for (const lane of lanes) lane.rows = all ? lane.all : lane.all.filter(isShown);
  sheet.key = "";
  sheet.cloud = null;
  view.hover = NONE;
  if (view.selected !== NONE && !isShown(view.selected)) view.selected = NONE;
  document.dispatchEvent(new Event("filtered"));
  changed();
}

