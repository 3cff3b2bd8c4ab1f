/**
 * The operations with which `LocalClient` uses an engine. In a cluster, they run on the leader, so their inputs and outputs must
 * be serializable. Replicas of different versions call each other, so names and fields may only be added.
 */

import {
  invocationSerial,
  rejectCompleted,
  type ApplyOutcome,
  declaredPromises,
  type LimitRuleChange,
  toObjectRowKey,
  type ObjectRef,
  type RecordBody,
} from "@holdfast/engine";
import {
  type EmitResponse,
  type EmitResult,
  type EncodedEvent,
  type HeaderPair,
  type StreamRef,
  type Subscriptions,
  type CompatibilityReport,
  type SinceName,
  encodeMessage,
  type FlowControl,
  HoldfastError,
  type InvocationActionResponse,
  isFirstWarning,
  MessageType,
  parseQueueConfig,
  type Result,
  type Schedules,
  type StreamTokenOptions,
} from "@holdfast/protocol";

import {
  actOnInvocationById,
  parseCallAction,
  parseCallFilter,
  filterWithWaitInfo,
  suspendHeldForFilter,
  ScheduleOperations,
  versionMarkerUsage,
} from "../../admin/index.ts";
import { checkEncodedInput } from "../../base/index.ts";
import {
  awakeableInputCheck,
  defaultCallLimits,
  toInvokeRecord,
  toDeliveryRecord,
  type ParsedCall,
  requireActiveService,
  requireIngressCallable,
  validateCall,
  validateAwakeableId,
  type InvokeRecord,
  invokeRejectionError,
  lookupWorkflowRun,
  type PromiseRef,
  proposeAwakeableResult,
  proposePromiseResult,
  rejectionToError,
  throwIfCancelWasLate,
} from "../../ingress/index.ts";
import {
  cancelStreamWriters,
  changeRules,
  FULL_STREAM_GRANT,
  verifyStreamToken,
  issueStreamToken,
  type Engine,
  type EngineAccess,
  newRuleWarning,
  setPauseRule,
  rejectIfPaused,
  liftPauseRule,
  sendEvent,
  proposeEvents,
  submitFailureReceipt,
} from "../../runtime/index.ts";
import { prepareEmbeddedInput, type PortableInput, warnOfServerHeaders } from "./local-input.ts";

/** The parts of `Holdfast` that run alongside the leader's engine. */
export type OperationHost = {
  readonly subscriptions: Subscriptions;
  unserved(): Promise<CompatibilityReport>;
};

export type OperationContext = {
  readonly engine: Engine;
  readonly host: OperationHost | undefined;
  readonly warn: (message: string) => void;
  /** The outcomes of the proposals that earlier leaders recorded for this request, by index. */
  readonly recorded: ReadonlyArray<ApplyOutcome | undefined>;
  /** Proposes the request's next record, unless its outcome is in `recorded`. */
  readonly propose: (body: RecordBody) => Promise<ApplyOutcome>;
};

type Submission = Pick<ParsedCall, "service" | "handler" | "kind" | "key" | "mode" | "delay"> & {
  readonly idempotencyKey: string | undefined;
  readonly flow: FlowControl;
  readonly queueing: ReturnType<typeof parseQueueConfig>;
  readonly input: PortableInput;
  readonly headers: readonly HeaderPair[];
  readonly url: string;
};

export type Submitted = { readonly id: string; readonly isNew: boolean; readonly isDelivery: boolean };

type Signatures = {
  submit(call: Submission): Submitted;
  findRun(run: ObjectRef, handler: string, mustExist: boolean): string;
  result(id: string): Result;
  output(id: string): Result | undefined;
  recordFailureReceipt(id: string): void;
  cancel(id: string): void;
  resume(id: string): void;
  act(id: string, request: ReturnType<typeof parseCallAction>): InvocationActionResponse;
  settleAwakeable(id: string, result: Result): boolean;
  settlePromise(promise: PromiseRef, result: Result): boolean;
  emit(event: EncodedEvent): EmitResponse;
  emitAll(events: readonly EncodedEvent[]): EmitResult[];
  /** Does nothing. Afterward, as after any operation, the caller's tables contain everything that was acknowledged. */
  catchUp(): void;
  addWaitInfo(filter: ReturnType<typeof parseCallFilter>): Awaited<ReturnType<typeof filterWithWaitInfo>>;
  streamToken(stream: StreamRef, options: StreamTokenOptions): string;
  cancelStream(stream: StreamRef, token: string | undefined, invocationId: string | undefined): number;
  changeRules(changes: readonly LimitRuleChange[]): void;
  pauseCalls(pattern: string, because: string, refuse: boolean): void;
  resumeCalls(pattern: string): void;
  readSchedules(method: "get" | "list", args: readonly unknown[]): unknown;
  changeSchedules(method: keyof Schedules, args: readonly unknown[]): unknown;
  readSubscriptions(method: "get" | "list", args: readonly unknown[]): unknown;
  changeSubscriptions(method: keyof Subscriptions, args: readonly unknown[]): unknown;
  unserved(): CompatibilityReport;
  sinceNames(): readonly SinceName[];
  activate(): void;
};

export type OperationName = keyof Signatures;
export type OperationArgs<Name extends OperationName> = Parameters<Signatures[Name]>;
export type OperationOutput<Name extends OperationName> =
  | ReturnType<Signatures[Name]>
  | Promise<ReturnType<Signatures[Name]>>;

type Operation<Name extends OperationName> = {
  /**
   * What the next leader does with a request whose response was lost:
   * - "repeat": runs it again, which is harmless.
   * - "replay": runs it again with the recorded outcomes. The operation must write only through `OperationContext.propose`.
   * - "once": runs it only if the log proves that it never started.
   */
  readonly recovery: "repeat" | "replay" | "once";
  readonly run: (context: OperationContext, ...args: OperationArgs<Name>) => OperationOutput<Name>;
};

export const OPERATIONS: { readonly [Name in OperationName]: Operation<Name> } = {
  submit: { recovery: "replay", run: submit },
  findRun: { recovery: "repeat", run: findRun },
  result: { recovery: "repeat", run: awaitResult },
  output: {
    recovery: "repeat",
    run: (context, id) => {
      const row = context.engine.tables.invocations.get(id);
      return row !== undefined && row.result === undefined ? undefined : awaitResult(context, id);
    },
  },
  recordFailureReceipt: { recovery: "repeat", run: ({ engine }, id) => submitFailureReceipt(engine, id) },
  cancel: {
    recovery: "replay",
    run: async ({ propose }, id) =>
      throwIfCancelWasLate(id, requireAccepted(await propose({ kind: "cancel", id }), id)),
  },
  resume: {
    recovery: "replay",
    run: async ({ propose }, id) =>
      void requireAccepted(await propose({ kind: "resume", id, deployment: undefined }), id),
  },
  act: { recovery: "once", run: ({ engine }, id, request) => actOnInvocationById(engine, id, request) },
  settleAwakeable: { recovery: "replay", run: settleAwakeable },
  settlePromise: { recovery: "replay", run: settlePromise },
  emit: { recovery: "replay", run: (context, event) => sendEvent(requestEngine(context), event) },
  emitAll: { recovery: "replay", run: (context, events) => proposeEvents(requestEngine(context), events) },
  catchUp: { recovery: "repeat", run: () => {} },
  addWaitInfo: {
    recovery: "repeat",
    async run({ engine }, filter) {
      await suspendHeldForFilter(engine, filter);
      return filterWithWaitInfo(engine, filter);
    },
  },
  streamToken: {
    recovery: "repeat",
    run: async ({ engine }, stream, options) => (await issueStreamToken(engine, stream, options)).token,
  },
  cancelStream: {
    recovery: "once",
    run: ({ engine }, stream, token, invocationId) => {
      const grant = token === undefined ? FULL_STREAM_GRANT : verifyStreamToken(engine, stream, token);
      return cancelStreamWriters(engine, stream, grant, invocationId);
    },
  },
  changeRules: {
    recovery: "once",
    run: async (context, changes) => {
      await changeRules(context.engine, changes);
      for (const { pattern, rule } of changes) if (rule !== undefined) warnAboutRule(context, pattern);
    },
  },
  pauseCalls: {
    recovery: "once",
    run: async (context, pattern, because, refuse) =>
      warnAboutRule(context, (await setPauseRule(context.engine, pattern, { because, refuse })).pattern),
  },
  resumeCalls: {
    recovery: "once",
    run: async ({ engine }, pattern) => void (await liftPauseRule(engine, pattern)),
  },
  readSchedules: { recovery: "repeat", run: callSchedules },
  changeSchedules: { recovery: "once", run: callSchedules },
  readSubscriptions: { recovery: "repeat", run: callSubscriptions },
  changeSubscriptions: { recovery: "once", run: callSubscriptions },
  unserved: { recovery: "repeat", run: (context) => requireHost(context).unserved() },
  sinceNames: { recovery: "repeat", run: ({ engine }) => versionMarkerUsage(engine) },
  activate: { recovery: "repeat", run: async ({ engine }) => void (await engine.activate()) },
};

export function runOperation<Name extends OperationName>(
  context: OperationContext,
  name: Name,
  args: OperationArgs<Name>,
): OperationOutput<Name> {
  return OPERATIONS[name].run(context, ...args);
}

async function submit(
  { engine, warn, recorded: [recorded], propose }: OperationContext,
  submission: Submission,
): Promise<Submitted> {
  const { service, handler, kind, mode, flow, delay, queueing } = submission;
  const manifest = engine.tables.service(service)?.handlers.get(handler);
  const isDelivery = manifest?.verifies === true;
  // Do not validate a recorded call again, because the code or the rules may have changed.
  if (recorded !== undefined) return toSubmitted(recorded, undefined, isDelivery);
  if (engine.tables.retirement(service) !== undefined) requireActiveService(engine.tables, service);
  const prepared = prepareEmbeddedInput(
    engine,
    manifest,
    isDelivery ? { ...submission, key: submission.key.toWellFormed() } : submission,
  );
  // Await only if necessary, so that other calls are proposed in the order in which they were made.
  const {
    key: preparedKey,
    idempotencyKey,
    value,
    headers,
  } = prepared instanceof Promise ? await prepared : prepared;
  const key = storedKey(engine, { service, key: preparedKey, ...flow });
  const parsed = { service, handler, kind, key, mode, flow, idempotencyKey, delay, queueing };
  const call = validateCall(parsed, engine.now());
  warnIfServerRejects(parsed, warn);
  if (!isDelivery) warnOfServerHeaders(headers, idempotencyKey !== undefined, warn);
  const message = encodeMessage({ type: MessageType.Input, headers, value });
  const input = { input: message, digest: undefined };
  const record = isDelivery
    ? toDeliveryRecord(engine, call, parsed, value, input)
    : toInvokeRecord(engine, call, value, input);
  rejectIfPaused(engine.tables, record);
  return toSubmitted(await propose(record), record, isDelivery);
}

/** `record` is undefined for a recorded outcome. Only a call that is sent to another partition has no ID in its outcome. */
function toSubmitted(
  outcome: ApplyOutcome,
  record: InvokeRecord | undefined,
  isDelivery: boolean,
): Submitted {
  if (!outcome.ok)
    throw record === undefined ? rejectionToError(outcome) : invokeRejectionError(outcome, record);
  const { id = record?.id ?? "", existed } = outcome.detail ?? {};
  return { id, isNew: existed !== true, isDelivery };
}

/** Without this warning, a call could pass its tests and fail in production. */
function warnIfServerRejects(call: ParsedCall, warn: OperationContext["warn"]): void {
  try {
    requireIngressCallable(call, defaultCallLimits);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    const subject = `A server would reject this call to ${call.service}/${call.handler} with ${error.code}`;
    if (isFirstWarning(warn, subject)) warn(`${subject}: ${error.message}`);
  }
}

/**
 * Normalizes a key to the form that handler calls and HTTP requests use. A lone surrogate, as in a string that was cut
 * inside an emoji, cannot be encoded as UTF-8 and is replaced. If data is already stored under the original key, the
 * original key is used.
 */
export function storedKey(engine: EngineAccess, name: ObjectRef): string {
  const isKnown = name.key.isWellFormed() || engine.tables.objects.get(toObjectRowKey(name)) !== undefined;
  return isKnown ? name.key : name.key.toWellFormed();
}

function findRun({ engine }: OperationContext, run: ObjectRef, handler: string, mustExist: boolean): string {
  const { id, missing } = lookupWorkflowRun(engine, { ...run, key: storedKey(engine, run) }, handler);
  if (mustExist && engine.tables.invocations.get(id) === undefined) throw missing();
  return id;
}

function awaitResult({ engine }: OperationContext, id: string): Promise<Result> {
  const row = engine.tables.invocations.get(id);
  if (row === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
  const { result } = row;
  if (result === undefined)
    return new Promise(
      (resolve) => void engine.addWaiter({ id, serial: invocationSerial(row), onCompleted: resolve }),
    );
  if (engine.isPassive) return Promise.resolve(result);
  // The result may not be durable yet. An empty proposal resolves once it is.
  return engine.propose({ kind: "timers-fired", keys: [] }).then(() => result);
}

async function settleAwakeable(context: OperationContext, text: string, result: Result): Promise<boolean> {
  const engine = requestEngine(context);
  const id = validateAwakeableId(text);
  if (result.kind === "value" && context.recorded.length === 0)
    checkEncodedInput(result.value, awakeableInputCheck(engine.tables, text, id));
  const status = await proposeAwakeableResult(engine, { text, id }, result, "ingress");
  if (status === "completed") requireAccepted(rejectCompleted(id.invocationId), id.invocationId);
  if (status === "not-found") throw new HoldfastError("awakeable-not-found", { awakeableId: text });
  return status === "accepted";
}

async function settlePromise(
  context: OperationContext,
  promise: PromiseRef,
  result: Result,
): Promise<boolean> {
  const { engine, recorded } = context;
  const address = { ...promise, key: storedKey(engine, promise) };
  if (result.kind === "value" && recorded.length === 0) {
    const { service, name } = address;
    const certain = declaredPromises(engine.tables, address)?.get(name);
    checkEncodedInput(result.value, { what: { service, handler: name, promise: name }, certain });
  }
  return !(await proposePromiseResult(context, address, result)).existed;
}

/** Returns a view of the engine whose proposals belong to the request. */
function requestEngine({ engine, propose }: OperationContext): Parameters<typeof sendEvent>[0] {
  return { tables: engine.tables, invocationIdFor: (address) => engine.invocationIdFor(address), propose };
}

function warnAboutRule({ engine, warn }: OperationContext, pattern: string): void {
  const warning = newRuleWarning(engine.tables, pattern);
  if (warning !== undefined) warn(warning);
}

function callSchedules(
  { engine }: OperationContext,
  method: keyof Schedules,
  args: readonly unknown[],
): unknown {
  const schedules = new ScheduleOperations(engine);
  return Reflect.apply(schedules[method], schedules, args);
}

function callSubscriptions(
  context: OperationContext,
  method: keyof Subscriptions,
  args: readonly unknown[],
): unknown {
  const { subscriptions } = requireHost(context);
  return Reflect.apply(subscriptions[method], subscriptions, args);
}

function requireHost({ host }: OperationContext): OperationHost {
  if (host === undefined) throw new Error("This operation requires an engine from Holdfast.open");
  return host;
}

function requireAccepted(outcome: ApplyOutcome, invocationId: string): ApplyOutcome {
  if (!outcome.ok) throw rejectionToError(outcome, { invocationId });
  return outcome;
}
