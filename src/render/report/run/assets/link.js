// Deep links: `#t=1.2034s&client=17` is an instant and a client, with `span=50ms` how much around
// it is in view. `from`, `until`, `only=bounces` and `kinds` are the filter, where there is one.

function readLink(hash) {
  const link = { clients: [] };
  for (const part of hash.replace(/^#/, "").split("&")) {
    const [key, value = ""] = part.split("=").map(decoded);
    if (key === "t") link.at = parsedTime(value);
    if (key === "span") link.span = parsedTime(value);
    if (key === "client" && value) link.clients.push(value);
    if (key === "from") link.from = parsedTime(value);
    if (key === "until") link.until = parsedTime(value);
    if (key === "only") link.bouncesOnly = value === "bounces";
    if (key === "kinds") link.kinds = value.split(",");
  }
  return link;
}

/** A link that somebody has cut off or mistyped is still a link. */
function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function writtenLink(at, span, clients, filter) {
  const parts = [`t=${seconds(at, 1)}`, `span=${lasting(span)}`];
  for (const name of clients) parts.push("client=" + encodeURIComponent(name).replaceAll("%2F", "/"));
  if (filter.from !== -Infinity) parts.push(`from=${seconds(filter.from, 1)}`);
  if (filter.until !== Infinity) parts.push(`until=${seconds(filter.until, 1)}`);
  if (filter.bouncesOnly) parts.push("only=bounces");
  const kinds = [...filter.wanted].sort().join(",");
  if (kinds !== [...filter.usual].sort().join(",")) parts.push(`kinds=${kinds}`);
  return "#" + parts.join("&");
}
