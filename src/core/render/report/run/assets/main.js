// The diagram of a run. Every control calls `update`, and both the view and the address derive from
// the one state: an event (`cursor`), the time in view (`start`, `span`), and the selection of
// clients (`clients`, `followed`) and events (`from`, `until`, `bouncesOnly`, `kinds`).

/** A link without a span shows at least this much time, and this many messages on either side. */
const LINK_SPAN = 20e6;
const LINK_MESSAGES = 12;
/** A link to a redirect shows at most this many messages of its client. */
const CHAIN_MESSAGES = 24;

class Diagram {
  /** The run of a behaviour, and below it `others` of the same scenario and seed. */
  constructor([name, run], others) {
    this.run = run;
    this.lanes = new Lanes(run);
    this.filter = new Filter(run, this.lanes);
    const end = others.reduce((end, [, other]) => Math.max(end, other.end), run.end);
    this.view = new View(run.window.from, Math.min(run.window.until ?? end, end));
    this.whole = { start: this.view.least, span: this.view.most - this.view.least };
    this.section = document.getElementById("happened");
    this.canvas = document.getElementById("canvas");
    this.tip = document.getElementById("tip");
    this.box = document.getElementById("diagram");
    this.drawing = new Drawing(this.canvas, run, this.lanes, this.filter, this.view);
    this.panel = new Panel(this);
    this.load = new Load(document.getElementById("load"), others.length ? name : "", run, this.lanes.nodes, this.view, (event) => {
      this.update({ ...this.following(run.lane[event]), cursor: event });
    });
    this.others = [];
    for (const [name, other] of others) {
      this.others.push(new Beside(name, other, this, this.others.at(-1)?.event ?? document.getElementById("at-cursor")));
    }
    /** The first run in which anything was found. */
    this.flagged = [this, ...this.others].find(({ run }) => run.findings.length) ?? this;
    this.usual = { clients: this.flagged.lanes.clients, followed: undefined, ...readLink("").filter };
    this.state = { cursor: 0, ...this.whole };

    this.buttons();
    this.forms();
    this.keys();
    this.pointer(this.drawing, this.tip, (event) => event);
    for (const { drawing, tip, run } of this.others) this.pointer(drawing, tip, (event) => this.eventAt(run.at[event]));
    window.addEventListener("resize", () => this.redraw());
    // Paper is white, whatever the screen is.
    const printing = (on) => {
      document.documentElement.toggleAttribute("data-printing", on);
      this.now();
    };
    window.addEventListener("beforeprint", () => printing(true));
    window.addEventListener("afterprint", () => printing(false));
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.redraw());
    window.addEventListener("hashchange", () => {
      // Other links are those of headings.
      const link = readLink(location.hash);
      if (link.at !== undefined) this.open(link);
    });

    const link = readLink(location.hash);
    if (link.at === undefined) this.begin();
    else this.open(link);
    this.now();
  }

  /** The event that is shown, or -1 if the selection has none. */
  get cursor() {
    return this.filter.steps.length ? this.state.cursor : -1;
  }

  /** Changes the selection without showing it yet, so that an event can be looked for in it. */
  select(changes) {
    const state = Object.assign(this.state, changes);
    if (!state.clients.includes(state.followed)) state.followed = undefined;
    // Lanes have the same numbers in all runs.
    for (const { lanes, filter } of [this, ...this.others]) {
      lanes.take(state);
      filter.take(state);
    }
  }

  /** Changes the state, and derives the view and the address from it. */
  update(changes) {
    const { state, view } = this;
    const before = state.cursor;
    if (Object.keys(changes).some((key) => key in this.usual)) this.select(changes);
    Object.assign(state, changes);
    state.cursor = this.filter.stepFrom(state.cursor ?? before, 0) ?? state.cursor ?? before;
    const hasMoved = "cursor" in changes || state.cursor !== before;
    if (hasMoved && this.cursor >= 0 && !("start" in changes)) state.start = view.revealing(this.run.at[state.cursor]);
    Object.assign(state, view.take(state));

    const focused = document.activeElement;
    this.panel.show(this.cursor);
    this.showSelection();
    this.say("");
    // The keys must outlive the button that was pressed.
    if (!focused.isConnected) this.box.focus({ preventScroll: true });
    this.redraw();
    writeAddress(writtenLink(this.run, state));
  }

  /** Shows a message until the next update. */
  say(text) {
    document.getElementById("said").textContent = text;
  }

  /** Goes to what was found first of the most important, or else to the operator's first act. */
  begin() {
    this.select(this.usual);
    const { run, filter, flagged } = this;
    const [found] = flagged.run.findings;
    if (!found) {
      const operator = filter.steps.find((i) => run.kinds[run.kind[i]] === "operator");
      return this.update({ cursor: operator, ...this.whole });
    }

    const cursor = this.eventAt(found.at, found.lane);
    const last = flagged === this ? cursor : flagged.filter.lastUntil(found.at);
    if (!flagged.run.hop[last]) return this.update({ cursor, ...this.whole });
    // Of a chain, the reply that redirects is looked at, near enough to see each.
    const redirect = filter.steps.find((i) => run.at[i] >= found.at && run.lane[i] === found.lane && run.isMessage(i));
    const near = chainAround(flagged.run, found.at, found.lane) ?? { start: found.at - LINK_SPAN / 2, span: LINK_SPAN };
    this.update({ cursor: redirect ?? cursor, ...near });
  }

  /** Goes to the state that an address describes. */
  open(link) {
    const { run, view } = this;
    const known = link.clients?.map((name) => run.client(name)).filter((lane) => lane !== undefined);
    this.state.clients = [...new Set(known ?? this.usual.clients)];
    this.select({ ...link.filter, followed: undefined, ...this.following(run.client(link.followed)) });

    const numbered = firstAbove(run.at, link.at - 1) + link.event - 1;
    const cursor = run.at[numbered] === link.at ? numbered : redirectAt(run, link.at, known?.[0]) ?? this.eventAt(link.at, known?.[0]);
    const runs = [this, ...this.others].map((shown) => shown.run);
    const chain = link.span === undefined ? runs.map((one) => chainAround(one, link.at, known?.[0])).find(Boolean) : undefined;
    const span = link.span ?? chain?.span ?? this.spanAround(link.at);
    this.update({ cursor, start: link.start ?? chain?.start ?? link.at - span / 2, span });

    const unknown = [link.followed, ...(link.clients ?? [])].find((name) => name && run.client(name) === undefined);
    if (unknown) this.say(`The link names client ${unknown}, which does not exist.`);
    if (link.at < view.least || link.at > view.most) this.say(`The link names ${exactly(link.at)}, which is outside this timeline.`);
    this.scrollTo(known?.[0]);
  }

  /** A span with something to see: messages, and for a finding of the servers their changes of role. */
  spanAround(at) {
    const { run } = this;
    const messages = this.filter.steps.filter((i) => run.isMessage(i));
    const place = firstAbove(messages, firstAbove(run.at, at) - 1);
    const times = Array.from(messages.subarray(Math.max(place - LINK_MESSAGES, 0), place + LINK_MESSAGES), (i) => run.at[i]);
    if (run.findings.some((found) => found.at === at && found.lane === null)) {
      const changes = run.bands.filter((band) => band.from > 0 && STRIPS[0].kinds.includes(band.kind));
      const starts = Float64Array.from(changes, (band) => band.from).sort();
      const next = firstAbove(starts, at);
      times.push(...starts.subarray(Math.max(next - 1, 0), next + 1));
    }
    return Math.max(LINK_SPAN, ...times.map((time) => 2.2 * Math.abs(time - at)));
  }

  /** Brings the diagram and a lane of it into the window, and gives it the keys. */
  scrollTo(lane) {
    this.now();
    this.box.scrollIntoView();
    const bottom = this.box.getBoundingClientRect().top + (lane === undefined ? 0 : this.lanes.line(lane) + CLIENT_HEIGHT);
    scrollBy(0, Math.max(bottom + document.getElementById("at-cursor").offsetHeight - innerHeight, 0));
    this.box.focus({ preventScroll: true });
  }

  /** The last event up to an instant, of this lane if it has one there; or else the first one. */
  eventAt(at, lane) {
    const { run, filter } = this;
    const last = Math.max(filter.lastUntil(at), 0);
    const simultaneous = filter.steps.subarray(firstAbove(filter.steps, firstAbove(run.at, run.at[last] - 1) - 1), firstAbove(filter.steps, last));
    return simultaneous.findLast((i) => run.lane[i] === lane) ?? last;
  }

  /** The changes that give a client the first lane and follow it. There are none for another host. */
  following(lane) {
    if (!this.run.clients.includes(lane)) return {};
    return { clients: [...new Set([lane, ...this.state.clients])], followed: lane };
  }

  /** Follows a client to its next event, or else to its last one. */
  follow(lane) {
    this.select(this.following(lane));
    const own = this.filter.steps.filter((i) => this.run.lane[i] === lane);
    this.update({ cursor: own.find((i) => i >= this.state.cursor) ?? own.at(-1) });
    if (!own.length) this.say(`No event of ${this.run.lanes[lane].name} matches the filter.`);
    this.scrollTo(lane);
  }

  /** Goes to an instant, and follows the client of a lane. */
  look(at, lane) {
    this.select(this.following(lane));
    this.update({ cursor: this.eventAt(at, lane) });
  }

  /** Draws at the next frame, once, however much has changed. */
  redraw() {
    if (this.pending) return;
    this.pending = true;
    requestAnimationFrame(() => {
      this.pending = false;
      this.now();
    });
  }

  now() {
    const begun = performance.now();
    this.drawing.draw(this.cursor);
    const at = this.cursor < 0 ? this.view.from : this.run.at[this.cursor];
    this.load.draw(at);
    for (const other of this.others) other.draw(at);
    const { view, drawing } = this;
    document.getElementById("shown").textContent = drawing.counted
      ? `${drawing.arrows.toLocaleString("en")} messages in ${lasting(view.span)}: aggregated; zoom in to see each`
      : `${seconds(view.from, view.span / 100)} to ${seconds(view.until, view.span / 100)}, ${lasting(view.span)}`;
    this.canvas.dataset.took = (performance.now() - begun).toFixed(2);
    this.canvas.dataset.arrows = drawing.arrows;
    this.canvas.dataset.from = view.from;
    this.canvas.dataset.until = view.until;
    this.canvas.dataset.cursor = this.cursor;
  }

  /** Goes `by` events forward or back, among those of the followed client if there is one. */
  step(by) {
    const { run, filter } = this;
    const { cursor, followed } = this.state;
    if (followed === undefined) return this.update({ cursor: filter.stepFrom(cursor, by) });

    const isAhead = (i) => (i - cursor) * by > 0;
    const own = filter.steps.filter((i) => isAhead(i) && (run.lane[i] === followed || run.other[i] === followed));
    if (by < 0) own.reverse();
    this.update(own.length ? { cursor: own[Math.min(Math.abs(by), own.length) - 1] } : {});
    if (!own.length) this.say(`No event of ${run.lanes[followed].name} ${by > 0 ? "after" : "before"} this point.`);
  }

  /** Goes to the next event that is `wanted`, in either direction, or says that there is no `what`. */
  seek(direction, what, wanted) {
    const { steps } = this.filter;
    const isNext = (i) => (i - this.cursor) * direction > 0 && wanted(i);
    const next = direction > 0 ? steps.find(isNext) : steps.findLast(isNext);
    this.update(next === undefined ? {} : { cursor: next });
    if (next === undefined) this.say(`No ${what} ${direction > 0 ? "after" : "before"} this point.`);
  }

  seekBounce(direction) {
    const { run } = this;
    const { followed } = this.state;
    // A bounce is two events: the reply, unless the filter hides it, and the client's reaction.
    const isReply = this.filter.wanted.has("redirect");
    const what = followed === undefined ? "bounce" : `bounce of ${run.lanes[followed].name}`;
    this.seek(direction, what, (i) => run.bounce[i] && run.isMessage(i) === isReply && run.lane[i] === (followed ?? run.lane[i]));
  }

  /** The next thing that was found, in either direction, and its client. */
  seekFinding(direction) {
    // A finding can lie between two events, and shows at the first of them.
    const place = (found) => this.run.at[this.eventAt(found.at)];
    const at = this.run.at[this.cursor];
    const ahead = this.flagged.run.findings.filter((found) => (place(found) - at) * direction > 0);
    if (!ahead.length) return this.say(direction > 0 ? "No finding after this point." : "No finding before this point.");
    const next = ahead.reduce((next, found) => ((found.at - next.at) * direction < 0 ? found : next));
    this.look(next.at, next.lane);
  }

  /** The next event that has all of these words, in either direction. */
  find(words, direction) {
    const wanted = words.split(/\s+/).filter(Boolean);
    const { run } = this;
    for (const word of wanted) this.select(this.following(run.laneOf.get(word)));
    const name = (lane) => (lane < 0 ? "" : run.lanes[lane].name);
    this.seek(direction, "match", (i) => {
      const text = `${name(run.lane[i])} ${name(run.other[i])} ${run.words(i)}`.toLowerCase();
      return wanted.every((word) => text.includes(word.toLowerCase()));
    });
  }

  /** Zooms about `x`, or else about the cursor if it is in view. */
  zoom(factor, x) {
    const cursor = this.view.x(this.run.at[this.cursor]);
    const isInView = cursor >= 0 && cursor <= this.view.width;
    this.update(this.view.zoomed(factor, x ?? (isInView ? cursor : undefined)));
  }

  /** Shows the selection in the controls, and each part of it as a button that takes it away. */
  showSelection() {
    const { clients, followed, from, until, bouncesOnly, kinds } = this.state;
    const [first, last] = [from, until].map((at) => (Number.isFinite(at) ? exactly(at) : ""));
    for (const box of document.getElementsByName("kind")) box.checked = kinds.includes(box.value);
    document.getElementById("bounces-only").checked = bouncesOnly;
    document.getElementById("from").value = first;
    document.getElementById("until").value = last;

    const chips = [];
    const addChip = (words, label, changes) => {
      const button = element("button", "", `${words} ×`);
      button.type = "button";
      button.setAttribute("aria-label", label);
      button.addEventListener("click", () => this.update(changes));
      chips.push(document.createElement("li"));
      chips.at(-1).append(button);
    };
    for (const lane of clients) {
      const { name } = this.run.lanes[lane];
      addChip(name, `Hide client ${name}`, { clients: clients.filter((other) => other !== lane) });
    }
    if (followed !== undefined) addChip(`following ${this.run.lanes[followed].name}`, "Stop following", { followed: undefined });
    if (first || last) addChip(`from ${first || "the beginning"} until ${last || "the end"}`, "Show all times", ANY_TIME);
    if (bouncesOnly) addChip("bounces only", "Show all events", { bouncesOnly: false });
    document.getElementById("chosen").replaceChildren(...chips);
  }

  buttons() {
    const on = (id, act) => document.getElementById(id).addEventListener("click", act);
    on("first", () => this.step(-Infinity));
    on("back", () => this.step(-1));
    on("forward", () => this.step(1));
    on("last", () => this.step(Infinity));
    on("bounce", () => this.seekBounce(1));
    on("earlier-bounce", () => this.seekBounce(-1));
    on("closer", () => this.zoom(0.5));
    on("wider", () => this.zoom(2));
    on("whole", () => this.update({ ...ANY_TIME, ...this.whole }));
    on("bounces-only", (event) => this.update({ bouncesOnly: event.target.checked }));
    for (const id of ["bounce", "earlier-bounce"]) document.getElementById(id).disabled = !this.run.bounce.includes(1);

    const runs = [this, ...this.others].map(({ run }) => run);
    const bands = new Set(runs.flatMap((run) => run.bands.map((band) => band.kind)));
    for (const key of document.querySelectorAll("[data-bands]")) {
      key.hidden = !key.dataset.bands.split(" ").some((kind) => bands.has(kind));
    }
    const used = new Set();
    for (const run of runs) run.messageClass.forEach((of, i) => used.add(of === 0 ? run.kinds[run.kind[i]] : run.classes[of]));
    for (const [name, words] of CHOICES.filter(([name]) => used.has(name))) {
      const label = document.createElement("label");
      const box = Object.assign(document.createElement("input"), { type: "checkbox", name: "kind", value: name });
      box.addEventListener("change", () => {
        const isWanted = (kind) => (kind === name ? box.checked : this.state.kinds.includes(kind));
        this.update({ kinds: CHOICES.map(([kind]) => kind).filter(isWanted) });
      });
      label.append(box, " " + words);
      document.getElementById("kinds").append(label);
    }
  }

  forms() {
    const { run, view } = this;
    const field = (id) => document.getElementById(id);
    const on = (id, act) => field(id).addEventListener("submit", (event) => {
      event.preventDefault();
      act(event);
    });
    on("find", (event) => this.find(field("words").value, event.submitter?.value === "previous" ? -1 : 1));

    field("clients").replaceChildren(...run.clients.map((lane) => new Option(run.lanes[lane].name)));
    on("choose", () => {
      const name = field("client").value.trim();
      const lane = run.client(name);
      if (!run.clients.length) return this.say("This run has no clients.");
      const example = run.lanes[run.clients[0]].name;
      if (!name) return this.say(`Enter the name of a client, such as ${example}.`);
      if (lane === undefined) return this.say(`There is no client ${name}. Names look like ${example}.`);
      field("client").value = "";
      this.follow(lane);
    });

    on("span", () => {
      const texts = [field("from").value.trim(), field("until").value.trim()];
      const wrong = texts.find((text) => text && parsedTime(text) === undefined);
      if (wrong) return this.say(`${wrong} is not a time: expected a value such as 1.2s or 350ms.`);
      const [from = ANY_TIME.from, until = ANY_TIME.until] = texts.map(parsedTime);
      if (from >= until) return this.say("The end time must be later than the start time.");
      const start = Math.max(from, view.least);
      this.update({ from, until, start, span: Math.min(until, view.most) - start });
    });
  }

  keys() {
    // After the reader has opened the timeline, the focus is on its heading.
    const details = this.section.closest("details");
    details.addEventListener("keydown", (event) => {
      const isTyping = event.target.matches('input:not([type="checkbox"])');
      if (!details.open || isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
      const acts = {
        ArrowRight: () => this.step(event.shiftKey ? 10 : 1),
        ArrowLeft: () => this.step(event.shiftKey ? -10 : -1),
        Home: () => this.step(-Infinity),
        End: () => this.step(Infinity),
        "+": () => this.zoom(0.5),
        "=": () => this.zoom(0.5),
        "-": () => this.zoom(2),
        0: () => this.update(this.whole),
        b: () => this.seekBounce(1),
        B: () => this.seekBounce(-1),
        n: () => this.seekFinding(1),
        N: () => this.seekFinding(-1),
      };
      const act = acts[event.key];
      if (!act) return;
      event.preventDefault();
      act();
    });
  }

  /** Lets people move in a picture, and look at what is under the pointer. */
  pointer(drawing, tip, inFirstRun) {
    const { canvas } = drawing;
    const pointers = new Map();
    let moved = 0;
    const place = (event) => {
      const box = canvas.getBoundingClientRect();
      return [event.clientX - box.left, event.clientY - box.top];
    };
    canvas.addEventListener("pointerdown", (event) => {
      canvas.setPointerCapture(event.pointerId);
      pointers.set(event.pointerId, place(event));
      moved = 0;
    });
    canvas.addEventListener("pointermove", (event) => {
      const [x, y] = place(event);
      const before = pointers.get(event.pointerId);
      if (!before) {
        this.hover(drawing, tip, x, y);
        return;
      }
      tip.hidden = true;
      if (pointers.size === 2) {
        const other = [...pointers].find(([id]) => id !== event.pointerId)[1];
        const [was, is] = [Math.abs(before[0] - other[0]), Math.abs(x - other[0])];
        if (was > 8 && is > 8) this.zoom(was / is, (x + other[0]) / 2);
      } else {
        this.update({ start: this.view.time(before[0] - x) });
      }
      moved += Math.abs(before[0] - x) + Math.abs(before[1] - y);
      pointers.set(event.pointerId, [x, y]);
    });
    const up = (event) => {
      const [x, y] = place(event);
      const isClick = pointers.delete(event.pointerId) && moved < 4 && event.type === "pointerup";
      if (!isClick) return;
      const found = picked(drawing, x, y)?.event;
      this.update({ cursor: found === undefined ? this.eventAt(this.view.time(x)) : inFirstRun(found) });
    };
    canvas.addEventListener("pointerup", up);
    canvas.addEventListener("pointercancel", up);
    canvas.addEventListener("pointerleave", () => {
      tip.hidden = true;
    });
    canvas.addEventListener(
      "wheel",
      (event) => {
        const [x] = place(event);
        if (event.ctrlKey || event.metaKey) this.zoom(Math.exp(event.deltaY * 0.002), x);
        else if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
          this.update({ start: this.view.time(event.deltaX || event.deltaY) });
        } else return;
        event.preventDefault();
      },
      { passive: false },
    );
    canvas.addEventListener("dblclick", (event) => this.zoom(0.25, place(event)[0]));
  }

  hover(drawing, tip, x, y) {
    const { run } = drawing;
    const found = picked(drawing, x, y);
    let parts = [];
    if (found?.event !== undefined) {
      parts = [element("span", "when", seconds(run.at[found.event], 1e3)), " ", ...sentence(run, found.event)];
    } else if (found?.bands) {
      parts = found.bands.map((band) => element("div", "", `${run.lanes[band.lane].name}: ${run.whole(band.text)}, ${seconds(band.from, 1e3)} to ${seconds(band.until, 1e3)} (${lasting(band.until - band.from)})`));
    } else if (found?.counts) {
      parts = [countWords(found)];
    }
    tip.hidden = !parts.length || parts[0] === "";
    if (tip.hidden) return;
    placed(tip, x, y, parts);
  }
}

/**
 * The redirect that a lane receives at an instant.
 * @param {Run} run
 * @param {number} at
 * @param {number | null | undefined} lane
 * @returns {number | undefined}
 */
function redirectAt(run, at, lane) {
  for (let i = firstAbove(run.at, at - 1); run.at[i] === at; i++) {
    if (run.lane[i] === lane && run.hop[i] > 0 && run.isMessage(i)) return i;
  }
  return undefined;
}

/**
 * The time from that redirect's request on, near enough to see each message of the lane.
 * @param {Run} run
 * @param {number} at
 * @param {number | null | undefined} lane
 * @returns {{start: number, span: number} | undefined}
 */
function chainAround(run, at, lane) {
  const redirect = redirectAt(run, at, lane);
  if (redirect === undefined) return undefined;

  // The request has taken about as long as its reply.
  const from = run.sent[redirect] - run.took[redirect];
  let until = at;
  let messages = 0;
  for (let i = redirect; i < run.count && messages < CHAIN_MESSAGES; i++) {
    if (run.isMessage(i) && (run.lane[i] === lane || run.other[i] === lane)) {
      messages += 1;
      until = run.at[i];
    }
  }
  const margin = (until - from) / 10;
  return { start: from - margin, span: until - from + 2 * margin };
}

/** Says what belongs to which run, where there are several. */
function nameRuns(names) {
  document.getElementById("diagram").before(element("h3", "", `Under ${names[0]}`));
  document.getElementById("events-title").textContent = `Nearby events under ${names[0]}`;
  const row = document.createElement("tr");
  row.append(...["Who", ...names].map((name) => element("th", "", name)));
  document.querySelector("#states thead").append(row);
}

/** Resolves when the reader opens `details`, or follows a link into it. */
function whenOpened(details) {
  const followLink = () => {
    const target = document.getElementById(location.hash.slice(1));
    if (readLink(location.hash).at !== undefined || details.contains(target)) details.open = true;
  };
  window.addEventListener("hashchange", followLink);
  followLink();
  return details.open || new Promise((resolve) => details.addEventListener("toggle", resolve));
}

async function main() {
  const data = document.getElementById("data");
  const section = document.getElementById("happened");
  if (!data || !section) return;
  const details = section.closest("details");
  await whenOpened(details);
  try {
    const { pictures: packed } = JSON.parse(data.textContent);
    const pictures = await Promise.all(packed.map(async ([name, picture]) => [name, await unpacked(picture)]));
    section.hidden = false;
    const [first, ...others] = pictures;
    if (others.length) nameRuns(pictures.map(([name]) => name));
    const diagram = new Diagram(first, others);
    // Only the address of an open timeline has a state.
    details.addEventListener("toggle", () => {
      if (!details.open) writeAddress("#");
      else if (readLink(location.hash).at === undefined) diagram.update({});
      diagram.redraw();
    });
    document.documentElement.dataset.drawn = Math.round(performance.now());
  } catch (error) {
    const note = document.getElementById("no-diagram");
    note.hidden = false;
    note.textContent = `The diagram cannot be drawn here: ${error.message}`;
    throw error;
  }
}

main();
