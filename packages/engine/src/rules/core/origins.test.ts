import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { encodeMessage, MessageType } from "@holdfast/protocol";

import { sessionMessage } from "../../testing/attempt.ts";
import { bytesOf, object, service, workflow } from "../../testing/manifest-builders.ts";
import { Partitions } from "../../testing/partitions.ts";
import { linksOf, originOf } from "./origins.ts";

const WINDOW = { restoreWindowMs: 86_400_000 };
const SUBSCRIBERS = [
  { name: "one", kind: "exclusive", on: ["paid"] },
  { name: "many", kind: "exclusive", on: ["counted"], batch: { size: 2, withinMs: 1_000 } },
];
const SERVICES = [
  service("shop", ["buy"]),
  object("cart", ["add"]),
  workflow("order", []),
  { name: "books", kind: "object", handlers: SUBSCRIBERS },
  {
    name: "risky",
    kind: "object",
    handlers: [
      { name: "go", kind: "exclusive", onFailure: { service: "cart", handler: "add", kind: "exclusive" } },
    ],
  },
];
const named = (...parts) => ({ id: JSON.stringify(parts), context: "" });
const own = (id) => ({ id, context: "" });
const READ = { type: MessageType.GetEagerStateKeys, keys: [] };

/** `root` runs in partition 0, and `key` belongs to `partition`. */
function prepare(partition, settings = WINDOW) {
  const all = new Partitions(2, SERVICES, { settings });
  const [first, key, root] = [all.at(0), all.keyIn(partition), all.invoke("shop/buy")];
  const rows = () => all.worlds.flatMap(({ tables }) => [...tables.invocations.all()].map(([, row]) => row));
  /** Returns the invocation that `cause` creates, as it is after a recovery. */
  const created = (cause) => {
    const before = new Set(rows().map(({ id }) => id));
    cause();
    all.settle();
    all.recover();
    const added = rows().filter(({ id }) => !before.has(id));
    assert.equal(added.length, 1);
    return added[0];
  };
  const call = (caller, address, options) => created(() => all.attempt(caller).call(address, options));
  const recipientsOf = (name) =>
    SUBSCRIBERS.filter(({ on }) => on.includes(name)).map(({ name: handler }) => {
      const target = { service: "books", handler };
      return { ...target, id: first.idOf({ ...target, key }, undefined) };
    });
  const send = (id, message, childId) =>
    all.ownerOf(id).must({
      kind: "attempt-messages",
      id,
      attempt: all.row(id).attempt,
      messages: [sessionMessage(message)],
      childIds: [JSON.stringify(childId)],
    });
  const emit = (sender, fields) => {
    const event = { event: "paid", key, scope: "", id: "", value: bytesOf("1"), ...fields };
    send(sender, { type: MessageType.EmitEvent, ...event }, recipientsOf(event.event));
  };
  const emitOutside = (name, id) =>
    first.must({
      kind: "emit-event",
      event: { name, key, id, value: bytesOf("1") },
      recipients: recipientsOf(name),
    });
  const batchOf = (...ids) => created(() => ids.forEach((id) => emitOutside("counted", id)));
  const restart = (id) => {
    const world = all.ownerOf(id);
    const newId = world.idOf(all.row(id).target, undefined);
    return created(() => world.must({ kind: "restart", id, newId, fromCommand: 0, deployment: undefined }));
  };
  const runSchedule = (due) => {
    const options = { service: "cart", handler: "add", key, every: "1h" };
    const change = (what) => first.must({ kind: "change-schedule", name: "job", change: what });
    change({ op: "create", settings: options, replace: true, paused: false });
    const times = [{ due, id: first.idOf(options, undefined) }];
    return created(() => change({ op: "run", overlap: "allow", times }));
  };
  return { all, key, root, rows, created, call, send, emit, emitOutside, batchOf, restart, runSchedule };
}

for (const [partition, where] of ["the same partition", "another partition"].entries())
  describe(`the origin of work in ${where}`, () => {
    it("passes from a caller to its callees at any depth, each with its own context", () => {
      const { all, key, root, call, created } = prepare(partition);
      assert.deepEqual(originOf(all.row(root)), own(root));
      const callee = call(root, `cart/${key}/add`, { meta: { fingerprint: "a" } });
      assert.deepEqual(originOf(callee), { id: root, context: "a" });
      const nested = call(callee.id, "shop/buy", { meta: { fingerprint: "b" } });
      assert.deepEqual(originOf(nested), { id: root, context: "b" });
      const sent = created(() => all.attempt(root).sendTo(`cart/${key}/add`));
      assert.deepEqual(originOf(sent), { id: root, context: sent.id }, "an SDK without fingerprints");
    });

    it("is the callee itself if it has an idempotency key", () => {
      const { key, root, call } = prepare(partition);
      const keyed = call(root, `cart/${key}/add`, { idempotencyKey: "k", meta: { fingerprint: "a" } });
      assert.deepEqual(originOf(keyed), { ...own(keyed.id), links: [root, keyed.id] });
      const nested = call(keyed.id, "shop/buy", { meta: { fingerprint: "b" } });
      assert.deepEqual(originOf(nested), { id: keyed.id, context: "b", links: [root, keyed.id] });
      const run = originOf(call(keyed.id, `order/${key}/run`));
      assert.deepEqual(run.links, [root, keyed.id, run.id]);
    });

    it("is a workflow's key, regardless of the caller", () => {
      const [called, requested] = [prepare(partition), prepare(partition)];
      const expected = named("workflow", "", "order", called.key);
      const run = called.call(called.root, `order/${called.key}/run`, { meta: { fingerprint: "a" } });
      const other = requested.created(() => requested.all.invoke(`order/${called.key}/run`));
      assert.deepEqual(
        [originOf(run), originOf(other)],
        [{ ...expected, links: [called.root, expected.id] }, expected],
      );
      assert.equal(originOf(called.call(run.id, "shop/buy")).id, expected.id);
    });

    it("is linked to an object whose state an invocation or its caller has read", () => {
      const { all, key, root, call, send } = prepare(partition);
      const { id } = call(root, `cart/${key}/add`);
      assert.deepEqual(linksOf(originOf(call(id, "shop/buy"))), [root]);
      send(id, READ, []);
      const { links } = originOf(all.row(id));
      assert.equal(links.length, 2);
      assert.deepEqual(originOf(call(id, "shop/buy")).links, links);
      const run = originOf(call(id, `order/${key}/run`));
      assert.deepEqual(run.links, [...links, run.id]);
    });

    it("takes the links to state from a result, at any depth, and whenever it is requested", () => {
      const { all, key, root, call, send } = prepare(partition);
      const keyed = [`cart/${key}/add`, { idempotencyKey: "k" }];
      const outer = call(root, ...keyed);
      const reader = call(outer.id, `cart/${all.keyIn(0, "reader")}/add`);
      send(reader.id, READ, []);
      const state = originOf(all.row(reader.id)).links.at(-1);
      const requests = [
        (id) => all.attempt(id).call(...keyed),
        (id) => all.attempt(id).attach(outer.id),
        (id) => all.attempt(id).output(outer.id),
      ];
      const requestAll = (list) =>
        list.map((request) => {
          const id = all.invoke("shop/buy");
          request(id);
          all.settle();
          return id;
        });
      const early = [root, ...requestAll(requests.slice(0, 2))];
      assert.deepEqual(linksOf(originOf(all.row(root))), [root]);
      for (const { id } of [reader, outer]) {
        all.attempt(id).return("100");
        all.settle();
      }
      const late = requestAll(requests);
      all.recover();
      for (const id of [...early, ...late]) assert.deepEqual(originOf(all.row(id)).links, [id, state]);
    });

    it("keeps the outermost and the nearest origins of a chain", () => {
      const { all, root, call } = prepare(partition);
      const chain = [all.row(root)];
      for (let index = 0; index < 12; index++)
        chain.push(call(chain.at(-1).id, `order/${all.keyIn(partition, `order ${index}`)}/run`));
      assert.deepEqual(originOf(chain.at(-1)).links, [
        root,
        ...chain.slice(-3).map((row) => originOf(row).id),
      ]);
    });

    it("has its links in the acknowledgement of a step, because a later record can remove the row", () => {
      const { all, key, root, call, send } = prepare(partition);
      const { id } = call(root, `cart/${key}/add`);
      send(id, READ, []);
      const completionId = all.attempt(id).run("ticket");
      const messages = [
        sessionMessage({
          type: MessageType.ProposeRunCompletion,
          completionId,
          result: { kind: "value", value: bytesOf("1") },
        }),
      ];
      const { effects } = all
        .ownerOf(id)
        .apply({ kind: "attempt-messages", id, attempt: all.row(id).attempt, messages, childIds: [] });
      const ack = effects.find(({ kind }) => kind === "ack-run");
      assert.deepEqual([ack.links.length, ack.links], [2, originOf(all.row(id)).links]);
    });

    it("replaces too many links, also in the receiver of its result", () => {
      const { all, key, root, call, send } = prepare(partition);
      const run = call(root, `order/${key}/run`);
      const counts = Array.from({ length: 10 }, (_, index) => {
        const { id } = call(run.id, `cart/${all.keyIn(partition, `cart ${index}`)}/add`);
        send(id, READ, []);
        all.attempt(id).return("1");
        all.settle();
        return originOf(all.row(run.id)).links.length;
      });
      assert.deepEqual(counts, [3, 4, 5, 6, 7, 8, 9, 10, 2, 2]);
      all.attempt(run.id).return("10");
      all.settle();
      for (const id of [run.id, root]) assert.deepEqual(originOf(all.row(id)).links, [root, "*"]);
    });

    it("stays the same in every restart", () => {
      const { all, key, root, call, created, restart } = prepare(partition);
      const callee = call(root, `cart/${key}/add`, { meta: { fingerprint: "a" } });
      const request = created(() => all.invoke(`cart/${all.keyIn(partition, "other")}/add`));
      const keyed = call(root, `cart/${all.keyIn(partition, "keyed")}/add`, { idempotencyKey: "k" });
      for (const original of [callee, request, keyed]) {
        let latest = original;
        for (const _ of ["first", "second"]) {
          all.attempt(latest.id).return({ code: 500, message: "broken" });
          latest = restart(latest.id);
          assert.deepEqual(originOf(latest), originOf(original));
        }
      }
    });

    it("passes to a failure handler, with another context", () => {
      const { all, key, root, call, created } = prepare(partition);
      const { id } = call(root, `risky/${key}/go`, { meta: { fingerprint: "a" } });
      const started = created(() => all.attempt(id).return({ code: 500, message: "broken" }));
      assert.deepEqual(originOf(started), { id: root, context: "failure risky/go a" });
    });

    it("is a schedule's name and due time", () => {
      const { runSchedule } = prepare(partition);
      for (const due of [1_000, 2_000])
        assert.deepEqual(originOf(runSchedule(due)), named("schedule", "job", due));
    });

    it("is an event's ID, or else the origin of the handler that sends the event", () => {
      const { all, key, root, call, created, emit, emitOutside } = prepare(partition);
      const outside = created(() => emitOutside("paid", "e1"));
      assert.deepEqual(originOf(outside), named("event", "", "paid", key, "e1"));
      const anonymous = created(() => emitOutside("paid", undefined));
      assert.deepEqual(originOf(anonymous), own(anonymous.id), "a restore repeats the default IDs");
      const sender = call(root, `cart/${all.keyIn(partition, "sender")}/add`).id;
      const withId = created(() => emit(sender, { id: "e2", fingerprint: "a" }));
      const expected = named("event", "", "paid", key, "e2");
      assert.deepEqual(originOf(withId), { ...expected, links: [root, expected.id] });
      assert.deepEqual(originOf(created(() => emit(sender, { fingerprint: "b" }))), {
        id: root,
        context: "b",
      });
    });

    it("is the same for all batches of a handler, and for an event that a batch rejects", () => {
      const { all, key, created, send, batchOf, restart } = prepare(partition);
      const [first, second] = [batchOf("a", "b"), batchOf("c", "d")];
      const expected = originOf(first);
      const { id: origin } = named("batch", `batches/ books many ${key}`);
      assert.deepEqual([expected.id, originOf(second).id], [origin, origin]);
      assert.notEqual(originOf(second).context, expected.context);
      const error = { type: MessageType.Error, code: 500, message: "", stacktrace: "", behavior: 1 };
      const invalidEvents = [{ index: 0, message: "not a number" }];
      const id = all.ownerOf(first.id).idOf(first.target, undefined);
      assert.deepEqual(originOf(created(() => send(first.id, { ...error, invalidEvents }, [id]))), expected);
      assert.deepEqual(originOf(restart(id)), expected);
    });

    it("is a Kafka record's position, whichever subscription reads it", () => {
      const { all, key, call, created } = prepare(partition);
      const read = (source) => {
        const target = {
          service: "cart",
          handler: "add",
          key: all.keyIn(partition, source),
          kind: "exclusive",
        };
        const id = all.at(0).idOf(target, undefined);
        const input = encodeMessage({ type: MessageType.Input, headers: [], value: bytesOf(key) });
        const fields = { id, target, input, inputHash: 0, idempotencyKey: undefined, startAt: 0 };
        return created(() =>
          all.ownerOf(id).must({ kind: "invoke", ...fields, source: { kind: "subscription", id: source } }),
        );
      };
      const [first, again, next] = ["sub_1/orders/0/7", "sub_2/orders/0/7", "sub_1/orders/0/8"].map(read);
      assert.deepEqual(originOf(first), named("kafka", "/orders/0/7"));
      assert.deepEqual(originOf(again), originOf(first));
      assert.notDeepEqual(originOf(next), originOf(first));
      assert.equal(originOf(call(first.id, "shop/buy")).id, originOf(first).id);
    });

    it("makes a repeated ID join the existing callee", () => {
      const { all, key, root, rows, call } = prepare(partition);
      const { id } = call(root, `cart/${key}/add`);
      all.attempt(id).return("first");
      const { completionId } = all.attempt(root).call(`cart/${key}/add`, { as: id });
      all.settle();
      assert.deepEqual([rows().length, all.row(id).status], [2, "completed"]);
      assert.equal(all.row(root).open.has(completionId), false);
    });

    for (const [name, settings] of Object.entries({
      "without a restore window": {},
      "in format 10": { ...WINDOW, edition: 9 },
    }))
      it(`is not stored ${name}`, () => {
        const { all, key, root, rows, call, created, emit, batchOf, restart, runSchedule } = prepare(
          partition,
          settings,
        );
        const { id } = call(root, `risky/${key}/go`, { meta: { fingerprint: "a" } });
        created(() => all.attempt(id).return({ code: 500, message: "broken" }));
        restart(id);
        runSchedule(1_000);
        created(() => emit(root, { fingerprint: "b" }));
        batchOf("a", "b");
        assert.deepEqual(
          rows().filter(({ extras }) => extras?.origin !== undefined),
          [],
        );
      });
  });
