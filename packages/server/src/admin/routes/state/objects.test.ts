/** Tests the views of a key's holder, why the holder has not completed, and the invocations waiting for it. */

import assert from "node:assert/strict";
import { after, before, describe, it, test } from "node:test";

import { objectRowKey } from "@holdfast/engine";
import { MessageType, type BlockedBy, type KeyQueue, type ObjectList } from "@holdfast/protocol";
import { object, service } from "@holdfast/sdk";

import { createTestEngine } from "../../../hosts/embedded/test-engine.ts";
import { rowOf } from "../../../hosts/embedded/testing/semantics-harness.ts";
import { assertProblem } from "../../../ingress/testing/ingress-harness.ts";
import { manifestOf } from "../../../runtime/engine/testing/fake-engine.ts";
import { findBlockingChain } from "../../operations/invocations/blocking-chain.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";

const bank = service("bank", {
  charge: async (ctx) => ctx.run("ask", () => Promise.reject(new Error("connection refused"))),
});
const cart = object("cart", {
  pay: async (ctx) => {
    await Promise.all([ctx.sleep("1h"), ctx.call(bank.charge)]);
  },
  close: async (ctx) => ctx.call(cart.pay, "ada"),
});

test("a blocking chain leads from the key through its holder to the failing step", async () => {
  await using engine = await createTestEngine({ services: [bank, cart], log: () => {} });
  const { invocationId: holder } = await engine.send(cart.pay, "ada");
  const { invocationId: next } = await engine.send(cart.pay, "ada");
  const { invocationId: other } = await engine.send(cart.close, "bob");
  await engine.settle();
  const found = await findBlockingChain(engine.engine, rowOf(engine, next));
  assert.match(
    found?.text ?? "",
    /^"cart\/ada" is held by cart\/ada\/pay, which is waiting for bank\/charge: step "ask" failed .*connection refused$/,
  );
  assert.deepEqual(
    found?.chain.map(({ via, invocation }) => [via, invocation.target]),
    [
      ["key", "cart/ada/pay"],
      ["call", "bank/charge"],
    ],
  );
  assert.equal(found?.chain[0]?.invocation.id, holder);
  assert.equal(found.circleFrom, undefined);
  const longer = await findBlockingChain(engine.engine, rowOf(engine, other));
  assert.match(
    longer?.text ?? "",
    /^waiting for cart\/ada\/pay, which is waiting for "cart\/ada", held by cart\/ada\/pay, which is waiting for bank\/charge: step/,
  );
  assert.equal(
    await findBlockingChain(engine.engine, rowOf(engine, found.chain[1]?.invocation.id ?? "")),
    undefined,
  );
});

describe("objects over HTTP", () => {
  let harness: AdminHarness;
  before(async () => {
    harness = await AdminHarness.start();
    harness.engine.handlers.delete("Counter/add");
  });
  after(() => harness.close());

  const add = (key: string, scope?: string): Promise<string> =>
    harness.invoke({ service: "Counter", handler: "add", key }, scope === undefined ? {} : { scope });
  const objects = async (query = ""): Promise<ObjectList> => (await harness.get(`/objects${query}`)).json;
  const queueOf = async (path: string): Promise<KeyQueue> => (await harness.get(path)).json;

  it("lists the longest queues first, from memory and the store, in every scope", async () => {
    for (const [key, scope, count] of [
      ["a", undefined, 1],
      ["ab", undefined, 3],
      ["b\u0000", "tenant-7", 5],
      ["🚀", undefined, 2],
    ] as const)
      for (let each = 0; each < count; each++) await add(key, scope);
    await harness.engine.checkpoint();
    for (let each = 0; each < 4; each++) await add("new");
    const shown = ({ items }: ObjectList): unknown =>
      items.map(({ key, scope, queued }) => [key, scope, queued]);
    const all = await objects();
    assert.deepEqual(shown(all), [
      ["b\u0000", "tenant-7", 4],
      ["new", undefined, 3],
      ["ab", undefined, 2],
      ["🚀", undefined, 1],
      ["a", undefined, 0],
    ]);
    assert.equal(all.hasMore, false);
    assert.deepEqual(all.items[0]?.heldBy, "add");
    assert.deepEqual(shown(await objects("?prefix=a&service=Counter")), [
      ["ab", undefined, 2],
      ["a", undefined, 0],
    ]);
    const [first, ...others] = (await objects("?limit=1")).items;
    assert.deepEqual([first?.key, others.length, (await objects("?limit=1")).hasMore], ["b\u0000", 0, true]);
    assertProblem(await harness.get("/objects?service=Greeter"), 400, "state-not-allowed", "admin");
    assertProblem(await harness.get("/objects?service=Contour"), 404, "service-not-found", "admin");
  });

  it("shows the queue of a key in order, skipping gaps", async () => {
    const ids: string[] = [];
    for (let each = 0; each < 5; each++) ids.push(await add("line"));
    await harness.send("POST", `/invocations/${ids[2]}/cancel`, {});
    const { queue, queued, blockedBy: blocked } = await queueOf("/services/Counter/queue/line?limit=2");
    assert.deepEqual([queue.map(({ id }) => id), queued], [[ids[1], ids[3]], 3]);
    assert.deepEqual(
      blocked?.chain.map(({ invocation }) => invocation.id),
      [ids[0]],
    );
    assert.equal(blocked?.text, '"Counter/line" is held by Counter/line/add, which is running');
    const free = await queueOf("/services/Counter/queue/nobody");
    assert.deepEqual(free, { service: "Counter", key: "nobody", queued: 0, queue: [], version: 0 });
  });

  it("shows a deadlock as a cycle", async () => {
    const handlers = [{ name: "run", kind: "exclusive" as const }];
    await harness.engine.propose({
      kind: "register-deployment",
      id: harness.engine.deploymentId(),
      url: "http://localhost:9081",
      manifest: manifestOf([{ name: "Ring", kind: "object", handlers }], {
        wires: ["restate"],
        restate: { minProtocolVersion: 5, maxProtocolVersion: 6, mode: "bidirectional", http: "2" },
      }),
      metadata: {},
      headers: {},
      force: false,
      breaking: false,
      dryRun: false,
    });
    const keys = ["a", "b", "c"];
    const ids: string[] = [];
    for (const key of keys) ids.push(await harness.invoke({ service: "Ring", handler: "run", key }));
    for (const [index, id] of ids.entries()) {
      const key = keys[(index + 1) % keys.length] ?? "";
      const callee = { service: "Ring", handler: "run", key, parameter: new Uint8Array(), headers: [] };
      harness.engine.send(id, 1, [
        { type: MessageType.Call, ...callee, invocationIdCompletionId: 1, completionId: 2 },
        { type: MessageType.Suspension, completions: [2], signals: [], namedSignals: [] },
      ]);
    }
    const waiting = await harness.invoke({ service: "Ring", handler: "run", key: "a" });
    const circle = async (id: string): Promise<BlockedBy> =>
      (await harness.get(`/invocations/${id}`)).json.blockedBy;
    const { chain, circleFrom, text } = await circle(waiting);
    assert.equal(circleFrom, 0);
    assert.deepEqual(
      chain.filter(({ via }) => via === "key").map(({ invocation }) => invocation.id),
      ids,
    );
    assert.match(
      text,
      /^"Ring\/a" is held by Ring\/a\/run, which .* which is waiting for "Ring\/a"\. This deadlock/,
    );
    assert.equal((await circle(ids[1] ?? "")).circleFrom, 0);
    assert.equal(harness.engine.tables.objects.get(objectRowKey("Ring", "a"))?.inboxLength, 2);
    await harness.send("POST", `/invocations/${ids[0]}/kill`, {});
    assert.equal((await circle(waiting))?.circleFrom, undefined);
  });
});
