/** Generators for every record and row that the types allow, for property tests of the codecs. */
import { INVOCATION_STATUSES, MANUAL_STEP_OUTCOMES } from "@holdfast/protocol";
import type { Failure, Result, RetryPolicy } from "@holdfast/protocol";
import * as fc from "fast-check";

import {
  OPERATOR_RECORD_KINDS,
  buildOperatorRecord,
  type OperatorRecord,
  type LogRecord,
  type RecordBody,
} from "../log-record.ts";
import type {
  AwaitedIds,
  IdlePeriod,
  DeploymentRow,
  StoredDocumentRow,
  InboxRow,
  RestartInheritance,
  Invocation,
  CallHistoryEvent,
  InvocationSource,
  JournalEntry,
  BucketRow,
  LimitRule,
  LimitRulesRow,
  PartitionMetaRow,
  ObjectRow,
  OpenCommand,
  InboxRange,
  PromiseRow,
  ServiceOverrides,
  HandlerTarget,
  TimerRow,
  Waiter,
} from "../rows.ts";
import { defaultApplySettings, type ApplySettings } from "../settings.ts";
import { anyWait } from "./wait-arbitrary.ts";

/** Makes fast-check generate objects with the normal prototype, like decoded rows. */
const PLAIN = { noNullPrototype: true } as const;

/** Any JavaScript string, including lone surrogates. Usually short ASCII, and sometimes long. */
export const anyText: fc.Arbitrary<string> = fc.oneof(
  { weight: 4, arbitrary: fc.string({ unit: "binary-ascii", maxLength: 20 }) },
  {
    weight: 2,
    arbitrary: fc.array(fc.nat(0xffff), { maxLength: 20 }).map((units) => String.fromCharCode(...units)),
  },
  { weight: 1, arbitrary: fc.string({ unit: "binary", minLength: 120, maxLength: 140 }) },
);
const bytes = fc.uint8Array({ maxLength: 40 });
/** Small integers, integers at the boundaries of the encoding, and arbitrary ones. */
const number = fc.oneof(
  fc.nat(300),
  fc.constantFrom(0x7f, 0x80, 0x3fff, 0x4000, 0x7fffffff, 0x80000000, 0xffffffff, Number.MAX_SAFE_INTEGER),
  fc.maxSafeNat(),
);
/** Numbers that are stored with an offset of one, because -1 means "none". */
const indexOrNone = fc.oneof(fc.constant(-1), fc.nat(0xffff_ffff));
const numbers = fc.array(number, { maxLength: 4 });
const texts = fc.array(anyText, { maxLength: 4 });
const optionalText = fc.option(anyText, { nil: undefined });
const eventPointers = fc.array(fc.tuple(anyText, fc.nat()), { maxLength: 3 });
const recipient = fc.record({ service: anyText, handler: anyText, id: anyText }, PLAIN);
const eventFields = { name: anyText, key: anyText, scope: optionalText, id: optionalText, value: bytes };
const newEvent = fc.record(eventFields, PLAIN);
const named = fc.array(fc.tuple(anyText, number), { maxLength: 3 });

const failure: fc.Arbitrary<Failure> = fc.record(
  {
    code: number,
    message: anyText,
    metadata: fc.array(fc.tuple(anyText, anyText), { minLength: 1, maxLength: 3 }),
  },
  { requiredKeys: ["code", "message"], ...PLAIN },
);
const result: fc.Arbitrary<Result> = fc.oneof(
  fc.constant<Result>({ kind: "void" }),
  fc.record({ kind: fc.constant("value" as const), value: bytes }, PLAIN),
  fc.record({ kind: fc.constant("failure" as const), failure }, PLAIN),
);
const optionalResult = fc.option(result, { nil: undefined });

const withoutScope: fc.Arbitrary<HandlerTarget> = fc.record(
  {
    service: anyText,
    handler: anyText,
    key: anyText,
    kind: fc.constantFrom("plain", "exclusive", "shared", "run"),
  },
  PLAIN,
);
const scope = fc.record({ scope: anyText }, PLAIN);
const flow = fc.record({ scope: anyText, limitKey: anyText }, { requiredKeys: ["scope"], ...PLAIN });
const target = fc.oneof(
  withoutScope,
  fc.tuple(withoutScope, flow).map(([named, within]) => ({ ...named, ...within })),
);
const source: fc.Arbitrary<InvocationSource> = fc.record(
  { kind: fc.constantFrom("ingress", "invocation", "restart"), id: anyText },
  PLAIN,
);

const inheritance: fc.Arbitrary<RestartInheritance> = fc
  .tuple(anyText, number, anyText)
  .map(([text, count, callee]) => ({
    keys: { bases: [[text, count]], steps: [[text, count, callee]] },
    calls: [
      {
        target: count,
        input: count,
        takesAnyInput: true,
        callee,
        inherited: { keys: { bases: [], steps: [] }, calls: [], seedId: text },
      },
    ],
    takesSignals: true,
    closedAwakeables: [count],
    eventsAfter: count,
  }));
const extras = fc.record({ queueing: fc.record({ expireAfterMs: number, group: anyText }, PLAIN) }, PLAIN);
const lostCommit = fc.record(
  {
    id: anyText,
    invocationId: anyText,
    step: anyText,
    committedAt: number,
    evidence: anyText,
    result: anyText,
  },
  PLAIN,
);
const restoreExtras = fc.record(
  {
    origin: fc.record(
      { id: anyText, context: anyText, links: fc.array(anyText, { maxLength: 3 }) },
      { ...PLAIN, requiredKeys: ["id", "context"] },
    ),
    commitQuestion: fc.record(
      {
        fingerprint: anyText,
        step: anyText,
        evidence: anyText,
        lost: fc.array(lostCommit, { maxLength: 2 }),
        hasMore: fc.boolean(),
        attempt: number,
      },
      PLAIN,
    ),
    commitTimeline: number,
    commitAnswers: fc.array(fc.tuple(anyText, anyText), { maxLength: 2 }),
  },
  { ...PLAIN, requiredKeys: ["origin"] },
);
const carryOver = fc.record(
  { dropped: fc.array(number), callees: fc.array(fc.tuple(anyText, anyText)), inherited: inheritance },
  PLAIN,
);
const restart = { id: anyText, newId: anyText, fromCommand: number, deployment: optionalText };

// -- records -----------------------------------------------------------------------------------------------------------

const retryPolicy: fc.Arbitrary<RetryPolicy> = fc.record(
  {
    initialIntervalMs: number,
    factor: fc.double({ min: 1, max: 10, noNaN: true }),
    maxIntervalMs: number,
    maxAttempts: number,
    onMaxAttempts: fc.constantFrom("pause", "kill"),
  },
  PLAIN,
);
const settings: fc.Arbitrary<ApplySettings> = fc
  .record({ retryPolicy, restoreWindowMs: number })
  .map((drawn) => ({ ...defaultApplySettings, ...drawn }));
const manifest = fc.record(
  {
    wires: fc.constant(["native"] as const),
    sdk: anyText,
    runtime: anyText,
    services: fc.array(
      fc.record(
        {
          name: anyText,
          kind: fc.constantFrom("service", "object", "workflow"),
          lazyState: fc.boolean(),
          handlers: fc.array(
            fc.record(
              { name: anyText, kind: fc.constantFrom("plain", "exclusive", "shared", "run"), retryPolicy },
              { requiredKeys: ["name", "kind"], ...PLAIN },
            ),
            { maxLength: 3 },
          ),
        },
        { requiredKeys: ["name", "kind", "handlers"], ...PLAIN },
      ),
      { maxLength: 2 },
    ),
  },
  PLAIN,
);
const strings = fc.dictionary(anyText, anyText, { maxKeys: 3, ...PLAIN });

function body<Kind extends RecordBody["kind"], Fields extends object>(
  kind: Kind,
  fields: { [Name in keyof Fields]: fc.Arbitrary<Fields[Name]> },
): fc.Arbitrary<{ readonly kind: Kind } & Fields> {
  return fc
    .record(fields, PLAIN)
    .map((values) => ({ kind, ...values }) as unknown as { readonly kind: Kind } & Fields);
}

function inAnyScope<Body extends object>(any: fc.Arbitrary<Body>): fc.Arbitrary<Body> {
  return fc.oneof(
    any,
    fc.tuple(any, scope).map(([named, within]) => ({ ...named, ...within })),
  );
}

const rate = fc.record({ limit: number, periodMs: number, burst: number }, PLAIN);
const ruling = fc.record(
  {
    concurrency: fc.option(number, { nil: undefined }),
    description: anyText,
    disabled: fc.boolean(),
    rate,
    weight: number,
  },
  { requiredKeys: ["concurrency", "description", "disabled"], ...PLAIN },
);

const message = fc.record({ type: fc.nat(0xffff), body: bytes, message: fc.constant(undefined) }, PLAIN);

const duration = fc.option(number, { nil: undefined });
/** Options without `undefined` fields, which JSON leaves out. */
const overrides: fc.Arbitrary<ServiceOverrides> = fc
  .record(
    {
      ingressPrivate: fc.option(fc.boolean(), { nil: undefined }),
      journalRetentionMs: duration,
      abortTimeoutMs: duration,
    },
    PLAIN,
  )
  .map((options) => JSON.parse(JSON.stringify(options)) as ServiceOverrides);

function anyAction(kind: OperatorRecord["kind"]): fc.Arbitrary<RecordBody> {
  const outcome = fc.constantFrom(...MANUAL_STEP_OUTCOMES);
  const values = fc.record({ text: anyText, flag: fc.boolean(), number, optionalText, result, outcome });
  return fc.tuple(anyText, values).map(([id, some]) =>
    buildOperatorRecord(kind, id, {
      text: () => some.text,
      flag: () => some.flag,
      count: () => some.number,
      time: () => some.number,
      duration: () => some.number,
      deployment: () => some.optionalText,
      completion: () => some.number,
      result: () => some.result,
      outcome: () => some.outcome,
    }),
  );
}

const invoke = {
  id: anyText,
  target,
  input: bytes,
  inputHash: number,
  idempotencyKey: optionalText,
  startAt: number,
  source,
};

const registration = {
  id: anyText,
  url: anyText,
  manifest,
  metadata: strings,
  headers: strings,
  force: fc.boolean(),
  breaking: fc.boolean(),
  dryRun: fc.boolean(),
};

export const anyJournal: fc.Arbitrary<JournalEntry[]> = fc
  .array(
    fc.record(
      {
        type: fc.nat(0xffff),
        body: bytes,
        at: fc.nat(1_000_000),
        attempt: number,
        deployment: fc.constantFrom("", "dp1", "dp2"),
        cause: anyText,
      },
      PLAIN,
    ),
    { maxLength: 6 },
  )
  .map((entries) => entries.toSorted((a, b) => a.at - b.at));

const plannedRestarts = fc.array(
  fc.record(
    {
      record: fc.oneof(
        body("restart", restart),
        body("restart", { ...restart, carryOver, result, input: bytes }),
      ),
      expected: fc.record({ createdAt: number, restart: anyText, needsLock: fc.boolean() }, PLAIN),
    },
    PLAIN,
  ),
  { maxLength: 2 },
);
const restartPart = fc.record(
  {
    id: anyText,
    position: number,
    entries: anyJournal,
    calls: fc.array(fc.tuple(number, anyText)),
    waits: fc.array(number),
  },
  PLAIN,
);

export const anyBody: fc.Arbitrary<RecordBody> = fc.oneof(
  body("engine-started", { epoch: number, settings }),
  body("invoke", invoke),
  body("invoke", { ...invoke, extras }),
  body("attempt-messages", {
    id: anyText,
    attempt: number,
    messages: fc.array(message, { maxLength: 4 }),
    childIds: texts,
  }),
  body("attempt-lost", {
    id: anyText,
    attempt: number,
    code: anyText,
    message: anyText,
    counted: fc.boolean(),
    pause: fc.boolean(),
    retryDelayMs: indexOrNone,
  }),
  body("timers-fired", { keys: texts }),
  body("signal", {
    id: anyText,
    index: fc.option(fc.integer({ min: 1, max: 0xffff_ffff }), { nil: undefined }),
    name: optionalText,
    result,
    cause: anyText,
  }),
  inAnyScope(body("complete-promise", { service: anyText, key: anyText, name: anyText, result })),
  ...OPERATOR_RECORD_KINDS.map(anyAction),
  body("restart", { ...restart, result }),
  body("restart", { ...restart, carryOver }),
  body("restart", { ...restart, carryOver, result }),
  body("expire", { ids: texts, budget: fc.boolean() }),
  body("trim-streams", { keys: texts, cause: fc.constantFrom("operator", "budget", "retention") }),
  body("register-deployment", registration),
  body("register-deployment", { ...registration, release: fc.record({ label: anyText }, PLAIN) }),
  body("remove-deployment", { id: anyText, force: fc.boolean() }),
  inAnyScope(
    body("patch-state", {
      service: anyText,
      key: anyText,
      expectedVersion: indexOrNone,
      entries: fc.array(fc.tuple(anyText, bytes), { maxLength: 4 }),
    }),
  ),
  body("change-limit-rules", {
    changes: fc.array(
      fc.record(
        { pattern: anyText, rule: fc.option(ruling, { nil: undefined }), expectedVersion: indexOrNone },
        PLAIN,
      ),
      { maxLength: 3 },
    ),
  }),
  body("update-deployment", { id: anyText, url: anyText, headers: strings, manifest }),
  body("retire-service", { service: anyText, isRetired: fc.boolean() }),
  body("retire-service", { service: anyText, isRetired: fc.constant(false), stops: fc.constant([]) }),
  body("configure-service", { service: anyText, options: overrides }),
  body("set-tag-paths", {
    service: anyText,
    handler: optionalText,
    paths: fc.dictionary(anyText, fc.option(anyText), PLAIN),
  }),
  body("move", {
    id: anyText,
    deployment: anyText,
    revision: number,
    journalLength: number,
    resumes: fc.boolean(),
  }),
  body("change-schedule", {
    name: anyText,
    change: fc.record({ op: fc.constant("pause" as const), reason: anyText }, PLAIN),
  }),
  body("schedules-due", {
    ticks: fc.array(
      fc.record({ timer: anyText, times: fc.array(fc.record({ due: number, id: anyText }, PLAIN)) }, PLAIN),
      { maxLength: 3 },
    ),
  }),
  body("restart-slice", { restarts: plannedRestarts }),
  body("restart-slice", { restarts: plannedRestarts, part: restartPart }),
  body("delete-events", { events: eventPointers, batched: eventPointers }),
  body("break-deadlock", { wait: anyWait, next: anyText }),
  body("drop-empty-objects", { keys: fc.array(anyText, { maxLength: 3 }), isLast: fc.boolean() }),
  body("failure-receipt", { id: anyText }),
  body("answer-event-question", { id: anyText, event: anyText, answer: fc.constantFrom("keep", "rerun") }),
  body("forget-events", { events: eventPointers }),
  body("redeliver-event", { event: fc.tuple(anyText, fc.nat()), recipient, again: fc.boolean() }),
  body("emit-event", { event: newEvent, recipients: fc.array(recipient, { maxLength: 3 }) }),
  body("receive", {
    from: fc.nat(63),
    first: fc.nat(),
    acknowledged: fc.nat(),
    messages: fc.array(fc.record({ bytes, reservedId: optionalText }, PLAIN), { maxLength: 3 }),
  }),
  body("count-in-flight", { ids: texts, finishedVersion: fc.nat() }),
  body("count-running", { service: anyText, version: fc.nat(), ids: fc.array(anyText, { maxLength: 3 }) }),
  body("set-placement", { placement: fc.constant({ count: 2, slots: [0, 1], pinned: ["a"], partition: 1 }) }),
  body("keep-documents", {}),
);

const documents = fc.array(fc.record({ key: anyText, text: optionalText }, PLAIN), { maxLength: 3 });

export const anyRecord: fc.Arbitrary<LogRecord> = fc.record(
  { at: number, body: anyBody, documents },
  { requiredKeys: ["at", "body"], ...PLAIN },
);

// -- rows --------------------------------------------------------------------------------------------------------------

const event: fc.Arbitrary<CallHistoryEvent> = fc.record(
  {
    kind: fc.constantFrom(
      "attempt-failed",
      "paused",
      "resumed",
      "suspended",
      "cancel-requested",
      "restarted",
    ),
    at: number,
    afterEntry: number,
    code: anyText,
    message: anyText,
    stacktrace: anyText,
    relatedCommandIndex: indexOrNone,
    relatedCommandName: anyText,
    count: number,
  },
  PLAIN,
);
const operation: fc.Arbitrary<OpenCommand> = fc.record(
  {
    kind: fc.constantFrom("run", "sleep", "call", "promise", "attach"),
    detail: anyText,
    since: number,
    timer: anyText,
    failures: number,
    lastFailure: anyText,
    nextTryAt: number,
  },
  PLAIN,
);
const waiter: fc.Arbitrary<Waiter> = fc.record(
  { id: anyText, completionId: number, kind: fc.constantFrom("call", "attach") },
  PLAIN,
);
const awaiting: fc.Arbitrary<AwaitedIds> = fc.record(
  { completions: numbers, signals: numbers, namedSignals: named },
  PLAIN,
);

/** Periods during which an invocation was not running, in chronological order. Only the last period can be ongoing. */
const breaks: fc.Arbitrary<IdlePeriod[]> = fc
  .tuple(
    fc.array(
      fc.tuple(
        fc.constantFrom("suspended", "ready", "backing-off", "paused"),
        fc.nat(300),
        fc.nat(0xffff_ffff),
      ),
      { maxLength: 4 },
    ),
    fc.boolean(),
  )
  .map(([lengths, isOpen]) => {
    let last = 1;
    return lengths.map(([why, gap, length], index) => {
      const from = last + gap;
      last = from + length;
      return { why, from, to: isOpen && index === lengths.length - 1 ? 0 : last };
    });
  });

/** An invocation row as it is read from a checkpoint, so its memory-only fields are empty. */
export const anyInvocation: fc.Arbitrary<Invocation> = fc.record(
  {
    id: anyText,
    target,
    source,
    idempotencyKey: optionalText,
    inputHash: number,
    seedId: anyText,
    inherited: fc.option(inheritance, { nil: undefined }),
    extras: fc.option(fc.oneof(extras, restoreExtras), { nil: undefined }),
    createdAt: number,
    modifiedAt: number,
    status: fc.constantFrom(...INVOCATION_STATUSES),
    scheduledAt: number,
    startedAt: number,
    completedAt: number,
    deployment: optionalText,
    attempt: number,
    retryCount: number,
    failuresSinceCommand: number,
    restateVersion: number,
    nextRetryAt: number,
    timer: anyText,
    hasSlot: fc.constant(false),
    inboxSeq: number,
    awaiting: fc.option(awaiting, { nil: undefined }),
    lastFailure: fc.option(event, { nil: undefined }),
    events: fc.array(event, { maxLength: 4 }),
    open: fc.array(fc.tuple(number, operation), { maxLength: 4 }).map((entries) => new Map(entries)),
    waiters: fc.array(waiter, { maxLength: 3 }),
    settledSignals: numbers.map((each) => new Set(each)),
    namedSignals: named.map((each) => new Map(each)),
    cancelledInAttempt: number,
    output: optionalResult,
    result: optionalResult,
    breaks,
    nextRemovalAt: number,
    keptUntil: number,
    recordedOn: anyText,
    lostAttempts: number,
    acceptanceNumber: number,
    journalLength: number,
    commandCount: number,
    journalBytes: number,
    lastEntryAt: number,
    tail: fc.constant([]),
    storing: fc.constant(0),
    chunks: numbers,
  },
  PLAIN,
);

/** The entries of one journal, with non-decreasing timestamps. */
const promise: fc.Arbitrary<PromiseRow> = fc.record(
  {
    result: optionalResult,
    settledAt: number,
    waiters: fc.array(fc.record({ id: anyText, completionId: number }, PLAIN), { maxLength: 3 }),
  },
  PLAIN,
);

export const anyObject: fc.Arbitrary<ObjectRow> = fc
  .record(
    {
      holder: optionalText,
      inboxHead: number,
      inboxTail: number,
      inboxLength: number,
      state: fc.array(fc.tuple(anyText, bytes), { maxLength: 4 }).map((entries) => new Map(entries)),
      stateVersion: number,
      runId: optionalText,
      promises: fc.array(fc.tuple(anyText, promise), { maxLength: 3 }).map((entries) => new Map(entries)),
    },
    PLAIN,
  )
  .map((row) => ({ ...row, stateBytes: stateBytesOf(row.state) }));

function stateBytesOf(state: ReadonlyMap<string, Uint8Array>): number {
  let total = 0;
  for (const [key, value] of state) total += key.length + value.length;
  return total;
}

export const anyInbox: fc.Arbitrary<InboxRow> = fc.record({ id: anyText }, PLAIN);

const places: fc.Arbitrary<InboxRange> = fc.record({ head: number, tail: number, length: number }, PLAIN);

export const anyBucket: fc.Arbitrary<BucketRow> = fc.record(
  {
    running: number,
    waiting: number,
    begun: places,
    fresh: places,
    turns: texts.map((each) => new Set(each)),
    lines: fc.array(fc.tuple(anyText, places), { maxLength: 2 }).map((lines) => new Map(lines)),
    startsInTurn: number,
    resumeStreak: number,
    isParked: fc.boolean(),
    promised: number,
    debt: fc.option(fc.record({ amount: number, at: number, rate }, PLAIN), { nil: undefined }),
    timer: anyText,
  },
  PLAIN,
);

const rule: fc.Arbitrary<LimitRule> = fc
  .tuple(ruling, fc.record({ pattern: anyText, version: number, modifiedAt: number }, PLAIN))
  .map(([said, known]) => ({ ...said, ...known }));

export const anyLimitRules: fc.Arbitrary<LimitRulesRow> = fc.record(
  {
    version: number,
    rules: fc.array(rule, { maxLength: 3 }).map((rules) => new Map(rules.map((one) => [one.pattern, one]))),
  },
  PLAIN,
);

export const anyTimer: fc.Arbitrary<TimerRow> = fc.record(
  { kind: fc.constantFrom("sleep", "start", "retry", "promises"), id: anyText, completionId: number },
  PLAIN,
);

export const anyDeployment: fc.Arbitrary<DeploymentRow> = fc.record(
  {
    id: anyText,
    url: anyText,
    manifest,
    createdAt: number,
    metadata: strings,
    headers: strings,
    revisions: fc.dictionary(anyText, number, { maxKeys: 3, ...PLAIN }),
    overrides: fc.dictionary(anyText, overrides, { maxKeys: 2, ...PLAIN }),
    live: number,
  },
  PLAIN,
);

export const anyDocument: fc.Arbitrary<StoredDocumentRow> = fc.record({ text: anyText }, PLAIN);

export const anyMeta: fc.Arbitrary<PartitionMetaRow> = fc.record(
  { now: number, nextTimerSeq: number, epoch: number, settingsJson: anyText },
  PLAIN,
);
