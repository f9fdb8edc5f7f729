// Which events are shown and stepped through.

/** What can be chosen: messages by class, all else by kind of event. */
const CHOICES = [
  ["request", "requests"],
  ["reply", "replies"],
  ["error", "error replies"],
  ["redirect", "redirects"],
  ["handshake", "handshakes, votes"],
  ["replication", "replication"],
  ["command", "commands"],
  ["gate", "gates"],
  ["node", "node states"],
  ["operator", "operator"],
  ["fault", "faults"],
  ["connection", "connections"],
];

const ANY_TIME = { from: -Infinity, until: Infinity };
const USUAL_KINDS = CHOICES.map(([name]) => name).filter((name) => name !== "replication");

class Filter {
  constructor(run, lanes) {
    this.run = run;
    this.lanes = lanes;
  }

  /** Takes over the filter of a state, and looks through all events again. */
  take(state) {
    this.wanted = new Set(state.kinds);
    this.from = state.from;
    this.until = state.until;
    this.bouncesOnly = state.bouncesOnly;
    const { run, lanes } = this;
    const kinds = run.kinds.map((name) => this.wanted.has(name));
    const classes = run.classes.map((name) => this.wanted.has(name));
    const passes = new Uint8Array(run.count);
    const steps = [];
    for (let i = 0; i < run.count; i++) {
      const of = run.messageClass[i];
      if (!(of === 0 ? kinds[run.kind[i]] : classes[of])) continue;
      if (run.at[i] < this.from || run.sent[i] > this.until) continue;
      if (this.bouncesOnly && !run.bounce[i]) continue;
      passes[i] = 1;
      const other = run.other[i];
      if (lanes.own(run.lane[i]) && (other < 0 || lanes.own(other))) steps.push(i);
    }
    /** By event: whether it passes. */
    this.passes = passes;
    /** The events that pass and concern only lanes that are shown, in order. */
    this.steps = Uint32Array.from(steps);
  }

  /** The last event up to an instant among those that can be stepped to; -1 if there is none. */
  lastUntil(at) {
    return this.steps[firstAbove(this.steps, firstAbove(this.run.at, at) - 1) - 1] ?? -1;
  }

  /** The event `by` steps after `event`, or the one at that end. Zero is the first from `event` on. */
  stepFrom(event, by) {
    const place = firstAbove(this.steps, event - 1) + by;
    return this.steps[Math.min(Math.max(place, 0), this.steps.length - 1)];
  }

  admitsUndelivered(message) {
    return (
      this.wanted.has(message.class) &&
      message.at >= this.from &&
      message.at <= this.until &&
      !this.bouncesOnly &&
      this.lanes.own(message.from) &&
      this.lanes.own(message.to)
    );
  }
}
