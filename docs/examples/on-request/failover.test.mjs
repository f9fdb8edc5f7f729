// @ts-check
import assert from "node:assert";
import { lookup } from "node:dns/promises";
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

test("the name follows the primary", async (t) => {
  const [send, before] = [await rebound(t), await lookup("db")];
  await send("FAILOVER crash");
  await send("WAIT-RECOVERED");
  assert.notDeepEqual(await lookup("db"), before);
});
