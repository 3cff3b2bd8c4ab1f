import assert from "node:assert/strict";
import { it } from "node:test";

import { serve, service } from "@holdfast/sdk";
import { MemoryStore } from "@holdfast/storage";
import { SharedLog } from "@holdfast/storage/shared";
import { until } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../storage/src/testing/memory-entry-store.ts";
import { serverProblems } from "../admin/operations/health/server-problems.ts";
import { systemClock } from "../base/clock.ts";
import { LocalClient } from "../hosts/embedded/local-client.ts";
import { Engine } from "../runtime/engine/engine.ts";
import { registration } from "../runtime/processor/testing/partition-harness.ts";

it("health reports handlers that served a later epoch than the restored log's, and suggests a fix", async (t) => {
  const greeter = service("greeter", { greet: async () => "hello" });
  const served = await serve({ services: [greeter], port: 0 });
  t.after(() => served.close());
  const leadIn = async (epoch) => {
    const log = await SharedLog.open({
      store: new MemoryEntryStore(new EntryMemory()),
      writer: "",
      edition: 1,
    });
    while (log.epoch < epoch) await log.lead();
    const parts = { clock: systemClock, log, store: await MemoryStore.open(), sharedLogId: "log" };
    const engine = await Engine.open({ ...parts, onFailed: assert.fail, onWarning: assert.fail });
    const { url } = served;
    await engine.propose(registration(engine.deploymentId(), url, await engine.discover(url, {})));
    return engine;
  };
  const later = await leadIn(3);
  await new LocalClient(later).call(greeter.greet);
  later.abandon();
  const restored = await leadIn(2);
  await new LocalClient(restored).send(greeter.greet);
  const { message } = await until(() => serverProblems(restored)[0]).finally(() => restored.abandon());
  assert.match(message, /are running but reject requests from this server; .* restart the handlers$/);
});
