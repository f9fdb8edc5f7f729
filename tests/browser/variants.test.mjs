// The chart of commands over time, on the pages of a run and of suggested changes.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { cells, folder, holds, launch, make, open, run } from "./fixture.mjs";

const DRILL = join(folder, "drill.json");
writeFileSync(DRILL, JSON.stringify({
  name: "<b>drill</b>",
  version: "8.1",
  nodes: [{ name: "a" }, { name: "b", replica_of: "a" }],
  sentinel: { version: "8.1" },
  clients: [{
    name: "app",
    count: 8,
    library: "lettuce-sentinel",
    workload: { pace: { closed: { workers: 1, think: "200ms" } } },
  }],
  phases: { faults_until: "30s", load_until: "40s" },
  timeline: [{ at: "10s", do: { sentinel: { failover: "classic" } } }],
}));

let browser;
before(async () => { browser = await launch(); });
after(() => browser.close());

test("a run's chart marks a step at its time, and commands fail after it", async () => {
  const path = make("drill-run", DRILL, "--set", "min-replicas-to-write=1");
  const { page, complaints, close } = await open(browser, path);
  const chart = page.locator("figure svg.wide");
  assert.equal(await chart.locator(".event-bar.is-step").textContent(), "SENTINEL FAILOVER on sentinel/0 at 10.0s");
  assert.equal(await chart.locator(".event-bar.is-step").getAttribute("x"),
    await chart.locator("text", { hasText: /^10s$/ }).getAttribute("x"));
  const rows = await cells(page, "The run over time");
  const [firstFailure] = rows.find(([, , values]) => /failed [1-9]/.test(values));
  // A row is named after the start of its bin.
  assert.match(firstFailure, /^(9\.9\d|10(\.\d)?)s$/);
  assert.deepEqual(complaints, []);
  await close();
});

test("suggestions have a chart for each row, with its own steps", async () => {
  const path = join(folder, "suggestions.html");
  const { variants } = JSON.parse(
    run("compare", DRILL, "--suggest", "--seeds", "0..5", "--html", path, "--format", "json"));
  await holds(browser, path, "suggestions");
  const { page, close } = await open(browser, path);
  assert.match(await page.locator("h1").textContent(), /^<b>drill<\/b> under 8\.1/);
  const marks = await page.locator('svg[aria-label^="Commands served per second"]').evaluateAll((charts) =>
    charts.map((chart) => chart.querySelectorAll("line.step").length));
  assert.deepEqual(marks, variants.rows.map(({ steps }) => steps.length));
  const pause = page.locator("details", { hasText: "pause first, disconnect later" });
  assert.match(await pause.locator("li").first().textContent(), /^9\.9s: CLIENT PAUSE/);
  await close();
});
