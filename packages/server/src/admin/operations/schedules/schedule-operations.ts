/** All schedule operations, for both the admin API and an embedded engine. Requests are unvalidated JSON. */

import {
  SCHEDULE_ACTIVE_MAX,
  scheduleSettings,
  type RunSkipReason,
  type ScheduleHistoryRow,
  type ScheduleRow,
  newScheduleRow,
  updatedScheduleOverrides,
  type ApplyOutcomeDetail,
  type ScheduleChange,
} from "@holdfast/engine";
import {
  type ScheduleJson,
  type ScheduleInfo,
  type ScheduleTime,
  HoldfastError,
  isSameJson,
  OVERLAP_POLICIES,
  unsafeJsonNumbers,
  SCHEDULE_STATUSES,
  truncateText,
  type BackfillResponse,
  type Page,
  type ScheduleSettings,
  type StoredScheduleSettings,
  parseExactJson,
  scheduleInputText,
  stringifyMarkedJson,
  tagMarkedIntegers,
} from "@holdfast/protocol";

import {
  toIso,
  asBoolean,
  checkEncodedInput,
  asCount,
  oneOf,
  readFields,
  required,
  sdkTakesLargeNumbers,
  text,
} from "../../../base/index.ts";
import {
  requireHandler,
  requireActiveService,
  rejectionToError,
  rejectIfHasVerifier,
} from "../../../ingress/index.ts";
import {
  describeSchedule,
  SchedulePlan,
  scheduleWarnings,
  Timetable,
  checkScheduleOptions,
  scheduleStartEndWarnings,
  dueOccurrence,
  earlyScheduleRunWarning,
  type EngineAccess,
  rejectMisleadingScheduleValues,
  SCHEDULE_FIELDS,
  invalidScheduleError,
  parseScheduleName,
  shortStringField,
} from "../../../runtime/index.ts";
import { whenDurable } from "../journal/cooperative-work.ts";
import { checkLargeNumbers } from "../values/large-numbers.ts";
import { BACKFILL_FIELD_PARSERS, planBackfill } from "./backfill-plan.ts";
import { findScheduleOverlaps, duplicateScheduleWarnings } from "./duplicate-schedules.ts";

const PROFILES_PER_RECORD = 200;
const NEXT_MAX = 10;
export const SCHEDULE_PAGE_DEFAULT = 100;
export const SCHEDULE_PAGE_MAX = 1_000;
const NAME_LENGTH_MAX = 300;
/** How long a manual run waits for the report of another partition, and how often it checks for it, in ms. */
const [REPORTED_MS, POLL_MS] = [5_000, 5];

const overlap = oneOf(...OVERLAP_POLICIES);

export class ScheduleOperations {
  readonly #engine: EngineAccess;

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  async list(request: unknown): Promise<Page<ScheduleInfo>> {
    const shape = {
      prefix: text,
      service: text,
      scope: text,
      status: oneOf(...SCHEDULE_STATUSES),
      missed: asBoolean,
      limit: asCount,
      cursor: text,
    };
    const { prefix, cursor, limit = SCHEDULE_PAGE_DEFAULT, ...filter } = readFields(request, shape);
    const { schedules } = this.#engine.tables;
    const items: ScheduleInfo[] = [];
    for (const row of schedules.all(prefix, cursor)) {
      const { service, scope } = scheduleSettings(row);
      const isMatch =
        service === (filter.service ?? service) &&
        scope === (filter.scope ?? scope) &&
        scheduleStatus(row) === (filter.status ?? scheduleStatus(row)) &&
        (filter.missed !== true || row.counts.missed > 0);
      const last = items.at(-1);
      if (isMatch && last !== undefined && items.length >= limit)
        return whenDurable(this.#engine, { items, nextCursor: last.name });
      // Read the row again, because it may have changed while the scan yielded to other work.
      const present = isMatch ? schedules.get(row.name) : undefined;
      if (present !== undefined) items.push(scheduleInfo(present, schedules.history(present, 1), 1));
      await this.#engine.pause();
    }
    return whenDurable(this.#engine, { items });
  }

  async get(name: string): Promise<ScheduleInfo> {
    const row = this.#row(name);
    const { tables } = this.#engine;
    const info = scheduleInfo(row, tables.schedules.history(row), NEXT_MAX);
    const early = earlyScheduleRunWarning(row, scheduleSettings(row), this.#engine.now()) ?? [];
    return whenDurable(
      this.#engine,
      withWarnings(info, duplicateScheduleWarnings(this.#engine, row).concat(early)),
    );
  }

  /** A caller whose request loses its marks on the way also passes the text of the input. So does a caller of `update`. */
  async create(request: unknown, encodedInput?: string): Promise<ScheduleInfo> {
    const own = {
      name: parseScheduleName,
      service: text,
      handler: text,
      replace: asBoolean,
      paused: asBoolean,
      dryRun: asBoolean,
    };
    const {
      name: requestedName,
      replace = false,
      paused = false,
      dryRun,
      ...fields
    } = readFields(request, { ...own, ...SCHEDULE_FIELDS });
    const name = required(requestedName, "name");
    const requested = {
      ...fields,
      service: required(fields.service, "service"),
      handler: required(fields.handler, "handler"),
    };
    let settings: StoredScheduleSettings = this.#withEncodedInput(requested, encodedInput);
    this.#check(name, settings);
    const now = this.#engine.now();
    const known = this.#engine.tables.schedules.get(name);
    // The state machine compares text, but a repeated request may write the same input differently, such as 1.50 for 1.5.
    // It may also have marks that an earlier release did not store.
    if (!replace && known?.set.input !== undefined && isSameJson(known.set.input, settings.input)) {
      const { input, encodedInput: text } = known.set;
      settings = { ...requested, input, ...(text !== undefined && { encodedInput: text }) };
    }
    rejectMisleadingScheduleValues(settings, known && scheduleSettings(known));
    if (known === undefined && new Timetable(settings).next(now) === undefined)
      throw invalidScheduleError("it has no future occurrences");
    const info =
      dryRun === true
        ? scheduleInfo(
            newScheduleRow(name, { set: settings, ...(paused ? { paused: "" } : {}) }, now),
            [],
            NEXT_MAX,
          )
        : await this.#change(name, { op: "create", settings, replace, paused });
    // The warnings about date-only bounds need the request, because the schedule stores its bounds as timestamps.
    return withWarnings(info, scheduleStartEndWarnings(info, request ?? {}));
  }

  async update(name: string, request: unknown, encodedInput?: string): Promise<ScheduleInfo> {
    const row = this.#row(name);
    const set = this.#withEncodedInput(readFields(request, SCHEDULE_FIELDS), encodedInput);
    rejectMisleadingScheduleValues(set, scheduleSettings(row), row.declared);
    const unset = Object.entries(request ?? {}).flatMap(([field, value]) =>
      value === null ? [field as keyof ScheduleSettings] : [],
    );
    const settings = scheduleSettings({ ...row, set: updatedScheduleOverrides(row, { set, unset }) });
    this.#check(name, settings);
    const info = await this.#change(name, { op: "update", set, unset });
    return withWarnings(info, scheduleStartEndWarnings(info, request ?? {}));
  }

  /** Pauses a schedule. `reason` is used if the request does not specify a reason. */
  async pause(name: string, request: unknown, reason = ""): Promise<ScheduleInfo> {
    return this.#change(name, {
      op: "pause",
      reason: readFields(request, { reason: shortStringField }).reason ?? reason,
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

  /** A purge that was interrupted can be repeated, because it does not need the schedule. */
  async purge(name: string, request: unknown): Promise<{ readonly purged: boolean }> {
    readFields(request, {});
    const { schedules } = this.#engine.tables;
    const exists = schedules.get(name) !== undefined;
    if (exists) await this.delete(name);
    const profiles: string[] = [];
    for (const [key, profile] of schedules.allProfiles()) {
      if (profile.name === name) profiles.push(key);
      await this.#engine.pause();
    }
    const purged = exists || profiles.length > 0 || schedules.hasDeleted(name);
    while (profiles.length > 0 || schedules.hasDeleted(name))
      await this.#propose(name, { op: "purge", profiles: profiles.splice(0, PROFILES_PER_RECORD) });
    return whenDurable(this.#engine, { purged });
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
    const manual = times.filter((each) => each.by === "run" && each.due === due);
    // If there is no entry, a backfill has already pushed it out of the history.
    return (
      manual.find(({ invocationId }) => invocationId === time.id) ??
      manual[0] ?? { due, at: due, outcome: "waiting", by: "run" }
    );
  }

  async backfill(name: string, request: unknown): Promise<BackfillResponse> {
    const input = readFields(request, BACKFILL_FIELD_PARSERS);
    const isChecked = input.again !== true && input.includeUnknown !== true;
    const related = isChecked ? await findScheduleOverlaps(this.#engine, this.#row(name)) : [];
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
    return whenDurable(this.#engine, { times: dues.map(toIso), leftOut: total - dues.length });
  }

  #withEncodedInput<Fields extends ScheduleJson>(fields: Fields, text: string | undefined): Fields {
    if (fields.input === undefined || !this.#engine.tables.hasBehavior("encodedScheduleInputs"))
      return fields;
    const encodedInput = text ?? stringifyMarkedJson(fields.input);
    return encodedInput === JSON.stringify(fields.input) ? fields : { ...fields, encodedInput };
  }

  /** Rejects settings that would cause every run to be rejected. */
  #check(name: string, settings: StoredScheduleSettings): void {
    const { service } = settings;
    const handler = requireHandler(requireActiveService(this.#engine.tables, service), settings.handler);
    rejectIfHasVerifier(handler);
    checkScheduleOptions(settings, handler.kind);
    const value = scheduleInputText(settings);
    const { tables } = this.#engine;
    const row = tables.schedules.get(name);
    // A marked integer is never rounded, so it needs no check, and does not excuse the same digits without a mark.
    const replaced = row && Buffer.from(tagMarkedIntegers(scheduleInputText(scheduleSettings(row))));
    if (!sdkTakesLargeNumbers(tables, service, handler.name))
      checkLargeNumbers(tables, service, unsafeJsonNumbers(tagMarkedIntegers(value)), [replaced]);
    checkEncodedInput(Buffer.from(value), {
      what: { service, handler: handler.name },
      certain: handler.certain?.input,
    });
  }

  #row(name: string): Readonly<ScheduleRow> {
    const row = this.#engine.tables.schedules.get(name);
    if (row === undefined)
      throw new HoldfastError("schedule-not-found", { name: truncateText(name, NAME_LENGTH_MAX) });
    return row;
  }

  async #propose(name: string, change: ScheduleChange): Promise<ApplyOutcomeDetail | undefined> {
    if (change.op !== "create" && change.op !== "purge") this.#row(name);
    const outcome = await this.#engine.propose({ kind: "change-schedule", name, change });
    if (!outcome.ok) throw rejectionToError(outcome, { name });
    return outcome.detail;
  }

  async #change(name: string, change: ScheduleChange): Promise<ScheduleInfo> {
    await this.#propose(name, change);
    return this.get(name);
  }
}

function withWarnings(info: ScheduleInfo, added: readonly string[]): ScheduleInfo {
  return added.length === 0 ? info : { ...info, warnings: [...(info.warnings ?? []), ...added] };
}

// Converts schedules and their histories to their admin API representation.

const UNDECLARED = "the latest code no longer declares the schedule";

const REASONS: Readonly<Record<RunSkipReason, (detail: string) => string>> = {
  overlap: (id) => `run ${id} was still in flight`,
  replaced: () => "a later occurrence replaced it",
  paused: () => "the schedule was paused",
  undeclared: () => UNDECLARED,
  exists: (id) => `the workflow already has run ${id} for this occurrence`,
  late: () => "the engine was down or lagging for longer than the catch-up window",
  backlog: () => `${SCHEDULE_ACTIVE_MAX} occurrences were already running or waiting`,
  refused: (message) => `the call was rejected: ${message}`,
  unreadable: (message) => `this server cannot compute the schedule's occurrences: ${message}`,
};

function scheduleStatus({ ended, paused }: Readonly<ScheduleRow>): ScheduleInfo["status"] {
  return ended !== undefined ? "ended" : paused !== undefined ? "paused" : "active";
}

function scheduleInfo(
  row: Readonly<ScheduleRow>,
  history: ReadonlyArray<Readonly<ScheduleHistoryRow>>,
  nextCount: number,
): ScheduleInfo {
  const { lastMissedAt, ...counts } = row.counts;
  const reason = reasonOf(row);
  const { encodedInput, ...settings } = scheduleSettings(row);
  const overridden = Object.keys(row.set).filter((field) => field !== "encodedInput");
  const [meaning, warnings] = [describeSchedule(settings), scheduleWarnings(settings)];
  return {
    name: row.name,
    ...settings,
    ...(encodedInput !== undefined && { input: parseExactJson(encodedInput) }),
    ...(meaning === undefined ? {} : { meaning }),
    ...(warnings.length === 0 ? {} : { warnings }),
    status: scheduleStatus(row),
    ...(reason === undefined || reason === "" ? {} : { reason }),
    declared: row.declared !== undefined,
    overridden: row.declared === undefined ? [] : (overridden as Array<keyof ScheduleJson>),
    next: nextTimes(row, nextCount),
    running: row.running.map(({ id }) => id),
    waiting: row.waiting.length,
    counts,
    ...(lastMissedAt === 0 ? {} : { lastMissedAt: toIso(lastMissedAt) }),
    times: history.map(timeInfo),
    createdAt: toIso(row.createdAt),
    modifiedAt: toIso(row.modifiedAt),
  };
}

function reasonOf({ ended, paused }: Readonly<ScheduleRow>): string | undefined {
  if (ended === undefined) return paused;
  return ended.why === "over"
    ? "the schedule has no more occurrences"
    : REASONS[ended.why](ended.detail ?? "");
}

function nextTimes(row: Readonly<ScheduleRow>, count: number): string[] {
  if (row.ended !== undefined) return [];
  // The schedule list shows only the next occurrence. That time is stored in the row, so it does not have to be computed.
  if (row.next !== undefined && count === 1) return [toIso(row.next.due)];
  const times: string[] = [];
  try {
    const plan = new SchedulePlan(row);
    for (let time = plan.first(); time !== undefined && times.length < count; time = plan.after(time.due))
      times.push(toIso(time.due));
  } catch {
    // The time zone is not supported on this machine. When the schedule's timer fires, the schedule ends and reports this as
    // the reason.
  }
  return times;
}

function timeInfo(entry: Readonly<ScheduleHistoryRow>): ScheduleTime {
  const { due, at, outcome, why, detail, by, id, result, several } = entry;
  return {
    due: toIso(due),
    ...(several === undefined ? {} : { lastDue: toIso(several.last), count: several.count }),
    ...(several?.isMore === true ? { countIsMinimum: true } : {}),
    outcome,
    ...(why === undefined ? {} : { reason: REASONS[why](detail ?? "") }),
    at: toIso(at),
    ...(by === undefined ? {} : { by }),
    ...(id === undefined ? {} : { invocationId: id }),
    ...(result === undefined ? {} : { result }),
  };
}
