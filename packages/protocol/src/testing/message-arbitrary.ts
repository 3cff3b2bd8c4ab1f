/** Generators for every message that the model allows, for property tests of codecs and transports. */

import * as fc from "fast-check";

import { formatInvocationId } from "../ids.ts";
import {
  ErrorBehavior,
  MessageType,
  type Command,
  type CommandMeta,
  type CompletionType,
  type ProtocolMessage,
  type NotificationResult,
  type Result,
} from "../wire/message.ts";
import { STEP_ROLES } from "../wire/step-role.ts";

/** Makes fast-check generate objects with the normal prototype, like decoded messages. */
const PLAIN = { noNullPrototype: true } as const;

/**
 * Strings without lone surrogates, which UTF-8 cannot encode. Often ASCII, and sometimes near the length limit of a fast
 * path.
 */
const text = fc.oneof(
  fc.string({ unit: "binary", maxLength: 60 }),
  fc.string({ unit: "binary-ascii", maxLength: 30 }),
  fc.string({ unit: "binary-ascii", minLength: 100, maxLength: 300 }),
);
const someText = text.filter((value) => value !== "");
const bytes = fc.oneof(fc.uint8Array({ maxLength: 40 }), fc.uint8Array({ minLength: 100, maxLength: 400 }));
const uint32 = fc.oneof(fc.nat(200), fc.nat(0xffff_ffff));
const id = fc.oneof(fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: 0xffff_ffff }));
const time = fc.oneof(fc.nat(1000), fc.maxSafeNat());
const pairs = fc.array(fc.tuple(text, text), { maxLength: 4 });

const failure = fc.record(
  { code: uint32, message: text, metadata: fc.array(fc.tuple(text, text), { minLength: 1, maxLength: 3 }) },
  { requiredKeys: ["code", "message"], noNullPrototype: true },
);
const valueResult = fc.record({ kind: fc.constant("value" as const), value: bytes }, PLAIN);
const voidResult = fc.constant<Result>({ kind: "void" });
const failureResult = fc.record({ kind: fc.constant("failure" as const), failure }, PLAIN);
const result: fc.Arbitrary<Result> = fc.oneof(valueResult, voidResult, failureResult);

const notificationResult: fc.Arbitrary<NotificationResult> = fc.oneof(
  result,
  fc.record({ kind: fc.constant("invocation-id" as const), id: text }, PLAIN),
  fc.record({ kind: fc.constant("state-keys" as const), keys: fc.array(text, { maxLength: 4 }) }, PLAIN),
);

const target = fc.oneof(
  fc.record({ kind: fc.constant("invocation" as const), id: text }, PLAIN),
  fc.record(
    {
      kind: fc.constant("idempotent" as const),
      service: text,
      key: text,
      handler: text,
      idempotencyKey: text,
    },
    PLAIN,
  ),
  fc.record({ kind: fc.constant("workflow" as const), service: text, key: text }, PLAIN),
);

/** Exactly one of index and name. */
const signal = fc.oneof(fc.record({ index: uint32 }, PLAIN), fc.record({ signalName: text }, PLAIN));

const meta: fc.Arbitrary<CommandMeta> = fc.record(
  {
    name: someText,
    callSite: someText,
    inputHash: uint32,
    isAlongside: fc.constant(true as const),
    afterResult: id,
    cancellation: fc.constantFrom("once" as const, "strict" as const),
    isCleanup: fc.constant(true as const),
    hasUndo: fc.constant(true as const),
    hasNoUndo: fc.constant(true as const),
    undoes: id,
    role: fc.constantFrom(...STEP_ROLES),
    isKept: fc.constant(true as const),
    fingerprint: text,
    cancelsBefore: fc.nat(3),
    waitsBeforeCancel: fc.integer({ min: 1, max: 300 }),
    positions: fc.array(fc.tuple(text, text), { minLength: 1, maxLength: 3 }),
  },
  { requiredKeys: [], noNullPrototype: true },
);
const withAfter = fc.record({ afterMs: time }, { requiredKeys: [], noNullPrototype: true });
const withIdempotencyKey = fc.record({ idempotencyKey: text }, { requiredKeys: [], noNullPrototype: true });

function command(
  type: number,
  fields: Readonly<Record<string, fc.Arbitrary<unknown>>>,
): fc.Arbitrary<Command> {
  const own = fc.record({ type: fc.constant(type), ...fields }, PLAIN);
  return fc.tuple(own, meta).map(([first, second]) => ({ ...first, ...second }) as unknown as Command);
}

const items = fc.array(bytes, { maxLength: 3 });
const streamWrite = { key: text, scope: text, items, retentionMs: time, bytesMax: time };
const topic = { event: text, key: text, scope: text };

const call = {
  service: text,
  handler: text,
  key: text,
  parameter: bytes,
  headers: pairs,
  invocationIdCompletionId: id,
};

/** A generator for each command, keyed by its name in `MessageType`. */
export const commandArbitraries: Readonly<Record<string, fc.Arbitrary<Command>>> = {
  Input: command(MessageType.Input, { headers: pairs, value: bytes }),
  Output: command(MessageType.Output, { result }),
  GetLazyState: command(MessageType.GetLazyState, { key: text, completionId: id }),
  SetState: command(MessageType.SetState, { key: text, value: bytes }),
  ClearState: command(MessageType.ClearState, { key: text }),
  ClearAllState: command(MessageType.ClearAllState, {}),
  GetLazyStateKeys: command(MessageType.GetLazyStateKeys, { completionId: id }),
  GetEagerState: command(MessageType.GetEagerState, {
    key: text,
    value: fc.option(bytes, { nil: undefined }),
  }),
  GetEagerStateKeys: command(MessageType.GetEagerStateKeys, { keys: fc.array(text, { maxLength: 4 }) }),
  GetPromise: command(MessageType.GetPromise, { key: text, completionId: id }),
  PeekPromise: command(MessageType.PeekPromise, { key: text, completionId: id }),
  CompletePromise: command(MessageType.CompletePromise, { key: text, result, completionId: id }),
  Sleep: withExtra(command(MessageType.Sleep, { wakeUpAt: time, completionId: id }), withAfter),
  Call: withExtra(command(MessageType.Call, { ...call, completionId: id }), withIdempotencyKey),
  OneWayCall: withExtra(
    withExtra(command(MessageType.OneWayCall, { ...call, invokeAt: time }), withIdempotencyKey),
    withAfter,
  ),
  SendSignal: withExtra(command(MessageType.SendSignal, { target: text, result }), signal),
  Run: command(MessageType.Run, { completionId: id }),
  AttachInvocation: command(MessageType.AttachInvocation, { target, completionId: id }),
  GetInvocationOutput: command(MessageType.GetInvocationOutput, { target, completionId: id }),
  CompleteAwakeable: command(MessageType.CompleteAwakeable, { awakeableId: text, result }),
  WriteStream: command(MessageType.WriteStream, streamWrite),
  AppendList: command(MessageType.AppendList, { key: text, items }),
  ReadList: command(MessageType.ReadList, {
    key: text,
    from: time,
    isFromEnd: fc.boolean(),
    limit: time,
    cachedFrom: time,
    cachedTo: time,
    cachedHash: time,
    completionId: id,
  }),
  EmitEvent: command(MessageType.EmitEvent, { ...topic, id: text, value: bytes }),
  CancelCalls: command(MessageType.CancelCalls, { call: time }),
  EndCalls: command(MessageType.EndCalls, { completionId: id }),
  RequestEvent: command(MessageType.RequestEvent, {
    ...topic,
    after: time,
    lookBackMs: time,
    completionId: id,
  }),
  Reschedule: withExtra(
    command(MessageType.Reschedule, { target: text, invokeAt: time, completionId: id }),
    withAfter,
  ),
};

function withExtra(own: fc.Arbitrary<Command>, extra: fc.Arbitrary<object>): fc.Arbitrary<Command> {
  return fc.tuple(own, extra).map(([first, second]) => ({ ...first, ...second }));
}

function completion(type: CompletionType): fc.Arbitrary<ProtocolMessage> {
  return fc.record({ type: fc.constant(type), completionId: id, result: notificationResult }, PLAIN);
}

const notificationArbitraries: Readonly<Record<string, fc.Arbitrary<ProtocolMessage>>> = {
  GetLazyStateCompletion: completion(MessageType.GetLazyStateCompletion),
  GetLazyStateKeysCompletion: completion(MessageType.GetLazyStateKeysCompletion),
  GetPromiseCompletion: completion(MessageType.GetPromiseCompletion),
  PeekPromiseCompletion: completion(MessageType.PeekPromiseCompletion),
  CompletePromiseCompletion: completion(MessageType.CompletePromiseCompletion),
  SleepCompletion: completion(MessageType.SleepCompletion),
  CallCompletion: completion(MessageType.CallCompletion),
  CallInvocationIdCompletion: completion(MessageType.CallInvocationIdCompletion),
  RunCompletion: completion(MessageType.RunCompletion),
  AttachInvocationCompletion: completion(MessageType.AttachInvocationCompletion),
  GetInvocationOutputCompletion: completion(MessageType.GetInvocationOutputCompletion),
  RescheduleCompletion: completion(MessageType.RescheduleCompletion),
  ReadListCompletion: completion(MessageType.ReadListCompletion),
  EndCallsCompletion: completion(MessageType.EndCallsCompletion),
  RequestEventCompletion: completion(MessageType.RequestEventCompletion),
  Signal: fc
    .tuple(fc.record({ type: fc.constant(MessageType.Signal), result }, PLAIN), signal)
    .map(([first, second]) => ({ ...first, ...second })),
};

const awaitingAs = <Type extends typeof MessageType.Suspension | typeof MessageType.Awaiting>(type: Type) =>
  fc
    .record(
      {
        type: fc.constant(type),
        completions: fc.array(uint32, { maxLength: 5 }),
        signals: fc.array(uint32, { maxLength: 5 }),
        namedSignals: fc.array(fc.tuple(text, uint32), { maxLength: 3 }),
      },
      PLAIN,
    )
    .filter(
      ({ completions, signals, namedSignals }) =>
        completions.length + signals.length + namedSignals.length > 0,
    );
const suspension = awaitingAs(MessageType.Suspension);

const links = fc.array(
  text.filter((link) => link !== ""),
  { minLength: 1, maxLength: 3 },
);
const commitHistory = fc.record(
  {
    origin: text,
    links,
    context: text,
    timeline: time,
    time,
    windowMs: time,
    lost: fc.array(fc.record({ timeline: time, from: time, ownFrom: time }, PLAIN), { maxLength: 3 }),
    answers: fc.dictionary(text, text, { ...PLAIN, maxKeys: 2 }),
    unanswered: text,
  },
  { ...PLAIN, requiredKeys: ["origin", "links", "context", "timeline", "time", "windowMs"] },
);

const lostCommit = fc.record(
  { id: text, invocationId: text, step: text, committedAt: time, evidence: text, result: text },
  PLAIN,
);
const commitQuestion = fc.record(
  {
    fingerprint: text,
    step: text,
    evidence: text,
    lost: fc.array(lostCommit, { maxLength: 2 }),
    hasMore: fc.boolean(),
  },
  PLAIN,
);

const start = fc.record(
  {
    type: fc.constant(MessageType.Start),
    invocationId: fc.uint8Array({ minLength: 24, maxLength: 24 }).map(formatInvocationId),
    knownEntries: id,
    state: fc.array(fc.tuple(text, bytes), { maxLength: 4 }),
    partialState: fc.boolean(),
    key: text,
    retryCount: uint32,
    sinceLastEntryMs: time,
    randomSeed: fc.bigInt({ min: 0n, max: 0xffff_ffff_ffff_ffffn }),
    service: text,
    handler: text,
    attempt: uint32,
    stepFailures: fc.array(fc.tuple(uint32, uint32), { maxLength: 3 }),
    stepDelays: fc.array(fc.tuple(uint32, time), { minLength: 1, maxLength: 3 }),
    idempotencyKey: text,
    keptKeys: fc.record(
      {
        bases: fc.array(fc.tuple(text, uint32), { maxLength: 2 }),
        steps: fc.array(fc.tuple(text, uint32, text), { maxLength: 2 }),
        unknown: fc.array(text, { minLength: 1, maxLength: 2 }),
      },
      { ...PLAIN, requiredKeys: ["bases", "steps"] },
    ),
    kept: fc.array(fc.record({ identity: text, occurrence: uint32, value: text }, PLAIN), { maxLength: 2 }),
    failedEntries: id,
    lostEntries: uint32,
    journalId: uint32,
    firstAwakeable: id,
    earlierIds: fc.array(text, { minLength: 1, maxLength: 2 }),
    passedEntries: id,
    givenEntries: id,
    newSeeds: fc.array(
      fc.record(
        { after: uint32, randomSeed: fc.bigInt({ min: 0n, max: 0xffff_ffff_ffff_ffffn }) },
        { noNullPrototype: true },
      ),
      { minLength: 1, maxLength: 2 },
    ),
    isDevelopment: fc.constant(true as const),
    suspendSleepMs: fc.nat(),
    commitHistory,
    takesOmittedResults: fc.constant(true as const),
    hasOmittedResults: fc.constant(true as const),
    isFromIngress: fc.constant(true as const),
    servesState: fc.constant(true as const),
    takesEarlyUndos: fc.constant(true as const),
    mayBeReplaced: fc.constant(true as const),
    recordedOn: text,
    deployment: text,
  },
  {
    noNullPrototype: true,
    requiredKeys: [
      "type",
      "invocationId",
      "knownEntries",
      "state",
      "partialState",
      "key",
      "retryCount",
      "sinceLastEntryMs",
      "randomSeed",
      "service",
      "handler",
      "attempt",
      "stepFailures",
      "recordedOn",
      "deployment",
    ],
  },
);

const error = fc.record(
  {
    type: fc.constant(MessageType.Error),
    code: uint32,
    message: text,
    stacktrace: text,
    relatedCommandIndex: uint32,
    relatedCommandName: text,
    relatedCommandType: uint32,
    nextRetryDelayMs: time,
    invalidEvents: fc.array(fc.record({ index: uint32, message: text }, { noNullPrototype: true }), {
      minLength: 1,
    }),
    commitQuestion,
    details: fc.string(),
    sawCancel: fc.constant(true as const),
    behavior: fc.constantFrom(...Object.values(ErrorBehavior)),
  },
  { noNullPrototype: true, requiredKeys: ["type", "code", "message", "stacktrace", "behavior"] },
);

const controlArbitraries: Readonly<Record<string, fc.Arbitrary<ProtocolMessage>>> = {
  Start: start,
  Suspension: suspension,
  Error: error,
  End: fc.constant({ type: MessageType.End }),
  ProposeRunCompletion: fc.record(
    { type: fc.constant(MessageType.ProposeRunCompletion), completionId: id, result },
    PLAIN,
  ),
  ProposeSchemaNote: fc.record(
    {
      type: fc.constant(MessageType.ProposeSchemaNote),
      note: fc.record(
        {
          subject: text,
          schema: text,
          isAsync: fc.constant(true as const),
          isUnstorable: fc.constant(true as const),
        },
        { ...PLAIN, requiredKeys: ["subject", "schema"] },
      ),
      result,
    },
    PLAIN,
  ),
  SetTags: fc.record(
    { type: fc.constant(MessageType.SetTags), tags: fc.dictionary(text, text, PLAIN) },
    PLAIN,
  ),
  StepOutput: fc.record(
    { type: fc.constant(MessageType.StepOutput), ...streamWrite, completionId: id, keepFailed: fc.boolean() },
    PLAIN,
  ),
  StepStopped: fc.record({ type: fc.constant(MessageType.StepStopped), completionId: id }, PLAIN),
  RunAck: fc.record(
    { type: fc.constant(MessageType.RunAck), completionId: id, links },
    { ...PLAIN, requiredKeys: ["type", "completionId"] },
  ),
  RunAttemptFailed: fc.record(
    {
      type: fc.constant(MessageType.RunAttemptFailed),
      completionId: id,
      failure,
      failures: uint32,
      nextDelayMs: time,
    },
    PLAIN,
  ),
  SuspendRequest: fc.constant({ type: MessageType.SuspendRequest }),
  FetchedState: fc.record(
    {
      type: fc.constant(MessageType.FetchedState),
      value: bytes,
      keys: fc.array(text, { maxLength: 4 }),
      rest: fc.array(fc.tuple(text, bytes), { maxLength: 4 }),
      isComplete: fc.boolean(),
    },
    { ...PLAIN, requiredKeys: ["type", "keys", "rest", "isComplete"] },
  ),
  AwaitingRequest: fc.constant({ type: MessageType.AwaitingRequest }),
  Awaiting: awaitingAs(MessageType.Awaiting),
};

/** A generator for every message type, keyed by its name in `MessageType`. */
export const messageArbitraries: Readonly<Record<string, fc.Arbitrary<ProtocolMessage>>> = {
  ...controlArbitraries,
  ...commandArbitraries,
  ...notificationArbitraries,
};

export const anyMessage: fc.Arbitrary<ProtocolMessage> = fc.oneof(...Object.values(messageArbitraries));
