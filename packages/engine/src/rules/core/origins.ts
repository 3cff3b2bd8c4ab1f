/**
 * An origin names the cause of an invocation in a way that is the same if the invocation is created again after a restore. The SDKs
 * file their commits under it. A call with an idempotency key and a workflow run are their own origins, whoever starts them.
 */
import type { Invocation, InvocationExtras, InvocationOrigin } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";

/** Returns 0 if restores are not protected. */
export function activeRestoreWindowMs(tables: Tables): number {
  const { restoreWindowMs = 0 } = tables.settings;
  return restoreWindowMs > 0 && tables.hasBehavior("origins") ? restoreWindowMs : 0;
}

export function originOf({ id, target, source, extras }: Readonly<Invocation>): InvocationOrigin {
  if (target.kind === "run") return rootOrigin("workflow", target.scope ?? "", target.service, target.key);
  if (extras?.origin !== undefined) return extras.origin;
  if (source.kind !== "subscription") return { id, context: "" };
  // A subscription that is created again has another ID.
  return rootOrigin("kafka", source.id.slice(source.id.indexOf("/")));
}

export function rootOrigin(...parts: ReadonlyArray<string | number>): InvocationOrigin {
  return { id: JSON.stringify(parts), context: "" };
}

/** Returns the origin of work that `parent` starts. `context` is the fingerprint of the command. */
export function childOrigin(parent: Readonly<Invocation>, context: string): InvocationOrigin {
  return { id: originOf(parent).id, context };
}

/** Adds the origin if restores are protected. */
export function withOrigin(
  tables: Tables,
  extras: InvocationExtras | undefined,
  origin: () => InvocationOrigin,
): InvocationExtras | undefined {
  return activeRestoreWindowMs(tables) === 0 ? extras : { ...extras, origin: origin() };
}
