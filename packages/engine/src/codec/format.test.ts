/**
 * Pins the bytes of every kind of record and row, as they were written when each format was introduced. Data directories
 * contain these bytes, so they must stay readable forever. If this test fails, a format has changed and needs a new version
 * in addition to the existing one.
 */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { test } from "node:test";

import { IS_UPDATING } from "@holdfast/testkit";

import {
  OPERATOR_RECORD_KINDS,
  buildOperatorRecord,
  type LogRecord,
  type RecordBody,
} from "../log-record.ts";
import type { Invocation, BucketRow, LimitRulesRow } from "../rows.ts";
import { createStreamPage } from "../stream-list-page.ts";
import { AT, BODIES, failure, manifest, target } from "../testing/first-format-records.ts";
import { bytesOf } from "../testing/manifest-builders.ts";
import { BinaryWriter } from "./binary.ts";
import { EVENT_BATCH_CODEC, EVENT_CODEC, PENDING_EVENT_CODEC } from "./event-codec.ts";
import { decodeInvocation, encodeInvocation } from "./invocation-codec.ts";
import { decodeJournalChunk, encodeJournalChunk } from "./journal-codec.ts";
import { encodePartitionMessage } from "./partition-message-codec.ts";
import { decodeRecords, encodeRecord, RECORD_KINDS } from "./record-codec.ts";
import {
  decodeDeployment,
  decodeDocumentRow,
  decodeCallGroup,
  decodeInboxRow,
  decodeLimitBucket,
  decodeLimitRules,
  decodePartitionMetaRow,
  decodeObjectRow,
  decodeTimer,
  encodeDeployment,
  encodeDocumentRow,
  encodeCallGroup,
  encodeInboxRow,
  encodeLimitBucket,
  encodeLimitRules,
  encodePartitionMetaRow,
  encodeObjectRow,
  encodeTimer,
} from "./row-codec.ts";
import { LIST_ROW_CODEC, STREAM_PAGE_CODEC, STREAM_CODEC } from "./stream-list-codec.ts";
import type { RowCodec } from "./versioned-row-codec.ts";

const FIXTURE = new URL("fixtures/format-1.txt", import.meta.url);

const event = {
  kind: "attempt-failed",
  at: AT,
  afterEntry: 3,
  code: "handler-error",
  message: "no",
  stacktrace: "at x",
  relatedCommandIndex: -1,
  relatedCommandName: "smtp",
  count: 2,
} as const;

const invocation: Invocation = {
  id: "inv_1",
  target,
  source: { kind: "ingress", id: "" },
  idempotencyKey: undefined,
  inputHash: 12_345,
  seedId: "inv_0",
  createdAt: AT,
  modifiedAt: AT + 1,
  status: "suspended",
  scheduledAt: AT + 2,
  startedAt: AT + 3,
  completedAt: 0,
  deployment: "dp_1",
  attempt: 4,
  retryCount: 1,
  failuresSinceCommand: 0,
  restateVersion: 0,
  inherited: undefined,
  extras: undefined,
  nextRetryAt: AT + 6,
  timer: "t",
  hasSlot: false,
  inboxSeq: 9,
  awaiting: { completions: [1, 2], signals: [1, 17], namedSignals: [["paid", 2]] },
  lastFailure: event,
  events: [event],
  open: new Map([
    [
      2,
      {
        kind: "call",
        detail: "inv_2",
        since: AT,
        timer: "",
        failures: 1,
        lastFailure: "no",
        nextTryAt: AT + 9,
      },
    ],
  ]),
  waiters: [{ id: "inv_3", completionId: 8, kind: "attach" }],
  settledSignals: new Set([17, 18]),
  namedSignals: new Map([["paid", 3]]),
  cancelledInAttempt: 3,
  output: { kind: "void" },
  result: { kind: "failure", failure },
  breaks: [],
  nextRemovalAt: AT + 10,
  keptUntil: AT + 11,
  recordedOn: "dp_0",
  lostAttempts: 2,
  acceptanceNumber: 0,
  journalLength: 5,
  commandCount: 3,
  journalBytes: 99,
  lastEntryAt: AT + 12,
  tail: [],
  storing: 0,
  chunks: [0, 3],
};

const entry = { type: 0x8011, body: bytesOf("body"), at: AT, attempt: 1, deployment: "dp_1", cause: "timer" };
const journal = [
  entry,
  { ...entry, type: 0x400, at: AT + 7, deployment: "dp_1", cause: "" },
  { ...entry, at: AT + 7, deployment: "" },
];

const journal2 = [
  ...journal,
  { ...entry, cause: "inv_7" },
  { ...entry, deployment: "dp_2", cause: "handler" },
].map((each) => ({ ...each, at: AT }));

/** Format 3 omits the bytes of the result. */
const outputBody = bytesOf(`<${"y".repeat(64)}>`);
const result = { kind: "value", value: outputBody.subarray(1, 65) } as const;
const journal3 = [entry, { ...entry, type: 0x401, deployment: "dp_1", cause: "", body: outputBody }];

const promise = {
  result: { kind: "value", value: bytesOf("yes") },
  settledAt: AT,
  waiters: [{ id: "inv_1", completionId: 1 }],
} as const;
const cart = {
  holder: "inv_1",
  inboxHead: 2,
  inboxTail: 5,
  inboxLength: 1,
  state: new Map([["items", bytesOf("12")]]),
  stateBytes: 7,
  stateVersion: 6,
  runId: undefined,
  promises: new Map([["approval", { ...promise, waiters: [...promise.waiters] }]]),
};
const deployment = {
  id: "dp_1",
  url: "http://a",
  manifest,
  createdAt: AT,
  metadata: {},
  headers: { a: "b" },
  revisions: { mail: 1 },
  live: 2,
  overrides: {},
};
const configured = {
  ...deployment,
  overrides: { mail: { ingressPrivate: false, abortTimeoutMs: 7 } },
};
const updating: RecordBody = {
  kind: "update-deployment",
  id: "dp_1",
  url: "http://b",
  headers: { a: "b" },
  manifest,
};
const configuring: RecordBody = {
  kind: "configure-service",
  service: "mail",
  options: { ingressPrivate: false, journalRetentionMs: 0 },
};
const meta = { now: AT, nextTimerSeq: 3, epoch: 2, settingsJson: "{}" };

/** A named sample value, with its encoded bytes and its decoder. */
/** Format 1 has no field for the failure count. */
const failing: Invocation = { ...invocation, failuresSinceCommand: 3 };
/** Format 2 has no field for the protocol version, which can also be set when there are no failures. */
const pinned: Invocation = { ...invocation, restateVersion: 6 };

/** Format 3 has no field for scopes. */
const scoped: Invocation = {
  ...invocation,
  hasSlot: true,
  target: { ...target, scope: "tenant-1", limitKey: "api/eu" },
};
/** Format 4 has no field for `breaks`. */
const broken: Invocation = {
  ...invocation,
  breaks: [
    { why: "backing-off", from: AT + 4, to: AT + 5 },
    { why: "suspended", from: AT + 7, to: 0 },
  ],
};
const extras = { queueing: { priority: 1 } };
const withExtras: Invocation = { ...invocation, extras };
const bucket: BucketRow = {
  running: 2,
  waiting: 3,
  begun: { head: 1, tail: 1, length: 0 },
  fresh: { head: 2, tail: 9, length: 1 },
  turns: new Set(["", "api"]),
  lines: new Map(),
  startsInTurn: 0,
  resumeStreak: 0,
  isParked: false,
  promised: 0,
  debt: undefined,
  timer: "",
};
const rate = { limit: 100, periodMs: 1_000, burst: 20 };
const metered: BucketRow = {
  ...bucket,
  lines: new Map([["-2", bucket.fresh]]),
  startsInTurn: 1,
  isParked: true,
  promised: 2,
  debt: { amount: 1_500, at: AT, rate },
  timer: "key",
};
const group = { debounced: "inv_3", since: AT, active: "inv_1", next: "inv_2" };
const ofPromises = { kind: "promises", id: "flow\u0000ada", completionId: 0 } as const;
const rule = { concurrency: 2, description: "builds", disabled: false };
const limits: LimitRulesRow = {
  version: 3,
  rules: new Map([["*/builds", { pattern: "*/builds", ...rule, version: 2, modifiedAt: AT }]]),
};
const ofHandler = { pattern: "handler:mail/*", ...rule, rate, weight: 3, version: 2, modifiedAt: AT };
const rates: LimitRulesRow = { version: 3, rules: new Map([[ofHandler.pattern, ofHandler]]) };

/** Records with a scope, which use record format 2. */
const SCOPED_BODIES: readonly RecordBody[] = [
  {
    kind: "invoke",
    id: "inv_1",
    target: scoped.target,
    input: bytesOf("in"),
    inputHash: 1,
    idempotencyKey: undefined,
    startAt: 0,
    source: { kind: "ingress", id: "" },
  },
  {
    kind: "change-limit-rules",
    changes: [
      { pattern: "*/builds", rule, expectedVersion: -1 },
      { pattern: "tenant-1", rule: undefined, expectedVersion: 2 },
    ],
  },
];

/** Uses record format 3. */
const edited: RecordBody = {
  kind: "restart",
  id: "inv_1",
  newId: "inv_9",
  fromCommand: 7,
  deployment: "dp_1",
  result: { kind: "value", value: bytesOf("yes") },
};

/** These use record format 4. One has a scope and one does not. */
const WITH_DOCUMENTS: readonly RecordBody[] = [
  { kind: "keep-documents" },
  { kind: "patch-state", service: "cart", key: "ada", scope: "tenant-1", expectedVersion: 3, entries: [] },
];
const documents = [
  { key: "actions/1", text: "{}" },
  { key: "jobs/1", text: undefined },
];

const OF_SCHEDULES: readonly RecordBody[] = [
  {
    kind: "change-schedule",
    name: "nightly",
    change: {
      op: "create",
      settings: { service: "a", handler: "b", cron: "0 2 * * *" },
      replace: false,
      paused: false,
    },
  },
  {
    kind: "schedules-due",
    ticks: [{ timer: "5-1", times: [{ due: 5, id: "inv_1" }], next: { due: 9, at: 11 } }],
  },
];
const ofSchedule = { kind: "schedule", id: "nightly", completionId: 0 } as const;

type Sample = {
  readonly name: string;
  /** `undefined` if this format is only read, because the value is now written in a later format. */
  readonly bytes: Uint8Array | undefined;
  readonly value: unknown;
  readonly decode: (bytes: Uint8Array) => unknown;
};

const SCOPED_KEY = { service: "chat", key: "k", scope: "s" };
const ITEM = Uint8Array.of(0x37);
const SEQUENCE = { id: 1, next: 2, bytes: 3, pages: [{ first: 0, bytes: 3, firstAt: 4, lastAt: 5 }] };
const NAMED_EVENT = { position: 1, id: "e", value: ITEM, name: "paid", key: "k" };

function codecSample<Row>(name: string, { encode, decode }: RowCodec<Row>, value: Row): Sample {
  return { name, bytes: encode(value), value, decode };
}

function recordSample(body: RecordBody, index: number, more: Pick<LogRecord, "documents"> = {}): Sample {
  const writer = new BinaryWriter();
  encodeRecord(writer, { at: AT, body, ...more });
  return {
    name: `record ${index} ${body.kind}`,
    bytes: writer.take(),
    value: [{ at: AT, body, ...more }],
    decode: decodeRecords,
  };
}

/**
 * Builds a sample for an entry of `ACTION_RECORDS`. Each field gets a different number, so a change in field order is
 * detected.
 */
function actionSample(kind: (typeof OPERATOR_RECORD_KINDS)[number]): Sample {
  let made = 0;
  const body = buildOperatorRecord(kind, "inv_1", {
    text: () => `text ${++made}`,
    flag: () => ++made % 2 === 1,
    count: () => ++made,
    time: () => AT + ++made,
    duration: () => 1_000 + ++made,
    deployment: () => `dp_${++made}`,
    completion: () => ++made,
    outcome: () => "undone",
    result: () => ({ kind: "value", value: bytesOf(`result ${++made}`) }),
  });
  return { ...recordSample(body, 0), name: `action ${kind}` };
}

const SAMPLES: readonly Sample[] = [
  ...BODIES.map((body, index) => recordSample(body, index)),
  recordSample(configuring, BODIES.length),
  recordSample(updating, BODIES.length + 1),
  {
    ...recordSample(
      {
        kind: "restart",
        id: "inv_1",
        newId: "inv_9",
        fromCommand: 7,
        deployment: "dp_1",
        result: { kind: "void" },
        input: bytesOf("edited"),
      },
      0,
    ),
    name: "record restart with an input",
  },
  {
    ...recordSample(
      { kind: "set-tag-paths", service: "mail", handler: "send", paths: { to: "$.to", cc: null } },
      0,
    ),
    name: "record set-tag-paths",
  },
  {
    ...recordSample({ kind: "retire-service", service: "mail", isRetired: true }, 0),
    name: "record retire-service",
  },
  { name: "invocation", bytes: encodeInvocation(invocation), value: invocation, decode: decodeInvocation },
  { name: "journal chunk", bytes: undefined, value: journal, decode: decodeJournalChunk },
  { name: "object", bytes: encodeObjectRow(cart), value: cart, decode: decodeObjectRow },
  { name: "inbox", bytes: encodeInboxRow({ id: "inv_1" }), value: { id: "inv_1" }, decode: decodeInboxRow },
  {
    name: "timer",
    bytes: encodeTimer({ kind: "sleep", id: "inv_1", completionId: 4 }),
    value: { kind: "sleep", id: "inv_1", completionId: 4 },
    decode: decodeTimer,
  },
  { name: "deployment", bytes: encodeDeployment(deployment), value: deployment, decode: decodeDeployment },
  { name: "deployment 2", bytes: encodeDeployment(configured), value: configured, decode: decodeDeployment },
  { name: "meta", bytes: encodePartitionMetaRow(meta), value: meta, decode: decodePartitionMetaRow },
  {
    name: "journal chunk 2",
    bytes: encodeJournalChunk(journal2),
    value: journal2,
    decode: decodeJournalChunk,
  },
  {
    name: "invocation 2",
    bytes: encodeInvocation(failing),
    value: failing,
    decode: decodeInvocation,
  },
  { name: "invocation 3", bytes: encodeInvocation(pinned), value: pinned, decode: decodeInvocation },
  { name: "invocation 4", bytes: encodeInvocation(scoped), value: scoped, decode: decodeInvocation },
  { name: "lane", bytes: encodeLimitBucket(bucket), value: bucket, decode: decodeLimitBucket },
  { name: "limits", bytes: encodeLimitRules(limits), value: limits, decode: decodeLimitRules },
  ...SCOPED_BODIES.map((body, index) => recordSample(body, BODIES.length + 2 + index)),
  {
    name: "timer of promises",
    bytes: encodeTimer(ofPromises),
    value: ofPromises,
    decode: decodeTimer,
  },
  {
    name: "journal chunk 3",
    bytes: encodeJournalChunk(journal3, result),
    value: journal3,
    decode: (bytes) => decodeJournalChunk(bytes, result),
  },
  { name: "invocation 5", bytes: encodeInvocation(broken), value: broken, decode: decodeInvocation },
  recordSample(edited, BODIES.length + 2 + SCOPED_BODIES.length),
  {
    name: "document",
    bytes: encodeDocumentRow({ text: "{}" }),
    value: { text: "{}" },
    decode: decodeDocumentRow,
  },
  ...WITH_DOCUMENTS.map((body, index) => recordSample(body, BODIES.length + 5 + index, { documents })),
  ...OPERATOR_RECORD_KINDS.map(actionSample),
  { name: "bucket 2", bytes: encodeLimitBucket(metered), value: metered, decode: decodeLimitBucket },
  { name: "limits 2", bytes: encodeLimitRules(rates), value: rates, decode: decodeLimitRules },
  { name: "group", bytes: encodeCallGroup(group), value: group, decode: decodeCallGroup },
  { name: "invocation 7", bytes: encodeInvocation(withExtras), value: withExtras, decode: decodeInvocation },
  { ...recordSample({ ...BODIES[1], extras } as RecordBody, 0), name: "record with extras" },
  recordSample(
    { kind: "move", id: "inv_1", deployment: "dp_2", revision: 3, journalLength: 7, resumes: true },
    0,
  ),
  ...OF_SCHEDULES.map((body) => recordSample(body, 0)),
  { name: "timer of a schedule", bytes: encodeTimer(ofSchedule), value: ofSchedule, decode: decodeTimer },
  {
    ...recordSample(
      {
        ...BODIES.find(({ kind }) => kind === "register-deployment"),
        release: { label: "v1", intent: "rollback", services: ["cart"] },
      } as RecordBody,
      0,
    ),
    name: "registration with a release",
  },
  recordSample(
    {
      kind: "restart-slice",
      restarts: [
        {
          record: {
            kind: "restart",
            id: "inv_1",
            newId: "inv_2",
            fromCommand: 7,
            deployment: "dp_1",
            result,
            input: bytesOf("edited"),
          },
          expected: { createdAt: 5, restart: "", stateVersion: 3, needsLock: true },
          sliced: { calls: [2], takesAll: true, signals: [17] },
        },
      ],
      part: { id: "inv_3", position: 4, entries: journal2, calls: [[2, "inv_2"]], waits: [1] },
    },
    0,
  ),
  recordSample(
    {
      kind: "emit-event",
      event: { name: "paid", key: "k", scope: "s", id: undefined, value: ITEM },
      recipients: [{ service: "mail", handler: "send", id: "inv_1" }],
    },
    0,
  ),
  recordSample(
    { kind: "delete-events", events: [["topics/ paid k", 7]], batched: [["batches/ a b ", 7]] },
    0,
  ),
  recordSample(
    {
      kind: "break-deadlock",
      wait: { kind: "call", caller: "a", completionId: 2, target: "b", isCreated: true },
      next: "c",
      failure: { code: 409, message: "Deadlock" },
    },
    0,
  ),
  recordSample({ kind: "drop-empty-objects", keys: ["cart\u0000ada"], isLast: true }, 0),
  recordSample({ kind: "failure-receipt", id: "inv_1" }, 0),
  recordSample({ kind: "answer-event-question", id: "inv_1", event: "paid", answer: "rerun" }, 0),
  recordSample({ kind: "forget-events", events: [["topics/ paid k", 7]] }, 0),
  recordSample(
    {
      kind: "redeliver-event",
      event: ["topics/ paid k", 7],
      recipient: { service: "mail", handler: "send", id: "inv_1" },
      again: false,
    },
    0,
  ),
  recordSample({ kind: "patch-state", ...SCOPED_KEY, expectedVersion: 3, entries: [], clearsLists: true }, 0),
  recordSample(
    { kind: "patch-state", ...SCOPED_KEY, expectedVersion: 3, entries: [], removedLists: ["a"] },
    1,
  ),
  recordSample({ kind: "trim-streams", keys: ["streams//build"], cause: "operator" }, 0),
  recordSample({ kind: "count-in-flight", ids: ["inv_1"], finishedVersion: 2 }, 0),
  recordSample({ kind: "count-running", service: "mail", version: 2, ids: ["inv_1"] }, 0),
  recordSample(
    { kind: "set-placement", placement: { count: 2, slots: [0, 1], pinned: ["a"], partition: 1 } },
    0,
  ),
  recordSample(
    {
      kind: "receive",
      from: 1,
      first: 7,
      acknowledged: 3,
      messages: [
        {
          bytes: encodePartitionMessage(
            {
              kind: "signal",
              id: "inv_1",
              name: "go",
              result: { kind: "value", value: ITEM },
              sender: "inv_2",
            },
            5,
          ),
          reservedId: undefined,
        },
      ],
    },
    0,
  ),
  codecSample(
    "page",
    STREAM_PAGE_CODEC,
    createStreamPage([
      { kind: "item", writer: "inv_1", tag: 3, value: ITEM },
      { kind: "withdrawn", writer: "inv_1", tag: 3, value: new Uint8Array(0) },
    ]),
  ),
  codecSample("stream", STREAM_CODEC, {
    ...SEQUENCE,
    createdAt: 6,
    retentionMs: 7,
    bytesMax: 8,
    timer: "t",
    writers: new Map([["inv_1", new Map([[9, 10]])]]),
    withdrawn: new Map([[11, 12]]),
  }),
  codecSample("list", LIST_ROW_CODEC, { ...SEQUENCE, hash: 6, references: 7 }),
  codecSample("event", EVENT_CODEC, { position: 1, id: "e", value: ITEM }),
  codecSample("pending event", PENDING_EVENT_CODEC, { ...NAMED_EVENT, starts: [] }),
  codecSample("batch", EVENT_BATCH_CODEC, {
    id: "inv_1",
    target: { service: "s", handler: "h", key: "", kind: "plain" },
    timer: "t",
    bytes: 2,
    events: [NAMED_EVENT],
  }),
];

test("there is a sample of every kind of record", () => {
  const missing = RECORD_KINDS.filter((kind) => !SAMPLES.some(({ name }) => name.endsWith(` ${kind}`)));
  assert.deepEqual(missing, [], "add it at the end of SAMPLES, and its bytes with UPDATE=1");
});

test("every kind of record and row still encodes to its original bytes, and older formats still decode", () => {
  const lines = readFileSync(FIXTURE, "utf8").trimEnd().split("\n");
  const stored = new Map(lines.map((line) => line.split(": ")));
  for (const { name, bytes, value, decode } of SAMPLES) {
    const written = bytes === undefined ? undefined : Buffer.from(bytes).toString("hex");
    // UPDATE=1 only appends: users' data directories may hold the bytes of the existing lines.
    if (IS_UPDATING && !stored.has(name)) appendFileSync(FIXTURE, `${name}: ${written}\n`);
    else assert.ok(stored.has(name), `"${name}" is new: run this test with UPDATE=1 in front`);
    const hex = stored.get(name) ?? written;
    assert.deepEqual(decode(Uint8Array.from(Buffer.from(hex, "hex"))), value, name);
    assert.equal(written ?? hex, hex, name);
    stored.delete(name);
  }
  assert.deepEqual([...stored.keys()], [], "these have lost their samples");
});
