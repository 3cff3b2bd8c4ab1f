/** Decides whether a handler's call may join an invocation that already exists. */
import type { Failure } from "@holdfast/protocol";

import { matchesJsonHash } from "../../json-hash.ts";
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { cachedInputDigest } from "../core/input-digest.ts";
import { hasSameStructInput } from "../core/struct-inputs.ts";
import { hasStrictIdempotency } from "../deployments/restate-compatibility.ts";

/**
 * Returns the reason why the call fails, if any. A workflow runs once per key, and an idempotency key is bound to one input.
 * `originals` is the result of `restartAncestors` for the caller.
 */
export function findCallConflict(
  context: ApplyContext,
  callee: Readonly<Invocation>,
  input: Uint8Array,
  originals: readonly string[],
): Failure | undefined {
  const { target } = callee;
  if (target.kind === "run") {
    return repeatsCall(context.tables, callee, originals)
      ? undefined
      : { code: 409, message: `The workflow ${target.service}/${target.key} was already started` };
  }
  if (
    matchesJsonHash(callee.inputHash, input, cachedInputDigest(input)?.acceptedHashes) ||
    !hasStrictIdempotency(context, target) ||
    hasSameStructInput(context.tables, callee, input)
  )
    return undefined;
  return { code: 409, message: `The idempotency key was used for ${callee.id} with a different input` };
}

/** Returns the IDs of the invocations that `row` was restarted from, directly or indirectly. */
export function restartAncestors({ invocations }: Tables, row: Readonly<Invocation>): string[] {
  const ids: string[] = [];
  let each: Readonly<Invocation> | undefined = row;
  for (; each?.source.kind === "restart"; each = invocations.get(each.source.id)) ids.push(each.source.id);
  return ids;
}

/**
 * Returns true if the caller is a restart of the invocation that started this workflow. The call then counts as the same
 * call, and gets the outcome of the workflow's latest run.
 */
function repeatsCall(tables: Tables, run: Readonly<Invocation>, originals: readonly string[]): boolean {
  if (!tables.hasBehavior("workflowRestart")) return false;
  let first: Readonly<Invocation> | undefined = run;
  while (first?.source.kind === "restart") first = tables.invocations.get(first.source.id);
  return first?.source.kind === "invocation" && originals.includes(first.source.id);
}
