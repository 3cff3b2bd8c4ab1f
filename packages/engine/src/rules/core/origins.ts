/**
 * An origin names the cause of an invocation in a way that is the same if the invocation is created again after a restore. The SDKs
 * file their commits under it. A call with an idempotency key and a workflow run are their own origins, whoever starts them. So
 * is an event with an ID. A handler can choose another key after a restore, so such an origin also names its cause.
 */
import type { Invocation, InvocationExtras, InvocationOrigin } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";

/** Returns 0 if restores are not protected. */
export function activeRestoreWindowMs(tables: Tables): number {
  const { restoreWindowMs = 0 } = tables.settings;
  return restoreWindowMs > 0 && tables.hasBehavior("origins") ? restoreWindowMs : 0;
}

export function originOf(row: Readonly<Invocation>): InvocationOrigin {
  const { id, target, source, extras } = row;
  if (target.kind === "run")
    return causedBy(extras?.origin, rootOrigin("workflow", target.scope ?? "", target.service, target.key));
  if (row.idempotencyKey !== undefined) return causedBy(extras?.origin, { id, context: "" });
  if (extras?.origin !== undefined) return extras.origin;
  if (source.kind !== "subscription") return { id, context: "" };
  // A subscription that is created again has another ID.
  return rootOrigin("kafka", source.id.slice(source.id.indexOf("/")));
}

export function rootOrigin(...parts: ReadonlyArray<string | number>): InvocationOrigin {
  return { id: JSON.stringify(parts), context: "" };
}

/** Returns `own`, with the outermost origin of the work that started it. */
export function causedBy(starter: InvocationOrigin | undefined, own: InvocationOrigin): InvocationOrigin {
  const cause = starter?.cause ?? starter?.id ?? own.id;
  return cause === own.id ? own : { ...own, cause };
}

/** Returns the origin of work that `parent` starts. `context` is the fingerprint of the command. */
export function childOrigin(parent: Readonly<Invocation>, context: string): InvocationOrigin {
  return { ...originOf(parent), context };
}

/** Adds the origin if restores are protected. */
export function withOrigin(
  tables: Tables,
  extras: InvocationExtras | undefined,
  origin: () => InvocationOrigin,
): InvocationExtras | undefined {
  return activeRestoreWindowMs(tables) === 0 ? extras : { ...extras, origin: origin() };
}
