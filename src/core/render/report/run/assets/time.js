// Virtual time in words, and the part of it that is in view.

const SECOND = 1e9;

/** `1.315021s`: seconds with as many digits as `step` needs, at most nanoseconds, and no digit rounded
    up: as the program prints it. */
function seconds(ns, step = 1e3) {
  let digits = 0;
  while (digits < 9 && step < SECOND / 10 ** digits) digits += 1;
  const last = SECOND / 10 ** digits;
  // An axis has times that are a little off.
  const whole = Math.floor(ns / last + 1e-6) * last;
  return (whole / SECOND).toFixed(digits) + "s";
}

/** `1.25s`: seconds without loss, and without zeros at the end. */
function exactly(ns) {
  return seconds(ns, 1).replace(/\.?0+s$/, "s");
}

const UNITS = { s: SECOND, ms: 1e6, us: 1e3, ns: 1 };

/** `1.25ms`: in the largest unit that is not more, with up to three decimals, as the program prints it. */
function lasting(ns) {
  const [unit, scale] = Object.entries(UNITS).find(([, scale]) => ns >= scale) ?? ["s", SECOND];
  return Math.floor((ns * 1e3) / scale) / 1e3 + unit;
}

/** Nanoseconds of `1.2s`, `1200ms`, `5us` or `1.2` (seconds); nothing if it is none of these. */
function parsedTime(text) {
  const match = /^\s*(\d+(?:\.\d+)?)\s*(ns|us|µs|ms|s)?\s*$/.exec(text);
  if (!match) return undefined;
  const unit = (match[2] ?? "s").replace("µ", "u");
  return Math.round(Number(match[1]) * UNITS[unit]);
}

/** The part of the run that is in view, and where it is on a line of `width` pixels. */
class View {
  constructor(from, until) {
    this.least = from;
    this.most = Math.max(until, from + 1e3);
    this.width = 1;
  }

  get span() {
    return this.until - this.from;
  }

  x(at) {
    return ((at - this.from) / this.span) * this.width;
  }

  time(x) {
    return this.from + (x / this.width) * this.span;
  }

  /** Shows `span` from `start` on, as far as the run allows, and returns what it shows. */
  take({ start, span }) {
    span = this.possible(span);
    this.from = Math.min(Math.max(Math.round(start), this.least), this.most - span);
    this.until = this.from + span;
    return { start: this.from, span };
  }

  possible(span) {
    return Math.min(Math.max(Math.round(span), 1e3), this.most - this.least);
  }

  /** A part that shows more (above 1) or less, with the time at `x` where it is. */
  zoomed(factor, x = this.width / 2) {
    const span = this.possible(this.span * factor);
    return { start: this.time(x) - (x / this.width) * span, span };
  }

  /** A start near the present one that has `at` in view, with something around it. */
  revealing(at) {
    const margin = this.span * 0.05;
    if (at < this.from + margin) return at - this.span / 4;
    return at > this.until - margin ? at - (this.span * 3) / 4 : this.from;
  }

  /** Times for the axis: round, and no closer than `pixels`. */
  ticks(pixels) {
    const least = (pixels / this.width) * this.span;
    let step = 10 ** Math.floor(Math.log10(least));
    for (const factor of [1, 2, 5, 10]) {
      if (step * factor >= least) {
        step *= factor;
        break;
      }
    }
    const times = [];
    for (let at = Math.ceil(this.from / step) * step; at <= this.until; at += step) times.push(at);
    return { step, times };
  }
}
