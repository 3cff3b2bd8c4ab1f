/** All schedule operations, for both the admin API and an embedded engine. Requests are unvalidated JSON. */

import {
  newScheduleRow,
  scheduleSettings,
  updatedScheduleOverrides,
  type ApplyOutcomeDetail,
  type ScheduleChange,
  type ScheduleRow,
} from "@holdfast/engine";
import {
  HoldfastError,
  isSameJson,
  OVERLAP_POLICIES,
  oversizedNumbers,
  SCHEDULE_STATUSES,
  truncateText,
  type BackfillResponse,
  type Page,
  type ScheduleInfo,
  type ScheduleSettings,
  type ScheduleTime,
} from "@holdfast/protocol";

import {
  boolean,
  checkEncoded,
  count,
  oneOf,
  readFields,
  required,
  text,
  toIso,
} from "../../../base/index.ts";
import { findHandler, findService, rejectionError, rejectUnsigned } from "../../../ingress/index.ts";
import {
  Calendar,
  checkScheduleOptions,
  dateWarnings,
  dueOccurrence,
  earlyRunWarning,
  type EngineAccess,
  requireUnambiguous,
  SCHEDULE_FIELDS,
  scheduleInvalid,
  scheduleName,
  shortField,
} from "../../../runtime/index.ts";
import { checkLargeNumbers } from "../values/large-numbers.ts";
import { BACKFILL_FIELDS, planBackfill } from "./backfill-plan.ts";
import { scheduleOverlaps, duplicateWarnings } from "./overlapping-schedules.ts";
import { scheduleInfo, scheduleStatus } from "./schedule-view.ts";

const NEXT_SHOWN = 10;
export const SCHEDULE_PAGE_DEFAULT = 100;
export const SCHEDULE_PAGE_MAX = 1_000;
const NAME_SHOWN = 300;
/** How long a manual run waits for the report of another partition, and how often it checks for it, in ms. */
const [REPORTED_MS, POLL_MS] = [5_000, 5];

const overlap = oneOf(...OVERLAP_POLICIES);

export class ScheduleOperations {
  readonly #engine: EngineAccess;

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  async list(request: unknown): Promise<Page<ScheduleInfo>> {
    const status = oneOf(...SCHEDULE_STATUSES);
    const shape = {
      prefix: text,
      service: text,
      scope: text,
      status,
      missed: boolean,
      limit: count,
      cursor: text,
    };
    const { prefix, cursor, limit = SCHEDULE_PAGE_DEFAULT, ...filter } = readFields(request, shape);
    const { schedules } = this.#engine.tables;
    const items: ScheduleInfo[] = [];
    for (const row of schedules.all(prefix, cursor)) {
      const { service, scope } = scheduleSettings(row);
      const isWanted =
        service === (filter.service ?? service) &&
        scope === (filter.scope ?? scope) &&
        scheduleStatus(row) === (filter.status ?? scheduleStatus(row)) &&
        (filter.missed !== true || row.counts.missed > 0);
      const last = items.at(-1);
      if (isWanted && last !== undefined && items.length >= limit)
        return this.#durable({ items, nextCursor: last.name });
      // Read the row again, because it may have changed while the scan yielded to other work.
      const present = isWanted ? schedules.get(row.name) : undefined;
      if (present !== undefined) items.push(scheduleInfo(present, schedules.history(present, 1), 1));
      const pause = this.#engine.pause();
      if (pause !== undefined) await pause;
    }
    return this.#durable({ items });
  }

  async get(name: string): Promise<ScheduleInfo> {
    const row = this.#row(name);
    const { tables } = this.#engine;
    const info = scheduleInfo(row, tables.schedules.history(row), NEXT_SHOWN);
    const early = earlyRunWarning(row, scheduleSettings(row), this.#engine.now()) ?? [];
    return this.#durable(withWarnings(info, duplicateWarnings(this.#engine, row).concat(early)));
  }

  async create(request: unknown): Promise<ScheduleInfo> {
    const own = {
      name: scheduleName,
      service: text,
      handler: text,
      replace: boolean,
      paused: boolean,
      dryRun: boolean,
    };
    const {
      name: input,
      replace = false,
      paused = false,
      dryRun,
      ...fields
    } = readFields(request, { ...own, ...SCHEDULE_FIELDS });
    const name = required(input, "name");
    const settings = {
      ...fields,
      service: required(fields.service, "service"),
      handler: required(fields.handler, "handler"),
    };
    this.#check(name, settings);
    const now = this.#engine.now();
    const known = this.#engine.tables.schedules.get(name);
    // The state machine compares text, but a repeated request may write the same input differently, such as 1.50 for 1.5.
    if (!replace && known?.set.input !== undefined && isSameJson(known.set.input, settings.input))
      settings.input = known.set.input;
    requireUnambiguous(settings, known && scheduleSettings(known));
    if (known === undefined && new Calendar(settings).next(now) === undefined)
      throw scheduleInvalid("it has no future occurrences");
    const info =
      dryRun === true
        ? scheduleInfo(
            newScheduleRow(name, { set: settings, ...(paused ? { paused: "" } : {}) }, now),
            [],
            NEXT_SHOWN,
          )
        : await this.#change(name, { op: "create", settings, replace, paused });
    return withDateWarnings(info, request);
  }

  async update(name: string, request: unknown): Promise<ScheduleInfo> {
    const row = this.#row(name);
    const set = readFields(request, SCHEDULE_FIELDS);
    requireUnambiguous(set, scheduleSettings(row), row.declared);
    const unset = Object.entries(request ?? {}).flatMap(([field, value]) =>
      value === null ? [field as keyof ScheduleSettings] : [],
    );
    const settings = scheduleSettings({ ...row, set: updatedScheduleOverrides(row, { set, unset }) });
    this.#check(name, settings);
    return withDateWarnings(await this.#change(name, { op: "update", set, unset }), request);
  }

  /** Pauses a schedule. `reason` is used if the request does not specify a reason. */
  async pause(name: string, request: unknown, reason = ""): Promise<ScheduleInfo> {
    return this.#change(name, {
      op: "pause",
      reason: readFields(request, { reason: shortField }).reason ?? reason,
    });
  }

  async resume(name: string, request: unknown): Promise<ScheduleInfo> {
    readFields(request, {});
    return this.#change(name, { op: "resume" });
  }

  async delete(name: string): Promise<ScheduleInfo> {
    const row = this.#row(name);
    const before = scheduleInfo(row, [], 0);
    await this.#propose(name, { op: "delete" });
    return before;
  }

  async run(name: string, request: unknown): Promise<ScheduleTime> {
    const input = readFields(request, { overlap });
    const time = dueOccurrence(this.#engine, this.#row(name), this.#engine.now());
    await this.#propose(name, { op: "run", times: [time], ...input });
    const isSent = (): boolean | undefined =>
      this.#engine.tables.schedules.get(name)?.running.some((run) => run.isSent && run.due === time.due);
    for (let waitedMs = 0; waitedMs < REPORTED_MS && isSent() === true; waitedMs += POLL_MS)
      await this.#engine.delay(POLL_MS);
    const { times } = await this.get(name);
    const due = toIso(time.due);
    const asked = times.filter((each) => each.by === "run" && each.due === due);
    // If there is no entry, a backfill has already pushed it out of the history.
    return (
      asked.find(({ invocationId }) => invocationId === time.id) ??
      asked[0] ?? { due, at: due, outcome: "waiting", by: "run" }
    );
  }

  async backfill(name: string, request: unknown): Promise<BackfillResponse> {
    const input = readFields(request, BACKFILL_FIELDS);
    const isChecked = input.again !== true && input.includeUnknown !== true;
    const related = isChecked ? await scheduleOverlaps(this.#engine, this.#row(name)) : [];
    // The row may have changed during the scan.
    const row = this.#row(name);
    const { occurrences, total } = planBackfill(this.#engine.tables, row, input, related, this.#engine.now());
    let dues = occurrences.map(({ due }) => due);
    if (input.dryRun !== true && dues.length > 0) {
      const detail = await this.#propose(name, {
        op: "backfill",
        times: occurrences.map((each) => ({ ...dueOccurrence(this.#engine, row, each.due), ...each })),
        overlap: input.overlap ?? "queue",
        ...(input.again === true ? {} : { once: true }),
      });
      const leftOut = new Set(detail?.leftOut);
      dues = dues.filter((due) => !leftOut.has(due));
    }
    return this.#durable({ times: dues.map(toIso), leftOut: total - dues.length });
  }

  /** Rejects settings that would cause every run to be rejected. */
  #check(name: string, settings: ScheduleSettings): void {
    const { service, input } = settings;
    const handler = findHandler(findService(this.#engine.tables, service), settings.handler);
    rejectUnsigned(handler);
    checkScheduleOptions(settings, handler.kind);
    const value = Buffer.from(input === undefined ? "" : JSON.stringify(input));
    const { tables } = this.#engine;
    const row = tables.schedules.get(name);
    const replaced = Buffer.from(JSON.stringify((row && scheduleSettings(row).input) ?? null));
    checkLargeNumbers(tables, service, oversizedNumbers(value.toString()), [replaced]);
    checkEncoded(value, { what: { service, handler: handler.name }, certain: handler.certain?.input });
  }

  #row(name: string): Readonly<ScheduleRow> {
    const row = this.#engine.tables.schedules.get(name);
    if (row === undefined)
      throw new HoldfastError("schedule-not-found", { name: truncateText(name, NAME_SHOWN) });
    return row;
  }

  async #propose(name: string, change: ScheduleChange): Promise<ApplyOutcomeDetail | undefined> {
    if (change.op !== "create") this.#row(name);
    const outcome = await this.#engine.propose({ kind: "change-schedule", name, change });
    if (!outcome.ok) throw rejectionError(outcome, { name });
    return outcome.detail;
  }

  async #change(name: string, change: ScheduleChange): Promise<ScheduleInfo> {
    await this.#propose(name, change);
    return this.get(name);
  }

  #durable<Answer>(response: Answer): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.#engine.whenDurable(() => resolve(response), reject);
    });
  }
}

/**
 * Adds warnings about date-only bounds. They are derived from the request, because the schedule stores its bounds as
 * timestamps.
 */
function withDateWarnings(info: ScheduleInfo, request: unknown): ScheduleInfo {
  return withWarnings(info, dateWarnings(info, request ?? {}));
}

function withWarnings(info: ScheduleInfo, added: readonly string[]): ScheduleInfo {
  return added.length === 0 ? info : { ...info, warnings: [...(info.warnings ?? []), ...added] };
}
