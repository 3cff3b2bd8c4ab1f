/** Tests restarts that proceed in slices, with a crash or another request at every slice boundary. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { verifyTables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";
import { object, service, TerminalError, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { AuditLog } from "../../admin/operations/audit/audit-log.ts";
import { auditedEngine } from "../../admin/operations/audit/audited-engine.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { Bank, FROM_FAILED, restartFailures } from "../../hosts/embedded/testing/bank.ts";
import { request, rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const ACCOUNTS = ["a", "b", "c", "d", "e", "f"];
/** The first group needs slices of its own, and the second fits into one slice of its caller. */
const NESTED = ["a", ["b", "c", "d"], ["e"], "f"];

async function all(promises) {
  for (const { reason } of await Promise.allSettled(promises)) if (reason !== undefined) throw reason;
}

function servicesOf(bank: Bank, body) {
  const wallet = object("wallet", {
    pay: async (ctx, account: string) => {
      const total = (await ctx.state.get("total")) ?? 0;
      await bank.charge(ctx, account);
      await ctx.sleep(ctx.key === "b" ? "1s" : 0);
      ctx.state.set("total", total + 1);
    },
    add: async (ctx, amount: number) => {
      ctx.state.set("total", ((await ctx.state.get("total")) ?? 0) + amount);
      return await ctx.state.get("total");
    },
  });
  const payAll = (ctx, items) =>
    all(
      items.map((item) =>
        Array.isArray(item) ? ctx.call(group.pay, item) : ctx.call(wallet.pay, item, item),
      ),
    );
  const group = service("group", { pay: payAll });
  const run = (ctx, items) => (body === undefined ? payAll(ctx, items) : body(ctx, { wallet, payAll, bank }));
  return {
    wallet,
    group,
    shop: object("shop", { run, ping: async () => {} }),
    flow: workflow("flow", run),
  };
}

/** Runs a caller whose callees all fail, and then repairs the bank. */
async function failed({ items = NESTED, root = "shop", sliceSize = 2, body } = {}) {
  const bank = new Bank();
  for (const account of items.flat()) bank.refused.add(account);
  const services = servicesOf(bank, body);
  const engine = await createTestEngine({
    services: Object.values(services),
    settings: { sliceSize },
    log: () => {},
  });
  const { invocationId: id } = await engine.send(
    root === "shop" ? services.shop.run : services.flow,
    "k",
    items,
  );
  await engine.advance("1m");
  assert.equal(rowOf(engine, id).result?.kind, "failure");
  bank.clearFailures();
  const site = {
    ...services,
    bank,
    engine,
    id,
    restart: (which = id, more = {}) =>
      runCallAction(site.engine.engine, rowOf(site.engine, which), { ...FROM_FAILED, ...more }),
    /** Returns the invocations of one wallet, oldest first. */
    paymentsOf: (key: string) =>
      [...site.engine.engine.tables.invocations.all()]
        .map(([, row]) => row)
        .filter(({ target }) => target.key === key && target.handler === "pay")
        .toSorted((a, b) => a.createdAt - b.createdAt),
    /** Lets all work complete, and checks that the tables are consistent. */
    finish: async () => {
      const { tables } = site.engine.engine;
      await until(() => tables.restarts.ids.length === 0);
      await site.engine.advance("1m");
      assert.deepEqual(verifyTables(tables).problems, []);
      assert.deepEqual(tables.restarts.table.scan("restarts/", "restarts0", 1), []);
    },
    assertPaid: async (newId: string, accounts = ACCOUNTS) => {
      await site.finish();
      assert.deepEqual(bank.charged.toSorted(), accounts);
      assert.equal(rowOf(site.engine, newId).result?.kind, "value");
    },
    [Symbol.asyncDispose]: () => site.engine.close(),
  };
  return site;
}

/** Calls `act` after slice number `at` has been planned and before it is applied, as if backpressure had delayed it. */
function beforeSlice({ engine: { engine } }, at: number, act: (newId: string) => unknown) {
  const propose = engine.propose.bind(engine);
  const seen = { slices: 0, newId: "", touchedMax: 0 };
  engine.propose = async (body, documents) => {
    if (body.kind !== "restart-slice") return await propose(body, documents);
    seen.newId ||= body.restarts[0].record.newId;
    if (seen.slices++ === at) await act(seen.newId);
    const { touched } = engine.tables;
    const outcome = propose(body, documents);
    seen.touchedMax = Math.max(seen.touchedMax, engine.tables.touched - touched);
    return await outcome;
  };
  return seen;
}

/** Runs `check` for each boundary between two slices. */
async function atEveryBoundary(options, check): Promise<void> {
  await using plain = await failed(options);
  const seen = beforeSlice(plain, -1, () => {});
  await plain.restart();
  assert.ok(seen.slices > 3);
  for (let at = 1; at < seen.slices; at++) {
    await using site = await failed(options);
    await check(site, at);
  }
}

for (const hasCheckpoint of [false, true]) {
  test(`a restart resumes after a crash ${hasCheckpoint ? "with" : "without"} a checkpoint, and repeating it changes nothing`, () =>
    atEveryBoundary({}, async (site, at) => {
      const seen = beforeSlice(site, at, async () => {
        await site.engine.settle();
        if (hasCheckpoint) await site.engine.engine.checkpoint();
        assert.deepEqual(verifyTables(site.engine.engine.tables).problems, []);
        site.engine = await site.engine.restart();
      });
      await assert.rejects(site.restart(), { code: "outcome-unknown" });
      assert.partialDeepStrictEqual(await site.restart(), {
        outcome: "unchanged",
        newInvocationId: seen.newId,
      });
      await site.assertPaid(seen.newId);
      for (const account of ACCOUNTS) assert.equal(site.paymentsOf(account).length, 2);
    }));
}

for (const [kind, root] of [
  ["cancel", "shop"],
  ["kill", "shop"],
  ["kill", "flow"],
]) {
  test(`a ${kind} of a ${root} between slices stops the whole tree, and the next restart pays each account once`, () =>
    atEveryBoundary({ root }, async (site, at) => {
      beforeSlice(site, at, (id) => request(site.engine, { kind, id }));
      const { newInvocationId: stopped } = await site.restart();
      await site.engine.settle();
      assert.deepEqual(Object.keys(verifyTables(site.engine.engine.tables).byStatus), ["completed"]);
      const { newInvocationId } = await site.restart(at % 2 === 0 ? stopped : site.id);
      await site.assertPaid(newInvocationId);
    }));
}

test("the slices of a repair follow its answers and proceed on no new doubt, also after a crash", async () => {
  const bank = new Bank();
  const group = service("group", {
    provision: (ctx, who) => ctx.run("create", () => {}, { undo() {} }).then(() => bank.charge(ctx, who)),
    reserve: (ctx, who) => ctx.run("hold", () => {}).then(() => bank.charge(ctx, who)),
    run: (ctx) => all(ACCOUNTS.map((who) => ctx.call(who === "f" ? group.reserve : group.provision, who))),
  });
  for (const who of ACCOUNTS) bank.silent.add(who);
  const site = {
    engine: await createTestEngine({ services: [group], settings: { sliceSize: 2 }, log: () => {} }),
  };
  await using _ = { [Symbol.asyncDispose]: () => site.engine.close() };
  const { invocationId: id } = await site.engine.send(group.run);
  await site.engine.advance("1m");
  bank.clearFailures();
  const act = (which, order) => runCallAction(site.engine.engine, rowOf(site.engine, which), order);
  const [, last] = [...site.engine.engine.tables.invocations.all()].find(
    ([, row]) => row.target.handler === "reserve",
  );
  const seen = beforeSlice(site, 1, async () => {
    // The last callee's unknown step now follows an undone step.
    await act(last.id, { action: "record-outcome", step: "hold", outcome: "undone" });
    await site.engine.settle();
    site.engine = await site.engine.restart();
  });
  const rerun = ACCOUNTS.slice(0, -1).map((who) => `charge ${who} (reused key)`);
  await assert.rejects(act(id, { ...FROM_FAILED, isRepair: true, rerun }), { code: "outcome-unknown" });
  await until(() => site.engine.engine.tables.restarts.ids.length === 0);
  await site.engine.advance("1m");
  assert.equal(bank.charged.toSorted().join(""), "aabbccddeef");
  assert.equal(rowOf(site.engine, seen.newId).result.kind, "failure");
});

test("a state change between slices is not lost", () =>
  atEveryBoundary({}, async (site, at) => {
    beforeSlice(site, at, () =>
      Promise.all(ACCOUNTS.map((key) => site.engine.send(site.wallet.add, key, 10))),
    );
    await site.assertPaid((await site.restart()).newInvocationId);
    for (const key of ACCOUNTS) assert.equal(await site.engine.call(site.wallet.add, key, 0), 11, key);
  }));

test("callees of the same object see each other's writes, with and without slices", async () => {
  const body = (ctx, { wallet }) => all(ACCOUNTS.map((account) => ctx.call(wallet.pay, "b", account)));
  for (const sliceSize of [4, 100]) {
    await using site = await failed({ body, sliceSize });
    await site.assertPaid((await site.restart()).newInvocationId);
    assert.equal(await site.engine.call(site.wallet.add, "b", 0), ACCOUNTS.length);
  }
});

test("a caller whose state changes before the first slice is planned again", async () => {
  const body = async (ctx, { payAll }) => {
    const runs = (await ctx.state.get("runs")) ?? 0;
    await payAll(ctx, ACCOUNTS);
    return runs;
  };
  await using site = await failed({ body });
  const entries = [["runs", Buffer.from("5")]];
  beforeSlice(site, 0, () =>
    request(site.engine, { kind: "patch-state", service: "shop", key: "k", expectedVersion: -1, entries }),
  );
  const { newInvocationId } = await site.restart();
  await site.assertPaid(newInvocationId);
  assert.equal(await site.engine.handle(newInvocationId).attach(), 5);
});

test("between slices, the caller holds its lock, and neither retention nor an operator removes what it needs", () =>
  atEveryBoundary({}, async (site, at) => {
    const { engine } = site.engine;
    beforeSlice(site, at, async () => {
      const { invocationId } = await site.engine.send(site.shop.ping, "k");
      assert.equal(statusOf(site.engine, invocationId), "queued");
      for (const body of [
        { kind: "expire", ids: [...engine.tables.invocations.all()].map(([id]) => id), budget: true },
        { kind: "purge", id: site.id, journalOnly: true },
        { kind: "patch-state", service: "shop", key: "k", expectedVersion: -1, entries: [] },
      ])
        assert.equal((await engine.propose(body)).ok, false, body.kind);
    });
    await site.assertPaid((await site.restart()).newInvocationId);
  }));

test("concurrent restarts of the caller and of a callee run each callee once", () =>
  atEveryBoundary({}, async (site, at) => {
    beforeSlice(site, at, () => site.restart(site.paymentsOf("f")[0].id));
    const [one, other] = await Promise.all([site.restart(), site.restart()]);
    assert.equal(one.newInvocationId, other.newInvocationId);
    await site.assertPaid(one.newInvocationId);
  }));

test("a restarted callee that is purged between slices does not run again", async () => {
  await using site = await failed({ items: ACCOUNTS });
  beforeSlice(site, 2, async () => {
    await site.restart(site.paymentsOf("f")[0].id);
    await site.engine.settle();
    for (const key of ["a", "f"])
      await request(site.engine, { kind: "purge", id: site.paymentsOf(key)[1].id, journalOnly: false });
  });
  const { reason, newInvocationId } = await site.restart();
  await site.finish();
  assert.match(reason, /remain failed: 1$/);
  assert.match(rowOf(site.engine, newInvocationId).result.failure.message, /card of f/);
  await assert.rejects(site.restart(), { code: "restart-unsafe" });
  assert.deepEqual(site.bank.charged.toSorted(), ACCOUNTS);
});

test("a call does not attach to an unrelated invocation that has reused its callee's ID", async () => {
  const body = (ctx, { wallet }) =>
    all(ACCOUNTS.map((key) => ctx.call(wallet.pay, key, key, { idempotencyKey: key })));
  await using site = await failed({ body });
  beforeSlice(site, 1, async () => {
    const [{ id }] = site.paymentsOf("f");
    await request(site.engine, { kind: "purge", id, journalOnly: false });
    assert.equal(
      (await site.engine.send(site.wallet.pay, "f", "other", { idempotencyKey: "f" })).invocationId,
      id,
    );
  });
  const { newInvocationId } = await site.restart();
  await site.finish();
  assert.equal(rowOf(site.engine, newInvocationId).result.failure.code, 404);
});

test("a callee that several slices share is restarted once, even if it fails again", async () => {
  const body = (ctx, { wallet }) =>
    all([...ACCOUNTS, "a"].map((key) => ctx.call(wallet.pay, key, key, { idempotencyKey: key })));
  await using site = await failed({ body });
  site.bank.refused.add("a");
  beforeSlice(site, 2, () => site.engine.settle());
  await site.restart();
  await site.finish();
  assert.equal(site.paymentsOf("a").length, 2);
});

test("a signal that arrives between slices follows the copied journal, so a race keeps its winner", async () => {
  const body = async (ctx, { bank }) => {
    const approval = ctx.signal("approval");
    for (let i = 0; i < 50; i++) await ctx.run("count", () => i);
    if ((await Promise.race([approval, ctx.run("race", () => "step")])) !== "step")
      throw new TerminalError("the winner changed");
    await all([bank.charge(ctx, "a"), ctx.sleep("1s")]);
    await approval;
  };
  await atEveryBoundary({ body }, async (site, at) => {
    const result = { kind: "value", value: Buffer.from("1") };
    beforeSlice(site, at, () =>
      request(site.engine, {
        kind: "signal",
        id: site.id,
        index: undefined,
        name: "approval",
        result,
        cause: "admin",
      }),
    );
    await site.assertPaid((await site.restart()).newInvocationId, ["a"]);
  });
});

test("a signal survives if the restart that accepted it is killed between slices", async () => {
  const body = async (ctx, { bank }) => {
    for (let i = 0; i < 50; i++) await ctx.run("count", () => i);
    await bank.charge(ctx, "a");
    await ctx.signal("approval");
  };
  await atEveryBoundary({ body }, async (site, at) => {
    beforeSlice(site, at, async (id) => {
      await request(site.engine, {
        kind: "signal",
        id,
        name: "approval",
        result: { kind: "void" },
        cause: "admin",
      });
      await request(site.engine, { kind: "kill", id });
    });
    await site.restart();
    await site.assertPaid((await site.restart()).newInvocationId, ["a"]);
  });
});

test("a callee without retention that completes between slices still answers its call", async () => {
  await using site = await failed({ items: ACCOUNTS });
  await request(site.engine, {
    kind: "configure-service",
    service: "wallet",
    options: { journalRetentionMs: 0 },
  });
  beforeSlice(site, 1, async () => {
    await site.restart(site.paymentsOf("f")[0].id);
    await site.engine.settle();
  });
  await site.assertPaid((await site.restart()).newInvocationId);
  await request(site.engine, {
    kind: "expire",
    ids: site.paymentsOf("f").map(({ id }) => id),
    budget: false,
  });
  assert.equal(site.paymentsOf("f").length, 1);
});

test("a long journal is copied with an edited result", async () => {
  const body = async (ctx) => {
    let sum = 0;
    for (let i = 0; i < 50; i++) sum += await ctx.run("count", () => 1);
    if (sum === 50) throw new TerminalError("too few");
    return sum;
  };
  await using site = await failed({ body });
  const { newInvocationId } = await site.restart(site.id, {
    fromCommand: undefined,
    result: { command: 45, value: 8 },
  });
  assert.equal(await site.engine.handle(newInvocationId).attach(), 57);
});

test("a slice is retried after an overload", async () => {
  await using site = await failed();
  const seen = beforeSlice(site, 2, () =>
    Promise.reject(new HoldfastError("overloaded", { reason: "test" })),
  );
  const response = site.restart();
  await until(() => seen.slices === 3);
  await site.engine.advance("1s");
  await site.assertPaid((await response).newInvocationId);
});

test("a dry run changes nothing, and a bulk restart completes a large tree", async () => {
  await using site = await failed();
  const { plan } = await site.restart(site.id, { dryRun: true });
  assert.equal(plan.againCount, NESTED.length);
  assert.equal(site.paymentsOf("a").length, 1);
  const { done, restarted } = await restartFailures(site.engine);
  assert.equal(done, 1);
  await site.assertPaid(restarted[0].newInvocationId);
});

test("one request is one audit entry, with and without slices", async () => {
  for (const sliceSize of [2, 100]) {
    await using site = await failed({ sliceSize });
    const { engine } = site.engine;
    const entries = [];
    const audit = new AuditLog(engine, { keptMs: 1_000, entriesMax: 100 });
    const audited = auditedEngine(engine, audit, { role: "admin" }, (entry) =>
      entries.push([entry.action, entry.invocationId]),
    );
    await runCallAction(audited, rowOf(site.engine, site.id), FROM_FAILED);
    assert.deepEqual(entries, [["restart", site.id]]);
  }
});

test("the rows that one slice touches do not grow with the tree, and the number of slices grows linearly", async () => {
  const measure = async (length: number) => {
    await using site = await failed({ items: Array.from({ length }, (_, at) => `n${at}`) });
    const seen = beforeSlice(site, -1, () => {});
    await site.restart();
    return seen;
  };
  const [few, many] = [await measure(10), await measure(100)];
  assert.ok(
    few.touchedMax > 0 && many.touchedMax <= 1.5 * few.touchedMax,
    `${few.touchedMax}, ${many.touchedMax}`,
  );
  assert.ok(many.slices <= 10 * few.slices);
});

test("a restart waits until an earlier kill has reached all callees", async () => {
  const body = (ctx, { wallet }) => all(ACCOUNTS.map((account) => ctx.call(wallet.pay, "b", account)));
  await using site = await failed({ body });
  const { newInvocationId: id } = await site.restart();
  await request(site.engine, { kind: "kill", id });
  assert.ok(site.engine.engine.tables.tasks.isPropagating(id));
  const response = site.restart();
  await site.engine.advance("1s");
  await site.assertPaid((await response).newInvocationId);
});

for (const [which, name] of ["callee", "callee's restart"].entries()) {
  test(`after a kill between slices, a payment is not repeated if the ${name} has been removed`, async () => {
    const body = async (ctx, { payAll }) => {
      await ctx.state.get("runs");
      await payAll(ctx, ACCOUNTS);
    };
    await using site = await failed({ body });
    beforeSlice(site, 2, async (id) => {
      await site.engine.settle();
      await request(site.engine, { kind: "kill", id });
    });
    await site.restart();
    await site.finish();
    assert.ok(site.bank.charged.includes("a"));
    await request(site.engine, { kind: "purge", id: site.paymentsOf("a")[which].id, journalOnly: false });
    // The changed state makes the next restart issue its calls again.
    const entries = [["runs", Buffer.from("5")]];
    await request(site.engine, {
      kind: "patch-state",
      service: "shop",
      key: "k",
      expectedVersion: -1,
      entries,
    });
    const { code } = await site.restart().catch((error) => error);
    await site.finish();
    assert.deepEqual(site.bank.charged, [...new Set(site.bank.charged)]);
    assert.equal(code, "restart-unsafe");
  });
}

test("a workflow still receives its awakeables after a stopped restart has expired", async () => {
  const awakeables = [];
  const body = async (ctx, { payAll }) => {
    const { id, promise } = ctx.awakeable();
    await ctx.run("ask", () => void awakeables.push(id));
    await payAll(ctx, ACCOUNTS);
    await promise;
  };
  await using site = await failed({ body, root: "flow" });
  beforeSlice(site, 1, (id) => request(site.engine, { kind: "kill", id }));
  const { newInvocationId: stopped } = await site.restart();
  const { newInvocationId } = await site.restart();
  await site.engine.advance("2d");
  await request(site.engine, { kind: "expire", ids: [stopped], budget: false });
  assert.equal(site.engine.engine.tables.invocations.get(stopped), undefined);
  await site.engine.resolveAwakeable(awakeables[0]);
  await site.assertPaid(newInvocationId);
});

test("an invocation is not moved on the basis of a partly copied journal", async () => {
  await using site = await failed();
  const { engine } = site.engine;
  const { manifest } = engine.tables.deployments.get(rowOf(site.engine, site.id).deployment);
  const deployment = engine.deploymentId();
  const outcomes = [];
  beforeSlice(site, 2, async (id) => {
    const flags = { force: false, breaking: false, dryRun: false };
    const other = { id: deployment, url: "in-process:other", manifest, metadata: {}, headers: {} };
    await request(site.engine, { kind: "register-deployment", ...other, ...flags });
    const { journalLength } = rowOf(site.engine, id);
    const revision = engine.tables.deployments.get(deployment).revisions.shop;
    outcomes.push(
      await engine.propose({ kind: "move", id, deployment, journalLength, revision, resumes: false }),
    );
  });
  await site.restart();
  assert.deepEqual(outcomes, [{ ok: true, detail: { unchanged: true } }]);
});

test("a payment is not repeated if its callee fails while the restart is being planned", async () => {
  for (let at = 0, pauses = 1; at < pauses; at++) {
    const bank = new Bank();
    bank.silent.add("a");
    const wallet = service("wallet", {
      pay: async (ctx) => {
        await ctx.sleep("1h");
        await bank.charge(ctx, "a");
      },
    });
    const shop = service("shop", {
      run: async (ctx) => {
        void ctx.call(wallet.pay).catch(() => {});
        for (let i = 0; i < 8; i++) await ctx.run("count", () => i);
      },
    });
    await using engine = await createTestEngine({
      services: [wallet, shop],
      settings: { sliceSize: 1 },
      log: () => {},
    });
    const { invocationId } = await engine.send(shop.run);
    await engine.advance("1m");
    pauses = 0;
    engine.engine.pause = () => (pauses++ === at ? engine.advance("1h") : undefined);
    await runCallAction(engine.engine, rowOf(engine, invocationId), { action: "restart" });
    await engine.advance("2h");
    assert.deepEqual(bank.charged, ["a"], `pause ${at}`);
  }
});

test("an unexpected error between slices stops the restart, and the next restart pays each account once", () =>
  atEveryBoundary({}, async (site, at) => {
    const seen = beforeSlice(site, at, () => Promise.reject(new Error("defect")));
    await assert.rejects(site.restart(), { message: "defect" });
    assert.deepEqual(site.engine.engine.tables.restarts.ids, []);
    assert.equal(statusOf(site.engine, seen.newId), "completed");
    await site.finish();
    await site.assertPaid((await site.restart()).newInvocationId);
  }));

test("a restart reports an unknown outcome if its leader is replaced before the first slice is durable", async () => {
  for (const fromCommand of ["failed", 45]) {
    const body = async (ctx) => {
      for (let i = 0; i < 50; i++) await ctx.run("count", () => i);
      throw new TerminalError("out of stock");
    };
    await using site = await failed({ body });
    const { engine } = site.engine;
    const propose = engine.propose.bind(engine);
    engine.propose = (record, documents) => {
      const outcome = propose(record, documents);
      engine.dismiss();
      return outcome;
    };
    const { code, outcome } = await site.restart(site.id, { fromCommand }).catch((error) => error);
    site.engine = await site.engine.restart();
    assert.equal(code ?? outcome, "outcome-unknown");
  }
});
