// The run in words around the cursor: the event, what everybody is and does, the events before
// and after. It is all that a screen reader needs.

const AROUND = 12;

class Panel {
  constructor(diagram) {
    const { run, lanes, filter } = diagram;
    Object.assign(this, { diagram, run, lanes, filter });
    this.event = document.getElementById("event");
    this.states = document.querySelector("#states tbody");
    this.list = document.querySelector("#events tbody");
    this.place = document.getElementById("place");
  }

  show(i) {
    const { run } = this;
    if (i < 0) {
      for (const part of [this.place, this.states, this.list]) part.replaceChildren();
      this.event.textContent = "No event matches the filter.";
      return;
    }
    this.place.textContent = seconds(run.at[i], 1e3);
    this.event.replaceChildren(...sentence(run, i));
    this.states.replaceChildren(...this.stateRows(i));
    this.list.replaceChildren(...this.eventRows(i));
  }

  stateRows(i) {
    const { run, lanes } = this;
    const whose = [...lanes.nodes, ...lanes.clients];
    return whose.map((lane) => {
      const row = document.createElement("tr");
      const name = document.createElement("th");
      name.scope = "row";
      name.textContent = run.lanes[lane].name;
      if (lane === run.lane[i]) row.className = "here";
      const others = this.diagram.others.map((other) => other.state(lane, run.at[i]));
      row.append(name, ...[run.state(lane, i), ...others].map((state) => element("td", "", state)));
      return row;
    });
  }

  eventRows(i) {
    const { run, filter } = this;
    const place = firstAbove(filter.steps, i) - 1;
    const first = Math.max(place - AROUND, 0);
    const shown = filter.steps.subarray(first, first + 2 * AROUND + 1);
    return Array.from(shown, (event) => {
      const row = document.createElement("tr");
      const go = element("button", "at", seconds(run.at[event], 1e3));
      go.type = "button";
      go.addEventListener("click", () => this.diagram.update({ cursor: event }));
      const when = document.createElement("td");
      when.append(go);
      const words = element("td", "", "");
      words.append(strong(run.lanes[run.lane[event]].name), " ", ...prose(run.words(event)));
      row.append(when, words);
      if (event === i) {
        row.className = "here";
        row.setAttribute("aria-current", "true");
      }
      if (run.bounce[event]) row.classList.add("bounce");
      return row;
    });
  }
}

/** An event, and the decision that led to it. */
function sentence(run, i) {
  const parts = [strong(run.lanes[run.lane[i]].name), " ", ...prose(run.words(i))];
  const by = run.decided[i];
  if (by >= 0 && run.isMessage(i)) {
    const gate = element("span", "gate", `Decided at ${seconds(run.at[by], 1e3)}: ${run.lanes[run.lane[by]].name} `);
    gate.append(...prose(run.words(by)));
    parts.push(gate);
  }
  return parts;
}

/**
 * Shows the names in backticks as code.
 * @param {string} text
 */
function prose(text) {
  return text.split(/`([^`\s]+)`/).map((part, index) => (index % 2 ? element("code", "", part) : part));
}

function element(name, className, text) {
  const made = document.createElement(name);
  if (className) made.className = className;
  made.textContent = text;
  return made;
}

function strong(text) {
  return element("strong", "", text);
}
