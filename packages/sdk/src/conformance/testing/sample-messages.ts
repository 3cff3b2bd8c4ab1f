/** The messages of vectors/frames.json as the TypeScript codecs represent them, by vector name. */
import { MessageType as T, type ProtocolMessage, type StartMessage } from "@holdfast/protocol";

import { INVOCATION_ID, startMessage } from "../../testing/messages.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const VOID = { kind: "void" } as const;
const VALUE = { kind: "value", value: bytes('{"n":1}') } as const;
const EMPTY_VALUE = { kind: "value", value: bytes("") } as const;
const FAILURE = {
  kind: "failure",
  failure: { code: 422, message: "card declined: 5 €", metadata: [["holdfast.code", "declined"]] },
} as const;
const RESULTS = { void: VOID, value: VALUE, "empty value": EMPTY_VALUE, failure: FAILURE };
const AWAITED = {
  completions: [1, 300],
  signals: [1, 17],
  namedSignals: [
    ["approve", 2],
    ["reject", 0],
  ],
} as const;
const CALLEE = { service: "accounts", handler: "debit", key: "", parameter: bytes("5"), headers: [] };
const CALL_OPTIONS = {
  key: "ada",
  headers: [["x-tenant", "7"]],
  idempotencyKey: "order-1",
  scope: "eu",
  limitKey: "a/b",
  queueing: { priority: -3, debounceMs: 5000, group: "a b" },
} as const;
const TARGETS = {
  invocation: { kind: "invocation", id: INVOCATION_ID },
  idempotent: {
    kind: "idempotent",
    service: "accounts",
    key: "ada",
    handler: "debit",
    idempotencyKey: "order-1",
    scope: "eu",
  },
  workflow: { kind: "workflow", service: "deploy", key: "d1", scope: "eu" },
} as const;
const STREAM = {
  key: "log",
  scope: "eu",
  items: [bytes('"a"'), bytes("")],
  retentionMs: 60_000,
  bytesMax: 4096,
};
const TOPIC = { event: "paid", key: "ada", scope: "eu" };
const NOTE = { subject: "input", schema: "f1", isAsync: true, isUnstorable: true } as const;
const NOW = 1_700_000_000_000;
const FINGERPRINT = "0123456789abcdef".repeat(2);
const HISTORY_RULES = {
  origin: INVOCATION_ID,
  links: [INVOCATION_ID],
  context: "",
  timeline: 0,
  time: NOW,
  windowMs: 86_400_000,
};

const FULL_START: StartMessage = startMessage({
  knownEntries: 9,
  state: [
    ["count", bytes("3")],
    ["empty", bytes("")],
  ],
  partialState: true,
  key: "ada",
  retryCount: 2,
  sinceLastEntryMs: 1500,
  randomSeed: 2n ** 64n - 2n,
  scope: "eu",
  limitKey: "a/b",
  attempt: 4,
  stepFailures: [
    [1, 2],
    [3, 1],
  ],
  stepDelays: [[3, 250]],
  idempotencyKey: "order-1",
  keptKeys: {
    bases: [
      ["inv_a", 4],
      ["inv_b", 0xffff_ffff],
    ],
    steps: [["charge", 1, "inv_a:7"]],
    unknown: ["inv_a:7"],
  },
  kept: [{ identity: "run:charge", occurrence: 0, value: "MQ==" }],
  firstAwakeable: 19,
  failedEntries: 6,
  lostEntries: 5,
  recordedOn: "dp_0",
  fence: 2 ** 53 - 1,
  takesSchemaNotes: true,
  acceptedBy: { input: "f1", promises: "f2" },
  isCodeReplaced: true,
  passedEntries: 7,
  givenEntries: 8,
  isMetered: true,
  endsCalls: true,
  mayBeReplaced: true,
  tags: { customer: "ada" },
  trace: {
    traceId: "ab".repeat(16),
    traceparent: `00-${"ab".repeat(16)}-${"cd".repeat(8)}-01`,
    tracestate: "a=1",
    isNewTrace: true,
  },
});

function variants<Variant>(
  name: string,
  cases: Record<string, Variant>,
  create: (variant: Variant) => ProtocolMessage,
): Record<string, ProtocolMessage> {
  return Object.fromEntries(
    Object.entries(cases).map(([label, variant]) => [`${name}: ${label}`, create(variant)]),
  );
}

export const SAMPLE_MESSAGES: Readonly<Record<string, ProtocolMessage>> = {
  "Start: minimal": startMessage(),
  "Start: all options": FULL_START,
  "Start: present but zero": startMessage({ lostEntries: 0, fence: 0, tags: {} }),
  "Start: journal ID": startMessage({ journalId: 1_800_000_000_000 }),
  "Start: omitted results": startMessage({ takesOmittedResults: true, hasOmittedResults: true }),
  "Start: new seeds": startMessage({
    isStrict: true,
    newSeeds: [
      { after: 0, randomSeed: 8n },
      { after: 3, randomSeed: 2n ** 64n - 3n },
    ],
  }),
  "Start: long journal": startMessage({ suspendSleepMs: 900_000 }),
  "Start: test time": startMessage({ testTime: 1 }),
  "Start: development": startMessage({ isDevelopment: true }),
  "Start: from the ingress": startMessage({ isFromIngress: true }),
  "Start: takes early undos": startMessage({ takesEarlyUndos: true }),
  "Start: restart": startMessage({ earlierIds: ["inv_b", "inv_a"] }),
  "Start: commit history": startMessage({ commitHistory: HISTORY_RULES }),
  "Start: commit history after a restore": startMessage({
    commitHistory: {
      ...HISTORY_RULES,
      context: "ab".repeat(16),
      timeline: NOW - 1000,
      lost: [{ timeline: 0, from: NOW - 5000, ownFrom: NOW - 6000 }],
      answers: { [FINGERPRINT]: "new" },
    },
  }),
  "Start: unanswered commit question": startMessage({
    commitHistory: { ...HISTORY_RULES, timeline: NOW - 90_000_000, unanswered: FINGERPRINT },
  }),
  "Start: strict": startMessage({ isStrict: true, knownEntries: 3 }),
  "Start: strict replay check": startMessage({ isStrict: true, isTrial: true, knownEntries: 3 }),
  "Start: replay check with look-ahead": startMessage({
    isTrial: true,
    knownEntries: 3,
    awaitedBefore: AWAITED,
    lookAhead: {
      now: NOW,
      promises: [
        ["a", VOID],
        ["b", VALUE],
        ["c", FAILURE],
      ],
      sleeps: [[1, NOW - 5]],
      events: [{ ...TOPIC, after: 3, lookBackMs: 10, received: Uint8Array.of(8, 4) }],
      lists: [{ name: "history", length: 5, items: [bytes("1")] }],
    },
  }),
  Suspension: { type: T.Suspension, completions: [2], signals: [], namedSignals: [] },
  "Suspension: all options": { type: T.Suspension, ...AWAITED, isProvisional: true, isBlocked: true },
  Error: { type: T.Error, code: 500, message: "failed", stacktrace: "", behavior: 0 },
  "Error: present but zero": {
    type: T.Error,
    code: 500,
    message: "",
    stacktrace: "",
    behavior: 2,
    relatedCommandIndex: 0,
    nextRetryDelayMs: 0,
  },
  "Error: all options": {
    type: T.Error,
    code: 570,
    message: "mismatch",
    stacktrace: "at run",
    relatedCommandIndex: 2,
    relatedCommandName: "charge",
    relatedCommandType: T.Run,
    nextRetryDelayMs: 2000,
    behavior: 1,
    awaiting: AWAITED,
    sawCancel: true,
    invalidEvents: [{ index: 1, message: "not a number" }],
  },
  "Error: details": {
    type: T.Error,
    code: 570,
    message: "mismatch",
    stacktrace: "",
    behavior: 0,
    details: "recorded 1, now 2",
  },
  "Error: commit question": {
    type: T.Error,
    code: 500,
    message: "may have been committed",
    stacktrace: "",
    behavior: 1,
    commitQuestion: {
      fingerprint: FINGERPRINT,
      step: "accounts/debit/book",
      evidence: "input: 5",
      lost: [
        {
          id: "0b6f6e0c-5d0e-4c59-9a5e-0d1f4f6a7b21",
          invocationId: INVOCATION_ID,
          step: "accounts/debit/book",
          committedAt: NOW,
          evidence: "input: 7",
          result: "93",
        },
      ],
      hasMore: false,
    },
  },
  End: { type: T.End },
  ...variants("ProposeRunCompletion", RESULTS, (result) => ({
    type: T.ProposeRunCompletion,
    completionId: 1,
    result,
  })),
  RunAck: { type: T.RunAck, completionId: 0xffff_ffff },
  "RunAck: links": { type: T.RunAck, completionId: 1, links: ["inv_1", "state 7"] },
  RunAttemptFailed: {
    type: T.RunAttemptFailed,
    completionId: 1,
    failure: FAILURE.failure,
    failures: 2,
    nextDelayMs: 200,
  },
  SuspendRequest: { type: T.SuspendRequest },
  "SuspendRequest: drains": { type: T.SuspendRequest, drains: true },
  "SuspendRequest: if blocked": { type: T.SuspendRequest, early: "if-blocked" },
  "SuspendRequest: provisional": { type: T.SuspendRequest, early: "provisional" },
  AwaitingRequest: { type: T.AwaitingRequest },
  Awaiting: { type: T.Awaiting, ...AWAITED },
  ...variants("ProposeSchemaNote", RESULTS, (result) => ({ type: T.ProposeSchemaNote, note: NOTE, result })),
  SetTags: { type: T.SetTags, tags: { customer: "ada", region: "eu" } },
  StepOutput: { type: T.StepOutput, ...STREAM, completionId: 2, keepFailed: false },
  StepStopped: { type: T.StepStopped, completionId: 2 },

  Input: { type: T.Input, headers: [["x-tenant", "7"]], value: VALUE.value },
  "Input: empty": { type: T.Input, headers: [], value: bytes("") },
  ...variants("Output", RESULTS, (result) => ({ type: T.Output, result })),
  GetLazyState: { type: T.GetLazyState, key: "count", completionId: 1 },
  SetState: { type: T.SetState, key: "count", value: bytes("3"), inputHash: 0xdead_beef },
  ClearState: { type: T.ClearState, key: "count" },
  ClearAllState: { type: T.ClearAllState },
  GetLazyStateKeys: { type: T.GetLazyStateKeys, completionId: 1 },
  "GetEagerState: value": { type: T.GetEagerState, key: "count", value: bytes("3") },
  "GetEagerState: absent": { type: T.GetEagerState, key: "count", value: undefined },
  GetEagerStateKeys: { type: T.GetEagerStateKeys, keys: ["", "count"] },
  GetPromise: { type: T.GetPromise, key: "upload", completionId: 1 },
  PeekPromise: { type: T.PeekPromise, key: "upload", completionId: 1 },
  ...variants("CompletePromise", RESULTS, (result) => ({
    type: T.CompletePromise,
    key: "upload",
    result,
    completionId: 1,
  })),
  Sleep: { type: T.Sleep, wakeUpAt: NOW, afterMs: 1000, completionId: 1 },
  "Sleep: zero duration": { type: T.Sleep, wakeUpAt: NOW, afterMs: 0, completionId: 1 },
  Call: { type: T.Call, ...CALLEE, invocationIdCompletionId: 1, completionId: 2 },
  "Call: all options": {
    type: T.Call,
    ...CALLEE,
    ...CALL_OPTIONS,
    invocationIdCompletionId: 1,
    completionId: 2,
  },
  "Call: with a fingerprint": {
    type: T.Call,
    ...CALLEE,
    invocationIdCompletionId: 1,
    completionId: 2,
    fingerprint: FINGERPRINT,
  },
  OneWayCall: { type: T.OneWayCall, ...CALLEE, invokeAt: 0, invocationIdCompletionId: 1 },
  "OneWayCall: all options": {
    type: T.OneWayCall,
    ...CALLEE,
    ...CALL_OPTIONS,
    invokeAt: NOW,
    afterMs: 1000,
    invocationIdCompletionId: 1,
  },
  "SendSignal: cancel": { type: T.SendSignal, target: INVOCATION_ID, index: 1, result: VOID },
  ...variants("SendSignal", RESULTS, (result) => ({
    type: T.SendSignal,
    target: INVOCATION_ID,
    signalName: "approve",
    result,
  })),
  ...variants(
    "Run",
    Object.fromEntries(
      (
        [
          "step",
          "repeatable",
          "at-most-once",
          "clock",
          "undo",
          "ticket",
          "transaction",
          "undo-ticket",
        ] as const
      ).map((role) => [role, role]),
    ),
    (role) => ({ type: T.Run, completionId: 1, name: "charge", role }),
  ),
  "Run: present but zero": {
    type: T.Run,
    completionId: 1,
    inputHash: 0,
    cancelsBefore: 0,
    cancellation: "once",
  },
  "Run: all options": {
    type: T.Run,
    completionId: 7,
    name: "undo charge",
    callSite: "order.go:14",
    inputHash: 1,
    isAlongside: true,
    afterResult: 6,
    hasNoUndo: true,
    cancelsBefore: 1,
    waitsBeforeCancel: 2,
    positions: [
      ["random", "1"],
      ["awakeable", "2"],
    ],
    undoes: 3,
    cancellation: "strict",
    isCleanup: true,
    role: "undo",
    isKept: true,
  },
  ...variants("AttachInvocation", TARGETS, (target) => ({
    type: T.AttachInvocation,
    target,
    completionId: 1,
  })),
  ...variants("GetInvocationOutput", TARGETS, (target) => ({
    type: T.GetInvocationOutput,
    target,
    completionId: 1,
  })),
  ...variants("CompleteAwakeable", RESULTS, (result) => ({
    type: T.CompleteAwakeable,
    awakeableId: "sign_1abc",
    result,
  })),
  Reschedule: { type: T.Reschedule, target: INVOCATION_ID, invokeAt: NOW, afterMs: 1000, completionId: 1 },
  WriteStream: { type: T.WriteStream, ...STREAM, keepFailed: true, isAlongside: true },
  AppendList: { type: T.AppendList, key: "history", items: STREAM.items },
  ReadList: {
    type: T.ReadList,
    key: "history",
    from: 2,
    isFromEnd: true,
    limit: 10,
    cachedFrom: 1,
    cachedTo: 3,
    cachedHash: 99,
    completionId: 4,
  },
  EmitEvent: { type: T.EmitEvent, ...TOPIC, id: "e1", value: VALUE.value },
  "EmitEvent: with a fingerprint": {
    type: T.EmitEvent,
    ...TOPIC,
    id: "e1",
    value: VALUE.value,
    fingerprint: FINGERPRINT,
  },
  RequestEvent: {
    type: T.RequestEvent,
    ...TOPIC,
    after: 12,
    lookBackMs: 60_000,
    completionId: 1,
    reportsExpiry: true,
  },
  "CancelCalls: one": { type: T.CancelCalls, call: 2 },
  "CancelCalls: all": { type: T.CancelCalls, call: 0 },
  "Call: with an undo": {
    type: T.Call,
    service: "payments",
    handler: "charge",
    key: "",
    parameter: Uint8Array.of(0x31),
    headers: [],
    invocationIdCompletionId: 1,
    completionId: 2,
    hasUndo: true,
  },
  EndCalls: { type: T.EndCalls, completionId: 3 },

  GetLazyStateCompletion: { type: T.GetLazyStateCompletion, completionId: 1, result: VALUE },
  GetLazyStateKeysCompletion: {
    type: T.GetLazyStateKeysCompletion,
    completionId: 1,
    result: { kind: "state-keys", keys: ["a", "b"] },
  },
  GetPromiseCompletion: { type: T.GetPromiseCompletion, completionId: 1, result: VALUE },
  PeekPromiseCompletion: { type: T.PeekPromiseCompletion, completionId: 1, result: VOID },
  CompletePromiseCompletion: { type: T.CompletePromiseCompletion, completionId: 1, result: VOID },
  SleepCompletion: { type: T.SleepCompletion, completionId: 1, result: VOID },
  CallCompletion: { type: T.CallCompletion, completionId: 2, result: VALUE },
  CallInvocationIdCompletion: {
    type: T.CallInvocationIdCompletion,
    completionId: 1,
    result: { kind: "invocation-id", id: INVOCATION_ID },
  },
  ...variants("RunCompletion", RESULTS, (result) => ({ type: T.RunCompletion, completionId: 1, result })),
  AttachInvocationCompletion: { type: T.AttachInvocationCompletion, completionId: 1, result: FAILURE },
  GetInvocationOutputCompletion: { type: T.GetInvocationOutputCompletion, completionId: 1, result: VOID },
  RescheduleCompletion: { type: T.RescheduleCompletion, completionId: 1, result: VOID },
  ReadListCompletion: { type: T.ReadListCompletion, completionId: 1, result: EMPTY_VALUE },
  RequestEventCompletion: {
    type: T.RequestEventCompletion,
    completionId: 1,
    result: { kind: "value", value: Uint8Array.of(8, 4) },
  },
  EndCallsCompletion: { type: T.EndCallsCompletion, completionId: 3, result: VOID },
  "Signal: cancel": { type: T.Signal, index: 1, result: VOID },
  "Signal: cancel with a reason": { type: T.Signal, index: 1, result: VOID, reason: "timeout" },
  "Signal: note": { type: T.Signal, index: 16, result: VOID, note: NOTE },
  "Signal: awakeable": { type: T.Signal, index: 17, result: FAILURE },
  "Signal: named": { type: T.Signal, signalName: "approve", result: VALUE, toNewest: true },
};

export const SAMPLE_LIST_SLICE = {
  list: 7,
  length: 9,
  from: 1,
  to: 5,
  cachedTo: 3,
  cachedHash: 99,
  items: STREAM.items,
  hash: 2 ** 40,
};
export const SAMPLE_RECEIVED_EVENT = { position: 2 ** 40, id: "e1", value: VALUE.value };
