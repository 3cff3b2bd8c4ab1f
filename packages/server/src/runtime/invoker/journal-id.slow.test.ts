/** Tests `StartMessage.journalId` across a restart of the engine and a restore. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { ENDPOINT_FACTORY_KEY } from "@holdfast/protocol";
import { inProcessEndpoint, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { backUp, directoryOf, open } from "../../behavior/transactions/testing/restored-engine.ts";
import { Holdfast } from "../../hosts/embedded/holdfast.ts";

it("a restart keeps the journal ID, and each restore changes it", async (t) => {
  const ids: number[] = [];
  const order = workflow("order", () => new Promise(() => {}));
  const services = [
    {
      [ENDPOINT_FACTORY_KEY]: () => {
        const endpoint = inProcessEndpoint([order], { log: () => {} });
        return {
          manifest: endpoint.manifest,
          open: (start, engine) => (ids.push(start.journalId), endpoint.open(start, engine)),
        };
      },
    },
  ];
  const options = { drainTimeout: 0, log: () => {}, onWarning: () => {} };
  const original = await open(t, undefined, services, options);
  await original.send(order, "key");
  await until(() => ids.length === 1);
  const backup = await backUp(original);
  await original.close();
  await using restarted = await Holdfast.open({ dir: directoryOf(original), services, ...options });
  await until(() => ids.length === 2);
  await restarted.close();
  for (const attempts of [3, 4]) {
    await open(t, backup, services, options);
    await until(() => ids.length === attempts);
  }
  assert.equal(ids[1], ids[0]);
  assert.equal(new Set(ids).size, 3);
});
