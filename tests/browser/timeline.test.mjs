// The timeline's state: its address restores the view, and each control does what it says.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, open, openTimeline } from "./fixture.mjs";
import { HANDOVER, Lab } from "./lab.mjs";

/** The number of random sequences for each page, and the controls in each. */
const SEQUENCES = Number(process.env.TIMELINE_SEQUENCES || 5);
const CONTROLS = 25;

const lab = new Lab("timeline");
const pages = {};
let browser;
before(async () => {
  browser = await launch();
  for (const [name, options] of Object.entries({
    handover: HANDOVER,
    beside: `${HANDOVER} --versions 8.0.0-rc1,8.0.1`,
    part: `${HANDOVER} --from 1.2s --until 1.5s`,
    cluster: "crash.yaml",
    slow: "handover-slow",
  })) {
    lab.shell(`rebound report ${options} --out ${name}.html`);
    pages[name] = `${lab.folder}/${name}.html`;
  }
});
after(() => browser.close());

async function drawn(t, name, hash = "") {
  const { page, complaints, close } = await open(browser, pages[name], { hash, height: 800 });
  t.after(async () => {
    await close();
    assert.deepEqual(complaints, []);
  });
  await openTimeline(page);
  return page;
}

/** Returns all that a reader sees of the state, once the page has drawn it and written its address. */
function view(page) {
  return page.evaluate(async () => {
    await new Promise((resolve) => setTimeout(resolve, 160));
    await new Promise((resolve) => requestAnimationFrame(resolve));
    const all = (selector, read) => [...document.querySelectorAll(`#happened ${selector}`)].map(read);
    const checksum = (text) => [...text].reduce((sum, char) => (sum * 31 + char.charCodeAt(0)) | 0, 0);
    return {
      texts: all(":is(#place, .event, #shown, #chosen li, .said, tr)", (part) => part.textContent),
      current: all("#events tr", (row) => row.hasAttribute("aria-current")).indexOf(true),
      ticked: all("input:checked", (box) => box.parentElement.textContent),
      pictures: all("canvas", (canvas) => checksum(canvas.toDataURL())),
    };
  });
}

/** A linear congruential generator, of which `pick` takes one of a list. */
function randomness(seed) {
  let state = seed;
  const share = () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state / 2 ** 32;
  };
  return { share, pick: (list) => list[Math.floor(share() * list.length)] };
}

async function submit(page, field, text) {
  await page.locator(field).fill(text);
  await page.locator(field).press("Enter");
}

/** Every kind of control, as a function that uses a random one of that kind. */
function controls(page, { share, pick }) {
  const any = async (selector) => pick(await page.locator(selector).all());
  const click = (selector) => async () => (await any(selector))?.click();
  const pointAt = async (selector) => {
    const canvas = await any(selector);
    await canvas.evaluate((element) => element.scrollIntoView({ block: "center" }));
    const { x, y, width, height } = await canvas.boundingBox();
    const point = [x + width * (0.1 + 0.8 * share()), y + height * (0.2 + 0.6 * share())];
    await page.mouse.move(...point);
    return point;
  };
  const times = ["", "", "1s", "1.25s", "1330ms", "1.4000005", "2.5s", "99s", "soon"];
  return {
    step: click(":is(#first, #back, #forward, #last, #earlier-bounce, #bounce):enabled"),
    zoom: click("#wider, #closer, #whole"),
    kind: click('#kinds input[name="kind"]'),
    bounces: click("#bounces-only"),
    chip: click("#chosen button"),
    row: click("#events button"),
    link: click('a[href^="#t="]:visible'),
    key: () => page.locator("#diagram").press(pick([
      "ArrowRight", "ArrowLeft", "Shift+ArrowRight", "Shift+ArrowLeft", "Home", "End", "+", "-", "0", "b", "B", "n", "N",
    ])),
    follow: () => submit(page, "#client", pick(["0", "1", "2", "3", "4", "5", "6", "7", "nobody"])),
    search: async () => {
      await page.locator("#words").fill(pick(["redirect", "served", "web/3", "app/7 SET", "no such words"]));
      await click("#find button")();
    },
    times: async () => {
      await page.locator("#from").fill(pick(times));
      await submit(page, "#until", pick(times));
    },
    point: async () => page.mouse.click(...await pointAt("#happened canvas:visible"), { clickCount: pick([1, 1, 2]) }),
    drag: async () => {
      const [x, y] = await pointAt(".picture canvas");
      await page.mouse.down();
      await page.mouse.move(x + pick([-90, 90]), y, { steps: 12 });
      await page.mouse.up();
    },
    wheel: async () => {
      await pointAt(".picture canvas");
      const key = pick(["Control", "Shift"]);
      await page.keyboard.down(key);
      await page.mouse.wheel(0, pick([-333, 333]));
      await page.keyboard.up(key);
    },
  };
}

for (const [index, name] of ["handover", "beside", "part", "cluster"].entries()) {
  for (let sequence = 0; sequence < SEQUENCES; sequence += 1) {
    const seed = 1000 * sequence + index;
    test(`the address restores the view after each control: ${name}, seed ${seed}`, async (t) => {
      const page = await drawn(t, name);
      const reopened = await page.context().newPage();
      const random = randomness(seed * 7919);
      const all = controls(page, random);
      const used = [];
      const seen = new Set();
      for (let step = 0; step < CONTROLS; step += 1) {
        used.push(random.pick(Object.keys(all)));
        await all[used.at(-1)]();
        const shown = await view(page);
        seen.add(JSON.stringify(shown));

        // Another query makes the browser load the page again.
        await reopened.goto(page.url().replace(".html", `.html?${step}`));
        await openTimeline(reopened);
        assert.deepEqual(await view(reopened), shown, `after ${used.join(", ")}: ${page.url()}`);
      }
      assert.ok(seen.size > CONTROLS / 3, `the controls led to only ${seen.size} views`);
    });
  }
}

const subject = (page) => page.locator("#event strong").textContent();
const chips = (page) => page.locator("#chosen li").allTextContents();
const message = (page) => page.locator("#said").textContent();

function isInWindow(page, selector) {
  return page.locator(selector).evaluate((element) => {
    const { x, y, width, height } = element.getBoundingClientRect();
    return element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  });
}

test("following a client shows it, and the bounces are then its own", async (t) => {
  const page = await drawn(t, "handover");
  const clients = lab.json(`rebound run ${HANDOVER} --no-advice`).bounced_clients;
  assert.ok(clients.length > 1);
  for (const { client } of clients) {
    await page.locator("#first").click();
    await submit(page, "#client", client);
    assert.equal(await subject(page), client);
    for (let bounce = 0; bounce < 3; bounce += 1) {
      await page.locator("#bounce").click();
      assert.match(await page.locator("#event").textContent(), new RegExp(`^${client} receives -REDIRECT`));
    }
  }

  await submit(page, "#client", "web/3");
  await page.locator("#bounce").click();
  assert.equal(await message(page), "No bounce of web/3 after this point.");
  assert.equal(await subject(page), "web/3");
});

test("the steps stay with the followed client, in both directions", async (t) => {
  const page = await drawn(t, "handover");
  await submit(page, "#client", "readers/3");
  await page.keyboard.press("b");
  const bounce = await page.locator("#place").textContent();
  for (const key of ["ArrowRight", "ArrowRight", "ArrowRight", "Shift+ArrowRight", "ArrowLeft", "End", "Home"]) {
    await page.keyboard.press(key);
    assert.match(await page.locator("#event").textContent(), /readers\/3/, key);
  }
  await page.locator("#back").click();
  assert.equal(await message(page), "No event of readers/3 before this point.");

  await page.goto(`${page.url().split("#")[0]}#t=${bounce}&client=readers/3&follow=readers/3`);
  await page.locator("#bounce").click();
  const first = await page.locator("#place").textContent();
  await page.locator("#bounce").click();
  assert.notEqual(await page.locator("#place").textContent(), first);
  await page.locator("#earlier-bounce").click();
  assert.equal(await page.locator("#place").textContent(), first);
});

test("the state of a client counts the redirect at the cursor", async (t) => {
  const page = await drawn(t, "handover");
  await submit(page, "#client", "readers/3");
  const state = () => page.locator("#states tr", { hasText: "readers/3" }).textContent();
  for (let bounce = 0; bounce < 3; bounce += 1) {
    await page.keyboard.press("b");
    const [, number] = (await state()).match(/: redirected by \w+ to \w+ \(redirect (\d+)/);
    await page.keyboard.press("ArrowRight");
    assert.match(await state(), new RegExp(`follows a redirect .*\\(redirect ${number},`));
  }
});

test("the keys work as soon as the heading or the skip link has opened the timeline", async (t) => {
  for (const opener of ["#detail", ".skip"]) {
    const { page, close } = await open(browser, pages.handover);
    t.after(close);
    await page.locator(opener).press("Enter");
    await page.waitForSelector("html[data-drawn]");
    const before = await view(page);
    await page.keyboard.press("ArrowRight");
    assert.notDeepEqual((await view(page)).texts, before.texts, opener);
  }
});

test("the link of each bounced client shows its arrows one by one", async (t) => {
  const page = await drawn(t, "slow");
  const links = await page.locator('.long a[href^="#t="]').evaluateAll((all) => all.map((link) => link.hash));
  assert.ok(links.some((hash) => hash.includes("arrivals")) && links.some((hash) => hash.includes("readers")));
  for (const hash of links) {
    await page.goto(page.url().split("#")[0] + hash);
    await view(page);
    const arrows = Number(await page.locator("#canvas").getAttribute("data-arrows"));
    assert.ok(arrows >= 6 && arrows <= 60, `${hash} shows ${arrows} messages`);
    assert.match(await page.locator("#event").textContent(), /receives -REDIRECT/, hash);
  }
});

test("the keys work after any button, and the buttons stay in the window", async (t) => {
  const page = await drawn(t, "cluster");
  await submit(page, "#client", "app/7");
  for (const part of ["#forward", "#event"]) assert.ok(await isInWindow(page, part), part);

  for (const button of ["#forward", "#closer", "#chosen button", "#events button", '#kinds input[value="gate"]']) {
    await page.locator(button).first().click();
    const before = await view(page);
    await page.keyboard.press("ArrowRight");
    assert.notDeepEqual((await view(page)).texts, before.texts, button);
  }
  await page.locator("#events tr").last().scrollIntoViewIfNeeded();
  assert.ok(await isInWindow(page, "#forward"));
});

test("a message goes with the next control", async (t) => {
  const page = await drawn(t, "handover");
  for (const [field, text] of [["#words", "no such words"], ["#until", "soon"], ["#client", "nobody"], ["#client", ""]]) {
    for (const next of ["#forward", "#closer", "#bounces-only"]) {
      await submit(page, field, text);
      assert.notEqual(await message(page), "", field);
      assert.ok(await isInWindow(page, "#said"), field);
      await page.locator(next).click();
      assert.equal(await message(page), "", `${field}, then ${next}`);
    }
  }
  assert.equal(await page.locator("#until").inputValue(), "");
});

test("the addresses of the manual open what they name", async (t) => {
  const page = await drawn(t, "handover",
    "#t=1.4s&span=30ms&client=readers/2&client=web/0&from=1.3s&until=1500ms&kinds=redirect,gate&only=bounces");
  const { ticked } = await view(page);
  assert.deepEqual(ticked.map((words) => words.trim()), ["bounces only", "redirects", "gates"]);
  assert.deepEqual(await chips(page), ["readers/2 ×", "web/0 ×", "from 1.3s until 1.5s ×", "bounces only ×"]);
  assert.equal(await page.locator("#shown").textContent(), "1.3850s to 1.4150s, 30ms");
  assert.equal(await subject(page), "readers/2");
});

test("each link of a page opens a window with events", async (t) => {
  for (const name of ["handover", "cluster"]) {
    const page = await drawn(t, name);
    const links = await page.locator('a[href^="#t="]').evaluateAll((all) => all.map((link) => link.hash));
    assert.ok(links.length > 0, name);
    for (const hash of new Set(links)) {
      await page.goto(page.url().split("#")[0] + hash);
      await view(page);
      const arrows = Number(await page.locator("#canvas").getAttribute("data-arrows"));
      assert.ok(arrows >= 15, `${name}${hash} shows ${arrows} messages`);
    }
  }
});

test("the link of a shard without a primary shows the crash and the election", async (t) => {
  const page = await drawn(t, "cluster");
  const finding = page.locator(".finding", { hasText: "had no primary" });
  const [from, until] = (await finding.textContent()).match(/from ([\d.]+)s, when.*until ([\d.]+)s/).slice(1);
  await finding.locator('a[href^="#t="]').click();
  await view(page);
  const shown = await page.locator("#canvas").evaluate((canvas) => ({ ...canvas.dataset }));
  assert.ok(shown.from < from * 1e9 && shown.until > until * 1e9, JSON.stringify(shown));
});

test("a part of a run says what it covers, and counts no events of its own", async (t) => {
  const page = await drawn(t, "part", "#t=2.5s");
  assert.equal(await message(page), "The link names 2.5s, which is outside this timeline.");
  const text = await page.locator("details:has(#detail)").innerText();
  assert.match(text, /The timeline covers 1\.20*s to 1\.50*s/);
  assert.doesNotMatch(text, /event \d|\d events/);
});
