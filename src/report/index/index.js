// Filters, comparison and trends for the list of runs. The selection is stored in the URL, so it
// can be shared and survives a reload.

const byId = (id) => document.getElementById(id);
const data = JSON.parse(byId("data").textContent);
/** The reload interval while a run is in progress. */
const RELOAD_MS = 5000;

const rows = [...document.querySelectorAll("#list tbody tr")];
const runs = data.map((run, n) => {
  const chip = rows[n].querySelector(".chip");
  const word = chip.textContent;
  const told = [run.path, run.system, run.version, run.workload, run.nemesis, run.seed, word,
    run.sentence, ...run.anomalies];
  return {
    ...run, word, row: rows[n], look: chip.className.replace("chip ", ""),
    place: `${run.system}${run.version && ` (${run.version})`}, ${run.workload}`,
    series: `${run.system}, ${run.workload}`,
    text: told.join(" ").toLowerCase(),
  };
});

const FIGURES = {
  outage_ms: ["longest outage", "ms"],
  p99_ms: ["latency (p99 of the slowest function)", "ms"],
  served_percent: ["share of the time served", "%"],
  recovery_ms: ["recovery time after the last fault", "ms"],
  calls: ["operations", ""],
};

const asked = new URLSearchParams(location.hash.slice(1));
const chosen = {
  find: "", word: "", place: "", nemesis: "", figure: "outage_ms", series: "", one: "", other: "",
};
for (const name of Object.keys(chosen)) chosen[name] = asked.get(name) ?? chosen[name];

function element(name, said, className) {
  const made = document.createElement(name);
  made.textContent = said;
  if (className) made.className = className;
  return made;
}

const isShown = (run) => ["word", "place", "nemesis"].every((name) =>
  !chosen[name] || run[name] === chosen[name])
  && chosen.find.toLowerCase().split(/\s+/).every((word) => run.text.includes(word));

/** Applies the selection and stores it in the URL. */
function show(change = {}) {
  Object.assign(chosen, change);
  const shown = runs.filter(isShown);
  for (const run of runs) {
    run.row.hidden = !isShown(run);
    run.box.checked = run.path === chosen.one || run.path === chosen.other;
  }
  const where = [chosen.place, chosen.nemesis && `under ${chosen.nemesis}`].filter(Boolean);
  byId("count").textContent = [`${shown.length} of ${runs.length}`, ...where].join(", ");
  byId("find").value = chosen.find;
  byId("verdict").value = chosen.word;
  byId("figure").value = chosen.figure;
  plot(shown);
  compare();
  const kept = Object.entries(chosen).filter(([, value]) => value);
  history.replaceState(null, "", `#${new URLSearchParams(kept)}`);
}

/** Adds a run to the comparison or removes it. A third run replaces the oldest selection. */
function take({ path }, isIn) {
  const others = [chosen.one, chosen.other].filter((kept) => kept && kept !== path);
  const [one = "", other = ""] = isIn ? [...others.slice(-1), path] : others;
  show({ one, other });
}

const shownFigure = (run, name) => (run.figures[name] === null ? "–"
  : `${Number(run.figures[name].toPrecision(4)).toLocaleString("en")} ${FIGURES[name][1]}`);

function compare() {
  const pair = [chosen.one, chosen.other].map((path) => runs.find((run) => run.path === path));
  byId("compared").hidden = !pair.every(Boolean);
  if (byId("compared").hidden) return;
  const facts = [
    ["verdict", (run) => run.word], ["found", (run) => run.anomalies.join(", ") || "nothing"],
    ["system", (run) => run.system], ["version", (run) => run.version || "–"],
    ["workload", (run) => run.workload], ["faults", (run) => run.nemesis],
    ["nodes", (run) => String(run.nodes)], ["seed", (run) => String(run.seed)],
    ...Object.entries(FIGURES).map(([name, [said]]) => [said, (run) => shownFigure(run, name)]),
  ];
  const table = document.createElement("table");
  const head = table.createTHead().insertRow();
  head.append(element("th", ""));
  for (const run of pair) {
    const name = document.createElement("th");
    const link = run.row.querySelector("th a");
    name.append(link ? link.cloneNode(true) : run.path);
    head.append(name);
  }
  const body = table.createTBody();
  for (const [said, of] of facts) {
    const line = body.insertRow();
    const [one, other] = pair.map(of);
    if (one !== other) line.className = "differs";
    line.append(element("th", said), element("td", one), element("td", other));
  }
  byId("compared").replaceChildren(element("h3", "Two runs"), table);
}

/** Minimum distance between version labels. */
const LABEL_PIXELS = 50;
const SVG = "http://www.w3.org/2000/svg";
function drawn(name, attributes, said) {
  const made = document.createElementNS(SVG, name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  if (said) made.textContent = said;
  return made;
}

/** Offers each system and workload of these runs, and returns the runs of the chosen one. */
function oneSeries(measured) {
  const counts = new Map();
  for (const { series } of measured) counts.set(series, (counts.get(series) ?? 0) + 1);
  const names = [...counts.keys()].sort((a, b) => counts.get(b) - counts.get(a));
  const name = counts.has(chosen.series) ? chosen.series : names[0];
  byId("series").replaceChildren(...names.map((it) => option(it, it)));
  byId("series").value = name;
  return measured.filter((run) => run.series === name);
}

/** The width that a start time needs on the horizontal axis, and that axis's height. */
const TIME_PIXELS = 150, AXIS_PIXELS = 40;

/** The horizontal axis at the height `y`, with the start times of as many runs as fit. */
function timeAxis(measured, x, y, width) {
  const centred = (at, down, said) => drawn("text", { x: at, y: y + down, "text-anchor": "middle" }, said);
  const parts = [centred(width / 2, AXIS_PIXELS - 4,
    measured.length ? "runs in the order of their start (UTC)" : "no run has this figure")];
  let free = 0;
  measured.forEach((run, n) => {
    if (x(n) - TIME_PIXELS / 2 < free || x(n) + TIME_PIXELS / 2 > width) return;
    free = x(n) + TIME_PIXELS / 2;
    parts.push(drawn("line", { x1: x(n), x2: x(n), y1: y, y2: y + 6, class: "grid" }),
      centred(x(n), 19, run.started.slice(0, 19).replace("T", " ")));
  });
  return parts;
}

/** Plots one point per run, oldest first. A vertical line marks each version change. */
function plot(shown) {
  const measured = oneSeries(shown.filter((run) => run.figures[chosen.figure] !== null)).reverse();
  const [width, height, left, top] = [Math.max(byId("plot").clientWidth, 280), 180, 72, 16];
  const svg = drawn("svg", { width, height, role: "img" });
  svg.append(drawn("title", {}, FIGURES[chosen.figure][0]));
  const figures = measured.map((run) => run.figures[chosen.figure]);
  const most = figures.reduce((a, b) => Math.max(a, b), 0) || 1;
  const x = (n) => left + ((n + 0.5) / Math.max(measured.length, 1)) * (width - left - 8);
  const y = (figure) => height - AXIS_PIXELS - (figure / most) * (height - AXIS_PIXELS - top);
  for (const figure of [0, most / 2, most]) {
    const said = `${Number(figure.toPrecision(3)).toLocaleString("en")} ${FIGURES[chosen.figure][1]}`;
    svg.append(drawn("line", { x1: left, x2: width, y1: y(figure), y2: y(figure), class: "grid" }),
      drawn("text", { x: left - 6, y: y(figure) + 4, "text-anchor": "end" }, said));
  }
  svg.append(...timeAxis(measured, x, y(0), width));
  let labelled = -Infinity;
  measured.forEach((run, n) => {
    if (n > 0 && measured[n - 1].version !== run.version) {
      const at = (x(n) + x(n - 1)) / 2;
      svg.append(drawn("line", { x1: at, x2: at, y1: 0, y2: y(0), class: "version" }));
      if (at > labelled + LABEL_PIXELS) {
        svg.append(drawn("text", { x: at + 4, y: 10 }, run.version));
        labelled = at;
      }
    }
    const link = drawn("a", { href: run.row.querySelector("th a")?.getAttribute("href") ?? "#" });
    const point = drawn("circle", { cx: x(n), cy: y(figures[n]), r: 4, class: run.look });
    point.append(drawn("title", {}, `${run.word}: ${run.system}, ${run.workload}, seed ${run.seed}, `
      + shownFigure(run, chosen.figure)));
    link.append(point);
    svg.append(link);
  });
  byId("plot").replaceChildren(svg);
}

for (const run of runs) {
  run.box = Object.assign(document.createElement("input"), { type: "checkbox" });
  run.box.ariaLabel = `Compare ${run.path}`;
  run.box.addEventListener("change", () => take(run, run.box.checked));
  run.row.querySelector("th").prepend(run.box, " ");
}

// Turn each count in the matrix into a button that filters the list of runs.
const nemeses = [...document.querySelectorAll("#matrix thead th")].map((name) => name.textContent);
for (const chip of document.querySelectorAll("#matrix .chip")) {
  const cell = chip.closest("td");
  const button = element("button", chip.textContent, chip.className);
  button.type = "button";
  button.addEventListener("click", () => {
    const place = cell.parentElement.cells[0].textContent;
    const word = chip.textContent.replace(/^\d+ /, "");
    show({ place, word, nemesis: nemeses[cell.cellIndex], find: "" });
    byId("runs").scrollIntoView();
  });
  chip.replaceWith(button);
}

const option = (value, said) => Object.assign(element("option", said), { value });
byId("verdict").append(option("", "any"),
  ...[...new Set(runs.map((run) => run.word))].sort().map((word) => option(word, word)));
byId("figure").append(...Object.entries(FIGURES).map(([name, [said]]) => option(name, said)));
byId("find").addEventListener("input", () => show({ find: byId("find").value }));
byId("verdict").addEventListener("change", () => show({ word: byId("verdict").value }));
byId("figure").addEventListener("change", () => show({ figure: byId("figure").value }));
byId("series").addEventListener("change", () => show({ series: byId("series").value }));
byId("everything").addEventListener("click", () =>
  show({ find: "", word: "", place: "", nemesis: "" }));
addEventListener("resize", () => plot(runs.filter(isShown)));
if (runs.length) {
  byId("filters").hidden = byId("trend").hidden = false;
  show();
}

// Only a served page links to runs in progress; a static page never reloads.
const goesOn = runs.some((run) => run.state === "going-on" && run.row.querySelector("th > a"));
if (goesOn) setTimeout(() => location.reload(), RELOAD_MS);
