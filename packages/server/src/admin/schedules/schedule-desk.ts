/** Everything that can be done with schedules, for the admin API and for an engine inside a program. Requests are unchecked JSON. */

import {
  SCHEDULE_RUNS_MAX,
  newScheduleRow,
  settingsOfSchedule,
  updatedSet,
  type ScheduleChange,
  type ScheduleRow,
} from "@holdfast/engine";
import {
  HoldfastError,
  OVERLAPS,
  SCHEDULE_STATUSES,
  shortText,
  type BackfillResponse,
  type Page,
  type ScheduleInfo,
  type ScheduleSettings,
  type ScheduleTime,
} from "@holdfast/protocol";

import { iso } from "../../base/shown-time.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import { boolean, count, oneOf, readFields, required, text } from "../../http/json-request.ts";
import { findHandler, findService } from "../../ingress/addressing.ts";
import { checkEncoded } from "../../ingress/input-check.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import { Calendar } from "../../schedules/calendar.ts";
import {
  checkTogether,
  moment,
  requireUnambiguous,
  SCHEDULE_FIELDS,
  scheduleInvalid,
  scheduleName,
  shortField,
} from "../../schedules/schedule-check.ts";
import { dueTime } from "../../schedules/ticks.ts";
import { scheduleInfo, statusOf } from "./schedule-view.ts";

const NEXT_SHOWN = 10;
export const SCHEDULE_PAGE_DEFAULT = 100;
export const SCHEDULE_PAGE_MAX = 1_000;
const NAME_SHOWN = 300;

const overlap = oneOf(...OVERLAPS);

export class ScheduleDesk {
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
      const { service, scope } = settingsOfSchedule(row);
      const isWanted =
        service === (filter.service ?? service) &&
        scope === (filter.scope ?? scope) &&
        statusOf(row) === (filter.status ?? statusOf(row)) &&
        (filter.missed !== true || row.counts.missed > 0);
      const last = items.at(-1);
      if (isWanted && last !== undefined && items.length >= limit)
        return this.#durable({ items, nextCursor: last.name });
      // The row may have changed during a pause.
      const present = isWanted ? schedules.get(row.name) : undefined;
      if (present !== undefined) items.push(scheduleInfo(present, schedules.history(present, 1), 1));
      const pause = this.#engine.pause();
      if (pause !== undefined) await pause;
    }
    return this.#durable({ items });
  }

  async get(name: string): Promise<ScheduleInfo> {
    const row = this.#row(name);
    return this.#durable(scheduleInfo(row, this.#engine.tables.schedules.history(row), NEXT_SHOWN));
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
      name: given,
      replace = false,
      paused = false,
      dryRun,
      ...fields
    } = readFields(request, { ...own, ...SCHEDULE_FIELDS });
    const name = required(given, "name");
    const settings = {
      ...fields,
      service: required(fields.service, "service"),
      handler: required(fields.handler, "handler"),
    };
    this.#check(settings);
    const now = this.#engine.now();
    const known = this.#engine.tables.schedules.get(name);
    requireUnambiguous(settings, known && settingsOfSchedule(known));
    if (known === undefined && new Calendar(settings).next(now) === undefined)
      throw scheduleInvalid("all its times have passed");
    if (dryRun !== true) {
      // The pause comes first, so that no time of the new settings runs.
      if (replace && paused && known !== undefined && known.paused === undefined)
        await this.#propose(name, { op: "pause", reason: "" });
      return this.#change(name, { op: "create", settings, replace, paused });
    }
    return scheduleInfo(newScheduleRow(name, { set: settings }, now), [], NEXT_SHOWN);
  }

  async update(name: string, request: unknown): Promise<ScheduleInfo> {
    const row = this.#row(name);
    const set = readFields(request, SCHEDULE_FIELDS);
    requireUnambiguous(set, settingsOfSchedule(row), row.declared);
    const unset = Object.entries(request ?? {}).flatMap(([field, value]) =>
      value === null ? [field as keyof ScheduleSettings] : [],
    );
    const settings = settingsOfSchedule({ ...row, set: updatedSet(row.set, { set, unset }) });
    this.#check(settings);
    return this.#change(name, { op: "update", set, unset });
  }

  /** `reason` holds if the request has none. */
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
    const given = readFields(request, { overlap });
    const time = dueTime(this.#engine, this.#row(name), this.#engine.now());
    const { times } = await this.#change(name, { op: "run", times: [time], ...given });
    const due = iso(time.due);
    const asked = times.filter((each) => each.by === "run" && each.due === due);
    // Without an entry, a backfill has pushed it out of the history already.
    return (
      asked.find(({ invocationId }) => invocationId === time.id) ??
      asked[0] ?? { due, at: due, outcome: "waiting", by: "run" }
    );
  }

  async backfill(name: string, request: unknown): Promise<BackfillResponse> {
    const given = readFields(request, { from: moment, to: moment, overlap, again: boolean, dryRun: boolean });
    const [from, to] = [Date.parse(required(given.from, "from")), Date.parse(required(given.to, "to"))];
    if (to < from) throw backfillInvalid('"to" is before "from"');
    const row = this.#row(name);
    // Times that have not fired yet will do so by themselves.
    const ahead = row.ended === undefined ? (row.next?.due ?? row.since + 1) : Number.POSITIVE_INFINITY;
    const until = Math.min(to, this.#engine.now(), ahead - 1);
    const all = new Calendar(settingsOfSchedule(row)).between(from - 1, until, SCHEDULE_RUNS_MAX + 1);
    const room = SCHEDULE_RUNS_MAX - row.waiting.length;
    if (all.length > room)
      throw backfillInvalid(
        `there are more than ${room} times between them, and ${SCHEDULE_RUNS_MAX} may wait`,
      );
    const ran = this.#engine.tables.schedules.history(row).filter(({ outcome }) => outcome === "ran");
    const done = new Set(
      given.again === true ? [] : [...ran, ...row.running, ...row.waiting].map(({ due }) => due),
    );
    const dues = all.filter((due) => !done.has(due));
    if (given.dryRun !== true && dues.length > 0) {
      const times = dues.map((due) => dueTime(this.#engine, row, due));
      await this.#propose(name, { op: "backfill", times, overlap: given.overlap ?? "queue" });
    }
    return this.#durable({ times: dues.map(iso), leftOut: all.length - dues.length });
  }

  /** Refuses what every run would be refused for. */
  #check(settings: ScheduleSettings): void {
    const { service, input } = settings;
    const handler = findHandler(findService(this.#engine.tables, service), settings.handler);
    checkTogether(settings, handler.kind);
    const value = Buffer.from(input === undefined ? "" : JSON.stringify(input));
    checkEncoded(value, { what: { service, handler: handler.name }, certain: handler.certain?.input });
  }

  #row(name: string): Readonly<ScheduleRow> {
    const row = this.#engine.tables.schedules.get(name);
    if (row === undefined)
      throw new HoldfastError("schedule-not-found", { name: shortText(name, NAME_SHOWN) });
    return row;
  }

  async #propose(name: string, change: ScheduleChange): Promise<void> {
    if (change.op !== "create") this.#row(name);
    const outcome = await this.#engine.propose({ kind: "change-schedule", name, change });
    if (!outcome.ok) throw refusalOf(outcome, { name });
  }

  async #change(name: string, change: ScheduleChange): Promise<ScheduleInfo> {
    await this.#propose(name, change);
    return this.get(name);
  }

  #durable<Answer>(answer: Answer): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.#engine.whenDurable(() => resolve(answer), reject);
    });
  }
}

function backfillInvalid(reason: string): HoldfastError {
  return new HoldfastError(
    "request-invalid",
    { reason },
    { hint: "Give the first and the last time to run. A long span can be done in parts." },
  );
}
