/**
 * Who did what: an entry for every change that was made through the admin API. It is kept in the record of the change itself, so that
 * after a crash both are there, or none. What was refused has changed nothing, and is in the server's log only.
 */

import { shortText, type AuditEntry, type Page } from "@holdfast/protocol";

import { iso } from "../../base/shown-time.ts";
import { AUDIT_ROWS, auditEntryIn, auditId, auditRemoval, placeOfTime } from "../../engine/audit-entry.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import type { Operator } from "../operators.ts";
import { linkedTo, sweepLinks } from "./audit-links.ts";

/** The part of an entry that says what was done, and to what. */
export type AuditEntryText = Pick<
  AuditEntry,
  "action" | "target" | "detail" | "value" | "invocationId" | "jobId"
>;

export type AuditLimits = {
  /** Entries are removed after this time, ms. */
  readonly keptMs: number;
  /** Beyond this number the oldest are removed. */
  readonly entriesMax: number;
};

export type ReadAuditFilter = {
  readonly name?: string | undefined;
  readonly action?: string | undefined;
  readonly contains?: string | undefined;
  /** Milliseconds. */
  readonly after?: number | undefined;
  readonly before?: number | undefined;
};

/** Patterns of limit rules, for example, can be many. */
const TEXT_LENGTH_MAX = 500;
const ROWS_PER_TURN = 200;
/** Sorts behind every id. */
const END = "~";

export class AuditLog {
  readonly #engine: EngineAccess;
  readonly #limits: AuditLimits;
  #made = 0;

  constructor(engine: EngineAccess, limits: AuditLimits) {
    this.#engine = engine;
    this.#limits = limits;
  }

  /** The entry for a change that is about to be proposed. `auditDocument` makes what has to go with it. */
  entryOf(
    operator: Operator,
    { target, detail, value, ...told }: AuditEntryText,
    outcome = "done",
  ): AuditEntry {
    const at = this.#engine.now();
    this.#made += 1;
    const id = auditId(at, this.#made, this.#engine.tables.meta.epoch);
    return {
      id,
      at: iso(at),
      ...operator,
      ...told,
      target: shortText(target, TEXT_LENGTH_MAX),
      ...(detail === undefined ? {} : { detail: shortText(detail, TEXT_LENGTH_MAX) }),
      ...(value === undefined ? {} : { value: shortText(value, TEXT_LENGTH_MAX) }),
      outcome,
    };
  }

  /** Newest first. `cursor`: the last id of the page before. */
  async list(
    filter: ReadAuditFilter,
    { limit, cursor }: { readonly limit: number; readonly cursor?: string | undefined },
  ): Promise<Page<AuditEntry>> {
    const oldest = Math.max(1, this.#engine.now() - this.#limits.keptMs, filter.after ?? 0);
    const end = placeOfTime(oldest - 1);
    let from =
      cursor !== undefined
        ? behind(cursor)
        : filter.before === undefined
          ? ""
          : placeOfTime(Math.max(0, filter.before));
    const items: AuditEntry[] = [];
    const isLinked = linkedTo(this.#engine.tables, filter.contains ?? "");
    for (;;) {
      const page = this.#read(from, end);
      for (const { id, text } of page) {
        const entry = auditEntryIn(AUDIT_ROWS + id, text);
        if (!isMeant(filter, entry, isLinked)) continue;
        if (items.length === limit) return { items, nextCursor: items.at(-1)?.id ?? "" };
        items.push(entry);
      }
      const last = page.at(-1);
      if (last === undefined || page.length < ROWS_PER_TURN) return { items };
      from = behind(last.id);
      await this.#engine.pause();
    }
  }

  /** Removes what is too old, and the oldest of what is too much. Retention also applies to unreadable entries. */
  async sweep(): Promise<void> {
    const { keptMs, entriesMax } = this.#limits;
    const tooOld = placeOfTime(Math.max(0, this.#engine.now() - keptMs));
    let from = "";
    let seen = 0;
    for (;;) {
      const page = this.#read(from, END);
      const removed = page.filter(({ id }, index) => id > tooOld || seen + index >= entriesMax);
      seen += page.length;
      if (removed.length > 0)
        await this.#engine.propose(
          { kind: "keep-documents" },
          removed.map(({ id }) => auditRemoval(id)),
        );
      const last = page.at(-1);
      if (last === undefined || page.length < ROWS_PER_TURN) return sweepLinks(this.#engine);
      from = behind(last.id);
      await this.#engine.pause();
    }
  }

  #read(from: string, to: string): ReadonlyArray<{ readonly id: string; readonly text: string }> {
    const { documents } = this.#engine.tables;
    const rows = documents.scan(AUDIT_ROWS + from, AUDIT_ROWS + to, ROWS_PER_TURN);
    return rows.map(([key, { text }]) => ({ id: key.slice(AUDIT_ROWS.length), text }));
  }
}

function behind(id: string): string {
  return `${id}\u0000`;
}

function isMeant(
  { name, action, contains }: ReadAuditFilter,
  entry: AuditEntry,
  isLinked: (entry: AuditEntry) => boolean,
): boolean {
  // An unreadable entry could match any filter.
  if (entry.role === "unknown") return true;
  if (name !== undefined && entry.name !== name) return false;
  if (action !== undefined && entry.action !== action) return false;
  if (contains === undefined || isLinked(entry)) return true;
  const wanted = contains.toLowerCase();
  const { target, detail = "", invocationId = "", jobId = "", reason = "" } = entry;
  return [target, detail, invocationId, jobId, reason].some((text) => text.toLowerCase().includes(wanted));
}
