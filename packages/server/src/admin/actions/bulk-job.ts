/**
 * A bulk action as it is kept, so that it goes on after a restart of the server and does nothing twice.
 *
 * - The job: what was ordered, by whom, and the lines of its progress. It is written with the order, and again when it has new lines.
 * - The plan: everything it will be done to, in order. It is written before the first of them, because the changes would influence a
 *   second search.
 * - The place: how far it has come. Each change carries it in its own record, so a crash cannot part the two.
 */

import type { DocumentChange, Tables } from "@holdfast/engine";
import {
  ACTION_NAMES,
  formatDuration,
  HoldfastError,
  ROLES,
  tagTexts,
  type AuditEntry,
  type BulkProgress,
  type InvocationFilter,
} from "@holdfast/protocol";

import { iso } from "../../base/shown-time.ts";
import { shape, StoredDocument, type Shape } from "../../base/stored-document.ts";
import { AUDIT_ENTRY_SHAPE } from "../../engine/audit-entry.ts";
import { documentText, documentsUnder } from "../../engine/documents.ts";
import type { ReadFilter } from "../invocations/invocation-search.ts";
import type { Operator } from "../operators.ts";
import type { ActionRequest } from "./action-request.ts";
import type { BulkPlan } from "./bulk-plan.ts";

export type BulkOrder = {
  readonly request: ActionRequest;
  readonly filter: ReadFilter;
  readonly dryRun: boolean;
  readonly limit: number;
  /** Also restarts invocations whose work would then be done twice. */
  readonly repeat: boolean;
  /** Also restarts what was cancelled or killed. Absent in the orders of older servers. */
  readonly includeCancelled?: boolean;
  readonly operator: Operator;
};

type Mutable<T> = { -readonly [K in keyof T]: T[K] };
export type Progress = Omit<Mutable<BulkProgress>, "failed" | "restarted" | "reasons"> & {
  reasons?: Array<{ readonly reason: string; count: number }>;
  failed: Array<BulkProgress["failed"][number]>;
  restarted?: Array<NonNullable<BulkProgress["restarted"]>[number]>;
};

export type Job = {
  readonly order: BulkOrder;
  /** When it was ordered, by the engine's clock. It applies to the invocations that there were then. */
  readonly orderedAt: number;
  /** Its entry in the record of who did what, as of the order. */
  readonly audit: AuditEntry;
  readonly progress: Progress;
  isPlanned: boolean;
  /**
   * Those that were refused although others are reached through them: these have to be done directly. Only those that ended by themselves
   * after the plan was made.
   */
  readonly refusedTops: string[];
  /** The progress has lines that are not kept yet. */
  hasNewLines: boolean;
};

/** What changes with each invocation. `next`: the place in the plan behind the last one that was done. */
export type Place = Pick<BulkProgress, "done" | "failedCount"> & {
  readonly next: number;
  /** Absent in the positions of older servers, which counted these only in the plan. */
  readonly leftOutCount?: number;
};

export type Steps = Pick<BulkPlan, "alone" | "through">;

const JOBS = "jobs/";
const PLACES = "job-places/";
const PLANS = "job-plans/";
/** Of a document, so that none gets large. */
const IDS_EACH = 1_000;
/** More than there can be of one kind. */
const ROWS_MAX = 100_000;
const DIGITS = 6;

const { array, boolean, number, object, opaque, optional, string } = shape;
const action = shape.oneOf(...ACTION_NAMES);

const ORDER = object<BulkOrder>({
  // The other fields of a request, and those of a filter, are named by the admin API and cannot be renamed.
  request: object<Pick<ActionRequest, "action">>({ action }) as Shape<ActionRequest>,
  filter: opaque(),
  dryRun: boolean,
  limit: number,
  repeat: boolean,
  includeCancelled: optional(boolean),
  operator: object<Operator>({
    name: optional(string),
    role: shape.oneOf(...ROLES),
    from: optional(string),
    reason: optional(string),
  }),
});

const PROGRESS = object<Progress>({
  id: string,
  action,
  filter: optional(opaque()),
  by: optional(opaque()),
  reason: optional(string),
  dryRun: boolean,
  startedAt: string,
  matched: number,
  done: number,
  failedCount: number,
  failed: array(object({ id: string, code: string, message: string })),
  leftOutCount: number,
  leftOut: array(object({ id: string, reason: string })),
  reasons: optional(array(object({ reason: string, count: number }))),
  steps: optional(array(opaque())),
  restarted: optional(array(object({ id: string, newInvocationId: string }))),
  finished: boolean,
  finishedAt: optional(string),
  stopped: optional(string),
});

const JOB = new StoredDocument({
  name: "bulk job",
  shape: object<Job>({
    order: ORDER,
    orderedAt: number,
    audit: AUDIT_ENTRY_SHAPE,
    progress: PROGRESS,
    isPlanned: boolean,
    refusedTops: array(string),
    hasNewLines: boolean,
  }),
});

const PLACE = new StoredDocument({
  name: "bulk job position",
  shape: object<Place>({ next: number, done: number, failedCount: number, leftOutCount: optional(number) }),
});

type PlanPart<Item> = StoredDocument<{ readonly items: readonly Item[] }>;

function planPart<Item>(item: Shape<Item>): PlanPart<Item> {
  return new StoredDocument({
    name: "bulk job plan",
    shape: object<{ readonly items: readonly Item[] }>({ items: array(item) }),
    upgrades: [(items: unknown) => ({ items })],
  });
}

const ALONE = planPart(string);
/** An invocation, and the position in `alone` of the one through which it is reached. */
const THROUGH = planPart(shape.tuple<readonly [string, number]>(string, number));

export function jobDocument(job: Job): DocumentChange {
  job.hasNewLines = false;
  return { key: JOBS + job.progress.id, text: JOB.write(job) };
}

export function forgottenJob(id: string): DocumentChange {
  return removal(JOBS + id);
}

export function placeDocument(id: string, place: Place): DocumentChange {
  return { key: PLACES + id, text: PLACE.write(place) };
}

/** In parts, which are made one at a time: there may be a million ids. */
export function* planDocuments(id: string, { alone, through }: Steps): Generator<DocumentChange> {
  yield* inParts(`${PLANS}${id}/alone/`, ALONE, alone);
  if (through.length === 0) return;
  const places = new Map(alone.map((each, index) => [each, index]));
  const pairs = through.map((each) => [each.id, places.get(each.top) ?? -1] as const);
  yield* inParts(`${PLANS}${id}/through/`, THROUGH, pairs);
}

function* inParts<Item>(
  prefix: string,
  format: PlanPart<Item>,
  items: readonly Item[],
): Generator<DocumentChange> {
  for (const [part, key] of partKeys(prefix, items.length).entries()) {
    const at = part * IDS_EACH;
    yield { key, text: format.write({ items: items.slice(at, at + IDS_EACH) }) };
  }
}

function partKeys(prefix: string, count: number): string[] {
  const parts = Math.ceil(count / IDS_EACH);
  return Array.from({ length: parts }, (_, part) => prefix + String(part).padStart(DIGITS, "0"));
}

/** Removes what only a running job needs. */
export function planRemovals(id: string, { alone, through }: Steps): readonly DocumentChange[] {
  const keys = [
    PLACES + id,
    ...partKeys(`${PLANS}${id}/alone/`, alone.length),
    ...partKeys(`${PLANS}${id}/through/`, through.length),
  ];
  return keys.map(removal);
}

/** Removes parts of a plan that an earlier process has not finished. */
export function leftoverRemovals(tables: Tables, id: string): readonly DocumentChange[] {
  return documentsUnder(tables, `${PLANS}${id}/`, ROWS_MAX).map(({ key }) => removal(key));
}

function removal(key: string): DocumentChange {
  return { key, text: undefined };
}

/** All stored jobs, the oldest first, and by id the errors of those that cannot be read. */
export function readJobs(tables: Tables): {
  readonly jobs: readonly Job[];
  readonly unreadable: ReadonlyMap<string, HoldfastError>;
} {
  const jobs: Job[] = [];
  const unreadable = new Map<string, HoldfastError>();
  for (const { key, text } of documentsUnder(tables, JOBS, ROWS_MAX)) {
    const job = JOB.tryRead(key, text);
    if (job instanceof HoldfastError) unreadable.set(key.slice(JOBS.length), job);
    else jobs.push(job);
  }
  return { jobs: jobs.toSorted((a, b) => a.orderedAt - b.orderedAt), unreadable };
}

/** Throws `document-unreadable`. */
export function readPlace(tables: Tables, id: string): Place | undefined {
  const text = documentText(tables, PLACES + id);
  return text === undefined ? undefined : PLACE.read(PLACES + id, text);
}

/** Throws `document-unreadable`. */
export function readSteps(tables: Tables, id: string): Steps {
  const itemsOf = <Item>(kind: string, format: PlanPart<Item>): Item[] =>
    documentsUnder(tables, `${PLANS}${id}/${kind}/`, ROWS_MAX).flatMap(
      ({ key, text }) => format.read(key, text).items,
    );
  const alone = itemsOf("alone", ALONE);
  const pairs = itemsOf("through", THROUGH);
  return { alone, through: pairs.map(([each, top]) => ({ id: each, top: alone[top] ?? "" })) };
}

/** As it was given. */
export function shownFilter(filter: ReadFilter): InvocationFilter {
  const { createdAfter, createdBefore, longerThan, shorterThan, ...rest } = filter;
  return {
    ...rest,
    ...(createdAfter === undefined ? {} : { createdAfter: iso(createdAfter) }),
    ...(createdBefore === undefined ? {} : { createdBefore: iso(createdBefore) }),
    ...(longerThan === undefined ? {} : { longerThan: formatDuration(longerThan) }),
    ...(shorterThan === undefined ? {} : { shorterThan: formatDuration(shorterThan) }),
  };
}

/** "service cart, status paused" */
export function filterText(filter: ReadFilter): string {
  const { tags, ...rest } = shownFilter(filter);
  const conditions = Object.entries(rest).map(([name, value]) => `${name} ${String(value)}`);
  return [...conditions, ...tagTexts(tags).map((tag) => `tag ${tag}`)].join(", ");
}
