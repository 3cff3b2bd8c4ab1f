/**
 * The `Cancellation` and `KillInvocation` cases. They cancel or kill blocked handlers, including one that is deadlocked in a
 * call cycle.
 */
import assert from "node:assert/strict";

import {
  CancelTestBlockingService,
  CancelTestRunner,
  KillTestRunner,
  KillTestSingleton,
} from "../services/calls.ts";
import { AwakeableHolder } from "../services/objects.ts";
import { TestUtilsService } from "../services/utilities.ts";
import type { Tester } from "../tester.ts";
import { conformanceCase, type ConformanceCase } from "./case.ts";

const OPERATIONS = ["CALL", "SLEEP", "AWAKEABLE"] as const;

/** Waits until a handler has stored an awakeable, and resolves it. */
async function unlock(tester: Tester, key: string): Promise<void> {
  const holder = tester.ingress.objectClient(AwakeableHolder, key);
  await tester.until("an awakeable", async () => holder.hasAwakeable(tester.once()));
  await holder.unlock("go on", tester.once());
}

/** Waits until a callee is queued for the lock that its own caller holds. As in Restate, this deadlock never resolves. */
async function stuck(tester: Tester, target: string, caller: string): Promise<void> {
  const query = `SELECT id FROM sys_invocation WHERE target = '${target}' AND status = 'pending'`;
  await tester.until("a call cycle", async () => (await tester.query(query)).length > 0);
  assert.equal(await tester.hasEnded(caller), false, "the caller completed instead of blocking");
}

function cancellation(
  name: string,
  operation: (typeof OPERATIONS)[number],
  cancel: (tester: Tester, id: string) => Promise<void>,
): ConformanceCase {
  return conformanceCase(`Cancellation.${name} × ${operation}`, async (tester) => {
    const key = tester.key("cancelled");
    const { ingress } = tester;
    const { invocationId } = await ingress
      .objectSendClient(CancelTestRunner, key)
      .startTest(operation, tester.sendOnce());
    await unlock(tester, key);
    if (operation === "CALL") await stuck(tester, `CancelTestBlockingService/${key}/block`, invocationId);
    await cancel(tester, invocationId);
    assert.equal(await ingress.objectClient(CancelTestRunner, key).verifyTest(tester.once()), true);
    await ingress.objectClient(CancelTestBlockingService, key).isUnlocked(tester.once());
  });
}

async function byHandler(tester: Tester, id: string): Promise<void> {
  await tester.until(`the cancellation of ${id}`, async () => {
    await tester.ingress.serviceClient(TestUtilsService).cancelInvocation(id, tester.once());
    return tester.hasEnded(id);
  });
}

export const END_CASES: readonly ConformanceCase[] = [
  ...OPERATIONS.map((operation) =>
    cancellation("cancelFromAdminAPI", operation, (tester, id) => tester.end(id, "cancel")),
  ),
  ...OPERATIONS.map((operation) => cancellation("cancelFromContext", operation, byHandler)),

  conformanceCase("KillInvocation.kill", async (tester) => {
    const key = tester.key("killed");
    const { invocationId } = await tester.ingress
      .objectSendClient(KillTestRunner, key)
      .startCallTree(tester.sendOnce());
    await unlock(tester, key);
    await stuck(tester, `KillTestSingleton/${key}/recursiveCall`, invocationId);
    await tester.end(invocationId, "kill");
    const { status, message } = await tester.refusal(tester.result(invocationId));
    assert.deepEqual([status, message], [409, "killed"]);
    await tester.ingress.objectClient(KillTestSingleton, key).isUnlocked(tester.once());
  }),
];
