/** Tests what `events redeliver --missed` runs after a series of releases. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { event, handler, service } from "@holdfast/sdk";

import { serveAdmin } from "../../server/src/monitoring/incidents/testing/harness-admin.ts";
import { WatchHarness } from "../../server/src/monitoring/incidents/testing/watch-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const paid = event<number>("paid");

/** Each release is a list of subscribers, and receives its index as an event. "dispatch" is the declared new name of "ship". */
async function afterReleases(t: TestContext, ...releases: string[][]) {
  const runs: number[] = [];
  const define = (name: string) =>
    handler(
      { on: paid, ...(name === "dispatch" && { renamedFrom: "ship" }) },
      (_ctx, index) => void runs.push(index),
    );
  const shop = (names: string[]) => [
    service("shop", { idle: () => {}, ...Object.fromEntries(names.map((name) => [name, define(name)])) }),
  ];
  const harness = await WatchHarness.start(t, shop([]));
  for (const [index, names] of releases.entries()) {
    await harness.release(`release-${index}`, shop(names));
    await harness.past.client.emit(paid, index);
    await harness.after(0);
  }
  const { url, token } = await serveAdmin(t, harness);
  const variables = { HOLDFAST_ADMIN_URL: url, HOLDFAST_TOKEN: token };
  return async (name: string) => {
    runs.length = 0;
    const { code, stderr } = await runInProcess(`events redeliver paid shop/${name} --missed -y`.split(" "), {
      variables,
    });
    assert.equal(code, 0, stderr);
    const { open } = await harness.after(1);
    return { runs, incidents: open.map(({ severity }) => severity) };
  };
}

test("an undeclared rename does not repeat the events that another subscriber missed", async (t) => {
  const redeliver = await afterReleases(t, ["bill", "ship"], ["bill"], [], ["charge"]);
  // Both "ship" and "bill" are still removed.
  assert.deepEqual(await redeliver("charge"), { runs: [2], incidents: ["note", "note"] });
});

test("a new subscriber neither receives the events that another one missed, nor keeps their incident open", async (t) => {
  const redeliver = await afterReleases(t, ["bill", "ship"], ["bill"], ["bill", "ship", "mail"]);
  assert.deepEqual(await redeliver("mail"), { runs: [], incidents: ["ticket"] });
  assert.deepEqual(await redeliver("ship"), { runs: [1], incidents: [] });
});

test("subscribers that return in different releases each receive all that they missed", async (t) => {
  const all = ["bill", "ship", "mail"];
  const redeliver = await afterReleases(t, all, ["bill"], ["bill", "ship"], all);
  assert.deepEqual(await redeliver("ship"), { runs: [1], incidents: ["ticket"] });
  assert.deepEqual(await redeliver("mail"), { runs: [1, 2], incidents: [] });
});

test("a subscriber can return under a declared new name", async (t) => {
  const redeliver = await afterReleases(t, ["bill", "ship"], ["bill"], ["bill", "dispatch"]);
  assert.deepEqual(await redeliver("bill"), { runs: [], incidents: ["ticket"] });
  assert.deepEqual(await redeliver("dispatch"), { runs: [1], incidents: [] });
});
