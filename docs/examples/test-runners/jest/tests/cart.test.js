const assert = require("node:assert");
const Redis = require("ioredis");

const rebound = new Redis(process.env.REBOUND_CONTROL ?? assert.fail("needs --on-request"));
const db = new Redis({ host: "db", socketTimeout: 3000 }).on("error", () => {});
beforeEach(() => rebound.call("TEST", expect.getState().currentTestName));
afterEach(() => rebound.call("RESET"));
afterAll(() => Promise.all([db.quit(), rebound.quit()]));

test.each(["crash", "silent-host"])("a cart survives %s", async (failover) => {
  await db.set("cart", "book");
  await rebound.call("FAILOVER", failover);
  await rebound.call("WAIT-RECOVERED");
  expect(await db.get("cart")).toBe("book");
});
