/** Rolls out releases of embedded replicas that mix Holdfast 0.6.0 with this version. Like Kubernetes, it waits for each new replica. */
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";

import { postgresPrograms, PostgresServer, TemporaryDirectory, until } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";
import { installRelease, lacksRelease } from "./testing/releases.ts";

const RELEASE = "eef7216f1";
const PROGRAM = new URL("testing/embedded-replica.mjs", import.meta.url);
const skip = lacksRelease(RELEASE) ?? (postgresPrograms() === undefined && "needs PostgreSQL");

test("every replica becomes ready in a cluster with replicas of 0.6.0", { skip }, async () => {
  const released = await installRelease(RELEASE);
  await using resources = new AsyncDisposableStack();
  const work = resources.use(new TemporaryDirectory());
  const postgres = resources.adopt(await PostgresServer.start(), (server) => server.stop());
  let count = 0;
  const start = async (checkout: string, ...subscribers: string[]) => {
    const args = [checkout, work.file(`replica-${count++}`), postgres.url("shop"), ...subscribers];
    const child = fork(PROGRAM, args, { execArgv: [] });
    const exited = once(child, "exit");
    resources.defer(async () => {
      child.kill("SIGKILL");
      await exited;
    });
    const receive = async () =>
      (
        await Promise.race([once(child, "message"), exited.then(() => assert.fail("the replica has exited"))])
      )[0];
    const ask = (emits = false) => (child.send({ emits }), receive());
    const when = (field: string) => until(async () => (await ask())[field], field);
    await receive();
    await when("isReady");
    const stop = async () => {
      child.disconnect();
      await exited;
    };
    return { ask, when, stop, emit: async () => (await ask(true)).results.toSorted() };
  };

  // An upgrade that removes a subscriber does not displace the leader.
  const old = await start(released, "mail", "points");
  const removal = await start(ROOT, "mail");
  await old.when("hasSuccessor");
  const otherOld = await start(released, "mail", "points");
  assert.deepEqual([await removal.emit(), (await removal.ask()).epoch], [["mail", "points"], 1]);
  await otherOld.stop();
  await old.stop();
  assert.deepEqual(await removal.emit(), ["mail"]);

  // A replica of 0.6.0 reads what this version has stored, and gets the handover that it waits for.
  const newer = await start(released, "audit");
  await newer.when("isLeader");
  assert.deepEqual(await removal.emit(), ["audit"]);

  // A leader of 0.6.0 hands over to new definitions, and a higher rank of 0.6.0 leads even if it is covered.
  const covering = await start(ROOT, "audit", "mail", "points");
  await covering.when("isLeader");
  const covered = await start(released, "points");
  await covered.when("isLeader");
  const restored = await start(ROOT, "mail", "points");
  const { epoch } = await covered.ask();
  for (const replica of [removal, newer, covering, restored]) await replica.when("isReady");
  assert.deepEqual([await restored.emit(), (await restored.ask()).epoch], [["points"], epoch]);
});
