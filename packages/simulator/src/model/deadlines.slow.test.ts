/** Compares the engine with the model over random histories with deadlines and failure handlers. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { readCancelReason, MessageType } from "@holdfast/protocol";

import { sessionMessage } from "../../../engine/src/testing/attempt.ts";
import { object, parseAddress, RESTATE, service } from "../../../engine/src/testing/manifest-builders.ts";
import { Partitions } from "../../../engine/src/testing/partitions.ts";
import { World } from "../../../engine/src/testing/test-world.ts";
import { createRandom } from "../random.ts";
import { modelWatcher } from "./histories.ts";

const HISTORIES = Number(process.env["HOLDFAST_HISTORIES"] ?? 8);
const STEPS = 120;
const ADDRESSES = ["app/a/deploy", "app/a/deploy", "app/b/deploy", "app/c/read", "job/run", "job/run"];
const QUEUEING = [
  { priority: 1 },
  { timeoutMs: 50 },
  { timeoutMs: 500 },
  { timeoutMs: 50, debounceMs: 100 },
  { timeoutMs: 200, singleton: "drop" },
  { expireAfterMs: 40 },
];

function withOptions(manifest, options) {
  return { ...manifest, handlers: manifest.handlers.map((each) => ({ ...each, ...options })) };
}

const SERVICES = [
  withOptions(object("app", ["deploy", "failed", "shared read"]), {
    timeoutMs: 300,
    onFailure: { service: "app", handler: "failed", kind: "exclusive" },
  }),
  withOptions(service("job", ["run"], { journalRetentionMs: 0 }), {
    onFailure: { service: "alerts", handler: "report", kind: "plain" },
  }),
  service("alerts", ["report"]),
];

function rowsOf(world) {
  return [...world.tables.invocations.all()].map(([, row]) => row).sort((a, b) => (a.id < b.id ? -1 : 1));
}

function call(world, { id, attempt }, pick, addresses) {
  const address = parseAddress(pick(addresses));
  const isShared = pick([true, false, false]);
  const command = {
    ...address,
    ...(isShared && { idempotencyKey: pick(["x", "y"]) }),
    queueing: pick(isShared ? QUEUEING.slice(0, 3) : QUEUEING),
    cancellation: "once",
    parameter: new Uint8Array(0),
    headers: [],
    invocationIdCompletionId: world.takeCompletionId(id),
    ...(pick([true, true, false])
      ? { type: MessageType.Call, completionId: world.takeCompletionId(id) }
      : { type: MessageType.OneWayCall, invokeAt: pick([0, world.now + 70]) }),
  };
  const childIds = [world.idOf(address, command.idempotencyKey, id)];
  world.apply({ kind: "attempt-messages", id, attempt, messages: [sessionMessage(command)], childIds });
}

function play(seed, count, seen) {
  const random = createRandom(`deadlines-${seed}`);
  const pick = (choices) => choices[random.below(Math.max(1, choices.length))];
  // The getter gives each partition its own model.
  const options = {
    historic: true,
    pinned: ["alerts"],
    get watcher() {
      return modelWatcher();
    },
  };
  const partitions = count > 1 ? new Partitions(count, SERVICES, options) : undefined;
  const worlds = partitions?.worlds ?? [new World({ ...options, services: SERVICES })];
  // The model covers restarts and Restate SDK handlers only with one partition.
  if (count === 1) worlds[0].register([service("theirs", ["go"])], { id: "restate", restate: RESTATE });
  const addresses = count === 1 ? [...ADDRESSES, "theirs/go"] : ADDRESSES;
  for (let step = 0; step < STEPS; step++) {
    const world = pick(worlds);
    const rows = rowsOf(world);
    const running = pick(rows.filter(({ status }) => status === "running"));
    const choice = random.below(14);
    if (running === undefined || choice < 1) (partitions ?? world).invoke(pick(ADDRESSES));
    else if (choice < 6) call(world, running, pick, addresses);
    else if (choice < 8)
      world.attempt(running.id).return(pick(["done", { code: 409, message: "Cancelled" }]));
    else if (choice < 10) world.apply({ kind: pick(["cancel", "kill"]), id: pick(rows).id });
    else if (choice < 12) for (const each of worlds) each.advance(pick([30, 120]));
    else if (choice < 13) {
      if (random.below(2) === 0) world.checkpoint();
      world.restart();
    } else if (count === 1)
      world.apply({
        kind: "restart",
        id: pick(rows).id,
        newId: `restart${step}`,
        fromCommand: 0,
        deployment: undefined,
      });
    if (random.below(2) === 0) partitions?.settle();
    for (const { source, result, extras } of rows) {
      if (source.kind === "failure")
        seen.add((partitions?.ownerOf(source.id) ?? world) === world ? "local handler" : "remote handler");
      if (result?.kind === "failure") seen.add(readCancelReason(result.failure));
      if (extras?.isPastDeadline && extras.cancels > 1) seen.add("deadline after cancellation");
    }
  }
  for (const world of worlds) world.replayAll();
}

for (const count of [1, 3]) {
  test(`the model and the engine agree on deadlines and failure handlers (partitions: ${count})`, () => {
    const seen = new Set();
    for (let seed = 0; seed < HISTORIES; seed++) play(seed, count, seen);
    const expected = [
      "timeout",
      "deadline after cancellation",
      count === 1 ? "local handler" : "remote handler",
    ];
    assert.deepEqual(
      expected.filter((name) => !seen.has(name)),
      [],
    );
  });
}
