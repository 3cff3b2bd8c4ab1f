/**
 * The audit log, which has an entry for every change made through the admin API. An entry is stored in the same record as
 * its change, so after a crash either both exist or neither does. A rejected request changes nothing, and appears only in
 * the server's log.
 */

import { PARTITIONS_MAX, type DocumentChange, scanInPages } from "@holdfast/engine";
import { truncateText, type AuditEntry, type Page } from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import {
  AUDIT_KEY_PREFIX,
  auditId,
  auditKeyForTime,
  auditRemovalChange,
  callAllPartitions,
  decodeAuditEntry,
  type EngineAccess,
  type Rpc,
} from "../../../runtime/index.ts";
import type { OperatorInfo } from "../access/operator-auth.ts";
import { mergePages } from "../pagination/merge-pages.ts";
import {
  linkedAuditFilter,
  findAuditLinks,
  sweepAuditLinks,
  type CallAuditLinks,
} from "./invocation-audit-links.ts";

/** The fields of an entry that describe the action and its target. */
export type AuditActionFields = Pick<
  AuditEntry,
  "action" | "target" | "detail" | "value" | "invocationId" | "jobId"
>;

export type AuditRetention = {
  /** How long entries are kept, in milliseconds. */
  readonly keptMs: number;
  /** The maximum number of entries. The oldest entries beyond it are removed. */
  readonly entriesMax: number;
};

export type ParsedAuditFilter = {
  readonly name?: string | undefined;
  readonly action?: string | undefined;
  readonly contains?: string | undefined;
  /** In epoch milliseconds. */
  readonly after?: number | undefined;
  readonly before?: number | undefined;
};

type AuditQuery = {
  readonly filter: ParsedAuditFilter;
  readonly links: CallAuditLinks;
  readonly limit: number;
  readonly cursor?: string | undefined;
};

/** Limits the length of text fields. A list of limit rule patterns, for example, can be long. */
const TEXT_LENGTH_MAX = 500;
const ROWS_PER_TICK = 200;
/** Sorts after every id. */
const END = "~";

export class AuditLog {
  readonly #engine: EngineAccess;
  readonly #limits: AuditRetention;
  #made = 0;
  readonly listProcedure: Rpc<AuditQuery, Page<AuditEntry>> = {
    name: "admin.audit",
    run: (_, query) => this.#listOwn(query),
  };

  constructor(engine: EngineAccess, limits: AuditRetention) {
    this.#engine = engine;
    this.#limits = limits;
  }

  /**
   * Creates the entry for a change that is about to be proposed. `auditEntryWrite` creates the document to propose with the
   * change.
   */
  entryOf(
    operator: OperatorInfo,
    { target, detail, value, ...rest }: AuditActionFields,
    outcome = "done",
  ): AuditEntry {
    const at = this.#engine.now();
    this.#made += 1;
    const { meta, partitions } = this.#engine.tables;
    const partition = partitions.placement?.partition;
    // Each partition counts its own epochs.
    const id = auditId(
      at,
      this.#made,
      partition === undefined ? meta.epoch : meta.epoch * PARTITIONS_MAX + partition,
    );
    return {
      id,
      at: toIso(at),
      ...operator,
      ...rest,
      target: truncateText(target, TEXT_LENGTH_MAX),
      ...(detail === undefined ? {} : { detail: truncateText(detail, TEXT_LENGTH_MAX) }),
      ...(value === undefined ? {} : { value: truncateText(value, TEXT_LENGTH_MAX) }),
      outcome,
    };
  }

  /** Lists the entries of all partitions, newest first. `cursor` is the last id of the previous page. */
  async list(
    filter: ParsedAuditFilter,
    page: Pick<AuditQuery, "limit" | "cursor">,
  ): Promise<Page<AuditEntry>> {
    const query = { ...page, filter, links: await findAuditLinks(this.#engine, filter.contains ?? "") };
    return mergePages(
      await callAllPartitions(this.#engine, this.listProcedure, query),
      page.limit,
      ({ id }) => id,
    );
  }

  async #listOwn({ filter, links, limit, cursor }: AuditQuery): Promise<Page<AuditEntry>> {
    const oldest = Math.max(1, this.#engine.now() - this.#limits.keptMs, filter.after ?? 0);
    const end = auditKeyForTime(oldest - 1);
    const from =
      cursor !== undefined
        ? `${cursor}\u0000`
        : filter.before === undefined
          ? ""
          : auditKeyForTime(Math.max(0, filter.before));
    const items: AuditEntry[] = [];
    const isLinked = linkedAuditFilter(links);
    for (const [key, { text }] of this.#scan(from, end)) {
      const entry = decodeAuditEntry(key, text);
      await this.#engine.pause();
      if (!matchesFilter(filter, entry, isLinked)) continue;
      if (items.length === limit) return { items, nextCursor: items.at(-1)?.id ?? "" };
      items.push(entry);
    }
    return { items };
  }

  /** Removes expired entries, and the oldest entries beyond the limit. Retention also applies to unreadable entries. */
  async sweep(isRunning?: (entryId: string) => boolean): Promise<void> {
    const { keptMs, entriesMax } = this.#limits;
    const tooOld = auditKeyForTime(Math.max(0, this.#engine.now() - keptMs));
    const removals: DocumentChange[] = [];
    const remove = () => this.#engine.propose({ kind: "keep-documents" }, removals.splice(0));
    let seen = 0;
    for (const [key] of this.#scan("", END)) {
      const id = key.slice(AUDIT_KEY_PREFIX.length);
      if (++seen > entriesMax || id > tooOld) removals.push(auditRemovalChange(id));
      await (removals.length === ROWS_PER_TICK ? remove() : this.#engine.pause());
    }
    if (removals.length > 0) await remove();
    await sweepAuditLinks(this.#engine, isRunning);
  }

  #scan(from: string, to: string): Iterable<readonly [key: string, row: { readonly text: string }]> {
    return scanInPages(
      this.#engine.tables.documents,
      AUDIT_KEY_PREFIX + from,
      AUDIT_KEY_PREFIX + to,
      ROWS_PER_TICK,
    );
  }
}

function matchesFilter(
  { name, action, contains }: ParsedAuditFilter,
  entry: AuditEntry,
  isLinked: (entry: AuditEntry) => boolean,
): boolean {
  // An unreadable entry could match any filter.
  if (entry.role === "unknown") return true;
  if (name !== undefined && entry.name !== name) return false;
  if (action !== undefined && entry.action !== action) return false;
  if (contains === undefined || isLinked(entry)) return true;
  const needle = contains.toLowerCase();
  const { target, detail = "", invocationId = "", jobId = "", reason = "" } = entry;
  return [target, detail, invocationId, jobId, reason].some((text) => text.toLowerCase().includes(needle));
}
