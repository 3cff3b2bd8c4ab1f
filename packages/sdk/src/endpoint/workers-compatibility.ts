/**
 * Checks that a Cloudflare Worker has Node.js compatibility. Without it, the SDK has no asynchronous contexts, so a nested step
 * hangs. It also has no `setImmediate`, so it can deliver a result too early. See `pickDeferFunction`.
 */
import type { ServiceSpec } from "../definition/runtime-definition.ts";
import { systemAsyncContexts } from "../replay/async-contexts.ts";
import { isCloudflareWorker } from "../replay/microtask-drain.ts";

const ADVICE =
  'Add "nodejs_compat" to compatibility_flags, with a compatibility_date of 2024-09-23 or later. ' +
  "The flag can reorder concurrent branches, so deploy to a new address if this Worker has in-flight invocations.";

/** Shared by all endpoints, because a Worker may create one for each request. */
let hasWarned = false;

/** Without Node.js compatibility, throws for a definition from `holdfast/v1`, and warns once for the others. */
export function checkWorkersCompatibility(definitions: readonly ServiceSpec[]): void {
  if (systemAsyncContexts !== undefined || !isCloudflareWorker()) return;
  const v1 = definitions.find(({ handlers }) => [...handlers.values()].some(({ isV1 }) => isV1 === true));
  if (v1 !== undefined)
    throw new Error(
      `"${v1.name}" uses holdfast/v1, which requires Node.js compatibility in Cloudflare Workers. ${ADVICE}`,
    );
  if (hasWarned) return;
  hasWarned = true;
  console.warn(
    `holdfast: this Worker cannot detect nested steps, so a step that uses ctx after an await can hang. ${ADVICE}`,
  );
}
