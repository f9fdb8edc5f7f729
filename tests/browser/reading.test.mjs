// Below its first screen, a page can be read and used: its tables, its links and its steps.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, open } from "./fixture.mjs";
import { HANDOVER, Lab } from "./lab.mjs";

const lab = new Lab("reading");
const COMMANDS = {
  run: `rebound run ${HANDOVER}`,
  sweep: "rebound sweep handover-lossy --seeds 10..18 --no-advice",
  compare: `rebound compare ${HANDOVER} --seeds 0..2 --versions 8.0.0-rc1,state-check,pause-first,combined,merged,8.0.1`,
  drill: "rebound drill sentinel.conf valkey.conf --clients 1 --seeds 1 --drill crash,quick-restart,planned-failover",
};
const pages = {};
let browser;
before(async () => {
  browser = await launch();
  for (const [name, command] of Object.entries(COMMANDS)) pages[name] = lab.page(name, command);
});
after(() => browser.close());

/** Opens a page with all of its folded parts. */
async function unfolded(t, name, width = 1280) {
  const { page, complaints, close } = await open(browser, pages[name].path, { width });
  t.after(async () => {
    await close();
    assert.deepEqual(complaints, []);
  });
  await page.locator("details").evaluateAll((all) => {
    for (const details of all) details.open = true;
  });
  if (name === "run") await page.waitForSelector("html[data-drawn]");
  return page;
}

/** Returns the matches of a pattern within an element that lie on more than one line. */
function brokenWords(page, selector, pattern) {
  return page.locator(selector).evaluateAll((elements, pattern) => {
    const broken = [];
    for (const element of elements) {
      const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
      for (let node = walker.nextNode(); node; node = walker.nextNode()) {
        if (node.parentElement.closest("pre, svg")) continue;
        for (const match of node.data.matchAll(pattern)) {
          const range = document.createRange();
          range.setStart(node, match.index);
          range.setEnd(node, match.index + match[0].length);
          if (new Set([...range.getClientRects()].map(({ top }) => top)).size > 1) broken.push(match[0]);
        }
      }
    }
    return broken;
  }, pattern);
}

for (const name of Object.keys(COMMANDS)) {
  test(`the page of ${name} has no odd text and no link without a target`, async (t) => {
    for (const width of [1280, 390]) {
      const page = await unfolded(t, name, width);
      // A quotation has the characters of its source.
      await page.addStyleTag({ content: "pre { display: none; }" });
      const text = await page.locator("main").innerText();
      assert.equal(text.match(/^.*(`|(?<![\d,.])1 (redirects|replies|errors)).*$/gm), null);
      assert.deepEqual(await brokenWords(page, "main", /--[a-z][a-z-]*/g), []);
      assert.deepEqual(await brokenWords(page, "thead", /[a-z]{2,}/g), []);

      const targets = await page.locator('a[href^="#"]:not([href^="#t="])').evaluateAll((links) =>
        links.map((link) => decodeURIComponent(link.hash.slice(1))).filter((id) => !document.getElementById(id)));
      assert.deepEqual(targets, []);
    }
  });
}

test("each column of figures sorts by their values", async (t) => {
  const units = { ms: 1e-3, us: 1e-6 };
  const value = (text) => {
    const [, digits, unit] = text.match(/^([\d,.]*)(\w*)/);
    return digits ? Number(digits.replaceAll(",", "")) * (units[unit] ?? 1) : -1;
  };
  for (const name of ["sweep", "run"]) {
    const table = (await unfolded(t, name)).locator("table.sortable");
    const heads = await table.locator("thead button").all();
    assert.ok(heads.length >= 5, name);
    for (const [column, head] of heads.entries()) {
      await head.click();
      const values = (await table.locator(`tbody tr > :nth-child(${column + 1})`).allTextContents()).map(value);
      assert.deepEqual(values, values.toSorted((a, b) => a - b), await head.textContent());
    }
  }
});

test("a click on a sweep's seed gives the command that explains it", async (t) => {
  const page = await unfolded(t, "sweep");
  for (const seed of pages.sweep.json.flagged_seeds.first.slice(0, 2)) {
    await page.locator("dd").getByRole("link", { name: seed, exact: true }).click();
    const command = await page.locator(".command:has(:focus) code").textContent();
    const run = lab.json(`${command} --no-advice`);
    assert.deepEqual([run.seed, run.verdict], [seed, "flagged"]);
  }
  assert.equal(await page.locator("h2").first().textContent(), "Redirects over time");
});

test("a comparison says what each version is, and keeps their names above its figures", async (t) => {
  for (const width of [1280, 900, 390]) {
    const page = await unfolded(t, "compare", width);
    assert.match(await page.locator('dt:text-is("merged") + dd').textContent(), /the fix that was merged/);

    const table = page.locator("table.compared").first();
    const row = table.locator("tbody tr").nth(40);
    await row.evaluate((element) => element.scrollIntoView({ block: "center" }));
    if (await table.locator("thead").isHidden()) {
      assert.equal(await row.locator("td").last().getAttribute("data-label"), "8.0.1");
    } else {
      const { y } = await table.locator("thead").boundingBox();
      assert.ok(y >= -1 && y < (await row.boundingBox()).y, `the head is at ${y}, at a width of ${width}`);
    }
  }
});

test("a drill's page lists its sections, and its diagrams fit", async (t) => {
  const page = await unfolded(t, "drill");
  const contents = page.getByRole("navigation", { name: "Contents" }).getByRole("link");
  assert.deepEqual(await contents.allTextContents(), await page.locator("h2").allTextContents());

  const excess = await page.locator(".story .scroll").evaluateAll((all) => all.map((box) => box.scrollWidth - box.clientWidth));
  assert.deepEqual(new Set(excess), new Set([0]));
});

test("a drill's warnings stand out, its references lead to their steps, and its steps can be copied", async (t) => {
  const page = await unfolded(t, "drill");
  assert.equal(await page.locator(".caveat", { hasText: "Do not begin by editing the file" }).count(), 1);

  const references = await page.locator("ol a[href]").all();
  const text = (await page.locator("ol").allTextContents()).join();
  assert.equal(references.length, text.match(/(to|at|in) step \d/g).length);
  for (const reference of references) {
    const [, number, change] = (await reference.textContent()).match(/^step (\d+)(?: of (.*))?$/);
    await reference.click();
    const step = await page.locator("ol > li:has(:target)").evaluate((item) => {
      const list = item.parentElement;
      const headings = [...document.querySelectorAll("h2")];
      const heading = headings.findLast((one) => one.compareDocumentPosition(list) & Node.DOCUMENT_POSITION_FOLLOWING);
      return { number: String([...list.children].indexOf(item) + 1), heading: heading.textContent };
    });
    assert.equal(step.number, number);
    if (change) assert.ok(step.heading.startsWith(`${change}:`), step.heading);
  }

  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  const copied = await page.locator(":is(ol, .script) button.copy").evaluateAll(async (buttons) => {
    const texts = [];
    for (const button of buttons) {
      button.click();
      texts.push(await navigator.clipboard.readText());
    }
    return texts;
  });
  const { changes, rollout } = pages.drill.json.procedure;
  const runbooks = [...changes.map(({ runbook }) => runbook), rollout].filter(Boolean);
  const actions = runbooks.flatMap(({ steps }) => steps).flatMap(({ actions }) => actions);
  const commands = actions.flatMap(({ command, commands }) => command ?? commands ?? []);
  const scripts = runbooks.flatMap(({ diff_command: script }) => script?.trimEnd() ?? []);
  assert.ok(commands.includes("CONFIG SET appendonly yes") && scripts.length > 0);
  assert.deepEqual(new Set(copied), new Set([...commands, ...scripts]));
});
