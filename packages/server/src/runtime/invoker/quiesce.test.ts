import assert from "node:assert/strict";
import { it } from "node:test";

import { SHARED_LOG_VERSION } from "@holdfast/engine/versions";
import { serve, service } from "@holdfast/sdk";
import { MemoryStore } from "@holdfast/storage";
import { SharedLog } from "@holdfast/storage/shared";
import { until } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { systemClock } from "../../base/clock.ts";
import { LocalClient } from "../../hosts/embedded/local-client.ts";
import { Engine } from "../engine/engine.ts";
import { registration } from "../processor/testing/partition-harness.ts";

it("an engine quiesces only between steps, and starts the delayed attempts if it gives up", async () => {
  await using opened = new AsyncDisposableStack();
  const started = [];
  const finish = Promise.withResolvers<void>();
  const images = service("images", {
    build: (ctx, name) => ctx.run("build", () => (started.push(name), finish.promise)),
  });
  const { url } = opened.adopt(await serve({ services: [images], port: 0 }), (served) => served.close());
  const log = await SharedLog.open({
    store: new MemoryEntryStore(new EntryMemory()),
    writer: "",
    edition: SHARED_LOG_VERSION,
  });
  await log.lead();
  let elapsed = 0;
  const parts = { clock: { ...systemClock, elapsed: () => elapsed }, log, store: await MemoryStore.open() };
  const engine = await Engine.open({ ...parts, onFailed: assert.fail, onWarning: assert.fail });
  opened.defer(() => (finish.resolve(), engine.abandon()));
  await engine.propose(registration(engine.deploymentId(), url, await engine.discover(url, {})));
  const client = new LocalClient(engine);
  const { invocationId: id } = await client.send(images.build, "first");
  await until(() => engine.tables.invocations.get(id).open.size > 0);

  const postponed = engine.quiesce(1_000);
  await client.send(images.build, "second");
  elapsed += 1_000;
  assert.equal(await postponed, false);
  await until(() => started.length === 2);

  const quiesced = engine.quiesce(5_000);
  await client.send(images.build, "third");
  finish.resolve();
  assert.deepEqual([await quiesced, started], [true, ["first", "second"]]);
});
