/** Tests a server whose `ids.secret` differs from the secret that its data was written with. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { SHARED_LOG_VERSION } from "@holdfast/engine/versions";
import { service } from "@holdfast/sdk";
import { MemoryStore } from "@holdfast/storage";
import { SharedLog } from "@holdfast/storage/shared";
import { temporaryDirectory } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { systemClock } from "../../base/clock.ts";
import { Engine } from "../../runtime/engine/engine.ts";
import { InvocationIdSecret } from "../../runtime/processor/id-secret.ts";
import { Holdfast } from "../embedded/holdfast.ts";
import { loadConfig } from "./config.ts";
import { startServer } from "./server.ts";

function shopIn(data) {
  const charged = [];
  const bank = service("bank", { charge: (ctx, order) => ctx.run("charge", () => charged.push(order)) });
  const till = service("till", {
    charge: (ctx, order) => ctx.call(bank.charge, order, { idempotencyKey: order }),
  });
  /** Starts a server, charges each order both directly and through a handler, and stops the server. */
  const charge = async (secret, former, ...orders) => {
    const secrets = { "ids.secret": secret, "ids.formerSecret": former };
    const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0, ...secrets } });
    const server = await startServer({ config, services: [bank, till], onWarning: () => {} });
    try {
      for (const order of orders) {
        for (const [name, key] of [
          ["bank", { "idempotency-key": order }],
          ["till", {}],
        ] as const) {
          const headers = { "content-type": "application/json", ...key };
          const init = { method: "POST", headers, body: JSON.stringify(order) };
          assert.equal((await fetch(`${server.ingressUrl}/${name}/charge`, init)).status, 200);
        }
      }
    } finally {
      await server.close();
    }
  };
  return { charged, charge, bank };
}

test("a server starts only with the secret that its data was written with", async (t) => {
  const { charge, charged } = shopIn(temporaryDirectory(t));
  await charge("red", "", "a");
  await assert.rejects(charge("blue", "", "a"), {
    code: "config-invalid",
    message: /a different ids\.secret/,
  });
  await assert.rejects(charge("", "", "a"), { message: /this server has none/ });
  await assert.rejects(charge("blue", "green", "a"), { code: "config-invalid" });
  await charge("red", "", "a");
  assert.deepEqual(charged, ["a"]);
});

test("introducing, changing or removing a secret keeps the keys from the previous secret", async (t) => {
  const { charge, charged } = shopIn(temporaryDirectory(t));
  await charge("", "", "a");
  await assert.rejects(charge("red", "", "a"), { hint: /ids\.formerSecret=none/ });
  await charge("red", "none", "a", "b");
  await charge("red", "none", "a", "b");
  await charge("blue", "red", "b", "c");
  await assert.rejects(charge("red", "", "c"), { code: "config-invalid" });
  await charge("", "blue", "c");
  assert.deepEqual(charged, ["a", "b", "c"]);
});

test("a lost secret can be abandoned by giving its mark, which does not cover later mismatches", async (t) => {
  const { charge, charged } = shopIn(temporaryDirectory(t));
  await charge("red", "", "a");
  const { hint } = await charge("blue", "").catch((error) => error);
  const [lost] = /lost:\w+/.exec(hint);
  await charge("blue", lost, "a");
  assert.deepEqual(charged, ["a", "a"]);
  await assert.rejects(charge("green", lost), { code: "config-invalid" });
});

test("data without a recorded secret adopts the secret of the first server", async (t) => {
  const data = temporaryDirectory(t);
  const { charge, bank } = shopIn(data);
  await (await Holdfast.open({ dir: data, services: [bank] })).close();
  await charge("red", "");
  await assert.rejects(charge("blue", ""), { code: "config-invalid" });
});

test("a follower stops when it discovers that the leader uses a different secret", async () => {
  const memory = new EntryMemory();
  const recover = async (secret) => {
    const log = await SharedLog.open({
      store: new MemoryEntryStore(memory),
      writer: secret,
      edition: SHARED_LOG_VERSION,
    });
    const parts = {
      clock: systemClock,
      log,
      store: await MemoryStore.open(),
      idSecret: new InvocationIdSecret(secret),
    };
    return { log, engine: await Engine.recover({ ...parts, onFailed: assert.fail, onWarning: assert.fail }) };
  };
  const [leader, follower] = [await recover("red"), await recover("blue")];
  await leader.log.lead();
  await leader.engine.start();
  const batches = await follower.log.next();
  assert.throws(() => batches.forEach((batch) => follower.engine.follow(batch)), { code: "config-invalid" });
  await assert.rejects(recover("blue"), { code: "config-invalid" });
  for (const { engine } of [leader, follower]) engine.abandon();
});
