import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { formatAwakeableId } from "@holdfast/protocol";

import { PARTITION_OUTBOX_BYTES_MAX } from "../settings.ts";
import { object, RESTATE, service, workflow } from "../testing/manifest-builders.ts";
import { Partitions } from "../testing/partitions.ts";

const SERVICES = [service("shop", ["buy"]), object("cart", ["add"]), workflow("order", [])];

/** Returns a running caller in partition 0, and the addresses of an object and a workflow in partition 1. */
function prepare(options = {}) {
  const all = new Partitions(3, SERVICES, options);
  const caller = all.invoke("shop/buy");
  const key = all.keyIn(1);
  const outcomeOf = (id: string) => {
    const { result, status } = all.row(id) ?? {};
    return result?.kind === "failure" ? result.failure.message : status;
  };
  const completions = (id = caller) =>
    all
      .ownerOf(id)
      .journal(id)
      .filter((entry) => /^\w+Completion /.test(entry))
      .join("\n");
  return {
    all,
    caller,
    attempt: all.attempt(caller),
    key,
    cart: `cart/${key}/add`,
    order: `order/${key}/run`,
    outcomeOf,
    completions,
  };
}

describe("a call to another partition", () => {
  it("gets its ID once the callee exists, and then its result", () => {
    const { all, attempt, cart, completions, caller } = prepare();
    const { id, completionId } = attempt.call(cart);
    attempt.suspend([completionId - 1]);
    assert.deepEqual([all.row(caller).status, all.row(id), completions()], ["suspended", undefined, ""]);
    all.recover();
    all.settle();
    assert.equal(all.row(caller).status, "running");
    assert.match(completions(), new RegExp(id));
    all.attempt(id).return("done");
    all.settle();
    assert.match(completions(), /done/);
    all.recover();
  });

  it("takes effect once and in order, however often its message is delivered", () => {
    const { all, attempt, cart, outcomeOf } = prepare();
    const ids = [attempt.sendTo(cart), attempt.sendTo(cart), attempt.sendTo(cart)];
    attempt.return("sent");
    for (const limit of [1, 0, 1, 5, 5]) all.deliver(0, 1, limit);
    assert.deepEqual(ids.map(outcomeOf), ["running", "queued", "queued"]);
    all.attempt(ids[0]).return("");
    assert.deepEqual(ids.map(outcomeOf), ["completed", "running", "queued"]);
    all.deliver(1, 0);
    assert.deepEqual(all.at(0).tables.partitions.link(1).bytes, 0);
    all.recover();
  });

  it("is rejected if earlier messages are missing, or if unsent messages are acknowledged", () => {
    const { all, attempt, cart } = prepare();
    attempt.sendTo(cart);
    attempt.sendTo(cart);
    const { partitions } = all.at(0).tables;
    const first = partitions.link(1).tail - 1;
    const record = {
      kind: "receive",
      from: 0,
      first,
      messages: [{ bytes: partitions.message(1, first) }],
      acknowledged: 0,
    } as const;
    for (const body of [record, { ...record, messages: [], acknowledged: 1 }])
      assert.equal(all.at(1).apply(body).outcome.ok, false);
  });

  it("is accepted by a full inbox, but not by a full outbox", () => {
    const { all, attempt, cart, caller, outcomeOf } = prepare({ settings: { inboxMax: 1 } });
    const ids = [1, 2, 3].map(() => attempt.sendTo(cart));
    all.settle();
    assert.deepEqual(ids.map(outcomeOf), ["running", "queued", "queued"]);
    const { partitions } = all.at(0).tables;
    const link = partitions.link.bind(partitions);
    // The checks of the tables would notice the wrong size, so only the command sees it.
    partitions.link = (to) => {
      partitions.link = link;
      return { ...link(to), bytes: PARTITION_OUTBOX_BYTES_MAX };
    };
    attempt.sendTo(cart);
    assert.deepEqual([all.row(caller).lastFailure.code, all.undelivered], ["overloaded", 0]);
  });

  it("lets its own callees send to the full inbox of the object that is waiting for it", () => {
    const { all, cart, outcomeOf } = prepare({ settings: { inboxMax: 1 } });
    const [holder] = [1, 2].map(() => all.invoke(cart));
    const remote = all.attempt(holder).call(`cart/${all.keyIn(0)}/add`).id;
    all.settle();
    const local = all.attempt(remote).call(`cart/${all.keyIn(1, "other")}/add`).id;
    all.settle();
    const sent = all.attempt(local).sendTo(cart);
    assert.deepEqual([local, sent].map(outcomeOf), ["running", "queued"]);
  });

  it("fails if its workflow has started, or if its idempotency key has another input", () => {
    const { all, attempt, cart, order, completions } = prepare();
    const run = all.invoke(order);
    all.invoke(cart, { idempotencyKey: "once", input: "1" });
    attempt.call(order);
    attempt.call(cart, { idempotencyKey: "once", input: "2" });
    all.settle();
    assert.match(completions(), new RegExp(`${run}.*already started.*different input`, "s"));
  });

  it("stops waiting when the caller completes, before or after the reply", () => {
    for (const isConfirmed of [false, true]) {
      const { all, attempt, cart } = prepare();
      const { id } = attempt.call(cart);
      if (isConfirmed) all.settle();
      attempt.return("");
      all.settle();
      assert.deepEqual([all.row(id).status, all.row(id).waiters], ["running", []]);
    }
  });

  it("does not get the result that was meant for a previous caller with the same ID", () => {
    const { all, cart, completions } = prepare();
    const here = `cart/${all.keyIn(0)}/add`;
    const start = () => {
      const caller = all.invoke(here, { idempotencyKey: "caller" });
      return { caller, callee: all.attempt(caller).call(cart, { idempotencyKey: "callee" }).id };
    };
    const { caller, callee } = start();
    all.settle();
    for (const id of [callee, caller]) {
      all.attempt(id).return("stale");
      all.ownerOf(id).must({ kind: "purge", id, journalOnly: false });
    }
    start();
    all.settle();
    all.attempt(callee).return("fresh");
    all.settle();
    assert.match(completions(caller), /fresh/);
  });
});

describe("a stop across partitions", () => {
  for (const isConfirmed of [false, true])
    for (const [kind, expected] of [
      ["cancel", "cancelled"],
      ["kill", "killed"],
    ] as const)
      it(`${kind} reaches a callee ${isConfirmed ? "after" : "before"} its reply, but not a send`, () => {
        const { all, attempt, cart, caller, outcomeOf } = prepare();
        const sent = attempt.sendTo(cart);
        const { id } = attempt.call(cart);
        if (isConfirmed) all.settle();
        all.at(0).must({ kind, id: caller });
        all.settle();
        assert.deepEqual([sent, id].map(outcomeOf), ["running", expected]);
        all.recover();
      });

  it("follows a chain of calls through several partitions", () => {
    const { all, caller, outcomeOf } = prepare();
    const chain = [caller];
    for (const [index, partition] of [1, 2, 2, 0, 1].entries()) {
      chain.push(all.attempt(chain[index]).call(`cart/${all.keyIn(partition, `${index}-`)}/add`).id);
      all.settle();
    }
    all.at(0).must({ kind: "kill", id: caller });
    all.settle();
    assert.deepEqual(new Set(chain.map(outcomeOf)), new Set(["killed"]));
  });

  it("spares an invocation that the call conflicts with", () => {
    const { all, attempt, cart, caller, outcomeOf } = prepare();
    const other = all.invoke(cart, { idempotencyKey: "once", input: "1" });
    attempt.call(cart, { idempotencyKey: "once", input: "2" });
    all.at(0).must({ kind: "kill", id: caller });
    all.settle();
    assert.equal(outcomeOf(other), "running");
  });

  it("spares the call that the cleanup makes with the same idempotency key", () => {
    const { all, attempt, cart, caller, outcomeOf } = prepare();
    all.invoke(cart);
    const { id } = attempt.call(cart, { idempotencyKey: "once" });
    all.at(0).must({ kind: "cancel", id: caller });
    attempt.call(cart, { idempotencyKey: "once" });
    all.settle();
    assert.equal(outcomeOf(id), "queued");
  });

  it("reaches a workflow run that got a reserved ID", () => {
    const { all, attempt, order, key, caller, outcomeOf } = prepare();
    const reservedId = all.at(1).idOf({ service: "order", key, handler: "run" }, undefined);
    attempt.call(order);
    all.at(0).must({ kind: "kill", id: caller });
    const { partitions } = all.at(0).tables;
    const first = partitions.link(1).tail - 1;
    const messages = [{ bytes: partitions.message(1, first), reservedId }];
    all.at(1).must({ kind: "receive", from: 0, first, messages, acknowledged: 0 });
    all.recover();
    all.settle();
    assert.equal(outcomeOf(reservedId), "killed");
    assert.deepEqual(
      all.at(1).tables.partitions.aliases.scan("partitions/aliases/", "partitions/aliases0", 1),
      [],
    );
  });

  it("reaches a run with a reserved ID if the reply arrives before the slice that sends the stop", () => {
    const { all, attempt, order, key, caller, outcomeOf } = prepare();
    const reservedId = all.at(1).idOf({ service: "order", key, handler: "run" }, undefined);
    attempt.call(order);
    const { partitions } = all.at(0).tables;
    const first = partitions.link(1).tail - 1;
    const messages = [{ bytes: partitions.message(1, first), reservedId }];
    all.at(1).must({ kind: "receive", from: 0, first, messages, acknowledged: 0 });
    all.at(0).must({ kind: "kill", id: caller });
    all.deliver(1, 0);
    all.settle();
    assert.equal(outcomeOf(reservedId), "killed");
  });

  it("kills the sends of a Restate handler, before and after their replies", () => {
    const { all, attempt, cart, caller, outcomeOf } = prepare({ restate: RESTATE });
    const confirmed = attempt.sendTo(cart);
    all.settle();
    const unconfirmed = attempt.sendTo(cart);
    all.at(0).must({ kind: "kill", id: caller });
    all.settle();
    assert.deepEqual([confirmed, unconfirmed].map(outcomeOf), ["killed", "killed"]);
  });
});

describe("other commands across partitions", () => {
  it("attaches to a workflow and to an ID, and reads outputs", () => {
    const { all, attempt, order, key, completions, caller } = prepare();
    attempt.attach({ kind: "workflow", service: "order", key });
    all.settle();
    assert.match(completions(), /not found/);
    const run = all.invoke(order);
    attempt.attach({ kind: "workflow", service: "order", key });
    attempt.attach(run);
    attempt.output(run);
    all.settle();
    assert.equal(all.row(caller).open.size, 2);
    all.attempt(run).return("shipped");
    attempt.output(run);
    all.settle();
    assert.equal(completions().match(/shipped/g).length, 3);
    all.recover();
  });

  it("delivers signals and awakeables, reschedules, and cancels", () => {
    const { all, attempt, cart, order, outcomeOf } = prepare();
    const run = all.invoke(order);
    const [early, never] = [1, 2].map(() => attempt.sendTo(cart, { delayMs: 60_000 }));
    all.settle();
    attempt.signal(run, "go", "named");
    attempt.completeAwakeable(formatAwakeableId(run, 20), "settled");
    attempt.reschedule(early, 0);
    attempt.cancel(never);
    all.settle();
    assert.match(all.at(1).journal(run).join(), /named.*settled/);
    assert.deepEqual([early, never].map(outcomeOf), ["running", "cancelled"]);
  });

  it("keeps the calls of a pinned service together, unless they have a scope", () => {
    const { all } = prepare({ pinned: ["cart"] });
    const ownersOf = (options) =>
      new Set([0, 1, 2].map((each) => all.ownerOf(all.invoke(`cart/${all.keyIn(each)}/add`, options(each)))));
    assert.deepEqual(
      [ownersOf(() => ({})).size, ownersOf((each) => ({ scope: all.keyIn(each) })).size],
      [1, 3],
    );
  });
});

describe("configuration with several partitions", () => {
  it("is accepted only by partition 0, and reaches all others", () => {
    const { all } = prepare();
    const extra = [service("mail", ["send"])];
    assert.equal(all.at(1).register(extra).ok, false);
    all.at(0).register(extra, { dryRun: true });
    assert.equal(all.undelivered, 0);
    all.at(0).register(extra, { id: "mailer" });
    all.settle();
    for (const { tables } of all.worlds)
      assert.deepEqual([tables.service("mail").deployment, tables.partitions.configVersion], ["mailer", 2]);
    all.recover();
  });
});
