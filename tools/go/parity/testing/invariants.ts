/** Checks one observation against the documented rules, so that two SDKs with the same mistake do not pass. */
import assert from "node:assert/strict";

import type { Operation, Scenario } from "./program.ts";
import type { Effect, Observation, Phase } from "./run.ts";

export function checkInvariants(scenario: Scenario, { phases, restarts }: Observation): void {
  const [original, restarted] = phases as [Phase, Phase?];
  for (const phase of phases) {
    checkExecutions(scenario, phase);
    checkCancellation(scenario, phase);
  }
  for (const invocation of original.invocations) checkUndo(scenario, original, invocation);
  checkResults(original);
  assert.equal(new Set(original.inbox).size, original.inbox.length, "a send arrived twice");
  const effects = phases.flatMap((phase) => phase.effects);
  for (const sharing of Map.groupBy(effects, ({ key }) => key).values())
    assert.equal(new Set(sharing.map(({ name }) => name)).size, 1, "two steps have the same key");
  const hadQuestions = restarts.at(-2)?.error !== undefined && restarts.length > 4;
  if (restarted !== undefined) checkRestart(scenario, original, restarted, hadQuestions);
}

function executionsOf({ effects }: Phase, name: string | undefined): Effect[] {
  return effects.filter((effect) => effect.name === name);
}

function isFinal({ behavior }: Effect): boolean {
  return behavior === "ok" || behavior === "terminal";
}

/** A fault happens only when all earlier results are durable, so nothing may repeat a step that has responded. */
function checkExecutions({ steps }: Scenario, { effects }: Phase): void {
  for (const [name, executions] of Map.groupBy(effects, (effect) => effect.name)) {
    assert.equal(new Set(executions.map(({ key }) => key)).size, 1, `${name} changed its key`);
    assert.ok(!executions.slice(0, -1).some(isFinal), `${name} ran again after it had ended`);
    const { role, attempts } = steps.find((step) => step.name === name) ?? {};
    if (role === "at-most-once") assert.equal(executions.length, 1, `${name} ran more than once`);
    const errors = executions.filter(({ behavior }) => behavior === "error").length;
    if (attempts) assert.ok(errors <= attempts, `${name} exceeded its attempts`);
  }
}

function checkCancellation({ scripts }: Scenario, { events, invocations }: Phase): void {
  const prefix = "cancellation of the root at ";
  const index = events.findIndex((event) => event.startsWith(prefix));
  if (index < 0) return;
  const later = new Set(events.slice(index + 1));
  for (const [name, { isCleanup }] of Object.entries(scripts))
    assert.ok(isCleanup === true || !later.has(`${name}: ok`), `${name} ran after the cancellation`);
  assert.equal(invocations[0].result, "failure", "a cancelled invocation succeeded");
}

function checkUndo({ steps }: Scenario, phase: Phase, { id, result, journal }): void {
  const own = phase.effects.filter(({ invocationId }) => invocationId === id);
  const undos = own.filter((effect) => effect.undoes !== undefined && isFinal(effect));
  const hasCrashed = phase.events.some((event) => event.startsWith("crash"));
  const expected = steps.toReversed().flatMap(({ name, hasUndo }) => {
    if (result === "success" || hasUndo !== true) return [];
    const executions = own.filter((effect) => effect.name === name);
    const last = executions.at(-1)?.behavior;
    const undo = `undo ${name} of ${last === "ok" ? `${name} done` : "unknown"}`;
    if (executions.length > 1 || (executions.length === 1 && last !== "terminal")) return [undo];
    // After a crash, the SDK cannot know that a step has not run before. It may also undo one that it could not start.
    const mayBeUnknown = executions.length === 0 ? journal.some((entry) => entry.name === name) : hasCrashed;
    return mayBeUnknown && undos.some((effect) => effect.name === `undo ${name}`) ? [undo] : [];
  });
  assert.deepEqual(
    undos.map(({ name, undoes }) => `${name} of ${undoes}`),
    expected,
  );
  // No step or child of the invocation may work once its undo steps have begun.
  const firstUndo = phase.effects.findIndex((effect) => own.includes(effect) && effect.undoes !== undefined);
  const duringUndo =
    firstUndo < 0 ? [] : phase.effects.slice(firstUndo, phase.effects.lastIndexOf(own.at(-1) as Effect));
  assert.ok(
    duringUndo.every((effect) => own.includes(effect) && effect.undoes !== undefined),
    "other work ran between undo steps",
  );
}

/** A successful invocation reports exactly those of its steps as done that have succeeded. */
function checkResults({ effects, invocations }: Phase): void {
  for (const { id, value } of invocations.filter(({ result }) => result === "success")) {
    const own = effects.filter(({ invocationId }) => invocationId === id);
    for (const { name } of own) {
      const hasSucceeded = own.some((effect) => effect.name === name && effect.behavior === "ok");
      assert.equal(value.json.includes(`${name} done`), hasSucceeded, `the result of ${name} is wrong`);
    }
  }
}

/** Returns the names of the operations inside the calls that a compensating call has reversed. */
function compensatedNames(program: readonly Operation[], phase: Phase, isInside = false): string[] {
  return program.flatMap(({ name = "", program: inner = [], cleanup = [] }) => [
    ...(isInside ? [name] : []),
    ...compensatedNames([...inner, ...cleanup], phase, isInside || phase.inbox.includes(`undo ${name}`)),
  ]);
}

function checkRestart(
  { program, steps, restart }: Scenario,
  original: Phase,
  restarted: Phase,
  hadQuestions: boolean,
): void {
  const compensated = compensatedNames(program, original);
  for (const { name = "", role } of steps) {
    const before = executionsOf(original, name).at(-1);
    const [after] = executionsOf(restarted, name);
    if (before === undefined || after === undefined) continue;
    const undo = executionsOf(original, `undo ${name}`).at(-1);
    if (undo?.behavior === "ok" || compensated.includes(name))
      assert.notEqual(after.key, before.key, `${name} was undone, but kept its key`);
    if (undo !== undefined || compensated.includes(name) || hadQuestions) continue;
    if (!isFinal(before))
      assert.equal(after.key, before.key, `${name} had an unknown outcome, but got a new key`);
    if (before.behavior !== "ok") continue;
    assert.ok(restart.from === undefined || role === "repeatable", `the restart repeated ${name}`);
    if (restart.from === undefined)
      assert.notEqual(after.key, before.key, `${name} was repeated with its old key`);
  }
}
