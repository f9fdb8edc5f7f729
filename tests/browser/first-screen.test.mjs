// Each page opens with its answer: within the first screen of a laptop, and readable on a phone.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { folder, launch, open, overhang } from "./fixture.mjs";
import { HANDOVER, Lab } from "./lab.mjs";

const lab = new Lab("first-screen");
let browser;
before(async () => { browser = await launch(); });
after(() => browser.close());

const BOUNCE = [/clients were bounced/, /both were replicas/, /Upgrade to the latest 8\.0/];

/** Each page, with its worst harm, its cause and its fix, or with its conclusion. */
const PAGES = {
  run: [() => lab.page("run", "rebound run handover-slow"), BOUNCE],
  cluster: [
    () => lab.page("cluster", "rebound run cluster-primary-crash"),
    [/were unavailable for/, /had no primary for/, /^fix$/],
  ],
  sweep: [() => lab.page("sweep", "rebound sweep handover-lossy --seeds 10..15"), BOUNCE],
  compare: [() => lab.page("compare", `rebound compare ${HANDOVER} --seeds 0..3`), [/Every run is clean under/]],
  check: [() => lab.failedCheck(), [/FAILED/, /bounce/, /rebound replay/]],
  drill: [
    () => lab.page("drill", "rebound drill sentinel.conf --drill quick-restart"),
    [/erases all data/, /It has no AOF/, /appendonly yes/],
  ],
};

/** Returns the lower edge of the first block that has these words. */
async function bottomOf(page, words) {
  const block = page.locator("main :is(p, li, dt):visible", { hasText: words }).first();
  assert.equal(await block.count(), 1, `no ${words}`);
  const { y, height } = await block.boundingBox();
  return y + height;
}

/** Returns the texts above `bottom` that are too small, or cut off at the side. */
function illegible(page, bottom) {
  return page.evaluate((bottom) => {
    const found = [];
    const walker = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
    for (let node = walker.nextNode(); node; node = walker.nextNode()) {
      const range = document.createRange();
      range.selectNode(node);
      const box = range.getBoundingClientRect();
      const isShown = node.parentElement.checkVisibility() && node.data.trim() && box.top < bottom;
      const size = Number.parseFloat(getComputedStyle(node.parentElement).fontSize);
      if (isShown && (size < 11 || box.right > innerWidth)) found.push(node.data);
    }
    return found;
  }, bottom);
}

for (const [name, [make, answer]] of Object.entries(PAGES)) {
  test(`the page of ${name} opens with its answer`, async (t) => {
    const { path } = make();
    // A phone may need a second screen.
    for (const [width, room] of [[1280, 800], [390, 1600]]) {
      const { page, close } = await open(browser, path, { width, height: 800 });
      t.after(close);
      await page.screenshot({ path: join(folder, `first-screen-${name}-${width}.png`) });
      for (const words of answer) {
        const bottom = await bottomOf(page, words);
        assert.ok(bottom <= room, `${words} ends at ${bottom} pixels, at a width of ${width}`);
      }
      assert.equal(await overhang(page), 0);
      assert.deepEqual(await illegible(page, room), [], `at a width of ${width}`);
    }
  });
}
