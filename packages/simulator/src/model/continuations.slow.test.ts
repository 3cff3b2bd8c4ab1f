/** Runs random failures and restarts from the failed step on the engine, and compares every record with the model. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { latestRestartId, type Invocation } from "@holdfast/engine";
import { CANCEL_REASON_KEY, DAY, FAILED_UNDOS_KEY, MessageType } from "@holdfast/protocol";

import { emitKeyed, sendKeyed } from "../../../engine/src/testing/business-keys.ts";
import { parseAddress, service } from "../../../engine/src/testing/manifest-builders.ts";
import { Partitions } from "../../../engine/src/testing/partitions.ts";
import { World, type WorldWatcher } from "../../../engine/src/testing/test-world.ts";
import { createRandom, type Random } from "../random.ts";
import { modelsWatcher } from "./histories.ts";

const options = { onFailure: { service: "alerts", handler: "send", kind: "plain" }, cancelOn: ["stop"] };
const SERVICES = [
  { name: "job", kind: "service", handlers: [{ name: "run", kind: "plain", ...options }] },
  { name: "account", kind: "object", handlers: [{ name: "pay", kind: "exclusive", ...options }] },
  service("alerts", ["send"]),
];
const PAY = "account/ada/pay";
const FAILURES = [
  { code: 500, message: "unavailable" },
  { code: 409, message: "cancelled" },
  { code: 409, message: "stopped", metadata: [[CANCEL_REASON_KEY, "request"]] },
  { code: 409, message: "late", metadata: [[CANCEL_REASON_KEY, "timeout"]] },
  { code: 500, message: "unavailable", metadata: [[FAILED_UNDOS_KEY, "[]"]] },
];

/** The states that the histories must reach. */
const STATES: Record<string, (row: Invocation) => unknown> = {
  "held for a failure handler": ({ extras }) => extras?.isHeld && extras.startsAfter,
  "held for another call": ({ extras, status }) =>
    extras?.isHeld && !extras.startsAfter && status === "ready",
  resumed: ({ extras, status }) => extras?.isHeld && status === "scheduled",
  "replaced before its start": ({ extras, attempt }) => extras?.endedAs === "replaced" && attempt === 0,
  "replaced after its start": ({ extras, attempt }) => extras?.endedAs === "replaced" && attempt > 0,
  "failed cleanup": ({ extras }) => extras?.hasFailedCleanup,
  "completed with an inherited key": ({ extras, result }) => extras?.inheritsKey && result,
};
const REQUESTS = ["reached by invoke", "reached by cancel", "reached by signal", "overtaken"];

function coverageWatcher(reached: Set<string>): WorldWatcher {
  const models = modelsWatcher();
  return {
    applied(record, applied, tables) {
      models.applied(record, applied, tables);
      const [{ body }, { outcome }] = [record, applied];
      for (const [, row] of tables.invocations.all()) {
        if (row.extras?.isContinuation !== true) continue;
        for (const [name, matches] of Object.entries(STATES)) if (matches(row)) reached.add(name);
        if (
          outcome.ok &&
          body.id === row.source.id &&
          (body.kind !== "invoke" || outcome.detail.id === row.id)
        )
          reached.add(`reached by ${body.kind}`);
      }
      if (body.kind === "restart-slice" && !outcome.ok) reached.add("overtaken");
    },
  };
}

function restart(random: Random, world: World, row: Invocation, newId: string): void {
  const { id, createdAt, extras } = row;
  const isStillWanted = (extras?.isUnhandledFailure && random.chance(0.5)) || undefined;
  const planned = {
    record: { kind: "restart", id, newId, fromCommand: 0, deployment: undefined },
    expected: { createdAt, restart: "", needsLock: false, isStillWanted },
    continuation: random.chance(0.1)
      ? undefined
      : { startsAfter: random.pick([extras?.failureHandler, undefined]) },
  };
  world.apply({ kind: "restart-slice", restarts: [planned] });
}

function randomCall(random: Random) {
  const address = random.pick(["job/run", PAY]);
  const singleton = random.pick([undefined, "replace", "replace", "drop"] as const);
  return {
    address,
    queueing: singleton && { singleton },
    idempotencyKey: address === PAY ? random.pick([undefined, "a", "b"]) : undefined,
    delayMs: random.chance(0.15) ? 100 : undefined,
  };
}

function runHandler(random: Random, world: World, id: string, other: string): void {
  const attempt = world.attempt(id);
  const { address, queueing, ...call } = randomCall(random);
  const kind = random.below(12);
  if (kind < 1) attempt.cancel(other);
  else if (kind < 2) sendKeyed(world, address, { ...call, ...queueing, from: id });
  else if (kind < 3) attempt.output({ kind: "idempotent", ...parseAddress(PAY), idempotencyKey: "a" });
  else if (kind < 5) attempt.return("done");
  else {
    attempt.send({ type: MessageType.Output, result: { kind: "failure", failure: random.pick(FAILURES) } });
    attempt.end();
  }
}

function step(random: Random, worlds: readonly World[], client: World | Partitions): void {
  const rows = worlds.flatMap((world) =>
    [...world.tables.invocations.all()].map(([, row]) => ({ world, row })),
  );
  const withRow = (
    matches: (row: Invocation) => unknown,
    act: (world: World, row: Invocation) => unknown,
  ) => {
    const found = rows.filter(({ row }) => matches(row));
    if (found.length === 0) return;
    const { world, row } = random.pick(found);
    act(world, row);
  };
  const { address, ...call } = randomCall(random);
  const kind = random.below(40);
  if (kind < 8) client.invoke(address, { ...call, input: "1" });
  else if (kind < 20)
    withRow(
      ({ status }) => status === "running",
      (world, { id }) => runHandler(random, world, id, random.pick(rows).row.id),
    );
  else if (kind < 28)
    withRow(
      (row) => row.extras?.failureHandler && row.journalLength > 0 && !latestRestartId(row),
      (world, row) => restart(random, world, row, newLocalId(world)),
    );
  else if (kind < 30) withRow(latestRestartId, (world, { id }) => world.apply({ kind: "cancel", id }));
  else if (kind < 32)
    withRow(latestRestartId, (world, { id }) => world.signal(id, random.pick(["go", 17]), "1"));
  else if (kind < 33) withRow(Boolean, (world, { id }) => world.apply({ kind: "kill", id }));
  else if (kind < 34) emitKeyed(worlds[0], "stop", "ada");
  else {
    const ms = kind < 38 ? random.pick([0, 100]) : random.pick([0.5, 1, 6.5]) * DAY;
    const expiry = { kind: "expire", ids: rows.map(({ row }) => row.id), budget: random.chance(0.1) };
    for (const world of worlds) world.advance(ms);
    if (kind >= 38) for (const world of worlds) world.apply(expiry);
  }
}

/** A restart stays in the partition of its original. */
function newLocalId(world: World): string {
  for (let key = 0; ; key++) {
    const id = world.idOf(parseAddress(`account/${key}/pay`), undefined);
    if (world.tables.partitions.remoteOwnerOf(id) === undefined) return id;
  }
}

for (const count of [1, 3])
  test(`the model and the engine agree on restarts from the failed step with ${count === 1 ? "one partition" : "several partitions"}`, () => {
    const reached = new Set<string>();
    for (let seed = 0; seed < 8; seed++) {
      const random = createRandom(`continuations-${seed}`);
      const watched = { watcher: coverageWatcher(reached), historic: true };
      const all = count > 1 ? new Partitions(count, SERVICES, watched) : undefined;
      const worlds = all?.worlds ?? [new World({ services: SERVICES, ...watched })];
      for (let index = 0; index < 120; index++) {
        step(random, worlds, all ?? worlds[0]);
        const [from, to] = [random.below(count), random.below(count)];
        if (from !== to) all.deliver(from, to, random.between(1, 4));
      }
      all?.settle();
      for (const world of worlds) {
        world.checkpoint();
        world.restart();
        world.replayAll();
      }
    }
    assert.deepEqual(
      [...Object.keys(STATES), ...REQUESTS].filter((name) => !reached.has(name)),
      [],
    );
  });
