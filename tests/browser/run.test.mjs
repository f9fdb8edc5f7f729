// The page of a run: what is drawn, and that people can move in it.
import assert from "node:assert/strict";
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { cells, folder, holds, launch, make, open, openTimeline, picture, run } from "./fixture.mjs";

const SLOW = "scenarios/handover-slow.json";
let browser;
let path;
before(async () => {
  browser = await launch();
  path = make("run", SLOW, "--seed", "1");
});
after(() => browser.close());

/** Opens the page and waits until the diagram is drawn. */
async function drawn(options = {}) {
  const opened = await open(browser, options.path ?? path, options);
  await openTimeline(opened.page);
  return opened;
}

const place = (page) => page.locator("#place").textContent();
const cursor = async (page) => `${await place(page)} ${await event(page)}`;
const event = (page) => page.locator("#event").textContent();
const rows = (page) => page.locator("#events tbody tr").allTextContents();
const canvas = (page, key) => page.$eval("#canvas", (canvas, key) => Number(canvas.dataset[key]), key);
const frame = (page) => page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));

/** How many pixels of the canvas have the colour of a custom property. */
function inked(page, name) {
  return page.evaluate((name) => {
    const probe = document.body.appendChild(document.createElement("span"));
    probe.style.color = `var(${name})`;
    const [r, g, b] = getComputedStyle(probe).color.match(/\d+/g).map(Number);
    probe.remove();
    const canvas = document.getElementById("canvas");
    const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext("2d", { willReadFrequently: true });
    copy.drawImage(canvas, 0, 0);
    const { data } = copy.getImageData(0, 0, canvas.width, canvas.height);
    let count = 0;
    for (let i = 0; i < data.length; i += 4) if (data[i] === r && data[i + 1] === g && data[i + 2] === b) count += 1;
    return count;
  }, name);
}

test("a run holds in every view", () => holds(browser, path, "run"));

test("a run is whole without scripts", async () => {
  const { page, close } = await open(browser, path, { javaScriptEnabled: false });
  const text = await page.locator("main").innerText();
  for (const part of ["seed 1: flagged", "bounce from 1.32s for 2s, readers/2, GET #136", "The diagram needs scripts"]) {
    assert.ok(text.includes(part), part);
  }
  await close();
});

test("it begins at the first bounce, and steps forward and back", async () => {
  const { page, complaints, close } = await drawn();
  const begun = await cursor(page);
  assert.match(await event(page), /^readers\/2 receives -REDIRECT .*Decided at .* and redirects it to/);
  assert.equal(await page.locator("#chosen li").first().textContent(), "readers/2 ×");
  await page.locator("#forward").click();
  const next = await cursor(page);
  assert.notEqual(next, begun);
  await page.locator("#back").click();
  assert.equal(await cursor(page), begun);
  await page.locator("#diagram").focus();
  await page.keyboard.press("ArrowRight");
  assert.equal(await cursor(page), next);
  await page.keyboard.press("ArrowLeft");
  await page.keyboard.press("b");
  assert.match(await event(page), /-REDIRECT/);
  assert.notEqual(await cursor(page), begun);
  await page.keyboard.press("B");
  assert.equal(await cursor(page), begun);
  await page.keyboard.press("Home");
  assert.match(await place(page), /^0\.000000s$/);
  await page.locator("#events button.at").nth(5).click();
  assert.equal(await page.locator("#events tr[aria-current]").count(), 1);
  await page.keyboard.press("Tab");
  assert.deepEqual(complaints, []);
  await close();
});

test("it says what every node and client is at the cursor, as replay --state does", async () => {
  const { page, close } = await drawn({ hash: "#t=2.5s&client=readers/1" });
  const shown = await page.$$eval("#states tr", (rows) => rows.map((row) => [...row.cells].map((cell) => cell.textContent)));
  const states = Object.fromEntries(shown);
  assert.match(states.old, /^replica of new, failover-in-progress to new, link down, \d+ postponed; its path to new is clogged/);
  assert.match(states.new, /^replica of old, link up/);
  assert.match(states["readers/1"], /GET #132: .*\(redirect \d+, (bounce \d+|after [\d,]+ bounces)\)/);
  await close();
});

test("a link leads to an instant and a client, and the address follows", async () => {
  const { page, complaints, close } = await drawn({ hash: "#t=1.3629s&client=readers/1&span=3ms" });
  assert.match(await place(page), /^1\.362[0-8]\d*s/);
  assert.deepEqual(await page.locator("#chosen li").allTextContents(), ["readers/1 ×"]);
  assert.ok(Math.abs(await canvas(page, "until") - await canvas(page, "from") - 3e6) < 1);
  await picture(page, "run-linked");
  await page.locator("#forward").click();
  await page.waitForFunction(() => /^#t=1\.36[23]\d+s&.*span=0\.003s&client=readers\/1/.test(location.hash));
  const written = (await page.evaluate(() => location.hash)).slice(3, 11);
  assert.ok((await place(page)).startsWith(written), written);
  await page.locator(".alike > details > summary").first().click();
  const finding = page.locator(".finding", { hasText: "readers/1" }).getByRole("link", { name: "Show it in the diagram" }).first();
  await finding.click();
  await page.waitForFunction(() => document.getElementById("place").textContent.startsWith("1.36295"));
  await page.evaluate(() => { location.hash = "#t=2s&client=nobody/7"; });
  await page.waitForFunction(() => document.getElementById("said").textContent.includes("nobody/7, which does not exist"));
  await page.evaluate(() => { location.hash = "#t=%E0%A4%A&client"; });
  await frame(page);
  assert.deepEqual(complaints, []);
  await close();
});

test("a number through all groups names a client too", async () => {
  const { page, close } = await drawn({ hash: "#t=2s&client=21" });
  assert.equal(await page.locator("#chosen li").first().textContent(), "readers/1 ×");
  await close();
});

test("events are chosen by kind, client and time", async () => {
  const { page, complaints, close } = await drawn({ hash: "#t=1.3629s&client=readers/1&span=3ms" });
  assert.ok(await inked(page, "--bounce") > 200);
  const box = (name) => page.locator(`#kinds input[value="${name}"]`);
  await box("redirect").uncheck();
  await frame(page);
  assert.ok((await rows(page)).every((text) => !text.includes("receives -REDIRECT")));
  await box("redirect").check();
  await page.locator("#bounces-only").check();
  const bounces = await rows(page);
  assert.ok(bounces.length > 10);
  assert.ok(bounces.every((text) => /-REDIRECT|BOUNCE/.test(text)), bounces.join("\n"));
  await page.locator("#bounces-only").uncheck();
  await page.locator("#client").fill("app/3");
  await page.getByRole("button", { name: "Follow", exact: true }).click();
  assert.equal(await page.locator("#chosen li").first().textContent(), "app/3 ×");
  await page.getByRole("button", { name: "Hide client app/3" }).click();
  assert.ok(!(await page.locator("#chosen").textContent()).includes("app/3"));
  await page.locator("#client").fill("app/99");
  await page.getByRole("button", { name: "Follow", exact: true }).click();
  assert.match(await page.locator("#said").textContent(), /There is no client app\/99/);
  await page.locator("#from").fill("1.2s");
  await page.locator("#until").fill("1250ms");
  await page.getByRole("button", { name: "Apply" }).click();
  for (const text of await rows(page)) assert.match(text, /^1\.2[0-5]/);
  await page.locator("#until").fill("soon");
  await page.getByRole("button", { name: "Apply" }).click();
  assert.match(await page.locator("#said").textContent(), /soon is not a time: expected a value such as 1\.2s/);
  await page.locator("#until").fill("1s");
  await page.getByRole("button", { name: "Apply" }).click();
  assert.match(await page.locator("#said").textContent(), /end time must be later/);
  assert.deepEqual(complaints, []);
  await close();
});

test("words are found, forward and back, and bring their client", async () => {
  const { page, complaints, close } = await drawn();
  const find = async (words, button) => {
    await page.locator("#words").fill(words);
    await page.getByRole("button", { name: button }).click();
  };
  await find("-REDIRECT app/7", "Find previous");
  assert.match(await page.locator("#said").textContent(), /No match before this/);
  assert.match(await page.locator("#chosen").textContent(), /app\/7/);
  await find("demotes itself", "Find previous");
  assert.match(await event(page), /^old demotes itself/);
  await find("promotes", "Find next");
  assert.match(await event(page), /^new .*promotes/);
  assert.deepEqual(complaints, []);
  await close();
});

test("the address has the filter, and Back restores it", async () => {
  const { page, complaints, close } = await drawn({ hash: "#t=1.3629s&client=readers/1&span=3ms" });
  await page.locator("#from").fill("1.2s");
  await page.locator("#until").fill("1.4s");
  await page.getByRole("button", { name: "Apply" }).click();
  await page.locator("#bounces-only").check();
  await page.locator('#kinds input[value="gate"]').uncheck();
  await page.locator("#forward").click();
  await page.waitForFunction(() => /from=1\.2\d*s&until=1\.4\d*s&only=bounces&kinds=/.test(location.hash));
  const before = await page.evaluate(() => location.hash);
  await page.locator(".finding", { hasText: "connection-storm" }).getByRole("link", { name: "Show it in the diagram" }).first().click();
  await page.waitForFunction(() => !document.getElementById("bounces-only").checked);
  assert.equal(await page.locator("#from").inputValue(), "");
  assert.ok(await page.evaluate(() => document.activeElement.id === "diagram"), "the keys go to the diagram");
  await page.goBack();
  await page.waitForFunction(() => document.getElementById("bounces-only").checked);
  assert.equal(await page.evaluate(() => location.hash), before);
  assert.equal(await page.locator('#kinds input[value="gate"]').isChecked(), false);
  await page.getByRole("button", { name: "Show all times" }).click();
  assert.equal(await page.locator("#until").inputValue(), "");
  assert.deepEqual(complaints, []);
  await close();
});

test("it zooms and moves, and counts what is too much to draw", async () => {
  const { page, complaints, close } = await drawn();
  const span = async () => {
    await frame(page);
    return await canvas(page, "until") - await canvas(page, "from");
  };
  await page.locator("#whole").click();
  const whole = await span();
  assert.match(await page.locator("#shown").textContent(), /messages in 8s: aggregated/);
  await page.locator("#closer").click();
  assert.ok(Math.abs(await span() - whole / 2) < 2);
  for (let i = 0; i < 9; i += 1) await page.locator("#closer").click();
  await frame(page);
  assert.doesNotMatch(await page.locator("#shown").textContent(), /counted/);
  await page.locator("#canvas").scrollIntoViewIfNeeded();
  const box = await page.locator("#canvas").boundingBox();
  const from = await canvas(page, "from");
  await page.mouse.move(box.x + 600, box.y + 30);
  await page.mouse.down();
  await page.mouse.move(box.x + 500, box.y + 30, { steps: 4 });
  await page.mouse.up();
  await frame(page);
  const width = await span();
  assert.ok(Math.abs(await canvas(page, "from") - from - (100 / box.width) * width) < width / 100);
  await page.keyboard.down("Control");
  await page.mouse.wheel(0, -200);
  await page.keyboard.up("Control");
  assert.ok(await span() < width * 0.8);
  await page.locator("#whole").click();
  assert.equal(await span(), whole);
  assert.deepEqual(complaints, []);
  await close();
});

test("the pointer is told of the event and the gate that decided", async () => {
  const { page, complaints, close } = await drawn({ hash: "#t=1.3631s&client=readers/1&span=3ms" });
  await page.keyboard.press("Escape");
  await page.locator("#canvas").scrollIntoViewIfNeeded();
  const seen = new Set();
  const point = async (shares) => {
    const box = await page.locator("#canvas").boundingBox();
    for (let y = 20; y < box.height - 4; y += 6) {
      for (const share of shares) {
        await page.mouse.move(box.x + box.width * share, box.y + y);
        const tip = page.locator("#tip");
        if (await tip.isVisible()) seen.add(await tip.textContent());
      }
    }
  };
  await point([0.35, 0.5, 0.55, 0.6]);
  // Where everything is in view, it is counted.
  await page.locator("#whole").click();
  await page.locator("#canvas").scrollIntoViewIfNeeded();
  await frame(page);
  await point([0.3]);
  const all = [...seen].join("\n");
  assert.match(all, /receives -REDIRECT .*Decided at .* and redirects it/);
  assert.match(all, /failover-in-progress to new, 1\.\d+s to 3\.\d+s/);
  assert.match(all, /other clients, .* to .*: \d+ (request|redirect|BOUNCE)/);
  assert.deepEqual(complaints, []);
  await close();
});

test("every bounced client has a row that leads to its first redirect", async () => {
  const { page, complaints, close } = await drawn();
  const { bounced_clients: clients } = JSON.parse(run("run", SLOW, "--seed", "1", "--format", "json"));
  const table = await cells(page, `${clients.length} bounced clients, the longest chain first`);
  assert.deepEqual(table.map(([name]) => name).sort(), clients.map(({ client }) => client).sort());

  const [name] = table.at(-1);
  await page.getByRole("link", { name, exact: true }).click();
  await page.locator("#event strong", { hasText: name }).waitFor();
  assert.match((await rows(page)).join("\n"), /REDIRECT/);
  assert.deepEqual(complaints, []);
  await close();
});

test("commands are shown by how long they took, and lead to their client", async () => {
  const { page, complaints, close } = await drawn();
  await page.locator("#whole").click();
  await frame(page);
  const { commands } = JSON.parse(run("run", SLOW, "--seed", "1", "--format", "json"));
  const ended = (commands.served + commands.failed).toLocaleString("en");
  const said = await page.locator("#load .said").textContent();
  assert.ok(said.startsWith(`${ended} commands end in view: half within `), said);
  const canvas = page.locator("#load-canvas");
  await canvas.scrollIntoViewIfNeeded();
  const box = await canvas.boundingBox();
  const tip = page.locator("#load .tip");
  let found;
  for (let x = 20; x < box.width && !found; x += 9) {
    await page.mouse.move(box.x + x, box.y + 150);
    if (await tip.isVisible()) found = { x, words: await tip.textContent() };
  }
  const [, at, client] = found.words.match(/^(\S+) (\S+) /);
  await page.mouse.click(box.x + found.x, box.y + 150);
  await frame(page);
  assert.ok((await page.locator("#place").textContent()).startsWith(at));
  assert.equal(await page.locator("#event strong").textContent(), client);
  assert.deepEqual(complaints, []);
  await close();
});

test("what is lost is drawn and said to be lost", async () => {
  const lost = make("run-lost", "scenarios/psync-reply-lost.json", "--seed", "1");
  const { page, complaints, close } = await drawn({ path: lost });
  const before = await inked(page, "--bad");
  await page.locator('#kinds input[value="handshake"]').uncheck();
  await frame(page);
  assert.ok(await inked(page, "--bad") < before);
  assert.deepEqual(complaints, []);
  await close();
});

test("it prints on white, without its controls", async () => {
  const { page, close } = await drawn({ scheme: "dark" });
  assert.equal(await inked(page, "--paper") > 1000, true);
  await page.evaluate(() => window.dispatchEvent(new Event("beforeprint")));
  await page.emulateMedia({ media: "print" });
  const paper = await page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  assert.equal(paper, "rgb(255, 255, 255)");
  const corner = await page.evaluate(() => {
    const canvas = document.getElementById("canvas");
    return [...canvas.getContext("2d").getImageData(canvas.width - 2, canvas.height - 2, 1, 1).data];
  });
  assert.deepEqual(corner, [255, 255, 255, 255], "the diagram, too");
  await picture(page, "run-printed");
  assert.equal(await page.locator(".controls:visible, #kinds:visible, #keys:visible").count(), 0);
  assert.ok(await page.locator("#canvas").isVisible());
  await page.pdf({ path: join(folder, "run.pdf") });
  await close();
});

test("a thousand clients and two hundred thousand events stay fluid", async (t) => {
  // Recorded to be looked at, not asserted: machines differ. The size is asserted.
  const scenario = join(folder, "crowd.json");
  writeFileSync(scenario, JSON.stringify({
    name: "crowd", version: "8.0.0-rc1",
    nodes: [{ name: "old" }, { name: "new", replica_of: "old" }],
    clients: [{ name: "app", count: 1000, start: "old", library: "warm",
      workload: { pace: { closed: { workers: 1, think: "100ms" } } } }],
    timeline: [
      { at: "1s", do: { command: { node: "old", run: ["FAILOVER TO new 6379 TIMEOUT 10000"] } } },
      { when: { node: "old", failover_state: "failover-in-progress" },
        do: { clog: { from: "old", to: "new", lasts: "200ms" } } },
    ],
    phases: { faults_until: "2500ms", load_until: "4s" },
  }));
  const json = JSON.parse(run("run", scenario, "--seed", "1", "--format", "json"));
  assert.equal(json.clients.total, 1000);
  assert.ok(json.events >= 200_000, `${json.events}`);
  const crowd = make("crowd", scenario, "--seed", "1");
  const bytes = statSync(crowd).size;
  assert.ok(bytes < 15e6, `${bytes}`);
  const { page, complaints, close } = await drawn({ path: crowd });
  const [paint, ready] = await page.evaluate(() => [
    performance.getEntriesByType("paint").find(({ name }) => name === "first-contentful-paint").startTime,
    Number(document.documentElement.dataset.drawn),
  ]);
  const frames = await page.evaluate(async () => {
    const canvas = document.getElementById("canvas");
    const took = [];
    const turn = () => new Promise((resolve) => requestAnimationFrame(resolve));
    for (const [button, times] of [["closer", 14], ["wider", 14]]) {
      for (let i = 0; i < times; i += 1) {
        const begun = performance.now();
        document.getElementById(button).click();
        await turn();
        await turn();
        took.push({ frame: performance.now() - begun, draw: Number(canvas.dataset.took) });
      }
    }
    return took;
  });
  const worst = (key) => Math.max(...frames.map((frame) => frame[key]));
  const figures = {
    events: json.events, bytes, first_paint_ms: Math.round(paint), drawn_ms: ready,
    slowest_draw_ms: worst("draw"), slowest_zoom_ms: Math.round(worst("frame")),
  };
  writeFileSync(join(folder, "crowd.measured.json"), JSON.stringify(figures, null, 2) + "\n");
  t.diagnostic(JSON.stringify(figures));
  await picture(page, "crowd");
  assert.deepEqual(complaints, []);
  await close();
});

test("findings are visited in order of time", async () => {
  const { page, close } = await drawn();
  await page.locator("#diagram").focus();
  const first = parseFloat(await place(page));
  const seen = [first];
  for (let i = 0; i < 3; i++) {
    await page.keyboard.press("n");
    seen.push(parseFloat(await place(page)));
  }
  assert.ok(seen.every((at, i) => !i || at > seen[i - 1]), seen.join());
  await page.keyboard.press("N");
  assert.equal(parseFloat(await place(page)), seen[2]);
  await page.keyboard.press("End");
  await page.keyboard.press("n");
  assert.equal(await page.locator("#said").textContent(), "No finding after this point.");
  await close();
});
