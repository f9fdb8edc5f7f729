// Runs each command that a page offers to copy, and compares its result with what the page says.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, open } from "./fixture.mjs";
import { HANDOVER, Lab } from "./lab.mjs";

const lab = new Lab("commands");
let browser;
before(async () => { browser = await launch(); });
after(() => browser.close());

/** Presses each button, and returns what it copies with the words that introduce it. */
async function offers(page) {
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  return page.evaluate(async () => {
    const all = [];
    for (const button of document.querySelectorAll("p.command button.copy")) {
      const block = button.parentElement;
      if (!block.querySelector("code").textContent) continue;
      button.click();
      const context = block.closest(".finding, .item, .trial") ?? block.previousElementSibling ?? block.closest("li, dl");
      const before = document.createRange();
      before.setStartBefore(context);
      before.setEndBefore(block);
      all.push({ command: await navigator.clipboard.readText(), says: context.textContent, before: before.toString() });
    }
    return all;
  });
}

const number = (digits) => Number(digits.replaceAll(",", ""));

/** Runs `rebound replay`, and returns its story with the report of the run that it has told. */
function replay(command) {
  const story = lab.shell(command);
  const selection = / --(client|from|until|node|kind) \S+/g;
  const run = lab.json(command.replace("rebound replay", "rebound run --no-advice").replace(selection, ""));
  const [, events, verdict] = story.match(/ of ([\d,]+) events; (\w+)/);
  assert.deepEqual([number(events), verdict], [run.events, run.verdict]);
  return { story, run };
}

/** What a page can say about a command, each with the check that the command does it. */
const CLAIMS = [
  [/^To try the fix/, ({ command }, _, page) => {
    const sweep = lab.json(command);
    assert.ok(page.findings_total?.bounce ?? page.findings.bounce);
    assert.equal(sweep.scenario, page.scenario);
    assert.equal(sweep.findings.bounce ?? 0, 0);
  }],
  [/^To run it without (.*):/, ({ command }, [, step], page) => {
    const actions = (run) => run.steps.map(({ action }) => action);
    const run = lab.json(command);
    assert.ok(actions(page).includes(step) && !actions(run).includes(step), step);
    assert.deepEqual([run.seed, run.behaviour], [page.seed, page.behaviour]);
    assert.equal(run.findings_total[page.findings[0].check] ?? 0, 0);
  }],
  [/^To keep this seed/, ({ command }, _, page) => {
    lab.shell(command);
    const { regressions } = JSON.parse(lab.shell("cat scenarios/regressions.json"));
    assert.ok(regressions.some(({ trace_hash: hash }) => hash === page.trace_hash));
    assert.equal(lab.json("rebound check").totals.failed, 0);
  }],
  [/^To try other timings/, ({ command }, _, page) => {
    const sweep = lab.json(command);
    assert.deepEqual([sweep.scenario_hash, sweep.behaviour], [page.scenario_hash, page.behaviour]);
    assert.ok(sweep.verdicts.clean > 1);
  }],
  [/^To see the events/, ({ command }, _, page) => assert.equal(replay(command).run.trace_hash, page.trace_hash)],
  [/^Start with seed (\d+)/, ({ command }, [, seed], page) => {
    const run = lab.json(command);
    assert.deepEqual([run.seed, run.scenario_hash, run.behaviour], [seed, page.scenario_hash, page.behaviour]);
    assert.equal(run.verdict, "flagged");
  }],
  [/^Next:/, ({ command }, _, page) => {
    const run = lab.json(command);
    const compared = page.scenarios[0].behaviours.find(({ behaviour }) => behaviour === run.behaviour);
    assert.ok(run.findings[0].check in compared.findings);
  }],
  [/^(\S+), ([\w-]+): seed (\d+) has ([\d,]+) of/, ({ command }, [, version, check, seed, findings]) => {
    const { run } = replay(command);
    assert.deepEqual([run.behaviour, run.seed, run.findings_total[check]], [version, seed, number(findings)]);
  }],
  // A finding of a run.
  [/^([\w-]+) (?:from|at) [\d.]+s(?: for \w[\w.]*)?(?:, (\S+\/\d+))?/, ({ command }, [, check, client], page) => {
    const { story, run } = replay(command);
    assert.equal(run.trace_hash, page.trace_hash);
    if (client) assert.match(story, new RegExp(`s +${client} +`));
    if (check === "bounce") assert.match(story, new RegExp(`${client} .*BOUNCE`));
  }],
  // A kept seed.
  [/^FAILED.*found\s*(\w+).*?trace ([0-9a-f]{32})/s, ({ command }, [, verdict, hash]) => {
    const { run } = replay(command);
    assert.deepEqual([run.verdict, run.trace_hash], [verdict, hash]);
  }],
  // A failover that a program does not survive.
  [/AssertionError/, ({ command, before }) => {
    const printed = lab.shell(command);
    if (command.includes("--keep")) {
      const { regressions } = JSON.parse(lab.shell("cat rebound-test/regressions.json"));
      return assert.ok(regressions.some(({ scenario, verdict }) => command.includes(scenario) && verdict === "flagged"));
    }
    const since = Number([...before.matchAll(/were unavailable .*? from ([\d.]+)s/g)].at(-1)[1]);
    const issuedAt = Number.parseFloat(printed.split("\n").findLast((line) => / issues /.test(line)));
    assert.ok(Math.abs(issuedAt - since) <= 0.01, `${issuedAt}s, not ${since}s`);
    assert.match(printed, /READONLY.*AssertionError/s);
  }],
  // The row of a drill.
  [/^([\w-]+) .*Seed (\d+)\. It is one of/s, ({ command, says }, [, drill, seed]) => {
    const { run } = replay(command);
    assert.deepEqual([run.scenario, run.seed], [drill, seed]);
    assert.ok(run.findings.some(({ why }) => says.includes(why.replaceAll("`", ""))), says);
  }],
];

/** The tests of runbooks follow the JSON on real servers, so a page must offer the same commands. */
function assertIsInRunbook(command, page) {
  assert.ok(JSON.stringify(page.procedure).includes(JSON.stringify(command)), "it is not in the JSON");
}

const TEST = "--failover planned -- python3 writer.py";

/** The page of a test offers the options that accept its failures. */
function assertAccepts(options) {
  assert.equal(lab.json(`rebound test ${options} ${TEST}`).verdict, "clean");
}

const PAGES = {
  run: () => lab.page("run", `rebound run ${HANDOVER} --seed 3 --set latency=4ms`),
  "clean run": () => lab.page("clean", `rebound run ${HANDOVER} --version 8.0.1`),
  "cluster run": () => lab.page("cluster", "rebound run crash.yaml"),
  sweep: () => lab.page("sweep", `rebound sweep ${HANDOVER} --seeds 5..9 --set latency=4ms`),
  compare: () => lab.page("compare", `rebound compare ${HANDOVER} --seeds 0..3 --versions 8.0.0-rc1,state-check,8.0.1`),
  check: () => lab.failedCheck(),
  drill: () => lab.page("drill", "rebound drill sentinel.conf --drill quick-restart,split-brain"),
  test: () => lab.page("test", `rebound test ${TEST}`),
};

for (const [name, make] of Object.entries(PAGES)) {
  test(`the commands of a ${name} do what its page says`, async (t) => {
    const { path, json } = make();
    const { page, close } = await open(browser, path);
    t.after(close);
    const all = await offers(page);
    assert.ok(all.length > 0);
    for (const offer of all) {
      await t.test(offer.command, () => {
        if (offer.command.startsWith("--accept ")) return assertAccepts(offer.command);
        if (!offer.command.startsWith("rebound ")) return assertIsInRunbook(offer.command, json);
        const [pattern, check] = CLAIMS.find(([pattern]) => pattern.test(offer.says)) ?? [];
        assert.ok(check, `no check for what the page says: ${offer.says}`);
        check(offer, offer.says.match(pattern), json);
      });
    }
  });
}

test("a cell of a sweep's map stays chosen, and its command shows its redirects", async (t) => {
  const { path, json } = lab.page("map", `rebound sweep ${HANDOVER} --seeds 0..6 --no-advice`);
  const { page, close } = await open(browser, path);
  t.after(close);
  const map = page.locator("#heat svg.wide");
  await map.scrollIntoViewIfNeeded();
  const readout = () => page.locator("#heat .readout").textContent();
  const command = () => page.locator("#heat .story code").textContent();

  const box = await map.boundingBox();
  const scale = box.width / await map.evaluate((svg) => svg.viewBox.baseVal.width);
  const [left, right, top, height, columns] = (await map.getAttribute("data-grid")).split(" ").map(Number);
  const row = 2;
  const column = json.detail.redirects.rows[row].redirects.findIndex((count) => count > 0);
  const x = box.x + (left + ((right - left) * (column + 0.5)) / columns) * scale;
  await page.mouse.click(x, box.y + (top + height * (row + 0.5)) * scale);
  const chosen = [await readout(), await command()];
  assert.match(chosen[0], /^seed 2, /);

  // The way to the button, and to the labels of the axis, leads across other cells.
  await page.mouse.move(x, box.y + box.height + 5, { steps: 20 });
  assert.deepEqual([await readout(), await command()], chosen);
  await page.mouse.move(x, box.y + (top + height / 2) * scale);
  assert.match(await readout(), /^seed 0, /);
  await page.mouse.click(box.x + 5, box.y + (top + height / 2) * scale);
  assert.deepEqual([await readout(), await command()], chosen);

  const { story, run } = replay(chosen[1]);
  assert.equal(run.seed, "2");
  const [from, until] = chosen[0].match(/[\d.]+(?=s)/g).map(Number);
  const redirectedAt = Number.parseFloat(story.split("\n").find((line) => /redirect/i.test(line)));
  assert.ok(redirectedAt >= from - 0.001 && redirectedAt <= until, `${chosen[0]}\n${story}`);
});
