// @ts-check
// The driver's arguments, and the deployment that Rebound describes in the environment.
import assert from "node:assert";
import { argv, env } from "node:process";

export const [libraryName, settings, caseName] = argv.slice(2);
assert(["defaults", "recipe"].includes(settings), "expected `defaults` or `recipe`");

/** The excerpt under test, or null for the defaults. */
export const recipe = settings === "recipe" ? await import(`./${libraryName}.mjs`) : null;

function parseAddresses(list = "") {
  const pairs = list.split(",").map((address) => address.split(":"));
  return pairs.map(([host, port]) => ({ host, port: Number(port) }));
}

export const deployment = {
  mode: env.REBOUND_MODE,
  address: { host: env.REBOUND_HOST, port: Number(env.REBOUND_PORT) },
  seeds: parseAddresses(env.REBOUND_NODES),
  sentinels: parseAddresses(env.REBOUND_SENTINELS),
  service: env.REBOUND_SERVICE ?? "",
  // A password also selects TLS.
  password: env.REBOUND_PASSWORD,
  sentinelPassword: env.REBOUND_SENTINEL_PASSWORD,
};

/** Returns the options for TLS and passwords, as ioredis, iovalkey and BullMQ spell them. */
export function buildIoredisSecurity() {
  const { password, sentinelPassword } = deployment;
  if (!password) return {};
  return { password, sentinelPassword, tls: {}, sentinelTLS: {}, enableTLSForSentinelMode: true };
}
