import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { cells, folder, holds, launch, make, open, overhang, overlaps, picture, run } from "./fixture.mjs";

const SLOW = "scenarios/handover-slow.json";
let browser;
before(async () => { browser = await launch(); });
after(() => browser.close());

/** JSON of a command, and the page of it. */
function both(name, ...args) {
  const text = run(...args, "--format", "json");
  const path = join(folder, `${name}.json`);
  writeFileSync(path, text);
  return { json: JSON.parse(text), path: make(name, path) };
}

const grouped = (n) => n.toLocaleString("en");

test("a sweep", async (t) => {
  const { json, path } = both("sweep", "sweep", SLOW, "--seeds", "0..40", "--detail");
  await t.test("holds in every view", () => holds(browser, path, "sweep"));

  await t.test("has the same figures as its JSON", async () => {
    const { page, close } = await open(browser, path);
    const worst = json.worst_seeds.map(({ seed, max_chain }) => `${seed} (${max_chain})`).join(", ");
    assert.ok((await page.locator("main").innerText()).includes(worst), worst);
    const checks = await cells(page, "Findings of each check in all runs");
    assert.deepEqual(Object.fromEntries(checks.filter(([name]) => !name.startsWith("↳")).map((row) => [row[0], row[3]])),
      Object.fromEntries(Object.entries(json.findings).map(([check, count]) => [check, grouped(count)])));
    const chains = await cells(page, "Redirects and bounces per command");
    assert.deepEqual(chains.map((row) => row[1]).filter((n) => n !== "0"),
      json.detail.chains.map(({ count }) => grouped(count)));
    const outages = await cells(page, "Longest outage per client");
    assert.deepEqual(outages.map((row) => row[2]).filter((n) => n !== "0"),
      json.detail.write_outages_ns.map(({ count }) => grouped(count)));
    const map = await cells(page, "Redirects by seed, and when most of them happened");
    assert.deepEqual(map.map((row) => row[2]),
      json.detail.redirects.rows.map(({ redirects }) => grouped(redirects.reduce((a, b) => a + b, 0))));
    await close();
  });

  await t.test("can be sorted, by keyboard too", async () => {
    const { page, complaints, close } = await open(browser, path);
    const caption = "Redirects by seed, and when most of them happened";
    await page.locator("#heat summary").click();
    const head = page.locator("table", { hasText: caption }).locator("th button", { hasText: "From seed" });
    const seeds = async () => (await cells(page, caption)).map(([seed]) => Number(seed));
    await head.focus();
    await page.keyboard.press("Enter");
    assert.deepEqual(await seeds(), json.detail.redirects.rows.map(({ from }) => Number(from)).sort((a, b) => a - b));
    await head.click();
    assert.deepEqual(await seeds(), json.detail.redirects.rows.map(({ from }) => Number(from)).sort((a, b) => b - a));
    assert.deepEqual(complaints, []);
    await close();
  });

  await t.test("tells what a cell of the map holds, by pointer and by keys", async () => {
    const { page, complaints, close } = await open(browser, path);
    const map = page.locator("#heat svg.wide");
    const readout = page.locator("#heat .readout");
    await map.focus();
    await page.keyboard.press("ArrowDown");
    assert.match(await readout.textContent(), /^seed 0, 0\.000s to [\d.]+s: 0 redirects in 1 run$/);
    await page.keyboard.press("ArrowDown");
    assert.match(await readout.textContent(), /^seed 1, /);
    const place = json.detail.redirects.rows[1].redirects.findIndex((n) => n > 0);
    for (let step = 0; step < place; step += 1) await page.keyboard.press("ArrowRight");
    const count = grouped(json.detail.redirects.rows[1].redirects[place]);
    assert.ok((await readout.textContent()).endsWith(`: ${count} redirects in 1 run`));
    const story = page.locator("#heat .story");
    assert.ok(await story.isHidden());
    await page.keyboard.press("Enter");
    const begins = (Math.floor(place * json.detail.redirects.column_ns / 1e6) / 1e3).toFixed(3);
    const command = `rebound replay ${SLOW} --seed 1 --version 8.0.0-rc1 --from ${begins}s`;
    assert.equal(await story.locator("code").textContent(), command);
    await page.keyboard.press("Tab");
    assert.equal(await page.evaluate(() => document.activeElement.getAttribute("aria-label")), `Copy: ${command}`);
    const told = run(...command.split(" ").slice(1), "--limit", "3");
    assert.ok(Number.parseFloat(told) >= Number(begins), told);
    await map.scrollIntoViewIfNeeded();
    const box = await map.boundingBox();
    await page.mouse.move(box.x + box.width / 2, box.y + box.height / 3);
    assert.match(await readout.textContent(), /^seed \d+, /);
    await page.mouse.click(box.x + box.width / 2, box.y + box.height / 3);
    const [, seed] = (await readout.textContent()).match(/^seed (\d+), /);
    assert.ok((await story.textContent()).includes(`--seed ${seed} `));
    assert.deepEqual(complaints, []);
    await close();
  });

  await t.test("prints on a page's width, without its buttons", async () => {
    // A4 between usual margins.
    const { page, close } = await open(browser, path, { width: 718, scheme: "dark" });
    await page.emulateMedia({ media: "print", colorScheme: "light" });
    assert.equal(await page.locator("button.copy:visible").count(), 0);
    assert.equal(await overhang(page), 0);
    assert.deepEqual(await overlaps(page), []);
    await picture(page, "sweep-print");
    await close();
  });

  await t.test("copies a command", async () => {
    const { page, close } = await open(browser, path);
    const button = page.locator("button.copy").first();
    await button.click();
    // With leave it is copied, else selected.
    await page.waitForFunction((b) => /Copied|Selected/.test(b.textContent), await button.elementHandle());
    await close();
  });

  await t.test("is whole without scripts", async () => {
    const { page, close } = await open(browser, path, { javaScriptEnabled: false });
    const text = await page.locator("main").innerText();
    for (const part of ["40 flagged (100%)", "bounce", "Longest outage per client", "rebound run"]) {
      assert.ok(text.includes(part), part);
    }
    assert.equal(await page.locator("button:visible").count(), 0);
    await close();
  });
});

test("a clean sweep without detail says what it lacks", async () => {
  const { path } = both("sweep-clean", "sweep", "scenarios/clean-failover.json", "--seeds", "0..5");
  await holds(browser, path, "sweep-clean");
  const { page, close } = await open(browser, path);
  const text = await page.locator("main").innerText();
  assert.ok(text.includes("rebound report scenarios/clean-failover.json --seeds 0..5"), text);
  await close();
});

test("a comparison", async (t) => {
  const { json, path } = both("comparison", "compare", SLOW, "--seeds", "0..10", "--versions",
    "8.0.0-rc1,state-check,pause-first,8.0.1,8.0.1+target-holds+idempotent-promotion");
  await t.test("holds in every view", () => holds(browser, path, "comparison"));

  await t.test("has the same figures as its JSON", async () => {
    const { page, close } = await open(browser, path);
    const behaviours = json.scenarios[0].behaviours;
    const flagged = await cells(page, "handover-slow: runs flagged by each check");
    assert.deepEqual(flagged, ["bounce", "connection-storm", "error-surfaced"].map((check) =>
      [check, ...behaviours.map(({ findings }) => String(findings[check]?.runs ?? 0))]));
    const figures = await cells(page,
      "handover-slow: figures of a run; a bar shows a value's share of the greatest in its row");
    const chain = figures.find(([label]) => label === "longest chain, max");
    assert.deepEqual(chain.slice(1),
      behaviours.map(({ figures }) => grouped(figures["longest-chain"].max)));
    const served = await cells(page, "handover-slow: commands served per second");
    assert.equal(served.length, behaviours[0].course.served.length);
    await close();
  });

  await t.test("has the command that shows the worst run of a check", async () => {
    const { page, complaints, close } = await open(browser, path);
    const { worst_seed: seed } = json.scenarios[0].behaviours[2].findings.bounce;
    const target = page.locator("li", { hasText: "pause-first, bounce: seed" });
    assert.ok((await target.textContent()).includes(
      `rebound replay ${SLOW} --seed ${seed} --version pause-first`), await target.textContent());
    assert.deepEqual(complaints, []);
    await close();
  });

  await t.test("has a picture for each behaviour and measure", async () => {
    const { page, close } = await open(browser, path);
    for (const measure of ["Redirects per second", "Commands postponed at a time", "Commands served per second"]) {
      assert.equal(await page.locator(`svg[aria-label^="${measure} under "]`).count(), 5, measure);
    }
    await close();
  });
});

test("a comparison of several scenarios begins with all of them", async () => {
  const { json, path } = both("comparisons", "compare", SLOW, "scenarios/clean-failover.json",
    "--seeds", "0..3", "--versions", "8.0.0-rc1,merged");
  await holds(browser, path, "comparisons");
  const { page, close } = await open(browser, path);
  assert.deepEqual(await cells(page, "Flagged runs of each scenario"), json.scenarios.map(
    ({ scenario, behaviours }) => [scenario, ...behaviours.map(({ verdicts }) => verdicts.flagged ? "100%" : "0%")]));
  await page.getByRole("link", { name: "clean-failover", exact: true }).first().click();
  assert.equal(await page.locator(":target").textContent(), "clean-failover");
  await close();
});

test("a list of pages leads to them", async () => {
  const pages = join(folder, "list");
  rmSync(pages, { recursive: true, force: true });
  mkdirSync(pages);
  for (const [name, ...args] of [["run", "--seed", "2"], ["sweep", "--seeds", "0..3", "--version", "merged"]]) {
    run("report", SLOW, ...args, "--out", join(pages, `${name} 100%.html`));
  }
  run("report", pages);
  const path = join(pages, "index.html");
  await holds(browser, path, "list");
  const { page, close } = await open(browser, path);
  assert.deepEqual((await cells(page, "The pages of this folder")).map((row) => row.slice(0, 4)), [
    ["handover-slow under 8.0.0-rc1, seed 2", "run", "flagged by bounce, connection-storm", "2"],
    ["handover-slow under merged, seeds 0..3", "sweep", "clean: 3 runs", "0..3"],
  ]);
  await page.getByRole("link", { name: "seeds 0..3" }).click();
  assert.equal(await page.title(), "handover-slow under merged, seeds 0..3");
  await close();
});

test("every heading leads to itself, by keyboard too", async () => {
  const path = make("headings", SLOW, "--seeds", "0..2", "--versions", "8.0.0-rc1,merged");
  const { page, complaints, close } = await open(browser, path);
  const headings = await page.locator("h2, h3").evaluateAll((all) =>
    all.map((one) => [one.id, one.querySelector("a")?.getAttribute("href")]));
  assert.ok(headings.length > 4 && headings.every(([id, href]) => id && href === `#${id}`), String(headings));
  assert.equal(new Set(headings.map(([id]) => id)).size, headings.length);
  const link = page.getByRole("heading", { name: "Figures", exact: true }).getByRole("link");
  const mark = () => link.evaluate((one) => getComputedStyle(one, "::after").opacity);
  assert.equal(await mark(), "0");
  await page.keyboard.press("Tab");
  await link.focus();
  assert.equal(await mark(), "1");
  await page.keyboard.press("Enter");
  assert.equal(new URL(page.url()).hash, "#handover-slow-figures");
  assert.deepEqual(complaints, []);
  await close();
});

test("all checks", async () => {
  const { json, path } = both("check-all", "check", "--seeds-per-scenario", "1");
  await holds(browser, path, "check-all");
  const { page, close } = await open(browser, path);
  assert.equal(await page.locator(".item").count(), json.items.length);
  await close();
});

test("a check", async (t) => {
  // A hand-made one, since nothing that is shipped fails.
  const item = (outcome, behaviour, differs) => ({
    kind: "expectation", scenario: SLOW, behaviour, seeds: "0..20", outcome,
    expected: "every run clean, no chain longer than 1",
    found: differs ? "20 of 20 runs flagged" : "as expected",
    ...(differs && { note: "issue 821: thousands of redirects in a row" }),
    replay: differs ? `rebound replay ${SLOW} --seed 0 --version ${behaviour}` : null,
  });
  const items = [item("passed", "8.0.1", false), item("passed", "merged", false),
    item("drifted", "8.1", true), item("failed", "8.0.0-rc1", true)];
  const json = join(folder, "check.json");
  writeFileSync(json, JSON.stringify({
    schema: "rebound.check/1", model: "1", items, totals: { passed: 2, drifted: 1, failed: 1 },
  }));
  const path = make("check", json);
  await t.test("holds in every view", () => holds(browser, path, "check"));

  await t.test("shows what failed first, and folds what passed", async () => {
    const { page, complaints, close } = await open(browser, path);
    const shown = async () => (await page.locator(".item:visible .verdict").allTextContents()).map((word) => word.trim());
    assert.deepEqual(await shown(), ["FAILED", "drifted"]);
    await page.locator("summary", { hasText: "2 items passed" }).click();
    assert.deepEqual(await shown(), ["FAILED", "drifted", "passed", "passed"]);
    assert.deepEqual(await cells(page, "Scenarios and versions"), [[SLOW, "passed", "passed", "drifted", "FAILED"]]);
    assert.deepEqual(complaints, []);
    await close();
  });

  await t.test("says of what failed first what was found", async () => {
    const { page, close } = await open(browser, path);
    const facts = page.locator(".item").first().locator("dl");
    assert.deepEqual(await facts.locator("dt").allTextContents(), ["found", "replay", "reason"]);
    assert.equal((await facts.locator("dd").nth(2).textContent()).trim(), "issue 821: thousands of redirects in a row");
    await close();
  });

  await t.test("leads from a scenario and behaviour to its item", async () => {
    const { page, complaints, close } = await open(browser, path);
    await page.locator("summary", { hasText: "1 scenario under 4 versions" }).click();
    await page.locator("table a", { hasText: "passed" }).first().click();
    const item = page.locator(".item:has(:target)");
    await item.waitFor();
    assert.ok((await item.textContent()).includes(`${SLOW} under 8.0.1`));
    assert.deepEqual(complaints, []);
    await close();
  });
});
