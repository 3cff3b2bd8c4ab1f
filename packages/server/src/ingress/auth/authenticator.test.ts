import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { createAuthenticator, CONCURRENT_AUTH_PER_IP_MAX } from "./authenticator.ts";

function start() {
  const verified = [];
  const verify = async (token) => {
    verified.push(token);
    await setImmediate();
    return token.startsWith("valid") ? token : undefined;
  };
  const authenticate = createAuthenticator({
    verifier: { known: () => undefined, wasValid: () => false, verify },
    principalRateMax: 1_000,
    failuresMax: 20,
    addressOf: ({ address }) => address,
    now: () => 0,
  });
  const send = (token, address = "proxy") =>
    authenticate({ address, headers: { authorization: `Bearer ${token}` } }).catch(({ code }) => code);
  return { verified, send };
}

test("a burst of invalid tokens causes a bounded number of verifications, and affects no other address", async () => {
  const { verified, send } = start();
  const burst = Array.from({ length: 1_000 }, (_, n) => send(`forged${n}`));
  assert.equal(await send("valid", "other"), "valid");
  const codes = await Promise.all(burst);
  assert.ok(verified.length <= 20 + CONCURRENT_AUTH_PER_IP_MAX, `${verified.length} verifications`);
  assert.equal(codes.at(-1), "rate-limited");
});

test("a burst of valid tokens from one address is accepted, in order", async () => {
  const { verified, send } = start();
  const tokens = Array.from({ length: 100 }, (_, n) => `valid${n}`);
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(await Promise.all(tokens.map((token) => send(token))), tokens);
    assert.deepEqual(verified.splice(0), tokens);
  }
});

test("concurrent requests with one token share a verification, even while it waits for a slot", async () => {
  const { verified, send } = start();
  const order = [];
  const others = Array.from({ length: 2 * CONCURRENT_AUTH_PER_IP_MAX }, (_, n) => send(`valid${n}`));
  await Promise.all([...others, ...[1, 2, 3].map((n) => send("valid-shared").then(() => order.push(n)))]);
  assert.deepEqual(order, [1, 2, 3]);
  assert.equal(verified.filter((token) => token === "valid-shared").length, 1);
});
