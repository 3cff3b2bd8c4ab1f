import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, service, TerminalError } from "@holdfast/sdk";

import { WatchHarness } from "./testing/watch-harness.ts";

const paid = event<number>("paid");
const DAY_MINUTES = 24 * 60;

function credits(options, run = () => {}) {
  return [service("credits", { grant: handler(options, run) })];
}

test("missed events are an incident until they are redelivered or deleted", async (t) => {
  const harness = await WatchHarness.start(t, credits({ on: paid }));
  await harness.release("dropped", credits({}));
  await harness.past.client.emit(event("only/awaited"), 0);
  assert.deepEqual(await harness.kindsAfter(1), []);
  const positions: number[] = [];
  for (const count of [1, 2]) {
    await harness.past.client.emit(paid, count);
    positions.push(harness.past.engine.tables.events.log.position);
  }
  const [lost] = (await harness.after(6)).open;
  assert.deepEqual([lost.kind, lost.severity, lost.calls], ["missed-events", "ticket", 2]);
  assert.match(lost.cause, /credits\/grant/);

  await harness.release("restored", credits({ on: paid }));
  await harness.past.client.emit(paid, 3);
  const [open] = (await harness.after(1)).open;
  assert.deepEqual([open.id, open.calls], [lost.id, 2]);
  assert.equal(open.actions[0].command, "holdfast events redeliver paid credits/grant --missed");
  const { engine } = harness.past;
  const [first, second] = positions.map((position) => ["topics/ paid ", position] as const);
  const address = { service: "credits", handler: "grant" };
  const recipient = { ...address, id: engine.invocationIdFor({ ...address, key: "", isRun: false }) };
  await engine.propose({ kind: "redeliver-event", event: first, recipient, again: false });
  assert.equal((await harness.after(1)).open[0].calls, 1);
  await engine.propose({ kind: "delete-events", events: [second], batched: [] });
  assert.deepEqual(await harness.kindsAfter(15), []);
  assert.equal(engine.tables.events.log.lostSubscriptions, undefined);
});

test("a subscriber that stays removed is no longer reported after the retention period", async (t) => {
  const harness = await WatchHarness.start(t, credits({ on: paid }));
  await harness.release("dropped", credits({}));
  await harness.past.client.emit(paid, 1);
  assert.deepEqual(await harness.kindsAfter(1), ["missed-events ticket"]);
  await harness.after(7 * DAY_MINUTES);
  await harness.past.client.emit(paid, 2);
  assert.deepEqual(await harness.kindsAfter(15), []);
});

test("the incident of a failing subscriber does not claim that callers received the error", async (t) => {
  const fail = () => {
    throw new TerminalError("declined");
  };
  const harness = await WatchHarness.start(t, credits({ on: paid }, fail));
  for (let count = 0; count < 20; count++) await harness.past.client.emit(paid, count);
  const [failing] = (await harness.after(6)).open;
  assert.equal(
    failing.outlook,
    "The failed calls are not retried. The senders of their events received no error",
  );
});

/** A service in which only the named handlers subscribe. */
function shop(...subscribers: string[]) {
  const define = (name: string) => handler(subscribers.includes(name) ? { on: paid } : {}, () => {});
  return [service("shop", { bill: define("bill"), ship: define("ship"), mail: define("mail") })];
}

test("the removal of one of two subscribers is a note, and a ticket once that subscriber returns", async (t) => {
  const harness = await WatchHarness.start(t, shop("bill", "ship"));
  await harness.release("dropped", shop("bill"));
  await harness.past.client.emit(paid, 1);
  const pointer = ["topics/ paid ", harness.past.engine.tables.events.log.position] as const;
  assert.deepEqual(await harness.kindsAfter(6), ["missed-events note"]);

  await harness.release("restored", shop("bill", "ship"));
  await harness.past.client.emit(paid, 2);
  const [{ severity, calls, actions }] = (await harness.after(1)).open;
  assert.deepEqual([severity, calls], ["ticket", 1]);
  assert.deepEqual(
    actions.map(({ command }) => command),
    ["holdfast events redeliver paid shop/ship --missed", "holdfast events list paid --missed"],
  );
  const { engine } = harness.past;
  const address = { service: "shop", handler: "ship" };
  const recipient = { ...address, id: engine.invocationIdFor({ ...address, key: "", isRun: false }) };
  await engine.propose({ kind: "redeliver-event", event: pointer, recipient, again: false });
  assert.deepEqual(await harness.kindsAfter(1), []);
});

test("an earlier removal does not end the count of a later one", async (t) => {
  const harness = await WatchHarness.start(t, shop("bill", "mail"));
  const emitTo = async (...subscribers: string[]) => {
    await harness.release(`release-${subscribers.length}`, shop(...subscribers));
    await harness.past.client.emit(paid, 1);
    return (await harness.after(1)).open;
  };
  await emitTo("bill");
  await harness.after(6 * DAY_MINUTES);
  await emitTo();
  await harness.after(2 * DAY_MINUTES);
  const { calls, cause } = (await emitTo()).find(({ severity }) => severity === "ticket");
  assert.equal(calls, 2);
  assert.match(cause, /of shop\/bill$/);
});

test("a declared rename, or its rollback, does not replace a removed subscriber", async (t) => {
  const renamed = service("points", { renamedFrom: "credits" }, { grant: handler({ on: paid }, () => {}) });
  const harness = await WatchHarness.start(t, [...shop("bill"), ...credits({ on: paid })]);
  for (const [index, others] of [[renamed], credits({ on: paid })].entries()) {
    await harness.release(`release-${index}`, [...shop(), ...others]);
    await harness.past.client.emit(paid, 1);
    assert.deepEqual(
      (await harness.after(1)).open.map(({ calls, cause }) => [calls, cause]),
      [[index + 1, "A release removed the subscription of shop/bill"]],
    );
  }
});

test("a retired subscriber is not reported, even if it was the last one or had already missed events", async (t) => {
  const harness = await WatchHarness.start(t, [...shop("bill"), ...credits({ on: paid })]);
  await harness.release("dropped", [...shop("bill"), ...credits({})]);
  await harness.past.client.emit(paid, 1);
  assert.deepEqual(await harness.kindsAfter(1), ["missed-events note"]);
  for (const name of ["credits", "shop"]) {
    await harness.past.engine.propose({ kind: "retire-service", service: name, isRetired: true });
    await harness.past.client.emit(paid, 2);
    assert.deepEqual(await harness.kindsAfter(1), []);
  }
});

/** Each call releases these subscribers, emits one event, and returns the open incidents. */
async function releasesFrom(t, services) {
  const harness = await WatchHarness.start(t, services);
  let count = 0;
  return async (next) => {
    await harness.release(`release-${++count}`, next);
    await harness.past.client.emit(paid, count);
    return (await harness.after(1)).open;
  };
}

const summary = (open) =>
  open.map(({ severity, calls, cause }) => `${severity} ${calls}: ${cause}`).toSorted();
const REPLACED = "A release removed the subscription of shop/ship, and shop/mail subscribed";

test("a subscriber that is removed while another is added misses events, and is a ticket once both subscribe", async (t) => {
  const release = await releasesFrom(t, shop("ship"));
  assert.deepEqual(summary(await release(shop("mail"))), [`note 1: ${REPLACED}`]);
  const open = await release(shop("mail", "ship"));
  assert.deepEqual(summary(open), [`ticket 1: ${REPLACED}`]);
  assert.equal(open[0].actions[0].command, "holdfast events redeliver paid shop/ship --missed");
});

test("the rollback of an undeclared rename sends no alert, and warns against repeating the work", async (t) => {
  const release = await releasesFrom(t, shop("ship"));
  await release(shop("mail"));
  const open = await release(shop("ship"));
  assert.deepEqual(new Set(open.map(({ severity }) => severity)), new Set(["note"]));
  assert.match(open.find(({ cause }) => cause === REPLACED).actions[0].caution, /If shop\/mail did its work/);
});

test("a subscriber that a later release adds does not end the count", async (t) => {
  const release = await releasesFrom(t, shop("bill", "ship"));
  await release(shop("bill"));
  assert.equal((await release(shop("bill", "mail")))[0].calls, 2);
});

test("after the last subscribers were removed, those that do not return keep missing events", async (t) => {
  const release = await releasesFrom(t, shop("bill", "ship"));
  await release(shop());
  assert.deepEqual(summary(await release(shop("bill"))), [
    "note 1: A release removed the subscription of shop/ship",
    "ticket 1: A release removed the subscriptions of shop/bill, shop/ship",
  ]);
});

test("a declared rename misses nothing, and resolves the incident if it is declared later", async (t) => {
  const renamed = [service("shop", { mail: handler({ on: paid, renamedFrom: "ship" }, () => {}) })];
  assert.deepEqual(await (await releasesFrom(t, shop("ship")))(renamed), []);
  const release = await releasesFrom(t, shop("ship"));
  await release(shop("mail"));
  assert.deepEqual(await release(renamed), []);
});
