/**
 * Models promises that are settled before their workflow starts. Each is kept for the workflow's retention period
 * (docs/reference/http-api.md), measured from when it was settled.
 */

import { objectName } from "../object-name.ts";
import { clampDueTime, type ModelObject, type ModelPromise, type ModelState } from "./model-state.ts";
import { workflowRetention } from "./services.ts";

export function settledOf({ promises }: ModelObject) {
  return [...promises].filter(([, { result }]) => result !== undefined);
}

const DAY_MS = 86_400_000;

/**
 * Returns the expiry time of a promise whose workflow has not started: after the retention period, or after a day if the
 * retention is 0.
 */
function expiresAt(state: ModelState, { address }: ModelObject, { settledAt }: ModelPromise): number {
  const retention = workflowRetention(state, address.service);
  return clampDueTime(settledAt + (retention === 0 ? DAY_MS : retention));
}

/** Sets a timer for the earliest expiry among the unclaimed promises. */
export function limitUnclaimed(state: ModelState, object: ModelObject): void {
  const dues = settledOf(object).map(([, promise]) => expiresAt(state, object, promise));
  if (object.runId !== undefined || dues.length === 0) return;
  const due = Math.min(...dues);
  const workflow = object.address;
  state.setTimer({ kind: "promises", id: objectName(workflow), workflow, completionId: 0, due: [due, due] });
}

export function forgetUnclaimed(state: ModelState, workflow: string): void {
  const object = state.objects.get(workflow);
  if (object === undefined || object.runId !== undefined) return;
  for (const [name, promise] of settledOf(object))
    if (expiresAt(state, object, promise) <= state.now) object.promises.delete(name);
  limitUnclaimed(state, object);
}
