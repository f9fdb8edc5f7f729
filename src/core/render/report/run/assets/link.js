// The address of a state. `#t=1.2034s&client=17` is enough: the rest is then as usual.

/** The parts of an address, of which those that are absent or mistyped are undefined. */
function readLink(hash) {
  const parameters = new URLSearchParams(hash.slice(1));
  const time = (key) => parsedTime(parameters.get(key) ?? "");
  return {
    at: time("t"),
    event: Number.parseInt(parameters.get("event"), 10),
    start: time("start"),
    span: time("span"),
    clients: parameters.has("client") ? parameters.getAll("client").filter(Boolean) : undefined,
    followed: parameters.get("follow") || undefined,
    filter: {
      from: time("from") ?? ANY_TIME.from,
      until: time("until") ?? ANY_TIME.until,
      bouncesOnly: parameters.get("only") === "bounces",
      kinds: parameters.get("kinds")?.split(",").filter(Boolean) ?? USUAL_KINDS,
    },
  };
}

function writtenLink(run, state) {
  const name = (lane) => encodeURIComponent(run.lanes[lane].name).replaceAll("%2F", "/");
  const at = run.at[state.cursor] ?? state.start;
  const event = state.cursor - firstAbove(run.at, at - 1) + 1;
  const parts = [`t=${exactly(at)}`, `event=${event}`, `start=${exactly(state.start)}`, `span=${exactly(state.span)}`];
  parts.push(`client=${state.clients.map(name).join("&client=")}`);
  if (state.followed !== undefined) parts.push(`follow=${name(state.followed)}`);
  if (state.from !== ANY_TIME.from) parts.push(`from=${exactly(state.from)}`);
  if (state.until !== ANY_TIME.until) parts.push(`until=${exactly(state.until)}`);
  if (state.bouncesOnly) parts.push("only=bounces");
  if (state.kinds.join() !== USUAL_KINDS.join()) parts.push(`kinds=${state.kinds.join()}`);
  return "#" + parts.join("&");
}

/** As many changes in quick succession are written to the address at once. */
const MOST_WRITES = 5;

/** Browsers limit how often the address may change, so during a drag it is written at the end. */
const writeAddress = (() => {
  let writes = 0;
  let timer;
  return (hash) => {
    const write = () => history.replaceState(null, "", hash);
    if (++writes <= MOST_WRITES) write();
    const before = location.hash;
    clearTimeout(timer);
    timer = setTimeout(() => {
      // The reader may have followed a link meanwhile.
      if (writes > MOST_WRITES && location.hash === before) write();
      writes = 0;
    }, 150);
  };
})();
