/** The tables of schedules and their keys. They are stored in the table `meta`. */
import { parseExactJson } from "@holdfast/protocol";

import { jsonCodec } from "../codec/versioned-row-codec.ts";
import { hashText } from "../hash.ts";
import type {
  ScheduleRunPeriod,
  ScheduleHistoryRow,
  BackfillProfile,
  ScheduleRow,
  ScheduleTotalsRow,
} from "../schedule-rows.ts";
import { SCHEDULE_HISTORY_MAX } from "../settings.ts";
import { type CheckpointedTable, metaTable, type StoreReader, scanInPages, type Table } from "./table.ts";

/** Declared schedules have their own key prefix, so that a deploy does not have to read the others. */
const DECLARED = "schedules/code/";
const CREATED = "schedules/made/";
const DELETED = "schedule-deleted/";
/**
 * The key prefixes for the profiles of deleted schedules. Many schedules can be created at run time, so their profiles are
 * grouped by the hash of their arguments.
 */
const PROFILES = "schedule-profiles/";
const DECLARED_PROFILES = `${PROFILES}code/`;
const CREATED_PROFILES = `${PROFILES}made/`;
const TOTALS_KEY = "schedule-totals";
/** Sorts after every character of a name. */
const AFTER_NAMES = "\u007f";
const PAGE_ROWS = 500;
const NO_TOTALS: Readonly<ScheduleTotalsRow> = {
  schedules: 0,
  ran: 0,
  skipped: 0,
  missed: 0,
  lastMissedAt: 0,
};

export class ScheduleTables {
  readonly #rows: Table<ScheduleRow>;
  readonly #entries: Table<ScheduleHistoryRow>;
  readonly #totals: Table<ScheduleTotalsRow>;
  readonly #deleted: Table<ScheduleRunPeriod>;
  readonly #profiles: Table<BackfillProfile>;

  constructor(source: StoreReader) {
    this.#rows = jsonTable(source);
    this.#entries = jsonTable(source);
    this.#totals = jsonTable(source);
    this.#deleted = jsonTable(source);
    this.#profiles = jsonTable(source);
  }

  /** All underlying tables, so that checkpoints can include them. */
  get tables(): readonly CheckpointedTable[] {
    return [this.#rows, this.#entries, this.#totals, this.#deleted, this.#profiles];
  }

  get dirtyCount(): number {
    return (
      this.#rows.dirtyCount + this.#entries.dirtyCount + this.#deleted.dirtyCount + this.#profiles.dirtyCount
    );
  }

  get(name: string): Readonly<ScheduleRow> | undefined {
    return this.#rows.get(rowKey(name));
  }

  edit(name: string): ScheduleRow {
    return this.#rows.edit(rowKey(name));
  }

  insert(row: ScheduleRow): void {
    this.#rows.insert(rowKey(row.name), row);
    this.editTotals().schedules += 1;
  }

  delete({ name, entries }: Readonly<ScheduleRow>): void {
    for (let n = 0; n < Math.min(entries, SCHEDULE_HISTORY_MAX); n++) this.#entries.delete(entryKey(name, n));
    this.#rows.delete(rowKey(name));
    this.editTotals().schedules -= 1;
  }

  /** Stores the period in which a deleted schedule ran, for use by a later schedule with the same name. */
  rememberDeleted(name: string, period: ScheduleRunPeriod): void {
    this.#deleted.insert(DELETED + name, period);
  }

  hasDeleted(name: string): boolean {
    return this.#deleted.get(DELETED + name) !== undefined;
  }

  /** Removes and returns the period that `rememberDeleted` stored. */
  takeDeleted(name: string): ScheduleRunPeriod | undefined {
    const period = this.#deleted.get(DELETED + name);
    if (period !== undefined) this.#deleted.delete(DELETED + name);
    return period;
  }

  /** Stores the profile of a deleted schedule. It replaces an earlier one with the same name, handler and arguments. */
  keepProfile(profile: BackfillProfile): void {
    const { name, isDeclared, argumentsHash, settings } = profile;
    const group = isDeclared ? DECLARED_PROFILES : CREATED_PROFILES;
    const key = `${group}${argumentsHash}/${hashText(`${settings.service}/${settings.handler}`)}/${name}`;
    if (this.#profiles.get(key) === undefined) this.#profiles.insert(key, profile);
    else Object.assign(this.#profiles.edit(key), profile);
  }

  /** The profiles of all deleted declared schedules, and of the deleted run-time schedules with these arguments. */
  *deletedProfiles(argumentsHash: number): Iterable<BackfillProfile> {
    for (const from of [DECLARED_PROFILES, `${CREATED_PROFILES}${argumentsHash}/`])
      for (const [, row] of scanInPages(this.#profiles, from, from + AFTER_NAMES, PAGE_ROWS)) yield row;
  }

  /** The profiles of all deleted schedules, with their row keys. */
  allProfiles(): Iterable<readonly [string, BackfillProfile]> {
    return scanInPages(this.#profiles, PROFILES, PROFILES + AFTER_NAMES, PAGE_ROWS);
  }

  /** Removes the period and these profiles of a deleted schedule. */
  purgeDeleted(name: string, profileKeys: readonly string[]): void {
    this.takeDeleted(name);
    for (const key of profileKeys)
      if (key.startsWith(PROFILES) && this.#profiles.get(key)?.name === name) this.#profiles.delete(key);
  }

  *declared(): Iterable<Readonly<ScheduleRow>> {
    for (const [, row] of scanInPages(this.#rows, DECLARED, DECLARED + AFTER_NAMES, PAGE_ROWS)) yield row;
  }

  /**
   * Yields the schedules whose names start with `prefix`, starting after the name `after`. Declared schedules come first,
   * and each group is sorted by name.
   */
  *all(prefix = "", after?: string): Iterable<Readonly<ScheduleRow>> {
    const next = after === undefined ? "" : `${rowKey(after)}\u0000`;
    for (const from of [DECLARED + prefix, CREATED + prefix]) {
      const first = next > from ? next : from;
      for (const [, row] of scanInPages(this.#rows, first, from + AFTER_NAMES, PAGE_ROWS)) yield row;
    }
  }

  /** Returns history entry `n`, or undefined if it has been evicted. */
  entry(row: Readonly<ScheduleRow>, n: number): Readonly<ScheduleHistoryRow> | undefined {
    return isKept(row, n) ? this.#entries.get(entryKey(row.name, n)) : undefined;
  }

  editEntry(row: Readonly<ScheduleRow>, n: number): ScheduleHistoryRow | undefined {
    return isKept(row, n) ? this.#entries.edit(entryKey(row.name, n)) : undefined;
  }

  /** Adds a history entry and returns its number. It overwrites the oldest entry if the history is full. */
  addEntry(row: ScheduleRow, entry: ScheduleHistoryRow): number {
    const key = entryKey(row.name, row.entries);
    // The store may already have this row, from this schedule or from a deleted one with the same name.
    this.#entries.delete(key);
    this.#entries.insert(key, entry, true);
    return row.entries++;
  }

  /** The newest entries, newest first. */
  history(
    row: Readonly<ScheduleRow>,
    limit: number = SCHEDULE_HISTORY_MAX,
  ): Array<Readonly<ScheduleHistoryRow>> {
    const length = Math.min(limit, row.entries);
    return Array.from({ length }, (_, back) => this.entry(row, row.entries - 1 - back) ?? []).flat();
  }

  get totals(): Readonly<ScheduleTotalsRow> {
    return this.#totals.get(TOTALS_KEY) ?? NO_TOTALS;
  }

  editTotals(): ScheduleTotalsRow {
    if (this.#totals.get(TOTALS_KEY) === undefined) this.#totals.insert(TOTALS_KEY, { ...NO_TOTALS });
    return this.#totals.edit(TOTALS_KEY);
  }
}

function rowKey(name: string): string {
  return (name.includes("/") ? DECLARED : CREATED) + name;
}

function entryKey(name: string, n: number): string {
  return `schedule-times/${name} ${n % SCHEDULE_HISTORY_MAX}`;
}

function isKept({ entries }: Readonly<ScheduleRow>, n: number): boolean {
  return n >= 0 && n < entries && n >= entries - SCHEDULE_HISTORY_MAX;
}

function jsonTable<Row extends object>(source: StoreReader): Table<Row> {
  return metaTable(source, jsonCodec<Row>("A schedule", parseExactJson));
}
