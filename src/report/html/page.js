// The page's controls and initial view.

const byId = (id) => document.getElementById(id);
/** Maximum number of keys in the filter, not counting keys with findings. */
const KEYS_MAX = 2000;
/** The initial view zooms to a failure that spans more than this share of the history. */
const WIDE = 0.25;
/** An untimed history without findings opens zoomed to its start if it exceeds this many calls. */
const FIRST_LOOK = 2000;

function go(failure) {
  if (!failure) return;
  showFailure(failure);
  tellFailure();
  showCard();
}

/** Moves `by` failures forward, wrapping around. */
function stepFailure(by) {
  const at = shown.indexOf(view.failure);
  const next = at < 0 ? (by > 0 ? 0 : shown.length - 1) : at + by;
  go(shown[(next + shown.length) % shown.length]);
}

function tellFailure() {
  const at = shown.indexOf(view.failure);
  byId("which").textContent = at < 0 ? `of ${shown.length}` : `${at + 1} of ${shown.length}`;
  for (const button of document.querySelectorAll(".findings .show")) {
    const current = view.failure?.number === Number(button.dataset.failure);
    button.closest("li").classList.toggle("current", current);
  }
}

const STEPS = { first: () => go(shown[0]), previous: () => stepFailure(-1), next: () => stepFailure(1) };
for (const [id, act] of Object.entries(STEPS)) {
  byId(id).addEventListener("click", () => {
    act();
    scrollToPicture();
  });
}
byId("in").addEventListener("click", () => zoom(1 / 2, chosenMoment()));
byId("out").addEventListener("click", () => zoom(2, chosenMoment()));
byId("all").addEventListener("click", () => fly(whole.begin, whole.end));
for (const button of document.querySelectorAll(".findings .show")) {
  button.addEventListener("click", () => {
    go(failures[Number(button.dataset.failure)]);
    comeToPicture();
  });
}

document.querySelectorAll("#faults tbody th").forEach((name, n) => {
  const button = element("button", name.textContent, "show");
  button.type = "button";
  button.addEventListener("click", () => {
    showFault(data.faults[n]);
    comeToPicture();
  });
  name.replaceChildren(button);
});

function scrollToPicture() {
  byId("picture").scrollIntoView({ behavior: still.matches ? "auto" : "smooth" });
}

/** Scrolls to the timeline and focuses it. */
function comeToPicture() {
  showCard();
  scrollToPicture();
  canvas.focus({ preventScroll: true });
}

/** Fills the function filter. */
function offerFunctions() {
  const functions = [...new Set(ops.f)];
  if (functions.length < 2) return;
  const option = (f) => {
    const made = element("option", f === NONE ? "all" : text(f));
    made.value = String(f);
    return made;
  };
  byId("f").append(...[NONE, ...functions.slice(0, KEYS_MAX)].map(option));
  byId("f").addEventListener("change", () => filterBy({ f: Number(byId("f").value) }));
  byId("functions").hidden = false;
}

function offerKeys() {
  const calls = new Map();
  for (const key of ops.key) if (key !== NONE) calls.set(key, (calls.get(key) ?? 0) + 1);
  if (calls.size < 2) return;
  const broken = new Set([...failuresOf.keys()].map((row) => ops.key[row]));
  broken.delete(NONE);
  const others = [...calls.keys()].filter((key) => !broken.has(key)).slice(0, KEYS_MAX);
  const option = (key) => {
    const made = element("option", `${text(key)} (${calls.get(key)} operations)`);
    made.value = String(key);
    return made;
  };
  const all = element("option", `all ${calls.size}`);
  all.value = String(NONE);
  const group = (name, keys) => {
    const made = document.createElement("optgroup");
    made.label = name;
    made.append(...keys.map(option));
    return made;
  };
  byId("key").append(all);
  if (broken.size) byId("key").append(group("with findings", [...broken]));
  if (others.length) byId("key").append(group(broken.size ? "others" : "keys", others));
  byId("key").addEventListener("change", () => filterBy({ key: Number(byId("key").value) }));
  byId("filter").hidden = false;
}

document.addEventListener("filtered", () => {
  byId("key").value = String(view.key);
  byId("f").value = String(view.f);
  countOverview();
  showCard();
});

function measure() {
  fit();
  countOverview();
  showCard();
  changed();
}
// Observe the overview: it is as wide as the timeline, but redrawing never changes its height.
new ResizeObserver(measure).observe(overview);
addEventListener("resize", measure);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", measure);

byId("steps").hidden = shown.length === 0;
document.querySelector(".legend .error").hidden = shown.length === 0;
for (const item of document.querySelectorAll(".legend .quantile, .legend .outage")) {
  item.hidden = !cells;
}
document.querySelector(".legend .point").hidden = data.points.length === 0;
offerKeys();
offerFunctions();
tellFailure();
measure();
if (cells && !(shown.length && isWide(shown[0]))) {
  // Start with the whole run; one key press jumps to the findings.
  changed();
} else if (shown.length) {
  go(shown[0]);
  flight++;
  look(...firstLook(shown[0]));
} else if (ops.count > FIRST_LOOK) {
  const end = ops.begin[FIRST_LOOK / 4];
  look(-end * 0.02, end);
}

function isWide(failure) {
  return failure.end - failure.begin > data.end * WIDE;
}

/** The reload interval while a run is in progress. */
const RELOAD_MS = 2000;
if (data.is_live) {
  setInterval(() => {
    // Do not reload while the user has zoomed in, opened a card or turned to the logs.
    if (byId("logs")?.matches(":hover, :focus-within")) return;
    const isWhole = span() > (whole.end - whole.begin) * 0.999;
    if (isWhole && card.hidden) location.reload();
  }, RELOAD_MS);
}

function firstLook(failure) {
  const pad = Math.max((failure.end - failure.begin) * 0.25, SPAN_MIN);
  return [failure.begin - pad, failure.end + pad];
}
