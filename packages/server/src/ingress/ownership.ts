/**
 * Determines who owns an invocation when authentication is enabled. The owner is the principal who called it, or who started
 * the chain of calls that led to it. The result of a workflow is readable by every caller who may call the workflow.
 */

import type { Invocation, Tables } from "@holdfast/engine";

import { isPublic } from "./addressing.ts";

/** The maximum length of a call chain that is followed. A longer chain has no owner. */
const DEPTH_MAX = 100;

/**
 * Returns true if the caller may read an invocation's result. The caller must own the invocation, and be allowed to call its
 * handler. If `principal` is undefined, authentication is disabled, and knowing the ID is enough, except for a
 * webhook delivery: its ID follows from a provider's ID, which is not a secret.
 */
export function mayReadResult(
  tables: Tables,
  row: Readonly<Invocation>,
  principal: string | undefined,
): boolean {
  const { service, handler, kind } = row.target;
  const known = tables.service(service);
  const manifest = known?.handlers.get(handler);
  if (principal === undefined) return manifest?.verifies !== true;
  if (known === undefined || manifest === undefined || !isPublic(known, manifest)) return false;
  return kind === "run" || ownerOf(tables, row) === principal;
}

/** Returns the principal who started the chain of calls, or undefined if there was none or it is no longer known. */
function ownerOf(tables: Tables, row: Readonly<Invocation>): string | undefined {
  let present: Readonly<Invocation> | undefined = row;
  for (let depth = 0; present !== undefined && depth < DEPTH_MAX; depth++) {
    // With several partitions, the caller's row may not be here.
    if (present.extras?.principal !== undefined) return present.extras.principal;
    const { kind, id }: Invocation["source"] = present.source;
    if (kind === "ingress") return id === "" ? undefined : id;
    present = tables.invocations.get(id);
  }
  return undefined;
}
