import assert from "node:assert/strict";
import { it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { LogCorruptError, SHARED_LOG } from "@holdfast/storage";
import { SharedLog } from "@holdfast/storage/shared";

import { EntryMemory, MemoryEntryStore } from "../../../storage/src/testing/memory-entry-store.ts";
import type { Clock } from "../base/clock.ts";
import { VirtualClock } from "../base/virtual-clock.ts";
import { CheckpointsUnavailableError } from "./checkpoint-storage.ts";
import { isLogDivergence } from "./log-damage.ts";
import { ClusterMember, type StandbyEngine } from "./member.ts";
import { TermExpiry } from "./term-expiry.ts";

it("a server that cannot start reports the reason and the suggested fix once", async () => {
  const damage = { file: SHARED_LOG, offset: 0, position: 1, witness: "" };
  for (const reason of [
    new HoldfastError("config-invalid", {}, { message: "The directory has data", hint: "Move it." }),
    new LogCorruptError("The shared log is damaged", damage),
  ]) {
    const member = memberOn(new EntryMemory(), {
      openLog: () => Promise.reject(reason),
      onWarning: assert.fail,
    });
    await assert.rejects(member.start(), reason);
    await member.close();
  }
});

it("a server that needs a checkpoint waits for the storage, and says why", async () => {
  const reasons: unknown[] = [];
  const member = memberOn(new EntryMemory(), {
    openStandby: async (log) => {
      if (reasons.length === 0) throw new CheckpointsUnavailableError(new Error("status 503"));
      reasons.push(member.whyBehind());
      return standbyOn(log);
    },
    onWarning: (message) => reasons.push(message),
  });
  await member.start();
  await member.close();
  for (const index of [0, 1]) assert.match(reasons[index], /checkpoint storage is unreachable.*status 503/);
});

/** Returns a clock whose timers fire immediately. */
function hurriedClock(): Clock {
  let elapsed = 0;
  return {
    now: () => elapsed,
    elapsed: () => elapsed,
    after: (ms, wake) => {
      const timer = setImmediate(() => {
        elapsed += ms;
        wake();
      });
      return () => clearImmediate(timer);
    },
    soon: (run) => void setImmediate(run),
  };
}

function openLog(memory: EntryMemory, writer: string): Promise<SharedLog> {
  return SharedLog.open({ store: new MemoryEntryStore(memory), writer, edition: 1 });
}

function append(log: SharedLog, bytes = 9): ReturnType<SharedLog["append"]> {
  return log.append({ position: log.tail() + 1, payload: new Uint8Array(bytes) }, log.tail());
}

/** Returns a standby that appends an entry on every heartbeat. */
function standbyOn(log: SharedLog): StandbyEngine {
  const { promise: failed, resolve: fail } = Promise.withResolvers<Error>();
  return {
    follow: () => undefined,
    lead: () => Promise.resolve(),
    beat: () => void append(log, 0).then((outcome) => outcome === "ok" || fail(new Error(outcome))),
    failed,
    close: () => Promise.resolve(),
    abandon: () => Promise.resolve(),
  };
}

function memberOn(memory: EntryMemory, changes: object): ClusterMember {
  return new ClusterMember({
    clock: hurriedClock(),
    node: { name: "one", host: "10.0.0.1", port: 1 },
    openLog: () => openLog(memory, "one 10.0.0.1:1"),
    openStandby: (log) => Promise.resolve(standbyOn(log)),
    takeOverMs: 1_500,
    whyIneligible: () => undefined,
    hasSuccessor: () => false,
    onRole: () => undefined,
    onWarning: () => undefined,
    onFailed: assert.fail,
    ...changes,
  });
}

it("a replaced leader does not follow a history that lacks the entries it wrote", async () => {
  const memory = new EntryMemory();
  const { promise: ended, resolve: end } = Promise.withResolvers<Error>();
  const member = memberOn(memory, { onFailed: end });
  await member.start();
  while (memory.last < 6) await new Promise(setImmediate);
  // Simulate a failover to a replica that lacks the newest entries, from which another server then continues.
  for (let position = memory.last; position > 3; position--) memory.entries.delete(position);
  const other = await openLog(memory, "two 10.0.0.2:1");
  assert.equal(await other.lead(), true);
  for (let count = 0; count < 20; count++) assert.equal(await append(other), "ok");
  assert.ok(isLogDivergence(await ended));
  assert.match(String(await ended), /LogCorruptError: .*history does not match/);
  await member.close();
});

it("a former leader does not follow a history that replaced its entries after a handover", async () => {
  const memory = new EntryMemory();
  const leading = Promise.withResolvers();
  const ended = Promise.withResolvers();
  const member = memberOn(memory, {
    openLog: async () => {
      const { last } = memory;
      if (last > 0) {
        memory.entries.delete(last);
        await (await openLog(memory, "two 10.0.0.2:1")).lead();
      }
      return openLog(memory, "one 10.0.0.1:1");
    },
    onRole: ({ role, leader }) => {
      if (role === "leading") leading.resolve();
      if (leader?.name === "two") ended.resolve("It follows the other server");
    },
    onFailed: ended.resolve,
  });
  await member.start();
  await leading.promise;
  await member.handOver();
  const reason = await ended.promise;
  await member.close();
  assert.ok(isLogDivergence(reason));
});

it("a server that is stuck becoming the leader still stops when it is closed", async () => {
  const memory = new EntryMemory();
  const { promise: beginning, resolve: begin } = Promise.withResolvers<void>();
  let isAbandoned = false;
  const member = memberOn(memory, {
    openStandby: async (log) => ({
      ...standbyOn(log),
      lead: () => new Promise(() => begin()),
      abandon: async () => void (isAbandoned = true),
    }),
  });
  await member.start();
  await beginning;
  await member.close();
  assert.ok(isAbandoned);
});

it("an unfit leader steps down once a minute if no server takes over, and immediately after another server has led", async () => {
  const memory = new EntryMemory();
  const clock = hurriedClock();
  const gaveWayAt: number[] = [];
  let hasSuccessor = false;
  const member = memberOn(memory, {
    clock,
    whyIneligible: () => "its disk is full",
    hasSuccessor: () => hasSuccessor,
    onWarning: () => gaveWayAt.push(clock.elapsed()),
  });
  const reach = async (isThere) => {
    while (!isThere()) await new Promise(setImmediate);
  };
  await member.start();
  await reach(() => clock.elapsed() > 100_000);
  assert.deepEqual([member.state.role, member.state.epoch], ["leading", 1]);
  hasSuccessor = true;
  await reach(() => gaveWayAt.length === 2 && member.state.role === "following" && member.log.epoch === 0);
  const other = await openLog(memory, "two 10.0.0.2:1");
  assert.equal(await other.lead(), true);
  await reach(() => gaveWayAt.length === 3);
  await member.close();
  const [first, second, third] = gaveWayAt;
  assert.ok(second - first >= 60_000 && third - second < 30_000, gaveWayAt.join());
});

it("a follower gives the chosen successor a head start, and takes over if that server does not", async () => {
  const waitedMs = async (successor: string): Promise<number> => {
    const memory = new EntryMemory();
    const leader = memberOn(memory, { node: { name: "two", host: "10.0.0.2", port: 1 } });
    await leader.start();
    while (leader.state.role !== "leading") await new Promise(setImmediate);
    leader.retire();
    await leader.handOver(successor);
    while (leader.state.role === "leading") await new Promise(setImmediate);
    await leader.close();
    const clock = hurriedClock();
    const { promise: leading, resolve } = Promise.withResolvers<number>();
    const member = memberOn(memory, {
      clock,
      onRole: ({ role }) => role === "leading" && resolve(clock.elapsed()),
    });
    await member.start();
    const ms = await leading;
    await member.close();
    return ms;
  };
  assert.ok((await waitedMs("one")) < 1_500);
  assert.ok((await waitedMs("three")) >= 1_500);
});

async function ticksUntil(isDone: () => boolean): Promise<void> {
  while (!isDone()) await new Promise(setImmediate);
}

it("the writer of the last entry counts as the leader only after it has appended again", async (t) => {
  const memory = new EntryMemory();
  const other = await openLog(memory, "two 10.0.0.2:1");
  await other.lead();
  const clock = hurriedClock();
  const contacted = [];
  const member = memberOn(memory, {
    clock,
    takeOverMs: Infinity,
    onRole: ({ leader }) => leader && contacted.push(leader.name),
    askLeader: async ({ name }) => void contacted.push(name),
  });
  t.after(() => member.close());
  await member.start();
  await ticksUntil(() => clock.elapsed() > 5_000);
  assert.deepEqual(contacted, []);
  await append(other);
  await ticksUntil(() => member.state.position === 2);
  assert.equal(member.state.leader.name, "two");
});

it("a follower is behind until it has caught up, and while it cannot read new entries", async (t) => {
  const memory = new EntryMemory();
  const other = await openLog(memory, "two 10.0.0.2:1");
  await other.lead();
  const [clock, store, reasons] = [hurriedClock(), new MemoryEntryStore(memory), new Set()];
  const member = memberOn(memory, {
    clock,
    openLog: () => SharedLog.open({ store, writer: "one 10.0.0.1:1", edition: 1 }),
    openStandby: async (log) => {
      for (let count = 0; count < 200; count++) await append(other);
      return { ...standbyOn(log), follow: () => reasons.add(member.whyBehind()) };
    },
  });
  t.after(() => member.close());
  await member.start();
  assert.deepEqual([...reasons, member.whyBehind()], ["it is catching up with the shared log", undefined]);
  member.retire();
  for (const method of ["read", "readUnconfirmed"]) t.mock.method(store, method, async () => []);
  await append(other);
  await ticksUntil(() => clock.elapsed() > 20_000);
  assert.match(member.whyBehind(), /cannot read the shared log after position 201/);
  t.mock.restoreAll();
  await ticksUntil(() => member.state.position > 201);
  assert.equal(member.whyBehind(), undefined);
});

it("a leader with an incomplete log does not hand over, and warns when it stops", async () => {
  const warnings = [];
  const member = memberOn(new EntryMemory(), {
    checkLog: async () => ({ code: "incomplete", message: "Entries are missing" }),
    whyIneligible: () => "its disk is full",
    onWarning: (text) => warnings.push(text),
  });
  await member.start();
  await ticksUntil(() => member.state.role === "leading");
  const hasHandedOver = await member.handOver();
  await member.close();
  assert.equal(hasHandedOver, false);
  assert.match(warnings.join(), /remains the leader.*Keep this server's data directory/);
});

it("a leader does not advise keeping an ephemeral directory", async () => {
  const warnings = [];
  const member = memberOn(new EntryMemory(), {
    checkLog: async () => ({ code: "unverified", message: "The check timed out" }),
    isDirEphemeral: true,
    onWarning: (text) => warnings.push(text),
  });
  await member.start();
  await ticksUntil(() => member.state.role === "leading");
  await member.close();
  assert.match(warnings.join(), /timed out\. Check the backend/);
});

it("a leader that cannot verify its log hands over only if it is unfit", async (t) => {
  const health = { unfit: undefined };
  const member = memberOn(new EntryMemory(), {
    checkLog: async () => ({ code: "unverified", message: "The check timed out" }),
    whyIneligible: () => health.unfit,
  });
  t.after(() => member.close());
  await member.start();
  await ticksUntil(() => member.state.role === "leading");
  assert.equal(await member.handOver(), false);
  health.unfit = "its process is stalled";
  assert.equal(await member.handOver(), true);
});

for (const bytes of [100, 3_000_000])
  it(`a takeover during an append of ${bytes} bytes counts as a crash, and reports only a large entry`, async () => {
    const memory = new EntryMemory();
    const leader = await openLog(memory, "two 10.0.0.2:1");
    await leader.lead();
    const warnings: string[] = [];
    const { promise: hasCrashed, resolve } = Promise.withResolvers<boolean>();
    const member = memberOn(memory, {
      openStandby: async (log) => {
        await append(leader);
        return { ...standbyOn(log), lead: async (isCrash) => resolve(isCrash) };
      },
      askLeader: async () => bytes,
      onWarning: (message) => warnings.push(message),
    });
    await member.start();
    await hasCrashed;
    await member.close();
    assert.equal(await hasCrashed, true);
    assert.match(warnings.join(), bytes === 100 ? /^$/ : /entry of 3000000 bytes.*2 MB per second/);
  });

it("a follower causes no commit until the leader is silent, and the withheld entry does not delay its takeover", async (t) => {
  const memory = new EntryMemory();
  const leader = await openLog(memory, "two 10.0.0.2:1");
  await leader.lead();
  const [clock, store, applied] = [hurriedClock(), new MemoryEntryStore(memory), []];
  const { promise: tookOverAt, resolve } = Promise.withResolvers<number>();
  const member = memberOn(memory, {
    clock,
    openLog: () => SharedLog.open({ store, writer: "one 10.0.0.1:1", edition: 1 }),
    openStandby: async (log) => ({
      ...standbyOn(log),
      follow: ({ position }) => applied.push(position),
      lead: async () => resolve(clock.elapsed()),
    }),
  });
  t.after(() => member.close());
  await member.start();
  await append(leader);
  await ticksUntil(() => applied.length === 1);
  const committing = ["read", "range", "put", "agree", "recall"].map((name) => t.mock.method(store, name));
  for (let beats = 0; beats < 5; beats++) {
    await append(leader, 0);
    const beatAt = clock.elapsed();
    await ticksUntil(() => clock.elapsed() >= beatAt + 500);
  }
  assert.equal(applied.at(-1), 6);
  member.expectEntry(7);
  await ticksUntil(() => applied.at(-1) === 7);
  assert.deepEqual(
    committing.flatMap(({ mock }) => mock.calls),
    [],
  );
  await append(leader);
  await ticksUntil(() => member.log.lastRead.position === 8);
  const readAt = clock.elapsed();
  const waitedMs = (await tookOverAt) - readAt;
  assert.ok(waitedMs >= 1_400 && waitedMs <= 1_600, String(waitedMs));
  assert.deepEqual(applied, [2, 3, 4, 5, 6, 7, 8]);
});

/** Starts a follower, and returns directly after one of its polls. */
async function startFollower(memory: EntryMemory, clock: VirtualClock, beat: () => unknown) {
  const [store, warnings, failures] = [new MemoryEntryStore(memory), [], []];
  const follower = memberOn(memory, {
    clock,
    node: { name: "three", host: "10.0.0.3", port: 1 },
    openLog: () => SharedLog.open({ store, writer: "three 10.0.0.3:1", edition: 1 }),
    onWarning: (message) => warnings.push(message),
    onFailed: (reason) => failures.push(reason.name),
  });
  await follower.start();
  await beat();
  await advance(clock, 100);
  return { follower, store, warnings, failures };
}

async function advance(clock: VirtualClock, ms: number): Promise<void> {
  const until = clock.elapsed() + ms;
  do await new Promise(setImmediate);
  while (clock.step(until));
}

it("an idle leader confirms its last records with one early heartbeat, so a follower applies them without a commit", async (t) => {
  const [memory, clock] = [new EntryMemory(), new VirtualClock(0)];
  const leader = memberOn(memory, { clock });
  await leader.start();
  await ticksUntil(() => leader.state.role === "leading");
  const { follower, store, warnings } = await startFollower(memory, clock, () => append(leader.log, 0));
  const read = t.mock.method(store, "read");
  const last = memory.last + 3;
  for (let count = 0; count < 3; count++) {
    await advance(clock, 30);
    await append(leader.log);
  }
  await advance(clock, 110);
  assert.equal(follower.state.position, last);
  await advance(clock, 150);
  assert.deepEqual([memory.last, read.mock.callCount(), warnings], [last + 1, 0, []]);
});

for (const [polls, isReplaced] of [
  [1, false],
  [1, true],
  [2, false],
  [2, true],
])
  it(`a follower reports a dead leader's last entry that is ${isReplaced ? "replaced" : "lost"} after poll ${polls}`, async () => {
    const [memory, clock] = [new EntryMemory(), new VirtualClock(0)];
    const leader = await openLog(memory, "two 10.0.0.2:1");
    await leader.lead();
    const { warnings, failures } = await startFollower(memory, clock, () => append(leader, 0));
    await append(leader);
    await advance(clock, polls * 100);
    memory.entries.delete(3);
    if (isReplaced) await (await openLog(memory, "four 10.0.0.4:1")).lead();
    await advance(clock, 3_000);
    // After one poll, the entry might never have been acknowledged.
    assert.match(warnings.join(), polls === 1 ? /lost the entry at position 3/ : /^$/);
    assert.deepEqual(failures, polls === 1 ? [] : ["LogCorruptError"]);
  });

it("a closing server reports a damaged log, but not an error that its shutdown causes", async () => {
  const damage = new LogCorruptError("Lost", { file: SHARED_LOG, offset: 0, position: 1, witness: "" });
  const failures: Error[] = [];
  for (const reason of [damage, new HoldfastError("shutting-down")]) {
    const member = memberOn(new EntryMemory(), { onFailed: (error) => failures.push(error) });
    member.retire();
    await member.start();
    const failRead = await new Promise((resolve) => {
      member.log.next = () => new Promise((_, reject) => resolve(reject));
    });
    const closing = member.close();
    failRead(reason);
    await closing;
  }
  assert.deepEqual(failures, [damage]);
});

for (const isReplaced of [false, true])
  it(`a leader reports entries that the log ${isReplaced ? "replaces" : "loses"} while it drains`, async () => {
    const memory = new EntryMemory();
    const failures = [];
    const leading = Promise.withResolvers();
    const member = memberOn(memory, {
      openStandby: async (log) => ({
        ...standbyOn(log),
        close: async () => {
          await append(log);
          memory.entries.delete(memory.last);
          if (!isReplaced) return;
          const other = await openLog(memory, "two 10.0.0.2:1");
          await other.lead();
          await append(other);
        },
      }),
      onRole: ({ role }) => role === "leading" && leading.resolve(),
      onFailed: (error) => failures.push(error.report.isDiverged),
    });
    await member.start();
    await leading.promise;
    await member.close();
    assert.deepEqual(failures, [true]);
  });

for (const [backend, reopen, warningCount] of [
  ["has its entries", (memory) => openLog(memory, "one"), 0],
  ["rejects the check", () => Promise.reject(new Error("connection reset")), 1],
  ["does not respond", () => new Promise(() => {}), 1],
])
  it(`a replaced leader closes with ${warningCount} warnings if the log ${backend}`, async () => {
    const memory = new EntryMemory();
    const warnings = [];
    const leading = Promise.withResolvers();
    const member = memberOn(memory, {
      openLog: () => (memory.last === 0 ? openLog(memory, "one 10.0.0.1:1") : reopen(memory)),
      openStandby: async (log) => ({
        ...standbyOn(log),
        close: async () => assert.ok(await (await openLog(memory, "two 10.0.0.2:1")).lead()),
      }),
      onRole: ({ role }) => role === "leading" && leading.resolve(),
      onWarning: (message) => warnings.push(message),
    });
    await member.start();
    await leading.promise;
    await member.close();
    assert.deepEqual([member.log.isFenced, warnings.length], [true, warningCount]);
  });

for (const error of [new Error("connection reset"), new HoldfastError("shutting-down")])
  it(`a replaced leader that closes between cycles reports lost entries (${error.name})`, async () => {
    const memory = new EntryMemory();
    const failures = [];
    const [leading, closed] = [Promise.withResolvers(), Promise.withResolvers()];
    let opens = 0;
    const member = memberOn(memory, {
      openLog: async () => {
        if (++opens !== 2) return openLog(memory, "one 10.0.0.1:1");
        closed.resolve(member.close());
        throw error;
      },
      onRole: ({ role }) => role === "leading" && leading.resolve(),
      onFailed: (reason) => failures.push(isLogDivergence(reason)),
    });
    await member.start();
    await leading.promise;
    await new Promise(setImmediate);
    memory.entries.delete(memory.last);
    const other = await openLog(memory, "two 10.0.0.2:1");
    await other.lead();
    await append(other);
    await closed.promise;
    assert.deepEqual(failures, [true]);
  });

it("a server with an election delay leads after it, or immediately as the chosen successor", async () => {
  for (const successor of [undefined, "successor: dead", "successor: one"]) {
    const memory = new EntryMemory();
    const previous = await openLog(memory, "two 10.0.0.2:1");
    await previous.lead();
    await previous.resign(successor);
    const clock = hurriedClock();
    const elected = Promise.withResolvers<number>();
    const member = memberOn(memory, {
      clock,
      openStandby: async (log) => ({
        ...standbyOn(log),
        electionDelayMs: () => 20_000,
        lead: async () => elected.resolve(clock.elapsed()),
      }),
    });
    await member.start();
    const electedAt = await elected.promise;
    await member.close();
    assert.equal(electedAt < 20_000, successor === "successor: one");
  }
});

it("a term survives a full log and a frozen process, expires without the log, and resumes with it", async (t) => {
  const memory = new EntryMemory();
  const hurried = hurriedClock();
  let frozenMs = 0;
  const clock = { ...hurried, elapsed: () => hurried.elapsed() + frozenMs };
  let outage: PromiseWithResolvers<void> | undefined = undefined;
  const store = new MemoryEntryStore(memory, async (request) => (await outage?.promise, request()));
  const member = memberOn(memory, {
    clock,
    openLog: () => SharedLog.open({ store, writer: "one 10.0.0.1:1", edition: 1 }),
    openStandby: async (log) => ({ ...standbyOn(log), beat: () => log.pendingBytes ?? void append(log, 0) }),
  });
  t.after(() => (outage?.resolve(), member.close()));
  const isExpiredAfter = async (ms: number) => {
    for (const end = clock.elapsed() + ms; clock.elapsed() < end;) await new Promise(setImmediate);
    return member.isExpired;
  };
  await member.start();
  assert.equal(await isExpiredAfter(60_000), false);
  memory.capacityBytes = 0;
  assert.equal(await isExpiredAfter(60_000), false);
  memory.capacityBytes = Infinity;
  outage = Promise.withResolvers();
  assert.equal(await isExpiredAfter(1_000), false);
  frozenMs = 60_000;
  assert.deepEqual([await isExpiredAfter(18_000), await isExpiredAfter(2_500)], [false, true]);
  outage.resolve();
  assert.deepEqual(
    [await isExpiredAfter(1_000), member.state.role, member.state.epoch],
    [false, "leading", 1],
  );
});

for (const [followsUntilMs, isKnown] of [
  [10_000, false],
  [24_000, true],
] as const)
  it(`an expired term ${isKnown ? "asks a follower that first reported during" : "ignores a follower that left before"} the outage`, (t) => {
    let now = 0;
    const log = { epoch: 1, confirmations: 0 };
    const [onExpired, ask] = [t.mock.fn(), t.mock.fn(async () => 0)];
    const list = () =>
      now > followsUntilMs - 2_000 && now <= followsUntilMs
        ? [{ name: "two", host: "127.0.0.1", port: 1 }]
        : [];
    const expiry = new TermExpiry({
      clock: { elapsed: () => now },
      log,
      takeOverMs: 4_000,
      followers: { list, ask },
      onExpired,
      onConfirmed() {},
      onSuperseded() {},
    });
    for (; now < 60_000; now += 500) {
      if (now <= 20_000) log.confirmations += 1;
      expiry.check();
    }
    assert.equal(ask.mock.callCount(), Number(isKnown));
    assert.deepEqual(onExpired.mock.calls[0].arguments, [24_000, isKnown]);
  });

for (const olderRuns of [true, false])
  it(`after a leader that could not read its entries, a server leads only if no such server runs: ${olderRuns}`, async () => {
    const [memory, clock] = [new EntryMemory(), new VirtualClock(0)];
    const previous = await openLog(memory, "zero 10.0.0.9:1");
    await previous.lead();
    await previous.resign();
    const store = new MemoryEntryStore(memory);
    const newer = memberOn(memory, {
      clock,
      node: { name: "two", host: "10.0.0.2", port: 1 },
      openLog: () => SharedLog.open({ store, writer: "two 10.0.0.2:1", edition: 2 }),
    });
    // Even an unfit server must win.
    const older = memberOn(memory, { clock, whyIneligible: () => "it is slow" });
    const members = olderRuns ? [newer, older] : [newer];
    for (const member of members) await member.start();
    await advance(clock, 10_000);
    assert.deepEqual(
      members.map(({ state }) => state.role),
      olderRuns ? ["following", "leading"] : ["leading"],
    );
    for (const member of members) await Promise.all([member.close(), advance(clock, 3_000)]);
  });
