// Which lanes are shown, and where.

const CLIENT_HEIGHT = 34;
const CROWD_HEIGHT = 52;
const AXIS_HEIGHT = 30;
/** By how much the bands of a node lie lower whose line is at its top. */
const BELOW = 8;
/** Where bands begin, below the node's name, and what is left below them for what is counted. */
const BANDS_TOP = 18;
const BANDS_ROOM = 15;

/** Bands of a node that never overlap share a strip; a node has no room for strips that it never uses. */
const STRIPS = [
  { height: 16, kinds: ["primary", "primary-down", "replica", "link-down", "synchronizing", "absent"] },
  { height: 12, kinds: ["waiting-for-sync", "in-progress", "manual-failover", "election"] },
  { height: 12, kinds: ["two-primaries"] },
  { height: 12, kinds: ["doubted", "sees-down"] },
  { height: 5, kinds: ["holding"] },
  { height: 12, kinds: ["fault"] },
];

/** As many clients have a lane of their own at first. */
const FIRST_CLIENTS = 6;

class Lanes {
  constructor(run) {
    this.run = run;
    const active = new Set();
    for (let i = 0; i < run.count; i++) active.add(run.lane[i]);
    const of = (kind) => run.lanes.flatMap((lane, i) => (lane.kind === kind ? [i] : []));
    this.nodes = of("node");
    this.others = [...of("operator"), ...of("sentinel")].filter((lane) => active.has(lane));
    const flagged = run.findings.flatMap((found) => found.lane ?? []);
    this.clients = [...new Set([...flagged, ...run.clients])].slice(0, FIRST_CLIENTS);
    this.strips = run.lanes.map((_, lane) => stripsOf(run.bands.filter((band) => band.lane === lane)));
  }

  /** The clients that have no lane of their own. */
  get folded() {
    return this.run.clients.length - this.clients.length;
  }

  /** Gives these clients a lane each. */
  take({ clients, followed }) {
    this.clients = clients;
    this.followed = followed;
    this.layOut();
  }

  /** Places of all lanes; `slot` says of each host's lane which it is drawn in. */
  layOut() {
    const rows = [];
    let y = AXIS_HEIGHT;
    const add = (lane, kind, name, height, line, lower = 0) => {
      rows.push({ lane, kind, name, y, height, line: y + line, lower });
      y += height;
    };
    const node = (lane) => {
      const line = this.strips[lane].end + BANDS_ROOM;
      add(lane, "node", this.run.lanes[lane].name, line + 8, line);
    };
    // What goes back and forth between two nodes crosses the lanes between them.
    const [above, below] = this.nodes.length === 2 ? [[this.nodes[0]], this.nodes[1]] : [this.nodes];
    for (const lane of this.others) {
      if (this.strips[lane].of.size) node(lane);
      else add(lane, "other", this.run.lanes[lane].name, CLIENT_HEIGHT, 24);
    }
    above.forEach(node);
    for (const lane of this.clients) add(lane, "client", this.run.lanes[lane].name, CLIENT_HEIGHT, 24);
    const crowd = rows.length;
    if (this.folded > 0) {
      const name = this.folded === 1 ? "1 other client" : `${this.folded} other clients`;
      add(-1, "crowd", name, CROWD_HEIGHT, CROWD_HEIGHT - 8);
    }
    if (below !== undefined) {
      add(below, "node", this.run.lanes[below].name, BELOW + this.strips[below].end + 4, 4, BELOW);
    }
    this.rows = rows;
    this.height = y + 6;
    this.slot = new Int32Array(this.run.lanes.length).fill(-1);
    if (this.folded > 0) for (const lane of this.run.clients) this.slot[lane] = crowd;
    rows.forEach((row, i) => {
      if (row.lane >= 0) this.slot[row.lane] = i;
    });
  }

  /** Where a band's strip is. */
  strip(band) {
    const row = this.rows[this.slot[band.lane]];
    const { y, height } = this.strips[band.lane].of.get(band.kind);
    return { y: row.y + row.lower + y, height };
  }

  /** Whether a host has a lane of its own. */
  own(lane) {
    const slot = this.slot[lane];
    return slot >= 0 && this.rows[slot].kind !== "crowd";
  }

  line(lane) {
    return this.rows[this.slot[lane]].line;
  }

  at(y) {
    return this.rows.find((row) => y >= row.y && y < row.y + row.height);
  }
}

/** The strips that these bands of a node need, from the top of its lane, and where they end. */
function stripsOf(bands) {
  const used = new Set(bands.map((band) => band.kind));
  const of = new Map();
  let y = BANDS_TOP;
  for (const { height, kinds } of STRIPS) {
    if (!kinds.some((kind) => used.has(kind))) continue;
    for (const kind of kinds) of.set(kind, { y, height });
    y += height + 1;
  }
  return { of, end: y };
}
