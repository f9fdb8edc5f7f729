// The map of redirects: what a cell holds, by pointer and by arrow keys, and the command that tells more.
{
  const figure = document.getElementById("heat");
  const map = figure && JSON.parse(document.getElementById("data").textContent);
  if (map) {
    const readout = figure.querySelector(".readout");
    const first = BigInt(map.rows[0].from);
    const perRow = BigInt(map.seeds_per_row);
    const rows = new Map(map.rows.map((row, place) =>
      [Number((BigInt(row.from) - first) / perRow), { ...row, story: map.stories[place] }]));
    const last = Math.max(...rows.keys());
    const seconds = (ns) => (ns / 1e9).toFixed(3) + "s";
    const story = figure.querySelector(".story");
    /** The story of a row's worst seed, from the time of a column on. */
    const tell = ({ row, column }) => {
      const data = rows.get(row);
      story.hidden = !data;
      if (!data) return;
      const line = data.story + (column ? ` --from ${seconds(Math.floor(column * map.column_ns / 1e6) * 1e6)}` : "");
      story.querySelector("code").textContent = line;
      story.querySelector("button").setAttribute("aria-label", `Copy: ${line}`);
    };
    for (const svg of figure.querySelectorAll("svg")) {
      const [left, right, top, height, columns] = svg.dataset.grid.split(" ").map(Number);
      const cursor = document.createElementNS("http://www.w3.org/2000/svg", "rect");
      cursor.setAttribute("class", "cursor");
      cursor.setAttribute("visibility", "hidden");
      svg.append(cursor);
      svg.setAttribute("tabindex", "0");
      // The cell that is marked, and the one whose command is shown.
      let at = null;
      let chosen = null;
      const show = ({ row, column }) => {
        at = { row, column };
        const cell = (right - left) / columns;
        for (const [name, value] of Object.entries({
          x: left + cell * column, y: top + height * row, width: cell, height,
          visibility: "visible",
        })) cursor.setAttribute(name, value);
        const data = rows.get(row);
        const from = first + perRow * BigInt(row);
        const seeds = perRow === 1n ? `seed ${from}` : `seeds ${from} to ${from + perRow - 1n}`;
        const time = `${seconds(column * map.column_ns)} to ${seconds((column + 1) * map.column_ns)}`;
        const count = data ? data.redirects[column] ?? 0 : 0;
        readout.textContent = data
          ? `${seeds}, ${time}: ${count.toLocaleString("en")} redirect${count === 1 ? "" : "s"} in ${data.runs} run${data.runs === 1 ? "" : "s"}`
          : `${seeds}: no run`;
      };
      const cellUnder = (event) => {
        const box = svg.getBoundingClientRect();
        const scale = svg.viewBox.baseVal.width / box.width;
        const x = (event.clientX - box.left) * scale;
        const y = (event.clientY - box.top) * scale;
        const row = Math.floor((y - top) / height);
        const column = Math.floor((x - left) / (right - left) * columns);
        return row >= 0 && row <= last && column >= 0 && column < columns ? { row, column } : null;
      };
      const point = (cell) => {
        if (cell ?? chosen) show(cell ?? chosen);
      };
      const choose = (cell) => {
        if (!cell) return;
        chosen = cell;
        show(cell);
        tell(cell);
      };
      svg.addEventListener("pointermove", (event) => point(cellUnder(event)));
      for (const type of ["pointerleave", "blur"]) svg.addEventListener(type, () => point(null));
      svg.addEventListener("click", (event) => choose(cellUnder(event)));
      svg.addEventListener("keydown", (event) => {
        if (event.key === "Enter") choose(at);
        const step = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] }[event.key];
        if (!step) return;
        event.preventDefault();
        const from = at ?? { row: 0, column: 0 };
        const [down, across] = at ? step : [0, 0];
        show({ row: Math.min(last, Math.max(0, from.row + down)),
          column: Math.min(columns - 1, Math.max(0, from.column + across)) });
      });
    }
  }
}
