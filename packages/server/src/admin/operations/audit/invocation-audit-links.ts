/**
 * Finds the audit log entries that affect an invocation without naming it. A bulk action has a single entry, and stores a
 * link to that entry with each change. A cancel or a kill also reaches the callees of the invocation that it names.
 */

import {
  documentRowKey,
  wasTerminated,
  type DocumentChange,
  type Invocation,
  type Tables,
} from "@holdfast/engine";
import type { AuditEntry } from "@holdfast/protocol";

import {
  AUDIT_KEY_PREFIX,
  auditKeyForTime,
  callAllPartitions,
  rpcToOwner,
  type EngineAccess,
  type Rpc,
} from "../../../runtime/index.ts";

/** Growth depends on the format of these keys. */
const LINKS = "audit-links/";
const LINK_ROWS = documentRowKey(LINKS);
const END = "~";
const ID_PREFIX = /^inv_1[0-9A-Za-z]+$/;
/** The maximum number of links that are read for one invocation. Also limits how far its chain of callers is followed. */
const FOLLOWED_MAX = 1_000;
const ROWS_PER_TICK = 200;
/**
 * The minimum time for which a link is kept after its action, in milliseconds. After that, the link is removed once its
 * invocation has been deleted. Links are not kept longer, because one bulk action can create a million of them.
 */
const RETENTION_MS = 7 * 86_400_000;

export function auditLinkDocument(entry: AuditEntry, invocationId: string, text = ""): DocumentChange {
  return { key: `${LINKS}${invocationId}/${entry.id}`, text };
}

/** The entries that are linked to an invocation, the callers that may have stopped it, and the entries linked to those. */
export type CallAuditLinks = Readonly<Record<"own" | "callers" | "ofCallers", readonly string[]>>;

export const FIND_AUDIT_LINKS_RPC: Rpc<string, CallAuditLinks> = {
  name: "admin.audit-links",
  run({ tables }, text) {
    const [first, other] = tables.invocations.scan(text, text + END, 2);
    const callers = first === undefined || other !== undefined ? [] : stoppedCallers(tables, first[1]);
    return { own: entryIds(tables, text), callers, ofCallers: callers.flatMap((id) => entryIds(tables, id)) };
  },
};

/** Finds the links of the search string `text`. There are none unless it is an invocation id or a prefix of one. */
export async function findAuditLinks(engine: EngineAccess, text: string): Promise<CallAuditLinks> {
  const all = ID_PREFIX.test(text) ? await callAllPartitions(engine, FIND_AUDIT_LINKS_RPC, text) : [];
  const callers = all.flatMap((links) => links.callers);
  const ofCallers = all.flatMap((links) => links.ofCallers);
  // A partition's chain of callers ends with the first one that belongs to another partition.
  let last = all.length > 1 ? callers.at(-1) : undefined;
  while (last !== undefined && callers.length < FOLLOWED_MAX) {
    const above = await rpcToOwner(engine, last, FIND_AUDIT_LINKS_RPC, last);
    callers.push(...above.callers);
    ofCallers.push(...above.own, ...above.ofCallers);
    last = above.callers.at(-1);
  }
  return { own: all.flatMap((links) => links.own), callers, ofCallers };
}

/** Returns a predicate for the linked entries. */
export function linkedAuditFilter(links: CallAuditLinks): (entry: AuditEntry) => boolean {
  const [own, callers, ofCallers] = [new Set(links.own), new Set(links.callers), new Set(links.ofCallers)];
  return ({ id, action, invocationId = "" }) =>
    own.has(id) || (/^(?:cancel|kill)/.test(action) && (ofCallers.has(id) || callers.has(invocationId)));
}

/** Returns the text of the link, or undefined unless the action of the entry has changed the invocation. */
export function readInvocationAuditLink(
  { documents }: Tables,
  entry: AuditEntry,
  invocationId: string,
): string | undefined {
  return documents.get(documentRowKey(auditLinkDocument(entry, invocationId).key))?.text;
}

/** Removes links to deleted entries, and old links of deleted invocations. A running bulk action still needs its links. */
export async function sweepAuditLinks(
  engine: EngineAccess,
  isRunning?: (entryId: string) => boolean,
): Promise<void> {
  const { documents, invocations, partitions } = engine.tables;
  const old = auditKeyForTime(Math.max(0, engine.now() - RETENTION_MS));
  for (let from = LINK_ROWS; ;) {
    const page = documents.scan(from, LINK_ROWS + END, ROWS_PER_TICK);
    const removals: DocumentChange[] = [];
    for (const [key] of page) {
      await engine.pause();
      const link = key.slice(LINK_ROWS.length);
      const [invocationId = "", entryId = ""] = link.split("/");
      from = `${key}\u0000`;
      if (isRunning?.(entryId) === true) continue;
      // The ids of newer entries sort first.
      const isOfUse = entryId < old || invocations.get(invocationId) !== undefined;
      // Only the coordinator has the entries of bulk actions.
      if (!isOfUse || (partitions.isCoordinator && documents.get(AUDIT_KEY_PREFIX + entryId) === undefined))
        removals.push({ key: LINKS + link, text: undefined });
    }
    if (removals.length > 0) await engine.propose({ kind: "keep-documents" }, removals);
    if (page.length < ROWS_PER_TICK) return;
  }
}

function entryIds({ documents }: Tables, prefix: string): readonly string[] {
  const rows = documents.scan(LINK_ROWS + prefix, LINK_ROWS + prefix + END, FOLLOWED_MAX);
  return rows.map(([key]) => key.slice(key.lastIndexOf("/") + 1));
}

/** Returns the callers from which a cancel or a kill may have propagated to the invocation. */
function stoppedCallers({ invocations }: Tables, row: Readonly<Invocation>): readonly string[] {
  const callers: string[] = [];
  for (let callee: typeof row | undefined = row; callee !== undefined && callers.length < FOLLOWED_MAX;) {
    const { source, cancelledInAttempt }: typeof row = callee;
    if (source.kind !== "invocation" || (cancelledInAttempt === 0 && !wasTerminated(callee))) break;
    callers.push(source.id);
    callee = invocations.get(source.id);
  }
  return callers;
}
