/**
 * The stored form of a bulk action, which lets it resume after a server restart without repeating any work.
 *
 * - The job: the request, the operator who made it, and its progress entries. It is written when the request is
 *   accepted, and again whenever it has new entries.
 * - The plan: the ordered list of invocations to act on. It is written before the first change, because repeating the
 *   search after changes have been made would give different results.
 * - The cursor: the current position in the plan. It is written after each slice. After a crash, the audit links show
 *   which later steps were performed. See `bulk-slice.ts`.
 */

import type { DocumentChange, Tables } from "@holdfast/engine";
import {
  CALL_ACTION_NAMES,
  formatDuration,
  HoldfastError,
  ADMIN_API_ROLES,
  formatTags,
  type AuditEntry,
  type BulkProgress,
  type InvocationFilter,
  type RepairAnswers,
  type RepairSelection,
  type RepairWork,
} from "@holdfast/protocol";

import { shape, type ShapeCheck, DocumentCodec, toIso } from "../../../base/index.ts";
import { AUDIT_ENTRY_SHAPE, readDocument, listDocuments } from "../../../runtime/index.ts";
import type { OperatorInfo } from "../access/operator-auth.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import type { ParsedFilter } from "../invocations/invocation-search.ts";
import type { Mutable } from "../journal/journal-view.ts";
import type { BulkPlan } from "./bulk-plan.ts";

export type BulkJobSpec = {
  readonly request: ActionRequest;
  readonly filter: ParsedFilter;
  readonly dryRun: boolean;
  readonly limit: number;
  /** If true, restarts an invocation even if that would repeat work. */
  readonly repeat: boolean;
  /** Also restarts cancelled or killed invocations. Absent in requests stored by older servers. */
  readonly includeCancelled?: boolean;
  readonly includeSkipped?: boolean;
  readonly operator: OperatorInfo;
  /** Set for a repair, whose plan replaces `filter`. */
  readonly repair?: RepairOrder;
};

/** A selection in which an incident is resolved, and times are in milliseconds. */
export type RepairScope = Pick<RepairSelection, "ids" | "service" | "handler" | "key"> & {
  readonly since?: number;
  readonly until?: number;
};

export type RepairOrder = {
  readonly selection: RepairSelection;
  readonly scope: RepairScope;
  readonly answers: RepairAnswers;
  /** The time of the first plan. The revisions of that plan omit later failures. */
  readonly plannedAt?: number;
};

/** What the plan of a repair allows for one invocation. */
export type RepairStep = {
  readonly id: string;
  readonly action: RepairWork["action"];
  /** The time of the failure. A later invocation can reuse the ID. */
  readonly at: number;
  /** A hash of the object key whose lock the invocation needs. */
  readonly lock?: number | undefined;
  /** The IDs of the questions whose answers apply. */
  readonly answered: readonly string[];
  /** The calls with a key that a restart runs again. */
  readonly calls: readonly string[];
  /** For a callee that is restarted before its caller, the outermost failure that needs it. */
  readonly neededBy?: string | undefined;
};

export type BulkJobProgress = Omit<Mutable<BulkProgress>, "failed" | "restarted" | "reasons"> & {
  reasons?: Array<{ readonly reason: string; count: number }>;
  failed: Array<BulkProgress["failed"][number]>;
  restarted?: Array<NonNullable<BulkProgress["restarted"]>[number]>;
};

export type BulkJob = {
  /** Planning can make the answers of a restart more specific. See `narrowRestartAnswers`. */
  order: BulkJobSpec;
  /** The time of the request, on the engine's clock. The action applies to the invocations that existed then. */
  readonly orderedAt: number;
  /** The job's audit log entry, as of the request. */
  readonly audit: AuditEntry;
  readonly progress: BulkJobProgress;
  isPlanned: boolean;
  /**
   * The callers for which the action was rejected, because they completed after planning. The action was meant to propagate
   * from them to other invocations, which must now be handled directly.
   */
  readonly refusedTops: string[];
  /** For a repair, the `lock` of each restart that was left. The later restarts of those keys are left too. */
  heldLocks?: number[];
  /** True if the progress has entries that have not been stored yet. */
  hasNewLines: boolean;
};

/**
 * The job's position and counters, updated for each slice. `next` is the plan position after the last processed
 * invocation.
 */
export type BulkCursor = Pick<BulkProgress, "done" | "failedCount" | "waitingForLock" | "skippedCallees"> & {
  readonly next: number;
  /** The number of skipped invocations. Absent in positions stored by older servers, which counted them only during planning. */
  readonly leftOutCount?: number;
  /** For a repair, how many of the changed invocations were resumed. */
  readonly resumed?: number;
};

export type BulkTargets = Pick<BulkPlan, "alone" | "through"> & {
  /** For a repair, the step of each ID in `alone`. */
  readonly repair?: readonly RepairStep[];
};

const JOBS = "jobs/";
const CURSORS = "job-places/";
const PLANS = "job-plans/";
/** The number of ids per document, which keeps documents small. */
const IDS_EACH = 1_000;
/** An upper bound on the number of documents of one kind. */
const ROWS_MAX = 100_000;
const DIGITS = 6;

const { array, boolean, number, object, opaque, optional, string } = shape;
const action = shape.oneOf(...CALL_ACTION_NAMES);

const ORDER = object<BulkJobSpec>({
  // The other request fields and the filter fields are part of the admin API, so their names are stable.
  request: object<Pick<ActionRequest, "action">>({ action }) as ShapeCheck<ActionRequest>,
  filter: opaque(),
  dryRun: boolean,
  limit: number,
  repeat: boolean,
  includeCancelled: optional(boolean),
  includeSkipped: optional(boolean),
  operator: object<OperatorInfo>({
    name: optional(string),
    role: shape.oneOf(...ADMIN_API_ROLES),
    from: optional(string),
    reason: optional(string),
  }),
  repair: optional(
    object<RepairOrder>({
      selection: opaque(),
      scope: opaque(),
      answers: shape.record(string),
      plannedAt: optional(number),
    }),
  ),
});

const PROGRESS = object<BulkJobProgress>({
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
  failed: array(
    object<BulkProgress["failed"][number]>({
      id: string,
      code: string,
      message: string,
      needsChoice: optional(boolean),
    }),
  ),
  needsChoiceCount: optional(number),
  leftOutCount: number,
  leftOut: array(object({ id: string, reason: string })),
  reasons: optional(array(object({ reason: string, count: number }))),
  steps: optional(array(opaque())),
  table: optional(opaque()),
  questions: optional(array(opaque())),
  waitingForLock: optional(number),
  skippedCallees: optional(number),
  restarted: optional(array(object({ id: string, newInvocationId: string }))),
  repair: optional(opaque()),
  finished: boolean,
  finishedAt: optional(string),
  stopped: optional(string),
});

const JOB = new DocumentCodec({
  name: "bulk job",
  hasUserValues: true,
  shape: object<BulkJob>({
    order: ORDER,
    orderedAt: number,
    audit: AUDIT_ENTRY_SHAPE,
    progress: PROGRESS,
    isPlanned: boolean,
    refusedTops: array(string),
    heldLocks: optional(array(number)),
    hasNewLines: boolean,
  }),
});

const CURSOR = new DocumentCodec({
  name: "bulk job position",
  shape: object<BulkCursor>({
    next: number,
    done: number,
    failedCount: number,
    leftOutCount: optional(number),
    resumed: optional(number),
    waitingForLock: optional(number),
    skippedCallees: optional(number),
  }),
  // Version 2 has the same fields, but steps after `next` may have been performed. An older server with one partition ignores
  // the audit links and would repeat those steps, so it must not resume the job.
  upgrades: [(cursor: BulkCursor) => cursor],
});

type PlanPart<Item> = DocumentCodec<{ readonly items: readonly Item[] }>;

function planPart<Item>(item: ShapeCheck<Item>): PlanPart<Item> {
  return new DocumentCodec({
    name: "bulk job plan",
    shape: object<{ readonly items: readonly Item[] }>({ items: array(item) }),
    upgrades: [(items: unknown) => ({ items })],
  });
}

const ALONE = planPart(string);
/**
 * The plan format for invocations that the action reaches through a caller. Each item is an invocation id and the caller's
 * index in `alone`.
 */
const THROUGH = planPart(shape.tuple<readonly [string, number]>(string, number));
const REPAIR = planPart(
  object<RepairStep>({
    id: string,
    action: shape.oneOf("resume", "retry", "restart"),
    at: number,
    lock: optional(number),
    answered: array(string),
    calls: array(string),
    neededBy: optional(string),
  }),
);

export function bulkJobDocument(job: BulkJob): DocumentChange {
  job.hasNewLines = false;
  return { key: JOBS + job.progress.id, text: JOB.write(job) };
}

export function bulkJobDocumentDeletion(id: string): DocumentChange {
  return removal(JOBS + id);
}

export function bulkCursorDocument(progress: BulkJobProgress, next: number): DocumentChange {
  const { id, done, failedCount, leftOutCount, waitingForLock, skippedCallees, repair } = progress;
  const cursor = {
    next,
    done,
    failedCount,
    leftOutCount,
    ...(waitingForLock === undefined ? {} : { waitingForLock }),
    ...(skippedCallees === undefined ? {} : { skippedCallees }),
    ...(repair === undefined ? {} : { resumed: repair.resumed }),
  };
  return { key: CURSORS + id, text: CURSOR.write(cursor) };
}

/** Yields the plan in parts, one at a time, because it may contain a million ids. */
export function* bulkPlanDocuments(
  id: string,
  { alone, through, repair = [] }: BulkTargets,
): Generator<DocumentChange> {
  yield* inParts(`${PLANS}${id}/repair/`, REPAIR, repair);
  yield* inParts(`${PLANS}${id}/alone/`, ALONE, alone);
  if (through.length === 0) return;
  const indexes = new Map(alone.map((each, index) => [each, index]));
  const pairs = through.map((each) => [each.id, indexes.get(each.top) ?? -1] as const);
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

/** Removes the documents that only a running job needs. */
export function bulkPlanDocumentDeletions(
  id: string,
  { alone, through, repair = [] }: BulkTargets,
): readonly DocumentChange[] {
  const keys = [
    CURSORS + id,
    ...partKeys(`${PLANS}${id}/alone/`, alone.length),
    ...partKeys(`${PLANS}${id}/through/`, through.length),
    ...partKeys(`${PLANS}${id}/repair/`, repair.length),
  ];
  return keys.map(removal);
}

/** Removes the parts of a plan that an earlier process did not finish writing. */
export function partialBulkPlanDeletions(tables: Tables, id: string): readonly DocumentChange[] {
  return listDocuments(tables, `${PLANS}${id}/`, ROWS_MAX).map(({ key }) => removal(key));
}

function removal(key: string): DocumentChange {
  return { key, text: undefined };
}

/** Returns all stored jobs, oldest first, and the errors for unreadable jobs by id. */
export function readBulkJobs(tables: Tables): {
  readonly jobs: readonly BulkJob[];
  readonly unreadable: ReadonlyMap<string, HoldfastError>;
} {
  const jobs: BulkJob[] = [];
  const unreadable = new Map<string, HoldfastError>();
  for (const { key, text } of listDocuments(tables, JOBS, ROWS_MAX)) {
    const job = JOB.tryRead(key, text);
    if (job instanceof HoldfastError) unreadable.set(key.slice(JOBS.length), job);
    else jobs.push(job);
  }
  return { jobs: jobs.toSorted((a, b) => a.orderedAt - b.orderedAt), unreadable };
}

/** Returns the job's stored position, if any. Throws `document-unreadable` if the document cannot be read. */
export function readBulkCursor(tables: Tables, id: string): BulkCursor | undefined {
  const text = readDocument(tables, CURSORS + id);
  return text === undefined ? undefined : CURSOR.read(CURSORS + id, text);
}

/** Returns the job's stored plan. Throws `document-unreadable` if a part cannot be read. */
export function readBulkTargets(tables: Tables, id: string): BulkTargets {
  const itemsOf = <Item>(kind: string, format: PlanPart<Item>): Item[] =>
    listDocuments(tables, `${PLANS}${id}/${kind}/`, ROWS_MAX).flatMap(
      ({ key, text }) => format.read(key, text).items,
    );
  const alone = itemsOf("alone", ALONE);
  const pairs = itemsOf("through", THROUGH);
  const through = pairs.map(([each, top]) => ({ id: each, top: alone[top] ?? "" }));
  return { alone, through, repair: itemsOf("repair", REPAIR) };
}

/** Converts a parsed filter back to its API form. */
export function parsedFilterToApiFilter(filter: ParsedFilter): InvocationFilter {
  const { createdAfter, createdBefore, longerThan, shorterThan, ...rest } = filter;
  return {
    ...rest,
    ...(createdAfter === undefined ? {} : { createdAfter: toIso(createdAfter) }),
    ...(createdBefore === undefined ? {} : { createdBefore: toIso(createdBefore) }),
    ...(longerThan === undefined ? {} : { longerThan: formatDuration(longerThan) }),
    ...(shorterThan === undefined ? {} : { shorterThan: formatDuration(shorterThan) }),
  };
}

/** Formats a filter, e.g. "service cart, status paused". */
export function formatInvocationFilter(filter: ParsedFilter): string {
  const { tags, ...rest } = parsedFilterToApiFilter(filter);
  const conditions = Object.entries(rest).map(([name, value]) => `${name} ${String(value)}`);
  return [...conditions, ...formatTags(tags).map((tag) => `tag ${tag}`)].join(", ");
}
