/** The situations that every kind of trigger must survive. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { until } from "@holdfast/testkit";

import { TriggerHarness, type Mode, type Release, type TriggerKind } from "./testing/trigger-harness.ts";

type Situation = readonly [name: string, mode: Mode, run: (world: TriggerHarness) => Promise<void>];

const FAILED = ["--result", "failure"];
const SLEEPING = ["--reason", "timer"];

const RENAMES: ReadonlyArray<readonly [string, Release]> = [
  ["service", { service: "notify", isRename: true }],
  ["handler", { handler: "deliver", isRename: true }],
];

/** Asserts that every item or occurrence so far was handled once. */
async function assertExactlyOnce(world: TriggerHarness): Promise<void> {
  await until(() => world.trigger.send === undefined || world.handled.length >= world.sent, "all items");
  const items = await world.items();
  const [first, length] = world.trigger.send === undefined ? [items[0], items.length] : [1, world.sent];
  assert.deepEqual(
    items,
    Array.from({ length }, (_, index) => first + index),
  );
}

/** Returns the changes to triggers of the world's kind, as "CHANGE service/handler", followed by "!" for a warning. */
function changesIn({ trigger }: TriggerHarness, { triggers = [] }): string[] {
  return triggers
    .filter(({ kind }) => kind === trigger.kind)
    .map(({ change, service, handler, warning }) => `${change} ${service}/${handler}${warning ? "!" : ""}`)
    .toSorted();
}

async function renameAndRollBack(world: TriggerHarness, release: Release): Promise<void> {
  await world.fire();
  await world.send();
  const registered = await world.deploy(release);
  const [service, handler] = [release.service ?? "mail", release.handler ?? "send"];
  if (registered !== undefined)
    assert.deepEqual(
      changesIn(world, registered),
      world.trigger.isStored ? [] : [`renamed ${service}/${handler}`],
    );
  assert.equal(await world.fire(), 2);
  // The first release does not know the new name, so an embedded engine could not run its unfinished work.
  if (registered === undefined) await world.items();
  else await world.send();
  const rolledBack = await world.rollBack("--breaking");
  if (rolledBack !== undefined && !world.trigger.isStored && world.trigger.kind !== "webhook")
    assert.deepEqual(changesIn(world, rolledBack), ["renamed mail/send"]);
  assert.notEqual(await world.fire(), 2);
  await assertExactlyOnce(world);
}

/** Lets one item fail, and asserts that later items are handled, and that a restart handles the failed one once. */
async function recoverFrom(
  world: TriggerHarness,
  fault: TriggerHarness["fault"],
  stop?: string,
): Promise<void> {
  await world.fire();
  world.fault = fault;
  await world.send();
  await world.invocation(...(stop === undefined ? FAILED : SLEEPING));
  world.fault = undefined;
  await world.fire();
  for (const id of await world.ids(...SLEEPING)) await world.cli.text("invocations", stop, id, "--yes");
  await world.items();
  for (const id of await world.ids(...FAILED))
    await world.cli.text("invocations", "restart", id, "--from", "0", "--yes");
  await assertExactlyOnce(world);
}

const SITUATIONS: readonly Situation[] = [
  [
    "a crash loses and repeats nothing",
    "process",
    async (world) => {
      await world.fire();
      await world.send();
      await world.restart();
      await world.fire();
      await assertExactlyOnce(world);
    },
  ],
  [
    "a failure stops no later work, and a restart repeats only the failed work",
    "server",
    (world) => recoverFrom(world, "throws"),
  ],
  [
    "input that the schema rejects fails, and can be restarted",
    "server",
    (world) => recoverFrom(world, "schema"),
  ],
  ...["cancel", "kill"].map((stop): Situation => [
    `${stop} ends one invocation, and not the trigger`,
    "server",
    (world) => recoverFrom(world, "hangs", stop),
  ]),
  ...(["server", "partitions", "fetchHandler", "embedded"] as const).flatMap((mode) =>
    RENAMES.map(([what, release]): Situation => [
      `${mode}: a renamed ${what} and its rollback neither double nor drop work`,
      mode,
      (world) => renameAndRollBack(world, release),
    ]),
  ),
  [
    "a rename without renamedFrom is reported by the registration and by the rollback",
    "server",
    async (world) => {
      const { isStored, kind } = world.trigger;
      const change = isStored || kind === "webhook" ? "left-behind" : "doubled";
      const registered = await world.deploy({ service: "notify" });
      assert.deepEqual(changesIn(world, registered), [
        ...(isStored ? [] : ["added notify/send"]),
        `${change} mail/send!`,
      ]);
      const afterRollback = change === "doubled" ? "stopped" : change;
      assert.deepEqual(
        changesIn(world, await world.rollBack()),
        isStored ? [] : [`${afterRollback} notify/send!`],
      );
    },
  ],
  ...(["process", "partitions", "embedded"] as const).map((mode): Situation => [
    `${mode}: a retirement survives a restart and a release, until the service is reinstated`,
    mode,
    async (world) => {
      await world.fire();
      const retired = await world.cli.json("services", "retire", "mail", "--yes");
      // Only an open batch is listed.
      if (world.trigger.kind !== "batch") assert.deepEqual(changesIn(world, retired), ["removed mail/send!"]);
      if (mode !== "embedded") await world.restart();
      await world.deploy({});
      await assert.rejects(world.admin.services.send("mail", "send"), /is retired/);
      await world.cli.text("services", "reinstate", "mail", "--yes");
      assert.equal(await world.fire(), 2);
    },
  ]),
  [
    "a removal is reported, and a rollback restores the trigger",
    "server",
    async (world) => {
      await world.fire();
      const { isStored } = world.trigger;
      const registered = await world.deploy({ handler: "other" }, "--breaking");
      assert.deepEqual(changesIn(world, registered), [
        ...(isStored ? [] : ["added mail/other"]),
        "removed mail/send!",
      ]);
      const rolledBack = await world.rollBack("--breaking");
      assert.deepEqual(changesIn(world, rolledBack), [
        "added mail/send",
        ...(isStored ? [] : ["removed mail/other!"]),
      ]);
      assert.equal(await world.fire(), 1);
    },
  ],
  [
    "of two concurrent registrations of a rename, only the first renames",
    "server",
    async (world) => {
      await world.fire();
      const release = { service: "notify", isRename: true };
      const responses = await Promise.all([world.deploy(release), world.deploy(release)]);
      assert.deepEqual(
        responses.flatMap((each) => changesIn(world, each)),
        world.trigger.isStored ? [] : ["renamed notify/send"],
      );
      await world.fire();
      await assertExactlyOnce(world);
    },
  ],
  [
    "completed work can be purged, and does not run again",
    "server",
    async (world) => {
      await world.fire();
      const id = await world.invocation("--status", "completed");
      await world.cli.text("invocations", "purge", id, "--yes");
      await world.cli.refused(3, "invocation-not-found", "invocations", "describe", id);
      await world.fire();
      await assertExactlyOnce(world);
    },
  ],
  [
    "a restored backup continues the trigger, and repeats nothing that it contains",
    "server",
    async (world) => {
      await world.fire();
      const contained = await world.items();
      const backup = world.folder.file("backup.tar");
      await world.cli.text("backup", backup);
      world.data = world.folder.file("restored");
      await world.cli.text("restore", backup, world.data);
      await world.restart();
      await world.fire();
      assert.deepEqual(
        (await world.items()).filter((item) => item <= contained.at(-1)),
        contained,
      );
    },
  ],
];

export function triggerLifecycle(name: string, trigger: TriggerKind): void {
  describe(name, { concurrency: 4 }, () => {
    for (const [situation, mode, run] of SITUATIONS)
      it(situation, async (t) => await run(await TriggerHarness.start(t, trigger, mode)));
  });
}
