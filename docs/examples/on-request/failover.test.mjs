// @ts-check
import assert from "node:assert";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";

/** @param {import("node:test").TestContext} t */
async function rebound(t) {
  const [host, port] = (process.env.REBOUND_CONTROL ?? assert.fail("needs --on-request")).split(":");
  const send = async (/** @type {string} */ line) =>
    assert.equal(await text(connect(+port, host).end(`${line}\r\n`)), "+OK\r\n");
  await send(`TEST ${JSON.stringify(t.name)}`);
  t.after(() => send("RESET"));
  return send;
}

const countVisit = () => text(connect(6379, "db").end("INCR visits\r\n"));

test("the counter survives", async (t) => {
  const send = await rebound(t);
  assert.equal(await countVisit(), ":1\r\n");
  await send("FAILOVER crash");
  await send("WAIT-RECOVERED");
  assert.equal(await countVisit(), ":2\r\n");
});
