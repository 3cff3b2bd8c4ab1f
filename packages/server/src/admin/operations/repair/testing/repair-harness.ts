/** Plans and applies repairs on a test engine. */
import assert from "node:assert/strict";

import { until } from "@holdfast/testkit";

import type { TestEngine } from "../../../../hosts/embedded/test-engine.ts";
import { AuditLog } from "../../audit/audit-log.ts";
import { BulkJobManager } from "../../bulk/bulk-actions.ts";
import { RepairJob } from "../repair-job.ts";

export const OPERATOR = { name: "ada", role: "operator" } as const;

export function repairsOf(engine: TestEngine) {
  const bulk = new BulkJobManager({
    RepairJob,
    engine: engine.engine,
    audit: new AuditLog(engine.engine, { keptMs: 1_000, entriesMax: 10 }),
    onInternalError: (error) => assert.ifError(error),
    onAction: () => {},
  });
  const finished = async (progress) => {
    await until(async () => {
      await engine.advance(1);
      return progress.finished;
    });
    return progress;
  };
  const planOf = async (order) => {
    const progress = await finished(await bulk.planRepair(order, OPERATOR));
    assert.equal(progress.stopped, undefined);
    return progress;
  };
  const plan = (answers = {}, scope: object = { since: 0 }) =>
    planOf({ selection: "ids" in scope ? scope : {}, scope, answers });
  const revise = ({ id }, answers) => planOf({ ...bulk.repairOrder(id), answers });
  /** Lets the invocations run afterward, and returns the report. */
  const apply = async ({ id }) => {
    const progress = await finished(await bulk.applyRepair(id, OPERATOR));
    assert.equal(progress.stopped, undefined);
    await engine.advance("1s");
    return progress.repair;
  };
  const repair = async (answers = {}, scope?: object) => apply(await plan(answers, scope));
  return { bulk, finished, plan, revise, apply, repair };
}

/** Returns the open questions as "KIND COUNT". */
export function openKinds({ questions }): string[] {
  return questions.filter(({ answer }) => answer === undefined).map(({ kind, count }) => `${kind} ${count}`);
}

/** Returns the omissions as "KIND COUNT". */
export function omittedKinds({ omitted }): string[] {
  return omitted.map(({ kind, count }) => `${kind} ${count}`);
}

/** Answers every open question with the same value. */
export function answerAll({ questions }, value: string): Record<string, string> {
  return Object.fromEntries(questions.map(({ id, answer = value }) => [id, answer]));
}
