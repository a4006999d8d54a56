// The details card. It floats beside a hovered call. For a selected call, the card is docked below
// the timeline so that it hides no bars.

const card = document.getElementById("card");

/** Creates an element. Its content is never parsed as markup. */
function element(name, said, className) {
  const made = document.createElement(name);
  made.textContent = said;
  if (className) made.className = className;
  return made;
}

const WORDS = {
  ok: "ok", fail: "failed: did not take effect",
  info: "unknown: may have taken effect",
  open: "unknown: never completed",
};

function fields(row) {
  const outcome = OUTCOMES[ops.outcome[row]];
  const completed = ops.complete[row] > 0;
  const fine = Math.min(Math.max((ops.end[row] - ops.begin[row]) / 100, 1e3), 1e6);
  const list = [["process", String(ops.process[row])]];
  const add = (name, value) => value !== "" && list.push([name, value]);
  add("node", text(ops.node[row]));
  add("key", text(ops.key[row]));
  add("f", text(ops.f[row]));
  add("invoked with", ops.value[row] === NONE ? "nil" : text(ops.value[row]));
  add("completed with", text(ops.result[row]));
  add("outcome", WORDS[outcome]);
  add("error", text(ops.error[row]));
  add("index", completed
    ? `${ops.invoke[row]} – ${ops.invoke[row] + ops.complete[row]}` : String(ops.invoke[row]));
  if (data.timed) {
    const begin = moment(ops.begin[row], fine);
    add("time", completed ? `${begin} – ${moment(ops.end[row], fine)}` : begin);
    if (completed) add("took", stretch(ops.end[row] - ops.begin[row]));
  }
  const point = pointOf.get(row);
  if (point) {
    const leaving = point.state && `, new state ${point.state}`;
    add("takes effect", moment(point.at, fine) + leaving);
  }
  return list;
}

function fillCard(title, fields) {
  const list = document.createElement("dl");
  for (const [name, value] of fields) {
    const pair = document.createElement("div");
    pair.append(element("dt", name), element("dd", value));
    list.append(pair);
  }
  card.replaceChildren(element("strong", title), list);
}

function describeCall(row) {
  fillCard(label(row, true), fields(row));
  for (const failure of failuresOf.get(row) ?? []) {
    const cannot = failure.about === row ? "cannot be explained"
      : failure.ops.includes(row) ? "part of the evidence" : "has the same anomaly";
    card.append(element("div", `finding ${failure.number + 1}: ${cannot}`, "error"));
    if (failure.about === row && failure.states.length) {
      card.append(element("div", `possible prior states: ${failure.states.join(" or ")}`, "error"));
    }
  }
}

function faultFields(fault) {
  const fine = 1e7;
  const list = [["active", `${moment(fault.begin, fine)} – ${moment(fault.end, fine)}`]];
  if (fault.outage) list.push(["longest outage", fault.outage]);
  if (fault.evidence) list.push(["evidence", fault.evidence]);
  return list;
}

/** Shows the rates, latencies, leaders and faults at a point in time. */
function describeMoment(at) {
  const group = groupsInSight(POINT_CALLS).find(({ end }) => at < end);
  const list = [];
  if (group) {
    const seconds = (group.end - group.begin) / 1e9;
    const counts = countKinds(group.from, group.to).map((count, kind) => [count, KINDS[kind]]);
    const said = counts.filter(([count]) => count).map(([count, kind]) =>
      `${(count / seconds).toPrecision(3)} ${kind}`);
    list.push(["operations per second", said.join(", ") || "none"]);
    const found = quantiles(QUANTILES.map(([part]) => part), group.from, group.to);
    const shown = (bucket, n) => `${QUANTILES[n][1]} ${stretch(latencyOf(Math.floor(bucket)))}`;
    if (found) list.push(["latency", found.map(shown).join(", ")]);
  }
  const isNow = ({ begin, end }) => begin <= at && at <= end;
  const led = data.leaders.filter(isNow).map((reign) => reign.what);
  if (data.leaders.length) list.push(["leader", led.join(" and ") || "none"]);
  for (const fault of data.faults.filter(isNow).slice(0, 4)) {
    list.push([`fault ${fault.number}`, named(fault)], ...faultFields(fault));
  }
  fillCard(moment(at, span() / 500), list);
}

/** Places the card beside the hovered bar, or below the timeline. */
function placeCard(row) {
  const below = (view.hover === NONE && view.moment === null) || size.width < 600;
  card.classList.toggle("below", below);
  if (below) return;
  const y = row === NONE ? size.head - size.row : laneY(ops.lane[row]);
  const lower = y + size.row + 6;
  const above = y - card.offsetHeight - 6;
  card.style.left = `${Math.max(0, Math.min(view.x + 12, size.width - card.offsetWidth - 4))}px`;
  card.style.top = `${lower + card.offsetHeight > size.height && above > 0 && row !== NONE ? above : lower}px`;
}

/** Shows the card for the hovered or selected item, or hides it. */
function showCard() {
  const row = view.hover !== NONE || view.moment !== null ? view.hover : view.selected;
  card.hidden = row === NONE && view.moment === null && !view.fault;
  if (card.hidden) return;
  if (row !== NONE) describeCall(row);
  else if (view.moment !== null) describeMoment(view.moment);
  else fillCard(`fault ${view.fault.number}: ${named(view.fault)}`, faultFields(view.fault));
  placeCard(row);
}

