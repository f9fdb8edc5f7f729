// Runs under several behaviours in one page, and what only clusters have.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { holds, launch, make, open, openTimeline } from "./fixture.mjs";

let browser;
let path;
before(async () => {
  browser = await launch();
  path = make("beside", "scenarios/handover-slow.json", "--versions", "8.0.0-rc1,merged");
});
after(() => browser.close());

test("two runs hold in every view", () => holds(browser, path, "beside"));

test("they share time, clients and filter", async () => {
  const { page, complaints, close } = await open(browser, path);
  await openTimeline(page);
  const pictures = page.locator(".picture canvas");
  assert.equal(await pictures.count(), 2);
  const [broken, cured] = await page.locator(".event").allTextContents();
  assert.match(broken, /^readers\/2 receives -REDIRECT/);
  assert.match(cured, /^1\.319855s old handles GET #136 from readers\/2 and postpones it/);
  const heads = page.locator("#states thead th");
  assert.deepEqual(await heads.allTextContents(), ["Who", "8.0.0-rc1", "merged"]);
  const readers = page.locator("#states tr", { hasText: "readers/2" });
  const [under, other] = await readers.locator("td").allTextContents();
  assert.match(under, /redirected by new to old/);
  assert.match(other, /postponed by old/);
  // A client that loses its lane in one loses it in both.
  const [height, below] = await pictures.evaluateAll((all) => all.map((one) => one.clientHeight));
  await page.getByRole("button", { name: "Hide client readers/0" }).click();
  await page.waitForFunction((height) => document.getElementById("canvas").clientHeight < height, height);
  assert.ok((await pictures.nth(1).evaluate((one) => one.clientHeight)) < below);
  // A click in the second run moves the cursor of both.
  const before = await page.locator("#place").textContent();
  const box = await pictures.nth(1).boundingBox();
  await pictures.nth(1).click({ position: { x: box.width * 0.8, y: box.height - 4 } });
  const now = await page.locator("#place").textContent();
  assert.ok(parseFloat(now) > parseFloat(before), `${before}, then ${now}`);
  assert.deepEqual(complaints, []);
  await close();
});

test("a cluster says who is failing for whom", async () => {
  const cluster = make("cluster", "scenarios/cluster-partition.json");
  await holds(browser, cluster, "cluster");
  const { page, close } = await open(browser, cluster, { hash: "#t=5s&span=12s" });
  await openTimeline(page);
  const key = await page.locator("[data-bands]:visible").allTextContents();
  assert.ok(key.includes("marked PFAIL or FAIL") && !key.includes("two writable primaries"), key.join());
  const a = page.locator("#states tr").first();
  assert.match(await a.textContent(), /5,461 slots, epoch 1, considers the cluster down, .*mark it as failed \(FAIL\)/);
  await page.locator("#canvas").hover({ position: { x: 620, y: 57 } });
  assert.match(await page.locator("#tip").textContent(), /^a: primary, cluster down: it could not reach a majority/);
  await close();
});
