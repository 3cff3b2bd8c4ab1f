/** Finds the step for which an operator records an outcome, and checks that the step can have that outcome. */

import {
  checkAcceptsOutcomes,
  type ActionRecords,
  type Invocation,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import { HoldfastError, MessageType, type Result } from "@holdfast/protocol";

import { required, toEncodedValue, truncateForList } from "../../../base/index.ts";
import { rejectionError } from "../../../ingress/index.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import { readCommandHistory } from "../journal/command-history.ts";
import { recordableOutcomes } from "../journal/journal-outcomes.ts";
import type { Step } from "../journal/journal-step.ts";
import { checkLargeNumbers } from "../values/large-numbers.ts";
import { requireEncrypted, formatStepNames } from "./complete-step.ts";

/** The limit on all recorded results of one invocation. They are part of its row, which is decoded as a whole. */
const VALUES_BYTES_MAX = 1024 * 1024;

export function* prepareRecordOutcome(
  tables: Tables,
  id: string,
  request: ActionRequest,
): PausableWork<{ readonly record: ActionRecords["record-outcome"]; readonly reason: string }> {
  const outcome = required(request.outcome, "outcome");
  const known = tables.invocations.get(id);
  if (known === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
  const rejection = checkAcceptsOutcomes(tables, known);
  if (rejection !== undefined) throw rejectionError(rejection, { invocationId: id });

  const { row, steps } = yield* readCommandHistory(tables, known);
  const step = findStep(steps, required(request.step, "step"));
  const allowed = recordableOutcomes(step);
  if (allowed.length === 0)
    throw notRecordable(`command ${step.index} is not a call, a send or a step of the handler`);
  if (!allowed.includes(outcome))
    throw notRecordable(`${formatStepNames([step])} can only be recorded as ${allowed.join(" or ")}`);
  const result = resultOf(tables, row, steps, step, request);
  return {
    record: { kind: "record-outcome", id, command: step.index, outcome, result },
    reason: `the outcome of ${formatStepNames([step])} is ${outcome}`,
  };
}

function findStep(steps: readonly Step[], wanted: string | number): Step {
  if (typeof wanted === "number") {
    const step = steps[wanted];
    if (step === undefined) throw notRecordable(`command ${wanted} is not a step of the journal`);
    return step;
  }
  const named = steps.filter((step) => hasName(step, wanted));
  // A transaction whose ticket was used up did not run, and is followed by another step with the same name.
  const candidates = named.filter(
    (step) => recordableOutcomes(step).length > 0 && step.failure?.isTicketUsed !== true,
  );
  if (candidates.length > 1)
    throw notRecordable(
      `the name is ambiguous, so specify the command number of ${formatStepNames(candidates)}`,
    );
  const step = candidates[0] ?? named[0];
  if (step === undefined) throw notRecordable(`the journal has no step \`${truncateForList(wanted)}\``);
  return step;
}

function hasName({ command }: Step, name: string): boolean {
  if (command.name === name) return true;
  if (command.type !== MessageType.Call && command.type !== MessageType.OneWayCall) return false;
  const { service, key, handler } = command;
  return name === `${service}/${handler}` || name === `${service}/${key}/${handler}`;
}

function resultOf(
  tables: Tables,
  row: Readonly<Invocation>,
  steps: readonly Step[],
  step: Step,
  request: ActionRequest,
): Result {
  if (request.value === undefined) return { kind: "void" };
  if (request.outcome !== "done") throw notRecordable("only a step that is done can have a value");
  if (step.command.type !== MessageType.Run || step.role === "undo")
    throw notRecordable(`${formatStepNames([step])} has no result, so it cannot have a value`);
  const { json: value, oversized } = toEncodedValue(request.value);
  checkLargeNumbers(tables, row.target.service, oversized);
  let limit = VALUES_BYTES_MAX;
  for (const other of steps) if (other !== step) limit -= other.recordedValue?.length ?? 0;
  if (value.length > limit)
    throw notRecordable(`the value has ${value.length} bytes, and the limit is ${Math.max(0, limit)} bytes`);
  if (request.unencrypted !== true) requireEncrypted(row, steps, step.command, value);
  return { kind: "value", value };
}

function notRecordable(reason: string): HoldfastError {
  return new HoldfastError("outcome-not-recordable", { reason });
}
