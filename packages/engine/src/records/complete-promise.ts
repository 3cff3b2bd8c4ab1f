/**
 * Settles durable promises from outside the workflow: for callers and operators over HTTP, and for programs that embed the
 * server.
 */
import type { ServerSideSchema } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { CompletePromiseRecord } from "../log-record.ts";
import type { ApplyContext, Rejection } from "../rules/core/apply-context.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import {
  latestWorkflowRun,
  NEXT_RUN_ID_PROMISE,
  type DurablePromiseId,
  settleDurablePromise,
} from "../rules/journal/durable-promises.ts";
import { removeReplaceableRun } from "../rules/lifecycle/submit.ts";
import type { ObjectRef, Tables } from "../tables/tables.ts";

export function applyCompletePromiseRecord(
  context: ApplyContext,
  record: CompletePromiseRecord,
): ApplyOutcome {
  const { service, key } = record;
  const rejection = context.tables.hasBehavior("earlyPromises")
    ? rejectUnknown(context.tables, record)
    : rejectBeforeRun(context.tables, record);
  if (rejection !== undefined) return { ok: false, ...rejection };
  removeReplaceableRun(context, record);
  const settled = settleDurablePromise(context, record, record.result);
  switch (settled.kind) {
    case "settled":
      return { ok: true, detail: { existed: false, result: record.result } };
    case "already":
      return { ok: true, detail: { existed: true, unchanged: true, result: settled.result } };
    case "closed":
      return rejectRecord("workflow-completed", `The workflow ${service}/${key} has completed`);
  }
}

function rejectBeforeRun(tables: Tables, promise: DurablePromiseId): Rejection | undefined {
  const { service, key, name } = promise;
  if (latestWorkflowRun(tables, promise) !== undefined) return undefined;
  return {
    code: "promise-not-found",
    message: `The workflow ${service}/${key} does not exist, so it has no promise "${name}"`,
  };
}

/** Rejects promises that the workflow does not declare, because no handler could read them. */
function rejectUnknown(tables: Tables, promise: DurablePromiseId): Rejection | undefined {
  const { service, name } = promise;
  const known = tables.service(service);
  if (known === undefined) {
    // A running workflow can outlive the deployment of its service, and still wait for the promise.
    if (latestWorkflowRun(tables, promise) !== undefined) return undefined;
    return { code: "service-not-found", message: `Service "${service}" is not registered` };
  }
  if (known.manifest.kind !== "workflow")
    return { code: "promise-not-found", message: `"${service}" is not a workflow, so it has no promises` };
  if (name === NEXT_RUN_ID_PROMISE && tables.hasBehavior("nextRunReservation")) return undefined;
  const declared = declaredPromises(tables, promise);
  if (declared === undefined || declared.has(name)) return undefined;
  const names = declared.size === 0 ? "none" : [...declared.keys()].join(", ");
  return {
    code: "promise-not-found",
    message: `Workflow "${service}" does not declare the promise "${name}" (declared promises: ${names})`,
  };
}

/**
 * Returns the promise names that a workflow accepts, each with the `ServerSideSchema` that identifies definitely invalid
 * values. Returns undefined if the workflow accepts all names. The result covers both the newest revision and the deployment
 * that the run is pinned to, because the run may wait for a promise that the newest revision no longer declares.
 */
export function declaredPromises(
  tables: Tables,
  workflow: ObjectRef,
): ReadonlyMap<string, ServerSideSchema | undefined> | undefined {
  const { service } = workflow;
  const deployment = tables.deployments.get(latestWorkflowRun(tables, workflow)?.deployment ?? "");
  const manifests = [
    tables.service(service)?.manifest,
    deployment?.manifest.services.find(({ name }) => name === service),
  ];
  const declared = new Map<string, ServerSideSchema | undefined>();
  for (const manifest of manifests) {
    if (manifest === undefined) continue;
    const run = manifest.handlers.find(({ kind }) => kind === "run");
    if (run?.promises === undefined) return undefined;
    const certain = run.certain?.promises ?? {};
    for (const name of Object.keys(run.promises))
      declared.set(name, Object.hasOwn(certain, name) ? certain[name] : undefined);
  }
  return declared;
}
