// Another run of the same scenario and seed below the first: the same time, lanes and filter.

class Beside {
  constructor(name, run, diagram, after) {
    Object.assign(this, { name, run, diagram });
    const made = (tag, className, ...parts) => {
      const node = element(tag, className, "");
      node.append(...parts);
      return node;
    };
    this.canvas = made("canvas", "");
    this.tip = made("div", "tip");
    this.canvas.ariaHidden = "true";
    this.tip.hidden = true;
    this.event = made("p", "event");
    this.event.ariaLive = "polite";
    const box = made("div", "picture", this.canvas, this.tip);
    after.after(element("h3", "", `Under ${name}`), box, this.event);
    this.lanes = new Lanes(run);
    this.filter = new Filter(run, this.lanes);
    this.drawing = new Drawing(this.canvas, run, this.lanes, this.filter, diagram.view);
    const first = document.getElementById("load");
    const load = first.cloneNode(true);
    for (const part of [load, ...load.querySelectorAll("[id]")]) part.removeAttribute("id");
    const last = diagram.others.at(-1)?.load.box ?? first;
    last.after(load);
    this.load = new Load(load, name, run, this.lanes.nodes, diagram.view, (event) => diagram.look(run.at[event], run.lane[event]));
  }

  /** Draws the run with its cursor where the first run's is. */
  draw(at) {
    const cursor = this.filter.lastUntil(at);
    this.drawing.draw(cursor, at);
    this.load.draw(at);
    this.event.replaceChildren(...(cursor < 0 ? [] : [element("span", "when", seconds(this.run.at[cursor], 1e3)), " ", ...sentence(this.run, cursor)]));
  }

  /** What the host of a lane is and does here at an instant. */
  state(lane, at) {
    return this.run.state(lane, firstAbove(this.run.at, at) - 1);
  }
}
