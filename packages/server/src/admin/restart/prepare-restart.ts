/** Builds the records of a restart from an operator's request. */

import type { Invocation } from "@holdfast/engine";
import { HoldfastError, type InvocationActionResponse } from "@holdfast/protocol";

import { listed } from "../../base/shown-length.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import type { ActionRequest } from "../actions/action-request.ts";
import { deploymentFor } from "../deployments/deployment-lookup.ts";
import { failureOf, newestOf, readHistory } from "./history.ts";
import { InputEdit } from "./input-edit.ts";
import { restartFrom, restartFromFailure, type How, type Restart } from "./restart-records.ts";

const utf8 = new TextEncoder();

export function prepareRestart(
  engine: EngineAccess,
  given: Readonly<Invocation>,
  request: ActionRequest,
): Restart {
  const { fromCommand = 0 } = request;
  const deployment = deploymentFor(engine.tables, given, request.deployment ?? "latest");
  const row = typeof fromCommand === "number" ? given : toContinue(engine, given, request);
  // Without a failure or a journal there is no failed step. The state machine reports why the invocation cannot be
  // restarted.
  if (row.status !== "completed" || row.journalLength === 0)
    return restartFrom(engine, row, { deployment, fromCommand: 0, edit: undefined });
  const edit = InputEdit.of(engine.tables, row, request, deployment);
  const restart = restartOf(engine, row, request, { deployment, edit });
  if (edit === undefined) return restart;
  return { ...restart, record: { ...restart.record, input: edit.command }, changes: edit.changes };
}

function restartOf(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  { fromCommand = 0, result }: ActionRequest,
  how: How,
): Restart {
  if (result !== undefined) {
    const edited = { kind: "value", value: utf8.encode(JSON.stringify(result.value)) } as const;
    const command = "command" in result ? result.command : commandNamed(engine, row, result.step);
    return restartFrom(engine, row, { ...how, fromCommand: command, result: edited });
  }
  if (typeof fromCommand === "number") return restartFrom(engine, row, { ...how, fromCommand });
  if (failureOf(row) !== undefined) return restartFromFailure(engine, row, how, fromCommand === "all-failed");
  throw new HoldfastError("restart-point-invalid", {
    invocationId: row.id,
    from: "its failed step",
    reason: "it did not fail",
  });
}

function commandNamed({ tables }: EngineAccess, row: Readonly<Invocation>, name: string): number {
  const [only, other] = readHistory(tables, row).steps.filter(({ command }) => command.name === name);
  if (only !== undefined && other === undefined) return only.index;
  throw new HoldfastError("restart-point-invalid", {
    invocationId: row.id,
    from: `step \`${listed(name)}\``,
    reason: only === undefined ? "it has no step with this name" : "several of its steps have this name",
  });
}

/**
 * Returns an "unchanged" response if an earlier restart is in flight or has succeeded. Throws if the request edits the input
 * and the earlier restart has a different input, because the edit would be silently lost.
 */
export function restartedBefore(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): InvocationActionResponse | undefined {
  if (typeof request.fromCommand !== "string") return undefined;
  const newest = toContinue(engine, row, request);
  if (newest === row || failureOf(newest) !== undefined) return undefined;
  if (InputEdit.of(engine.tables, newest, request, undefined) !== undefined)
    throw new HoldfastError(
      "restart-unsupported",
      {
        invocationId: row.id,
        reason: `it was already restarted as ${newest.id} with a different input`,
      },
      {
        hint: "Nothing was changed. Inspect that invocation: an edit does not correct work that is already done.",
      },
    );
  const reason = "the invocation was already restarted";
  return { id: row.id, action: "restart", outcome: "unchanged", newInvocationId: newest.id, reason };
}

/**
 * Returns the invocation that a restart from the failed step applies to. This is normally the newest restart, so that a
 * repeated request does not run the remaining work twice.
 */
function toContinue(
  { tables }: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): Readonly<Invocation> {
  return request.repeat === true || row.target.kind === "run" ? row : newestOf(tables, row);
}
