/** Tests a leader that freezes after it records an attempt, but before it writes the journal to the connection. */

import assert from "node:assert/strict";
import { createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { describe, it } from "node:test";

import { SHARED_LOG_VERSION } from "@holdfast/engine/versions";
import { serve, service } from "@holdfast/sdk";
import { MemoryStore } from "@holdfast/storage";
import { SharedLog } from "@holdfast/storage/shared";
import { until } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../storage/src/testing/memory-entry-store.ts";
import { systemClock } from "../base/clock.ts";
import { listen } from "../base/http/testing/loopback.ts";
import { LocalClient } from "../hosts/embedded/local-client.ts";
import { Engine } from "../runtime/engine/engine.ts";
import { createInProcessEndpoints } from "../runtime/invoker/in-process-endpoints.ts";
import { settle } from "../runtime/invoker/testing/session-harness.ts";
import { registration } from "../runtime/processor/testing/partition-harness.ts";

const restate = { minProtocolVersion: 5, maxProtocolVersion: 6, mode: "request-response" };
const WIRES = {
  native: { wires: ["native"] },
  "fetchHandler, HTTP/1.1": { wires: ["request-response"], http: "1.1" },
  "fetchHandler, HTTP/2": { wires: ["request-response"], http: "2" },
  "Restate's SDK, HTTP/1.1": { wires: ["restate"], restate: { ...restate, http: "1.1" } },
  "Restate's SDK, HTTP/2": { wires: ["restate"], restate: { ...restate, http: "2" } },
  "Restate's SDK as a function": { wires: ["restate"], restate: { ...restate, http: "1.1", lambda: {} } },
};

async function leaderWith(transport, onHead = (_leader) => Promise.resolve()) {
  const stack = new AsyncDisposableStack();
  const memory = new EntryMemory();
  const logOf = (writer) =>
    SharedLog.open({ store: new MemoryEntryStore(memory), writer, edition: SHARED_LOG_VERSION });
  let stoodMs = 0;
  const leader = {
    /** The number of attempts that the handlers have received in full. */
    attempts: 0,
    isFenced: false,
    standStill: (isReplaced) => {
      stoodMs += 10_000;
      // The in-memory log accepts the entry synchronously.
      if (isReplaced) void other.lead();
    },
    send: async (input) => {
      await new LocalClient(engine).send(bank.pay, input);
      await other.next();
    },
    catchUp: () => other.next(),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  const bank = service("bank", { pay: async (_ctx, _order) => void (leader.attempts += 1) });
  let url;
  if (transport.wires[0] === "native")
    ({ url } = stack.adopt(await serve({ services: [bank], port: 0 }), (served) => served.close()));
  else {
    const take = async (req) => {
      await onHead(leader);
      // An HTTP/2 stream also emits "end" when it is aborted.
      req.on("end", () => req.aborted || (leader.attempts += 1)).resume();
    };
    const server = ((transport.restate ?? transport).http === "2" ? createHttp2Server : createServer)(
      (req) => void take(req),
    );
    ({ url } = stack.use(await listen(server)));
  }
  const log = await logOf("one 10.0.0.1:1");
  await log.lead();
  const other = await logOf("two 10.0.0.2:1");
  const engine = await Engine.open({
    clock: { ...systemClock, elapsed: () => systemClock.elapsed() + stoodMs },
    log,
    store: await MemoryStore.open(),
    sharedLogId: "log",
    onFailed: () => (leader.isFenced = true),
    onWarning: assert.fail,
  });
  stack.defer(() => engine.abandon());
  const [{ manifest }] = createInProcessEndpoints([bank]).values();
  const registered = await engine.propose(
    registration(engine.deploymentId(), url, { ...manifest, ...transport }),
  );
  assert.ok(registered.ok);
  return leader;
}

for (const [name, transport] of Object.entries(WIRES)) {
  describe(`a leader that freezes while connecting (${name})`, () => {
    it("sends the attempt if it is still the leader", async () => {
      await using leader = await leaderWith(transport);
      await leader.send("order");
      leader.standStill(false);
      await until(() => leader.attempts === 1);
    });

    it("sends no attempt if it was replaced", async () => {
      await using leader = await leaderWith(transport);
      await leader.send("order");
      leader.standStill(true);
      await until(() => leader.isFenced || leader.attempts > 0);
      await settle();
      assert.equal(leader.attempts, 0);
    });
  });
}

for (const isReplaced of [false, true]) {
  it(`a long journal in transit ${isReplaced ? "is not completed by a replaced leader" : "arrives whole"}`, async () => {
    await using leader = await leaderWith(WIRES["fetchHandler, HTTP/2"], async (frozen) => {
      await frozen.catchUp();
      frozen.standStill(isReplaced);
    });
    await leader.send("x".repeat(500_000));
    await until(() => leader.isFenced || leader.attempts > 0);
    await settle();
    assert.equal(leader.attempts, isReplaced ? 0 : 1);
  });
}
