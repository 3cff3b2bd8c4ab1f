// Runs one application embedded, on one server and on three partitions, and expects the same results from each.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";

import { connect } from "@holdfast/client";
import { serve } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import { evenLayout, routeToPartition } from "@holdfast/server/internals";
import { EngineProcess, TemporaryDirectory } from "@holdfast/testkit";

import { scenarios, services } from "./testing/parity/application.ts";
import { LIMITS } from "./testing/parity/calls.ts";
import { endpointOptions } from "./testing/parity/integrations.ts";
import type { Caller } from "./testing/parity/scenario.ts";
import { unusedMembers } from "./testing/unused-members.ts";

const PARTITIONS = [0, 1, 2];
const LAYOUT = evenLayout(PARTITIONS.length);
const PAIRS = PARTITIONS.flatMap((own) => PARTITIONS.map((peer) => [own, peer]));
const TIMEOUT_MS = 240_000;
/** The files that declare the context, everything that it takes or returns, and the options of definitions. */
const INTERFACES: Readonly<Record<string, RegExp>> = {
  "context.ts": /./,
  "stream-types.ts": /./,
  "definition/execution-options.ts": /Options$/,
  "definition/event.ts": /Options$/,
  "definition/handler.ts": /^HandlerSpec$/,
};
let keyCount = 0;

function newKeyIn(partition: number): string {
  for (;;) {
    const key = `k${keyCount++}`;
    if (routeToPartition(LAYOUT, key) === partition) return key;
  }
}

async function runScenarios(t: TestContext, caller: Caller): Promise<void> {
  const byPair = (results: unknown[]) =>
    Object.fromEntries(PAIRS.map((pair, index) => [pair.join(" to "), results[index]]));
  const subtests = scenarios.map(({ name, run, expected }) =>
    t.test(name, { timeout: TIMEOUT_MS }, async () => {
      const results = await Promise.all(
        PAIRS.map(([own, peer]) => run(caller, newKeyIn(own), newKeyIn(peer))),
      );
      assert.deepEqual(byPair(results), byPair(PAIRS.map(() => expected)));
    }),
  );
  await Promise.all(subtests);
}

test("the application uses every member of the context and every option", () => {
  const application = join(import.meta.dirname, "testing/parity/application.ts");
  assert.deepEqual(unusedMembers(application, INTERFACES), [
    // These members exist only for the compiler.
    "CompensatingCall.~compensatingCall",
    "SendHandle.~output",
    // This option sets an HTTP header, and the embedded engine sends no HTTP response.
    "HandlerSpec.responseType",
  ]);
});

test("embedded", { concurrency: true }, async (t) => {
  using directory = new TemporaryDirectory();
  await using engine = await Holdfast.open({ dir: directory.path, services, ...endpointOptions });
  await engine.setLimitRules(LIMITS);
  await runScenarios(t, engine);
});

for (const [name, count] of Object.entries({ "one server": 1, "three partitions": PARTITIONS.length })) {
  test(name, { concurrency: true }, async (t) => {
    using directory = new TemporaryDirectory();
    const endpoint = await serve({ services, port: 0, ...endpointOptions });
    t.after(() => endpoint.close());
    await using server = await EngineProcess.start({
      data: directory.path,
      settings: { "partitions.count": count },
    });
    await server.register(endpoint.url);
    const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
    for (const [pattern, concurrency] of Object.entries(LIMITS))
      await client.admin.limitRules.set({ pattern, concurrency });
    await runScenarios(t, client);
  });
}
