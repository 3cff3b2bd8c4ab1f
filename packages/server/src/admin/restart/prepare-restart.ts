/** Builds the records of a restart from an operator's request. */

import type { Invocation, Work } from "@holdfast/engine";
import { HoldfastError, type InputChange, type InvocationActionResponse } from "@holdfast/protocol";

import { listed } from "../../base/shown-length.ts";
import { encodedValueOf } from "../../bodies/json-inspection.ts";
import type { ActionRequest } from "../actions/action-request.ts";
import { deploymentFor } from "../deployments/deployment-lookup.ts";
import { checkLargeNumbers } from "../large-numbers.ts";
import { failureOf, newestOf, originalOf, readHistory, UnsafeRestart } from "./history.ts";
import { InputEdit } from "./input-edit.ts";
import { requireRestartable, restartFrom, type How, type Planner } from "./restart-records.ts";
import { TreePlanner, type RestartTree } from "./restart-tree.ts";

const ALL_FAILED =
  "If that work neither compensated for a failure nor reversed an earlier step, use --from all-failed. If it reversed all earlier steps, restart without --from";

type Prepared = RestartTree & { readonly changes: readonly InputChange[] | undefined };

/** Returns the plan, or the response if there is nothing to do. Throws if the restart is rejected. */
export function* prepareRestart(
  engine: Planner,
  id: string,
  request: ActionRequest,
): Work<Prepared | InvocationActionResponse> {
  const { tables } = engine;
  const found = tables.invocations.get(id);
  if (found === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
  const given = originalOf(tables, found);
  const done = restartedBefore(engine, given, request);
  if (done !== undefined) return { ...done, id };
  const deployment = deploymentFor(tables, given, request.deployment ?? "latest");
  const row = typeof request.fromCommand === "string" ? toContinue(engine, given, request) : given;
  requireRestartable(tables, row, deployment);
  const edit = InputEdit.of(tables, row, request, deployment);
  try {
    return { ...(yield* restartOf(engine, row, request, { deployment, edit })), changes: edit?.changes };
  } catch (error) {
    if (!(error instanceof UnsafeRestart)) throw error;
    const reason = error.isForPerson ? `${error.message}. ${ALL_FAILED}` : error.message;
    throw new HoldfastError("restart-unsafe", { invocationId: row.id, reason });
  }
}

function* restartOf(
  engine: Planner,
  row: Readonly<Invocation>,
  { fromCommand = 0, result }: ActionRequest,
  how: How,
): Work<RestartTree> {
  const planner = new TreePlanner(engine, fromCommand === "all-failed");
  if (result !== undefined) {
    const { json, oversized } = encodedValueOf(result.value);
    const edited = { kind: "value", value: json } as const;
    const command = "command" in result ? result.command : yield* commandNamed(engine, row, result.step);
    if (oversized.length > 0) {
      const { steps } = yield* readHistory(engine.tables, row);
      const replaced = steps.find(({ index }) => index === command)?.value;
      checkLargeNumbers(engine.tables, row.target.service, oversized, [replaced]);
    }
    return yield* planner.planCallees(
      yield* restartFrom(engine, row, { ...how, fromCommand: command, result: edited }),
    );
  }
  if (typeof fromCommand === "number")
    return yield* planner.planCallees(yield* restartFrom(engine, row, { ...how, fromCommand }));
  if (failureOf(row) === undefined)
    throw new HoldfastError("restart-point-invalid", {
      invocationId: row.id,
      from: "its failed step",
      reason: "it did not fail",
    });
  return yield* planner.plan(row, how);
}

function* commandNamed({ tables }: Planner, row: Readonly<Invocation>, name: string): Work<number> {
  const [only, other] = (yield* readHistory(tables, row)).steps.filter(
    ({ command }) => command.name === name,
  );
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
function restartedBefore(
  engine: Planner,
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
  { tables }: Planner,
  row: Readonly<Invocation>,
  request: ActionRequest,
): Readonly<Invocation> {
  return request.repeat === true || row.target.kind === "run" ? row : newestOf(tables, row);
}
