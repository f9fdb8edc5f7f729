// What is packed in the page: columns of numbers with a table of sentences. Here they become
// typed arrays, in which the same place is one event.

/** Inflates the base64 text of a packed picture: a line of JSON, and then columns in LEB128. */
async function unpacked(base64) {
  const binary = atob(base64);
  const deflated = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) deflated[i] = binary.charCodeAt(i);
  const stream = new Blob([deflated]).stream().pipeThrough(new DecompressionStream("deflate"));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());

  let place = bytes.indexOf("\n".charCodeAt(0)) + 1;
  const picture = JSON.parse(new TextDecoder().decode(bytes.subarray(0, place)));
  const nextNumber = () => {
    let number = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = bytes[place++];
      number += (byte & 127) * scale;
      if (!(byte & 128)) return number;
    }
  };
  return new Run(picture, (Type) => new Type(nextNumber()).map(nextNumber));
}

const GAP = "\u0001";

/** What an event is to a command, by number: 2 and 3 are the end of one that was served. */
const ISSUED = 1;
const FAILED = 4;

/** Sentences with their numbers put back. */
class Texts {
  constructor(sentences) {
    this.pieces = sentences.map((sentence) => sentence.split(GAP));
  }

  /** Where the numbers of each sentence in a column begin. */
  offsets(column) {
    const offsets = new Uint32Array(column.length);
    let at = 0;
    for (let i = 0; i < column.length; i++) {
      offsets[i] = at;
      at += this.pieces[column[i]].length - 1;
    }
    return offsets;
  }

  spelt(sentence, numbers, offset) {
    const pieces = this.pieces[sentence];
    let text = pieces[0];
    for (let i = 1; i < pieces.length; i++) text += numbers[offset + i - 1] + pieces[i];
    return text;
  }
}

/** The run, ready to be drawn. */
class Run {
  /** `column` reads the next column, in the order of `Timeline::encode`. */
  constructor(picture, column) {
    this.end = picture.end;
    this.window = picture.window;
    this.lanes = picture.lanes;
    this.kinds = picture.kinds;
    this.classes = picture.classes;
    this.texts = new Texts(picture.texts.sentences);
    this.at = summed(column(Float64Array));
    this.count = this.at.length;
    this.kind = column(Uint8Array);
    this.messageClass = column(Uint8Array);
    this.lane = column(Uint32Array);
    this.other = column(Int32Array).map((lane) => lane - 1);
    this.took = column(Float64Array);
    this.progress = column(Uint8Array);
    this.command = column(Float64Array);
    this.decided = column(Int32Array).map((distance, i) => (distance ? i - distance : -1));
    const hops = column(Uint32Array);
    this.hop = hops.map((hop) => hop >> 1);
    this.bounce = hops.map((hop) => hop & 1);
    this.sentence = column(Uint32Array);
    this.numbers = column(Float64Array);
    this.offset = this.texts.offsets(this.sentence);
    this.sent = this.at.map((at, i) => (this.isMessage(i) ? at - this.took[i] : at));
    /** No message travelled longer. */
    this.slowest = this.at.reduce((slowest, at, i) => Math.max(slowest, at - this.sent[i]), 0);
    this.undelivered = picture.undelivered;
    this.bands = picture.bands;
    /** What checks found, the most important first. */
    this.findings = picture.findings;
    this.statesOf = this.lanes.map(() => ({ after: [], row: [] }));
    const stateLanes = column(Uint32Array);
    const after = summed(column(Uint32Array));
    stateLanes.forEach((lane, i) => {
      this.statesOf[lane].after.push(after[i]);
      this.statesOf[lane].row.push(i);
    });
    this.stateColumns = { sentence: column(Uint32Array), numbers: column(Float64Array) };
    this.stateOffset = this.texts.offsets(this.stateColumns.sentence);
    this.laneOf = new Map(this.lanes.map((lane, i) => [lane.name, i]));
    this.clients = this.lanes.flatMap((lane, i) => (lane.kind === "client" ? [i] : []));
    this.followCommands();
  }

  /** From when until when each command is open, by its client's lane, and the events that end one. */
  followCommands() {
    const ended = [];
    const open = new Map();
    this.spans = this.lanes.map(() => ({ from: [], until: [], failed: [] }));
    const add = (lane, from, until, failed) => {
      const spans = this.spans[lane];
      spans.from.push(from);
      spans.until.push(until);
      spans.failed.push(failed);
    };
    for (let i = 0; i < this.count; i++) {
      const progress = this.progress[i];
      if (!progress) continue;
      const command = `${this.lane[i]}/${this.command[i]}`;
      if (progress === ISSUED) {
        open.set(command, i);
        continue;
      }
      open.delete(command);
      ended.push(i);
      add(this.lane[i], this.at[i] - this.took[i], this.at[i], progress === FAILED);
    }
    // Of a part of a run nobody knows how they end.
    const whole = this.window.until === null;
    for (const i of open.values()) add(this.lane[i], this.at[i], this.end, whole);
    this.ended = Uint32Array.from(ended);
  }

  /** What happens in event `i`, to be read after the name of its lane. */
  words(i) {
    return this.texts.spelt(this.sentence[i], this.numbers, this.offset[i]);
  }

  /** A whole sentence of the table. */
  whole(text) {
    return this.texts.pieces[text][0];
  }

  isMessage(i) {
    return this.messageClass[i] !== 0;
  }

  /** What the host of `lane` is and does once event `i` has happened. */
  state(lane, i) {
    const { after, row } = this.statesOf[lane];
    const place = firstAbove(after, i + 1) - 1;
    if (place < 0) return "";
    const at = row[place];
    return this.texts.spelt(this.stateColumns.sentence[at], this.stateColumns.numbers, this.stateOffset[at]);
  }

  /** The lane of a client by its name, or by its number through all groups. */
  client(name) {
    const lane = this.laneOf.get(name);
    if (lane !== undefined && this.lanes[lane].kind === "client") return lane;
    return /^\d+$/.test(name) ? this.clients[Number(name)] : undefined;
  }
}

function summed(differences) {
  let sum = 0;
  return differences.map((difference) => (sum += difference));
}

/** The first place of an ascending list whose value is above `value`. */
function firstAbove(list, value) {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (list[middle] > value) high = middle;
    else low = middle + 1;
  }
  return low;
}
