/**
 * An origin names the cause of an invocation in a way that is the same if the invocation is created again after a restore. The SDKs
 * store it with each commit. A call with an idempotency key, a workflow run and an event with an ID are their own origins, regardless
 * of the caller.
 *
 * A restore can also lead work of another origin to a lost commit, because a handler can choose another key, and because state is
 * reverted. Work therefore has links: to the origins in the chain that started it, and to each object whose state it may have
 * received. All links pass to the work that it starts. Those to state also pass back with its result.
 */
import { MANY_LINKS, LINKS_MAX } from "@holdfast/protocol";

import { hashText } from "../../hash.ts";
import type { Invocation, InvocationExtras, InvocationOrigin } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "./apply-context.ts";

const STATE_LINK = "state ";
/** A chain of keys can be endless, so only its outermost and its nearest origins are links. */
const ORIGINS_MAX = 4;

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

/** The first link is the outermost origin. */
export function linksOf({ id, links }: InvocationOrigin): readonly string[] {
  return links ?? [id];
}

/** Returns `known` itself if nothing is added. */
function joinLinks(known: readonly string[], added: readonly string[]): readonly string[] {
  if (known.includes(MANY_LINKS) || added.every((link) => known.includes(link))) return known;
  const all = [...new Set([...known, ...added])];
  return all.length > LINKS_MAX || all.includes(MANY_LINKS) ? [...known.slice(0, 1), MANY_LINKS] : all;
}

/** Returns `own`, with the links of the work that started it. */
export function causedBy(starter: InvocationOrigin | undefined, own: InvocationOrigin): InvocationOrigin {
  if (starter === undefined) return own;
  const known = linksOf(starter);
  const origins = known.filter((link) => !isStateLink(link));
  const dropped = origins.length >= ORIGINS_MAX && !known.includes(own.id) ? origins[1] : undefined;
  return {
    ...own,
    links: joinLinks(
      known.filter((link) => link !== dropped),
      [own.id],
    ),
  };
}

function isStateLink(link: string): boolean {
  return link === MANY_LINKS || link.startsWith(STATE_LINK);
}

export function addLinks(tables: Tables, row: Invocation, added: readonly string[] | undefined): void {
  if (added === undefined || activeRestoreWindowMs(tables) === 0) return;
  const origin = originOf(row);
  const known = linksOf(origin);
  const links = joinLinks(known, added);
  if (links !== known) setExtras(row, { origin: { ...origin, links } });
}

/** A workflow's run reads only what it has written itself. The link is a hash, so that no other row retains an erased key. */
export function recordStateRead(tables: Tables, row: Invocation): void {
  const { kind, scope = "", service, key } = row.target;
  if (activeRestoreWindowMs(tables) === 0 || (kind !== "exclusive" && kind !== "shared")) return;
  addLinks(tables, row, [STATE_LINK + hashText(JSON.stringify([scope, service, key]))]);
}

/** Returns the links that pass to the receiver of an invocation's result, if there are any. */
export function resultLinks(row: Readonly<Invocation> | undefined): readonly string[] | undefined {
  if (row?.result === undefined) return undefined;
  const links = row.extras?.origin?.links?.filter(isStateLink);
  return links?.length === 0 ? undefined : links;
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
