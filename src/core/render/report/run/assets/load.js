// Under the picture and along its time: how long every command took, and what each node answered.

const LATENCY_HEIGHT = 170;
const NODE_CHART_HEIGHT = 46;
const CHART_HEAD = 20;
/** The width of a column of answers, in pixels. */
const COLUMN = 4;

/** The colours of commands that have read, written and failed, by the picture's numbers from 2 on. */
const OUTCOMES = [undefined, undefined, "accent", "redirect", "bounce"];
/** What nodes answer, from the bottom up. */
const ANSWERS = ["reply", "redirect", "error"];

class Load {
  /** `name` is the run's behaviour, where there are several. */
  constructor(box, name, run, nodes, view, goTo) {
    Object.assign(this, { box, run, nodes, view, goTo });
    this.heading = `Command latency${name ? ` under ${name}` : ""}`;
    this.canvas = box.querySelector("canvas");
    this.context = this.canvas.getContext("2d");
    this.tip = box.querySelector(".tip");
    this.said = box.querySelector(".said");
    const took = Float64Array.from(run.ended, (i) => run.took[i]);
    this.least = took.reduce((least, one) => Math.min(least, one), Infinity);
    this.most = took.reduce((most, one) => Math.max(most, one), 0);
    box.hidden = !run.ended.length;
    this.canvas.addEventListener("pointermove", (event) => this.hover(event));
    this.canvas.addEventListener("pointerleave", () => (this.tip.hidden = true));
    this.canvas.addEventListener("click", (event) => {
      const [found] = this.nearest(event);
      if (found !== undefined) this.goTo(found);
    });
  }

  /** With the cursor at an instant. */
  draw(at) {
    if (!this.run.ended.length) return;
    const { canvas, context, view } = this;
    const height = LATENCY_HEIGHT + this.nodes.length * NODE_CHART_HEIGHT;
    this.colour = fitted(canvas, context, height);
    this.font = getComputedStyle(document.body).fontFamily;
    this.latencies();
    this.answers();
    const x = view.x(at);
    context.fillStyle = this.colour.accent;
    context.fillRect(x - 0.75, 0, 1.5, height);
  }

  /** The height at which a command that took this long is drawn, on a logarithmic scale. */
  y(took) {
    const [least, most] = [Math.log(this.least || 1), Math.log(this.most || 1)];
    const share = (Math.log(took || 1) - least) / (most - least || 1);
    return LATENCY_HEIGHT - 8 - share * (LATENCY_HEIGHT - CHART_HEAD - 14);
  }

  /** The commands that ended in view. */
  inView() {
    const { run, view } = this;
    const first = firstAbove(run.ended, firstAbove(run.at, view.from - 1) - 1);
    const last = firstAbove(run.ended, firstAbove(run.at, view.until) - 1);
    return run.ended.subarray(first, last);
  }

  latencies() {
    const { run, view, context, colour } = this;
    context.font = `12px ${this.font}`;
    for (let line = 1; line <= this.most; line *= 10) {
      if (line < this.least) continue;
      const y = Math.round(this.y(line)) + 0.5;
      context.fillStyle = colour.line;
      context.fillRect(0, y, view.width, 1);
      context.fillStyle = colour.faint;
      context.fillText(lasting(line), 4, y - 3);
    }
    const shown = this.inView();
    // Of many commands at one place one is enough; what failed is above all else.
    const taken = new Set();
    for (const failed of [false, true]) {
      for (const i of shown) {
        const outcome = run.progress[i];
        if ((outcome === FAILED) !== failed) continue;
        const [x, y] = [Math.round(view.x(run.at[i])), Math.round(this.y(run.took[i]))];
        const place = (y * 8192 + x) * 8 + outcome;
        if (taken.has(place)) continue;
        taken.add(place);
        context.fillStyle = colour[OUTCOMES[outcome]];
        const began = Math.max(view.x(run.at[i] - run.took[i]), 0);
        if (x - began > 3) context.fillRect(began, y - 0.5, x - began, 1);
        if (failed) diamond(context, x, y, 4);
        else context.fillRect(x - 1.5, y - 1.5, 3, 3);
      }
    }
    this.title(this.heading, 0);
    this.said.textContent = this.summary(shown);
  }

  summary(shown) {
    if (!shown.length) return "No command ends in view.";
    const took = Float64Array.from(shown, (i) => this.run.took[i]).sort();
    const at = (percent) => lasting(Number(took[Math.min(Math.floor((took.length * percent) / 100), took.length - 1)].toPrecision(3)));
    const failed = shown.reduce((count, i) => count + (this.run.progress[i] === FAILED), 0);
    const commands = shown.length === 1 ? "1 command ends" : `${shown.length.toLocaleString("en")} commands end`;
    return `${commands} in view: half within ${at(50)}, 99% within ${at(99)}, the longest after ${at(100)}; ${failed ? failed.toLocaleString("en") : "none"} failed.`;
  }

  /** What clients were answered by each node, in columns. */
  answers() {
    const { run, view, context, colour } = this;
    const columns = Math.ceil(view.width / COLUMN);
    const classes = run.classes.map((name) => ANSWERS.indexOf(name));
    const counts = this.nodes.map(() => ANSWERS.map(() => new Uint32Array(columns)));
    const last = firstAbove(run.at, view.until);
    for (let i = firstAbove(run.at, view.from - 1); i < last; i++) {
      const answer = classes[run.messageClass[i]];
      const node = answer < 0 ? undefined : counts[this.nodes.indexOf(run.other[i])];
      const column = (view.x(run.at[i]) / COLUMN) | 0;
      if (node && column < columns) node[answer][column] += 1;
    }
    let most = 1;
    for (const node of counts) {
      for (let x = 0; x < columns; x++) most = Math.max(most, node.reduce((sum, of) => sum + of[x], 0));
    }
    const room = NODE_CHART_HEIGHT - CHART_HEAD;
    counts.forEach((node, place) => {
      const top = LATENCY_HEIGHT + place * NODE_CHART_HEIGHT;
      let busiest = 0;
      const totals = node.map((of) => of.reduce((sum, one) => sum + one, 0));
      for (let x = 0; x < columns; x++) {
        let y = top + NODE_CHART_HEIGHT - 2;
        let sum = 0;
        node.forEach((of, answer) => {
          if (!of[x]) return;
          const height = Math.max((of[x] / most) * room, 1);
          context.fillStyle = colour[ANSWERS[answer]];
          context.fillRect(x * COLUMN, y - height, COLUMN - 1, height);
          y -= height;
          sum += of[x];
        });
        busiest = Math.max(busiest, sum);
      }
      context.fillStyle = colour.line;
      context.fillRect(0, top + NODE_CHART_HEIGHT - 2, view.width, 1);
      this.title(`${run.lanes[this.nodes[place]].name}: ${answerWords(totals, busiest, view)}`, top);
    });
  }

  title(text, top) {
    const { context, colour } = this;
    context.font = `600 12px ${this.font}`;
    const room = context.measureText(text).width;
    context.fillStyle = colour.paper;
    context.fillRect(0, top + 3, room + 8, 15);
    context.fillStyle = colour.ink;
    context.fillText(text, 4, top + 15);
  }

  /** The command nearest to the pointer, if it is near, and where the pointer is. */
  nearest(event) {
    const box = this.canvas.getBoundingClientRect();
    // A click has whole coordinates, and must find the command that the pointer has shown.
    const [x, y] = [Math.floor(event.clientX) - box.left, Math.floor(event.clientY) - box.top];
    let best;
    let nearest = REACH;
    for (const i of this.inView()) {
      const away = Math.hypot(this.view.x(this.run.at[i]) - x, this.y(this.run.took[i]) - y);
      if (away < nearest) [nearest, best] = [away, i];
    }
    return [best, x, y];
  }

  hover(event) {
    const { run } = this;
    const [found, x, y] = this.nearest(event);
    this.tip.hidden = found === undefined;
    if (found === undefined) return;
    const words = `${run.lanes[run.lane[found]].name} ${run.words(found)}`.replaceAll("`", "");
    placed(this.tip, x, y, [element("span", "when", seconds(run.at[found])), ` ${words}`]);
  }
}

/**
 * @param {number} count
 * @param {string} one
 * @param {string} [many]
 */
function amount(count, one, many = `${one}s`) {
  return `${count.toLocaleString("en")} ${count === 1 ? one : many}`;
}

/** What a node answered in view, and how often where a column is long enough to tell. */
function answerWords([replies, redirects, errors], busiest, view) {
  const numbered = (count) => count.toLocaleString("en");
  const parts = [amount(replies, "reply", "replies"), amount(redirects, "redirect"), amount(errors, "error")];
  const column = (view.span / view.width) * COLUMN;
  if (busiest && column >= 1e7) parts.push(`at most ${numbered(Math.round((busiest * SECOND) / column))} a second`);
  return parts.join(", ");
}

/** Puts what is said of a place on a canvas near it, and never beyond the edge. */
function placed(tip, x, y, parts) {
  tip.replaceChildren(...parts);
  const room = tip.parentElement.clientWidth;
  tip.style.maxWidth = Math.min(420, room - 16) + "px";
  tip.style.left = Math.max(Math.min(x + 14, room - tip.offsetWidth - 4), 4) + "px";
  tip.style.top = y + 18 + "px";
}
