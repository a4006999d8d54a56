// The log pane. It lists the lines that pass its filters, scrolls to the timeline's position, and
// dims the lines outside the timeline's range. Only the rows in sight exist as elements.

const logs = data.logs;
const pane = logs.at.length ? document.getElementById("log-pane") : null;
/** The height of a row in pixels, as in the style sheet. */
const LOG_ROW = 20;
/** Rows above the timeline's position, and extra rows on each side of those in sight. */
const LOG_CONTEXT = 3, LOG_SPARE = 10;

const rareLines = [...logs.at.keys()].filter((line) => logs.rare[line]);
const reading = { listed: [...logs.at.keys()], chosen: NONE, followed: "" };

const logPosition = () => `${view.begin} ${view.end} ${view.selected}`;

/** The timeline's range. At its edges, it includes start-up and whatever came after the calls. */
const logRange = () =>
  [view.begin <= 0 ? -Infinity : view.begin, view.end >= data.end ? Infinity : view.end];

function logRow(line, [begin, end]) {
  const at = logs.at[line];
  const source = logs.sources[logs.source[line]];
  const time = element("button", moment(at, 1e6));
  time.type = "button";
  time.dataset.line = String(line);
  time.title = `${source.node}/${source.file}, line ${logs.number[line]}`;
  const row = element("div", "");
  row.classList.toggle("rare", logs.rare[line] === 1);
  row.classList.toggle("outside", at < begin || at > end);
  row.classList.toggle("chosen", line === reading.chosen);
  row.append(time, element("b", source.label), element("samp", logs.text[line]));
  return row;
}

function drawLogs() {
  const { listed } = reading;
  const range = logRange();
  const first = Math.max(0, Math.floor(pane.scrollTop / LOG_ROW) - LOG_SPARE);
  const count = Math.ceil(pane.clientHeight / LOG_ROW) + 2 * LOG_SPARE;
  const rows = document.getElementById("log-rows");
  rows.style.paddingTop = `${first * LOG_ROW}px`;
  rows.replaceChildren(...listed.slice(first, first + count).map((line) => logRow(line, range)));
  const inside = firstWhere(listed, (line) => logs.at[line] > range[1])
    - firstWhere(listed, (line) => logs.at[line] >= range[0]);
  document.getElementById("log-count").textContent =
    `${inside} of ${listed.length} lines are in the timeline's range`;
}

function scrollLogs(position) {
  const rows = document.getElementById("log-rows");
  rows.style.paddingTop = "0";
  rows.style.height = `${reading.listed.length * LOG_ROW}px`;
  pane.scrollTop = Math.max(0, position - LOG_CONTEXT) * LOG_ROW;
  reading.followed = logPosition();
  drawLogs();
}

/** Scrolls to the selected call, or else to the left edge of the timeline. */
function followInLogs() {
  if (!pane || reading.followed === logPosition()) return;
  const at = chosenMoment() ?? logRange()[0];
  scrollLogs(firstWhere(reading.listed, (line) => logs.at[line] >= at));
}

function filterLogs() {
  const wanted = document.getElementById("log-search").value.toLowerCase();
  const node = document.getElementById("log-node").value;
  const lines = document.getElementById("log-rare").checked ? rareLines : [...logs.at.keys()];
  reading.listed = lines.filter((line) => (!node || logs.sources[logs.source[line]].node === node)
    && logs.text[line].toLowerCase().includes(wanted));
  reading.followed = "";
  followInLogs();
}

/** Centres the timeline on a moment and marks it. The pane stays where it is. */
function markMoment(at) {
  const top = pane.scrollTop;
  const half = Math.min(span(), 2e9) / 2;
  Object.assign(view, { selected: NONE, hover: NONE, mark: at });
  look(at - half, at + half);
  showCard();
  pane.scrollTop = top;
  drawLogs();
}

/** The line that a button in a table of unusual lines stands for; NONE if the page lacks it. */
function lineOf({ dataset }) {
  const source = logs.sources.findIndex(({ node, file }) =>
    node === dataset.node && file === dataset.file);
  return logs.number.findIndex((number, line) =>
    number === Number(dataset.line) && logs.source[line] === source);
}

function showLine(line) {
  document.getElementById("log-search").value = "";
  document.getElementById("log-node").value = "";
  document.getElementById("log-rare").checked = false;
  filterLogs();
  reading.chosen = line;
  scrollLogs(line);
}

/** Draws a tick for each rare line at the bottom of the overview. */
function drawRareLines(pen) {
  pen.fillStyle = colour["info-edge"];
  const columns = new Set(rareLines.map((line) => Math.floor(toOverview(logs.at[line]))));
  for (const x of columns) pen.fillRect(x, strip.height - 7, 2, 7);
}

if (pane) {
  const tools = document.querySelector("#logs .tools");
  const nodes = [...new Set(logs.sources.map(({ node }) => node))];
  document.getElementById("log-node")
    .append(new Option("all", ""), ...nodes.map((node) => new Option(node, node)));
  tools.hidden = pane.hidden = false;
  document.querySelector(".legend .rare").hidden = rareLines.length === 0;
  tools.addEventListener("input", filterLogs);
  pane.addEventListener("scroll", drawLogs);
  pane.addEventListener("click", ({ target }) => {
    if (!target.dataset.line) return;
    reading.chosen = Number(target.dataset.line);
    markMoment(logs.at[reading.chosen]);
    pane.focus({ preventScroll: true });
  });
  for (const button of document.querySelectorAll(".unusual button")) {
    button.addEventListener("click", () => {
      const line = lineOf(button);
      if (line !== NONE) showLine(line);
      markMoment(Number(button.dataset.at) - data.origin);
      pane.scrollIntoView({ behavior: still.matches ? "auto" : "smooth", block: "end" });
    });
  }
}

