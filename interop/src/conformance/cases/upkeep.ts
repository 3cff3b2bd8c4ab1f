/** The cases from Restate's `e2e-tests` that test operator actions. */
import assert from "node:assert/strict";

import { until } from "@holdfast/testkit";

import { AwakeableHolder } from "../services/objects.ts";
import { BROKEN_VERSION, Workshop, type Office, type Repaired } from "../services/upkeep.ts";
import type { Tester } from "../tester.ts";
import { conformanceCase, type ConformanceCase } from "./case.ts";

const OFFICE: { readonly name: "Office" } = { name: "Office" };
const REPAIRED: { readonly name: "Repaired" } = { name: "Repaired" };
const FIRST_STEP = 1;

/** Lets an invocation fail, then fixes the cause. Returns the invocation id and the result of its first step. */
async function mendedLater(tester: Tester): Promise<{ id: string; first: string }> {
  const name = tester.key("twice");
  const { invocationId: id } = await tester.ingress
    .serviceSendClient(Workshop)
    .twice(name, tester.sendOnce());
  await endWell(tester, id);
  const { message: first } = await tester.refusal(tester.result(id));
  tester.program.openGate(name);
  return { id, first };
}

/** Resumes the invocation repeatedly until it completes. It may be paused again if its handler is unreachable. */
async function endWell(tester: Tester, id: string, deployment = "keep"): Promise<void> {
  await tester.until(`${id} to complete`, async () => {
    if ((await tester.status(id)) === "paused")
      await tester.accepts("PATCH", `/invocations/${id}/resume?deployment=${deployment}`);
    return tester.hasEnded(id);
  });
}

async function resume(tester: Tester, id: string, deployment?: string): Promise<unknown> {
  await endWell(tester, id, deployment);
  return tester.result(id);
}

async function restart(tester: Tester, id: string, from: number): Promise<unknown> {
  const { new_invocation_id } = await tester.admin<{ new_invocation_id: string }>(
    "PATCH",
    `/invocations/${id}/restart-as-new?from=${from}`,
  );
  assert.notEqual(new_invocation_id, id);
  await endWell(tester, new_invocation_id);
  return tester.result(new_invocation_id);
}

/** Registers a new deployment at a unique address. */
async function deploy(tester: Tester, version: string): Promise<string> {
  const path = `/${version}/${tester.key("deployed")}`;
  return until(() => tester.insist(() => tester.register(path)), `the deployment of ${path}`);
}

export const UPKEEP_CASES: readonly ConformanceCase[] = [
  conformanceCase("JournalRetentionTest.journalShouldBeRetained", async (tester) => {
    const { invocationId } = await tester.ingress.serviceSendClient(Workshop).nap(tester.sendOnce());
    await endWell(tester, invocationId);
    assert.equal(await tester.result(invocationId), "rested");
    assert.deepEqual(await tester.journal(invocationId), [
      "Command: Input",
      "Command: Sleep",
      "Notification: Sleep",
      "Command: Output",
    ]);
  }),

  conformanceCase("PauseResumeTest.pauseAndResumeInvocation", async (tester) => {
    const name = tester.key("broken");
    const { invocationId } = await tester.ingress.serviceSendClient(Workshop).broken(name, tester.sendOnce());
    await tester.becomes(invocationId, "paused");
    tester.program.openGate(name);
    assert.equal(await resume(tester, invocationId), "whole");
    assert.equal(await tester.status(invocationId), "completed");
  }),

  conformanceCase("RestartAsNewInvocationTest.restartCompletedWithTerminalException", async (tester) => {
    const { id, first } = await mendedLater(tester);
    const again = await restart(tester, id, 0);
    assert.notEqual(again, first);
    assert.equal(await tester.status(id), "completed");
  }),

  conformanceCase("RestartAsNewInvocationTest.restartFromPrefix", async (tester) => {
    const { id, first } = await mendedLater(tester);
    assert.equal(await restart(tester, id, FIRST_STEP), first);
  }),

  conformanceCase("PauseResumeChangingDeploymentTest", async (tester) => {
    await deploy(tester, BROKEN_VERSION);
    const { invocationId } = await tester.ingress.serviceSendClient<Repaired>(REPAIRED).go(tester.sendOnce());
    await tester.becomes(invocationId, "paused");
    const deployment = await deploy(tester, "v2");
    assert.equal(await resume(tester, invocationId, deployment), "v2");
  }),

  conformanceCase(
    "UpgradeWithNewInvocation.executesNewInvocationWithLatestServiceRevisions",
    async (tester) => {
      const office = tester.ingress.objectClient<Office>(OFFICE, tester.key("office"));
      for (const version of ["v1", "v2"]) {
        await deploy(tester, version);
        assert.equal(await office.version(tester.once()), version);
      }
    },
  ),

  conformanceCase("UpgradeWithInFlightInvocation.inFlightInvocation", async (tester) => {
    const key = tester.key("office");
    await deploy(tester, "v1");
    const { invocationId } = await tester.ingress
      .objectSendClient<Office>(OFFICE, key)
      .wait(tester.sendOnce());
    const holder = tester.ingress.objectClient(AwakeableHolder, key);
    await tester.until("an awakeable", async () => holder.hasAwakeable(tester.once()));
    await deploy(tester, "v2");
    await holder.unlock("unlocked", tester.once());
    assert.deepEqual(await tester.result(invocationId), ["v1", "unlocked", "v1"]);
    const other = tester.ingress.objectClient<Office>(OFFICE, tester.key("other"));
    assert.equal(await other.version(tester.once()), "v2");
  }),
];
