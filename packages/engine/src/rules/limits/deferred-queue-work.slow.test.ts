import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { verifyTables } from "../../check/check-tables.ts";
import { object, service } from "../../testing/manifest-builders.ts";
import { MemoryRows } from "../../testing/memory-rows.ts";
import { playHistory } from "../../testing/random-history.ts";
import { ratesHistory } from "../../testing/rates-history.ts";
import { World } from "../../testing/test-world.ts";
import { findPauseRules } from "./limit-buckets.ts";

const MAIL = "handler:mail/*";

/** A partition that records the order of starts. */
class Queues {
  started = [];

  constructor(settings = {}) {
    const applied = (_record, { effects }) => {
      for (const { kind, id } of effects) if (kind === "start-attempt") this.started.push(id);
    };
    this.w = new World({
      services: [service("mail", ["send"]), service("other", ["go"]), object("cart", ["add"])],
      settings: { sliceSize: 3, ...settings },
      monitored: false,
      watcher: { applied },
    });
  }

  /** Sets a concurrency limit, or other limits if `limits` is an object. `undefined` removes the rule. */
  limit(pattern, limits, running = []) {
    const input = typeof limits === "number" ? { concurrency: limits } : limits;
    const rule = input && { concurrency: undefined, description: "", disabled: false, ...input };
    this.w.must({ kind: "change-limit-rules", changes: [{ pattern, rule, expectedVersion: -1, running }] });
  }

  send(count, optionsOf = () => ({}), address = "mail/send") {
    return Array.from({ length: count }, (_, at) => this.w.invoke(address, optionsOf(at)));
  }

  /** Completes the invocations in the order in which they start. */
  completeAll() {
    this.w.finishSlices();
    for (const id of this.started) {
      this.w.attempt(id).return("");
      this.w.finishSlices();
    }
  }
}

const inScope = () => ({ scope: "s" });
const perTenant = (at) => ({ scope: `t${at}` });
const perKey = (at) => ({ scope: "s", limitKey: `k${at}` });

/** Returns an operation that queues calls under the rule `pattern`, and then changes the rule so that all of them start. */
const release = (pattern, limit, optionsOf) => (q, count) => {
  q.limit(pattern, 0);
  q.send(count, optionsOf);
  q.limit(pattern, limit);
  return count;
};

/** Returns an operation that cancels all queued calls but the first and the last. */
const leaveGaps = (address, optionsOf) => (q, count) => {
  q.limit("s", 1);
  const ids = q.send(count, optionsOf, address);
  q.w.checkpoint();
  for (const id of ids.slice(2, -1)) q.w.must({ kind: "cancel", id });
  q.completeAll();
  return 3;
};

/** Each operation returns the number of calls that must have started. */
const OPERATIONS = {
  "resuming a service": release(MAIL, undefined),
  "resuming a service with many tenants": release(MAIL, undefined, perTenant),
  "raising the limit of a service": release(MAIL, 10_000, perTenant),
  "raising the limit of a scope": release("s", 10_000, inScope),
  "resuming all scopes": release("*", undefined, perTenant),
  "resuming all limit keys": release("s/*", 1, perKey),
  "resuming scopes that hold claims": (q, count) => {
    q.limit(MAIL, 10_000);
    return release("*", 1, perTenant)(q, count);
  },
  "resuming a scope whose limit keys are mostly paused": (q, count) => {
    q.limit("s", 0);
    q.limit("s/*", 0);
    q.limit(`s/k${count - 1}`, 1);
    q.send(count, perKey);
    q.send(1, inScope);
    q.limit("s", 5);
    return 2;
  },
  "freeing a slot in a scope whose limit keys are mostly paused": (q, count) => {
    q.limit("s", 1);
    q.limit("s/*", 0);
    q.limit(`s/k${count - 1}`, 1);
    q.send(1, inScope);
    q.send(count, perKey);
    q.completeAll();
    return 2;
  },
  "pausing a service whose calls wait in a scope": (q, count) => {
    q.limit("s", 0);
    q.send(count, inScope);
    q.send(1, inScope, "other/go");
    q.limit(MAIL, 0);
    q.limit("s", undefined);
    return 1;
  },
  "limiting a service with many running attempts": (q, count) => {
    q.limit(MAIL, count + 1, q.send(count));
    q.send(5);
    return count + 1;
  },
  "raising the rate of many tenants": (q, count) => {
    q.limit("*", { rate: { limit: 1, periodMs: 3_600_000, burst: 1 } });
    for (let at = 0; at < count; at++, q.w.now++) q.send(2, () => perTenant(at));
    q.limit("*", { rate: { limit: 1, periodMs: 10_000, burst: 1 } });
    q.w.advance(10_000);
    return 2 * count;
  },
  "skipping cancelled calls in a scope": leaveGaps("mail/send", inScope),
  "skipping cancelled calls of an object": leaveGaps("cart/ada/add"),
};

for (const [name, operate] of Object.entries(OPERATIONS)) {
  test(`${name} touches no more rows per record with four times as many calls`, () => {
    const [few, many] = [75, 300].map((count) => {
      const q = new Queues();
      const expected = operate(q, count);
      q.w.finishSlices();
      assert.deepEqual([q.started.length, new Set(q.started).size], [expected, expected]);
      assert.deepEqual(verifyTables(q.w.tables).problems, []);
      return q.w.touchedMax;
    });
    assert.ok(many <= few * 1.1, `${few} and ${many} rows`);
  });
}

test("a resume continues in order after a crash between any two slices", () => {
  const q = new Queues();
  q.limit(MAIL, 0);
  const ids = q.send(20, inScope);
  q.limit(MAIL, undefined);
  for (let slice = 0; q.w.nextDue() !== undefined; slice++) {
    if (slice % 2 === 0) q.w.checkpoint([() => q.w.fireDue()]);
    else q.w.fireDue();
    q.w.restart();
  }
  assert.deepEqual(q.started, ids);
});

for (const [name, before, [pattern, limit]] of [
  ["the limit of a scope is raised", { s: 0 }, ["s", 15]],
  ["the limit of all scopes is raised", { "*": 0 }, ["*", 15]],
  ["the limit of a service is raised", { [MAIL]: 0 }, [MAIL, 15]],
  ["calls move to the queue of their scope", { s: 1, [MAIL]: 0 }, [MAIL, undefined]],
  ["calls move to the queue of their service", { s: 1 }, [MAIL, 2]],
  ["calls move to the queue of their handler", { [MAIL]: 1 }, ["handler:mail/send", 1]],
] as const) {
  test(`new calls do not overtake queued calls while ${name}`, () => {
    const q = new Queues();
    for (const rule of Object.entries(before)) q.limit(...rule);
    const ids = q.send(20, inScope);
    q.limit(pattern, limit, [...q.started]);
    for (let slice = 0; slice < 20; slice++) {
      ids.push(...q.send(1, inScope));
      q.w.fireDue();
    }
    q.completeAll();
    assert.deepEqual(q.started, ids);
  });
}

for (const [name, pattern, limit] of [
  ["a resumed service", MAIL, undefined],
  ["a service with a raised limit", MAIL, 10_000],
  ["a scope with a raised limit", "s", 10_000],
] as const) {
  test(`the queue of ${name} empties although more calls arrive than a slice starts`, () => {
    const q = new Queues();
    q.limit(pattern, 0);
    const ids = q.send(20, inScope);
    q.limit(pattern, limit);
    for (let slice = 0; slice < 30; slice++) {
      ids.push(...q.send(10, inScope));
      q.w.fireDue();
    }
    assert.equal(q.started.length, ids.length);
    assert.deepEqual(q.started, ids);
  });
}

test("a pause between two slices of a resume takes effect immediately", () => {
  const q = new Queues();
  release(MAIL, undefined)(q, 20);
  q.limit(MAIL, 0);
  q.w.finishSlices();
  assert.equal(q.started.length, 3);
});

test("a call of another scope starts immediately during a resume of all scopes", () => {
  const q = new Queues();
  release("*", undefined, perTenant)(q, 20);
  const [id] = q.send(1, inScope);
  assert.equal(q.started.at(-1), id);
});

test("a record of the sixth edition resumes the whole queue", () => {
  const q = new Queues({ edition: 6 });
  release(MAIL, undefined)(q, 20);
  assert.deepEqual([q.started.length, q.w.nextDue()], [20, undefined]);
});

test("in random histories with small slices, no paused call starts and no call is forgotten", async () => {
  const applied = (_record, { effects }, tables) => {
    for (const { kind, id } of effects) {
      const row = kind === "start-attempt" ? tables.invocations.get(id) : undefined;
      if (row !== undefined) assert.deepEqual(findPauseRules(tables, row.target), []);
    }
  };
  const histories = fc.array(fc.nat(100_000), { minLength: 400, maxLength: 1_200, size: "max" });
  await fc.assert(
    fc.property(histories, fc.integer({ min: 1, max: 4 }), (numbers, sliceSize) =>
      playHistory(numbers, { settings: { sliceSize }, watcher: { applied } }, ratesHistory),
    ),
    { numRuns: Number(process.env["HOLDFAST_HISTORIES"] ?? 15), endOnFailure: true },
  );
});

test("a new call does not wait in a former queue that was emptied and refilled during a sweep", () => {
  const q = new Queues();
  let keys = 0;
  const add = () => q.w.invoke(`cart/k${keys++}/add`);
  q.limit("handler:cart/add", 1);
  const [running, ...queued] = Array.from({ length: 20 }, add);
  q.limit("handler:cart/vip/*", 1, [running]);
  for (let slice = 0; slice < 4; slice++) q.w.fireDue();
  for (const id of queued) q.w.must({ kind: "cancel", id });
  add();
  const vip = q.w.invoke("cart/vip/add");
  q.w.finishSlices();
  assert.deepEqual(q.started, [running, vip]);
});

test("skipping many gaps reads each stored row only a few times", (t) => {
  const q = new Queues({ sliceSize: 100 });
  q.limit("s", 0);
  const ids = q.send(70 * 40, inScope);
  q.w.checkpoint();
  for (const [at, id] of ids.entries()) if (at % 70 !== 0) q.w.must({ kind: "cancel", id });
  const scan = t.mock.method(MemoryRows.prototype, "scan");
  q.limit("s", undefined);
  assert.equal(q.started.length, 40);
  const read = scan.mock.calls.reduce((sum, { result }) => sum + result.length, 0);
  assert.ok(read <= 8 * ids.length, `${read} rows`);
});
