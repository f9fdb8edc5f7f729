// The diagram of a run: puts the parts together and lets people move in it.

/** How much around an instant a link shows, if it does not say. */
const LINK_SPAN = 20e6;

class Diagram {
  /** The run of a behaviour, and below it `others` of the same scenario and seed. */
  constructor([name, run], others) {
    this.run = run;
    this.lanes = new Lanes(run);
    this.filter = new Filter(run, this.lanes);
    const from = run.window.from;
    const end = others.reduce((end, [, other]) => Math.max(end, other.end), run.end);
    const until = Math.min(run.window.until ?? end, end);
    this.view = new View(from, until);
    this.canvas = document.getElementById("canvas");
    this.tip = document.getElementById("tip");
    this.box = document.getElementById("diagram");
    this.drawing = new Drawing(this.canvas, run, this.lanes, this.filter, this.view);
    this.panel = new Panel(this);
    this.load = new Load(document.getElementById("load"), others.length ? name : "", run, this.lanes.nodes, this.view, (event) => this.look(event));
    this.others = [];
    for (const [name, other] of others) {
      this.others.push(new Beside(name, other, this, this.others.at(-1)?.event ?? this.panel.event));
    }
    this.begin();
    this.pending = false;
    this.controls();
    this.pointer(this.drawing, this.tip, (event) => this.goTo(event));
    for (const { drawing, tip, run } of this.others) {
      this.pointer(drawing, tip, (event) => this.goTo(this.lastUntil(run.at[event])));
    }
    this.keys();
    window.addEventListener("resize", () => this.redraw());
    // Paper is white, whatever the screen is.
    const printing = (on) => {
      document.documentElement.toggleAttribute("data-printing", on);
      this.now();
    };
    window.addEventListener("beforeprint", () => printing(true));
    window.addEventListener("afterprint", () => printing(false));
    window.addEventListener("hashchange", () => {
      // Other links are those of headings.
      if (readLink(location.hash).at === undefined) return;
      this.follow(location.hash);
      // Whoever has followed a link goes on with the keys.
      this.box.focus({ preventScroll: true });
    });
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.redraw());
    if (location.hash.length > 1) this.follow(location.hash);
    this.chosen();
    this.now();
    this.panel.show(this.cursor);
  }

  /** The first run in which anything was found. */
  flagged() {
    return [this, ...this.others].find(({ run }) => run.findings.length);
  }

  /** Goes to what was found first of the most important, or else to the operator's first act. */
  begin() {
    const shows = this.flagged();
    if (shows && shows !== this) {
      this.lanes.take(shows.lanes);
      this.filter.apply();
    }
    for (const other of this.others) other.follow();
    const found = shows?.run.findings[0];
    if (found) {
      this.lookAt(found.at, found.lane);
      const { run } = this;
      const last = shows === this ? this.cursor : shows.filter.lastUntil(found.at);
      if (last < 0 || !shows.run.hop[last]) return;
      // Of a chain, the reply that redirects is looked at, near enough to see each.
      const from = firstAbove(run.at, found.at - 1);
      this.cursor = this.filter.steps.find((i) => i >= from && run.lane[i] === found.lane && run.isMessage(i)) ?? this.cursor;
      this.view.show(found.at - LINK_SPAN / 2, found.at + LINK_SPAN / 2);
      return;
    }
    const { steps } = this.filter;
    const operator = steps.find((i) => this.run.kinds[this.run.kind[i]] === "operator");
    this.cursor = operator ?? (steps.length ? steps[0] : -1);
  }

  /** Puts the cursor on the last event up to an instant: of this lane, if it has one there. */
  lookAt(at, lane) {
    const { steps } = this.filter;
    const last = firstAbove(this.run.at, at) - 1;
    let place = firstAbove(steps, last) - 1;
    for (let near = place; near >= 0 && this.run.at[steps[near]] === this.run.at[steps[place]]; near--) {
      if (this.run.lane[steps[near]] === lane) {
        place = near;
        break;
      }
    }
    this.cursor = steps[Math.max(place, 0)] ?? -1;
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

  /** Moves the cursor to an event. */
  goTo(event) {
    if (event === undefined || event < 0) return;
    this.cursor = event;
    this.view.reveal(this.run.at[event]);
    this.panel.show(event);
    this.redraw();
    this.link();
  }

  /** The last event up to an instant, or else the first one. */
  lastUntil(at) {
    const last = this.filter.lastUntil(at);
    return last < 0 ? this.filter.steps[0] : last;
  }

  /** Moves the cursor to an event of a client that may have no lane yet. */
  look(event, lane = this.run.lane[event]) {
    if (!this.lanes.own(lane)) {
      this.lanes.show(lane);
      this.changed();
    }
    this.goTo(event);
  }

  /** The event `by` places further among those that pass the filter. */
  step(by) {
    const { steps } = this.filter;
    if (!steps.length) return;
    const after = firstAbove(steps, this.cursor);
    const place = by > 0 ? after + by - 1 : after - (steps[after - 1] === this.cursor ? 1 : 0) + by;
    this.goTo(steps[Math.min(Math.max(place, 0), steps.length - 1)]);
  }

  /** The next event that is `wanted`, in either direction. */
  seek(direction, wanted) {
    const { steps } = this.filter;
    let place = firstAbove(steps, this.cursor) - (direction > 0 ? 0 : 1);
    if (direction < 0 && steps[place] === this.cursor) place -= 1;
    for (; place >= 0 && place < steps.length; place += direction) {
      if (wanted(steps[place])) return this.goTo(steps[place]);
    }
    this.say(direction > 0 ? "No match after this point." : "No match before this point.");
  }

  seekBounce(direction) {
    this.seek(direction, (i) => this.run.bounce[i] && this.run.isMessage(i));
  }

  /** The next thing that was found, in either direction, and its client. */
  seekFinding(direction) {
    // A finding can lie between two events, and shows at the first of them.
    const place = (found) => this.run.at[this.lastUntil(found.at)];
    const at = this.run.at[this.cursor];
    const ahead = (this.flagged()?.run.findings ?? []).filter((found) => (place(found) - at) * direction > 0);
    if (!ahead.length) return this.say(direction > 0 ? "No finding after this point." : "No finding before this point.");
    const next = ahead.reduce((next, found) => ((found.at - next.at) * direction < 0 ? found : next));
    if (next.lane !== null && !this.lanes.own(next.lane)) {
      this.lanes.show(next.lane);
      this.changed();
    }
    this.lookAt(next.at, next.lane);
    this.goTo(this.cursor);
  }

  say(text) {
    document.getElementById("said").textContent = text;
  }

  follow(hash) {
    const link = readLink(hash);
    if (link.at === undefined) return;
    this.filter.follow(link);
    this.mark();
    for (const name of [...link.clients].reverse()) {
      const lane = this.run.client(name);
      if (lane === undefined) this.say(`The link names client ${name}, which does not exist.`);
      else this.lanes.show(lane);
    }
    this.changed();
    const span = link.span ?? Math.min(LINK_SPAN, this.view.span);
    this.view.show(link.at - span / 2, link.at + span / 2);
    this.lookAt(link.at, link.clients.length ? this.run.client(link.clients[0]) : undefined);
    this.panel.show(this.cursor);
    this.box.scrollIntoView({ block: "nearest" });
    this.redraw();
  }

  /** Keeps the address true, so that it can be passed on. */
  link() {
    const shown = this.lanes.clients.slice(0, 4).map((lane) => this.run.lanes[lane].name);
    const hash = writtenLink(this.run.at[this.cursor], this.view.span, shown, this.filter);
    clearTimeout(this.linking);
    this.linking = setTimeout(() => history.replaceState(null, "", hash), 150);
  }

  /** Lanes or filter are others now. */
  changed() {
    this.filter.apply();
    for (const other of this.others) other.follow();
    const { steps } = this.filter;
    if (steps.length && !(this.cursor >= 0 && this.filter.passes[this.cursor])) {
      this.cursor = steps[Math.min(firstAbove(steps, Math.max(this.cursor, 0)), steps.length - 1)];
    } else if (!steps.length) {
      this.cursor = -1;
    }
    this.chosen();
    this.panel.show(this.cursor);
    this.redraw();
  }

  /** The clients that have a lane, and what the filter is, each with a button that takes it away. */
  chosen() {
    const { filter, run } = this;
    const chip = (words, label, act) => {
      const item = document.createElement("li");
      const button = element("button", "", `${words} ×`);
      button.type = "button";
      button.setAttribute("aria-label", label);
      button.addEventListener("click", () => {
        act();
        this.mark();
        this.changed();
        if (this.cursor >= 0) this.link();
      });
      item.append(button);
      return item;
    };
    const chips = this.lanes.clients.map((lane) => {
      const { name } = run.lanes[lane];
      return chip(name, `Hide client ${name}`, () => this.lanes.hide(lane));
    });
    if (filter.from !== -Infinity || filter.until !== Infinity) {
      const from = filter.from === -Infinity ? "the beginning" : seconds(filter.from);
      const until = filter.until === Infinity ? "the end" : seconds(filter.until);
      chips.push(chip(`from ${from} until ${until}`, "Show all times", () => this.anyTime()));
    }
    if (filter.bouncesOnly) {
      chips.push(chip("bounces only", "Show all events", () => (filter.bouncesOnly = false)));
    }
    document.getElementById("chosen").replaceChildren(...chips);
  }

  anyTime() {
    this.filter.from = -Infinity;
    this.filter.until = Infinity;
  }

  /** Brings the controls to what the filter is. */
  mark() {
    const { filter } = this;
    for (const box of document.querySelectorAll('#kinds input[name="kind"]')) box.checked = filter.wanted.has(box.value);
    document.getElementById("bounces-only").checked = filter.bouncesOnly;
    document.getElementById("from").value = filter.from === -Infinity ? "" : seconds(filter.from);
    document.getElementById("until").value = filter.until === Infinity ? "" : seconds(filter.until);
  }

  /** The next event that has all of these words, in either direction. */
  find(words, direction) {
    const wanted = words.toLowerCase().split(/\s+/).filter(Boolean);
    if (!wanted.length) return;
    const { run } = this;
    const named = wanted.flatMap((word) => run.laneOf.get(word) ?? []);
    const hidden = named.filter((lane) => run.lanes[lane].kind === "client" && !this.lanes.shows(lane));
    hidden.forEach((lane) => this.lanes.show(lane));
    if (hidden.length) this.changed();
    const name = (lane) => (lane < 0 ? "" : run.lanes[lane].name);
    this.seek(direction, (i) => {
      const text = `${name(run.lane[i])} ${name(run.other[i])} ${run.words(i)}`.toLowerCase();
      return wanted.every((word) => text.includes(word));
    });
  }

  controls() {
    const on = (id, act) => document.getElementById(id).addEventListener("click", act);
    on("first", () => this.goTo(this.filter.steps[0]));
    on("back", () => this.step(-1));
    on("forward", () => this.step(1));
    on("last", () => this.goTo(this.filter.steps[this.filter.steps.length - 1]));
    on("bounce", () => this.seekBounce(1));
    on("closer", () => this.zoom(0.5));
    on("wider", () => this.zoom(2));
    on("whole", () => {
      this.anyTime();
      this.mark();
      this.changed();
      this.zoom(Infinity);
    });
    const words = document.getElementById("words");
    document.getElementById("find").addEventListener("submit", (event) => {
      event.preventDefault();
      this.say("");
      this.find(words.value, event.submitter?.value === "previous" ? -1 : 1);
    });
    document.getElementById("bounce").disabled = !this.run.bounce.includes(1);
    const bands = new Set([this, ...this.others].flatMap(({ run }) => run.bands.map((band) => band.kind)));
    for (const key of document.querySelectorAll("[data-bands]")) {
      key.hidden = !key.dataset.bands.split(" ").some((kind) => bands.has(kind));
    }
    const kinds = document.getElementById("kinds");
    const used = new Set();
    for (let i = 0; i < this.run.count; i++) {
      const of = this.run.messageClass[i];
      used.add(of === 0 ? this.run.kinds[this.run.kind[i]] : this.run.classes[of]);
    }
    for (const [name, words] of CHOICES) {
      if (!used.has(name)) continue;
      const label = document.createElement("label");
      const box = document.createElement("input");
      box.type = "checkbox";
      box.name = "kind";
      box.value = name;
      box.checked = this.filter.wanted.has(name);
      box.addEventListener("change", () => {
        if (box.checked) this.filter.wanted.add(name);
        else this.filter.wanted.delete(name);
        this.changed();
      });
      label.append(box, " " + words);
      kinds.append(label);
    }
    const bounces = document.getElementById("bounces-only");
    bounces.addEventListener("change", () => {
      this.filter.bouncesOnly = bounces.checked;
      this.changed();
    });
    const names = document.getElementById("clients");
    names.replaceChildren(
      ...this.run.clients.map((lane) => {
        const option = document.createElement("option");
        option.value = this.run.lanes[lane].name;
        return option;
      }),
    );
    const client = document.getElementById("client");
    document.getElementById("choose").addEventListener("submit", (event) => {
      event.preventDefault();
      const lane = this.run.client(client.value.trim());
      if (lane === undefined) {
        this.say(`There is no client ${client.value}. Names look like ${this.run.lanes[this.run.clients[0]]?.name}.`);
        return;
      }
      this.say("");
      client.value = "";
      this.lanes.show(lane);
      this.changed();
    });
    const span = document.getElementById("span");
    const [from, until] = [document.getElementById("from"), document.getElementById("until")];
    span.addEventListener("submit", (event) => {
      event.preventDefault();
      const bounds = [from, until].map((field) => (field.value.trim() ? parsedTime(field.value) : null));
      const wrong = bounds.findIndex((bound) => bound === undefined);
      if (wrong >= 0) {
        this.say(`${[from, until][wrong].value} is not a time: expected a value such as 1.2s or 350ms.`);
        return;
      }
      const [least, most] = [bounds[0] ?? -Infinity, bounds[1] ?? Infinity];
      if (least >= most) {
        this.say("The end time must be later than the start time.");
        return;
      }
      this.say("");
      this.filter.from = least;
      this.filter.until = most;
      this.view.show(Math.max(least, this.view.least), Math.min(most, this.view.most));
      this.changed();
    });
  }

  zoom(factor, x) {
    if (factor === Infinity) this.view.show(this.view.least, this.view.most);
    else this.view.zoom(factor, x ?? this.focus());
    this.redraw();
    if (this.cursor >= 0) this.link();
  }

  /** Zooming keeps the cursor where it is, if it is in view. */
  focus() {
    if (this.cursor < 0) return undefined;
    const x = this.view.x(this.run.at[this.cursor]);
    return x >= 0 && x <= this.view.width ? x : undefined;
  }

  keys() {
    this.box.addEventListener("keydown", (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey) return;
      const acts = {
        ArrowRight: () => this.step(event.shiftKey ? 10 : 1),
        ArrowLeft: () => this.step(event.shiftKey ? -10 : -1),
        Home: () => this.goTo(this.filter.steps[0]),
        End: () => this.goTo(this.filter.steps[this.filter.steps.length - 1]),
        "+": () => this.zoom(0.5),
        "=": () => this.zoom(0.5),
        "-": () => this.zoom(2),
        0: () => this.zoom(Infinity),
        b: () => this.seekBounce(1),
        B: () => this.seekBounce(-1),
        n: () => this.seekFinding(1),
        N: () => this.seekFinding(-1),
      };
      const act = acts[event.key];
      if (!act) return;
      event.preventDefault();
      this.say("");
      act();
    });
  }

  /** Lets people move in a picture, and look at what is under the pointer. */
  pointer(drawing, tip, goTo) {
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
        if (was > 8 && is > 8) this.view.zoom(was / is, (x + other[0]) / 2);
      } else {
        this.view.pan(before[0] - x);
      }
      moved += Math.abs(before[0] - x) + Math.abs(before[1] - y);
      pointers.set(event.pointerId, [x, y]);
      this.redraw();
    });
    const up = (event) => {
      const [x, y] = place(event);
      if (pointers.delete(event.pointerId) && moved < 4 && event.type === "pointerup") this.click(drawing, goTo, x, y);
      else if (this.cursor >= 0) this.link();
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
          this.view.pan(event.deltaX || event.deltaY);
          this.redraw();
        } else return;
        event.preventDefault();
      },
      { passive: false },
    );
    canvas.addEventListener("dblclick", (event) => this.zoom(0.25, place(event)[0]));
  }

  click(drawing, goTo, x, y) {
    const found = picked(drawing, x, y);
    this.box.focus({ preventScroll: true });
    if (found?.event !== undefined) {
      goTo(found.event);
      return;
    }
    this.goTo(this.lastUntil(this.view.time(x)));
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
    const pictures = await Promise.all(packed.map(async ([name, picture]) => [name, new Run(await unpacked(picture))]));
    section.hidden = false;
    const [first, ...others] = pictures;
    if (others.length) nameRuns(pictures.map(([name]) => name));
    const diagram = new Diagram(first, others);
    // The window may have changed its size while the diagram was closed.
    details.addEventListener("toggle", () => details.open && diagram.redraw());
    if (readLink(location.hash).at !== undefined) diagram.box.focus({ preventScroll: true });
    document.documentElement.dataset.drawn = Math.round(performance.now());
  } catch (error) {
    const note = document.getElementById("no-diagram");
    note.hidden = false;
    note.textContent = `The diagram cannot be drawn here: ${error.message}`;
    throw error;
  }
}

main();
