/**
 * An origin names the cause of an invocation in a way that is the same if the invocation is created again after a restore. The SDKs
 * store it with each commit. A call with an idempotency key, a workflow run and an event with an ID are their own origins, regardless
 * of the caller. A handler can choose another key after a restore, so such an origin also names its cause.
 */
import type { HandlerTarget, Invocation, InvocationExtras, InvocationOrigin } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "./apply-context.ts";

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

/** Returns `own`, with the outermost origin and the object of the work that started it. */
export function causedBy(starter: InvocationOrigin | undefined, own: InvocationOrigin): InvocationOrigin {
  if (starter === undefined) return own;
  const { cause = starter.id, stateOf } = starter;
  return { ...own, ...(cause !== own.id && { cause }), ...(stateOf !== undefined && { stateOf }) };
}

/** Names the object whose state the invocation can read. A workflow's run reads only what it has written itself. */
export function stateOwnerOf({ kind, scope = "", service, key }: HandlerTarget): string | undefined {
  return kind === "exclusive" || kind === "shared" ? rootOrigin("object", scope, service, key).id : undefined;
}

/** A restore reverts state, so work of any origin can find a value that a lost commit has already used. */
export function recordStateRead(tables: Tables, row: Invocation): void {
  const stateOf = activeRestoreWindowMs(tables) === 0 ? undefined : stateOwnerOf(row.target);
  if (stateOf !== row.extras?.origin?.stateOf && stateOf !== undefined)
    setExtras(row, { origin: { ...originOf(row), stateOf } });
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
