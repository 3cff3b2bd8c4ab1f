/** Implements `ctx.call` and its `undo` option. */
import { MessageType, type AnyHandlerRef } from "@holdfast/protocol";

import type { CallPromise, CallUndo, CompensatingCall, UndoableCallOptions } from "../context.ts";
import { CALL_OPTION_KEYS } from "../definition/option-names.ts";
import { describeArg, UsageError } from "../errors.ts";
import type { StackCutoffFn } from "../replay/command-tracker.ts";
import type { CallRequest } from "../replay/compensating-calls.ts";
import { suppressUnhandledRejection } from "../replay/derived-promise.ts";
import { watchPromise } from "../replay/development/unconsumed-handles.ts";
import type { ResultDecoder } from "../replay/durable-operations.ts";
import { checkCtxOptions, checkIdempotencyKey } from "../replay/option-checks.ts";
import { optionalScopeField, readVoidResult } from "../replay/session-codec.ts";
import type { HandlerSession } from "../replay/session.ts";
import { withFollows } from "../replay/undo-order.ts";
import { splitCallArgs } from "./call-arguments.ts";
import { parseIdempotencyKey, toHeaderPairs } from "./validate-arguments.ts";

const UNDO_USAGE = "undo: (result, call) => call(payments.refund, result)";

export function startHandlerCall(
  session: HandlerSession,
  ref: AnyHandlerRef,
  args: readonly unknown[],
  entry: StackCutoffFn,
): CallPromise<unknown> {
  const { request, undo } = parseCall(session, ref, args);
  const { service, handler, key } = request;
  const name = `${service}/${handler}`;
  if (undo !== undefined && request.idempotencyKey !== undefined)
    throw new UsageError(
      `The call to ${name} cannot have both undo and idempotencyKey, because a later call with the key would receive the undone result. Remove idempotencyKey.`,
    );
  const invocationIdCompletionId = session.nextCompletionId();
  const hasUndo = undo && ({ hasUndo: true } as const);
  const build = (completionId: number) =>
    withFollows(
      { type: MessageType.Call, ...request, invocationIdCompletionId, completionId, ...hasUndo } as const,
      session.follows,
    );
  // Start waiting for the callee's id before issuing the call. The id notification always arrives first, even on replay,
  // so the id is known when the output is read.
  const idAwaited = { kind: "completion", id: invocationIdCompletionId } as const;
  const calleeId = session.expect("call id", name, idAwaited, readVoidResult);
  const location = { kind: "output", service, handler, key, ...optionalScopeField(request) } as const;
  const read: ResultDecoder<unknown> = (result) => {
    const id = calleeId.callResult;
    return session.values.reader(
      id?.kind === "invocation-id" ? { ...location, invocationId: id.id } : location,
    )(result);
  };
  const call = session.request("call", name, build, read, entry);
  calleeId.call = call;
  if (undo !== undefined && call.isRegistered)
    session.undos.add({
      call,
      completionId: invocationIdCompletionId + 1,
      compensate: (result) => toCompensation(session, name, undo, read(result)),
    });
  else if (call.isRegistered) session.undos.withoutUndo.add(call);
  return Object.defineProperty(watchPromise(session, call.promise, entry, "ctx.call", name), "invocationId", {
    value: calleeId.promise,
  }) as unknown as CallPromise<unknown>;
}

function parseCall(
  session: HandlerSession,
  ref: AnyHandlerRef,
  args: readonly unknown[],
): { readonly request: CallRequest; readonly undo: CallUndo<unknown> | undefined } {
  const { service, handler, key, flow, parameter, options } = splitCallArgs<UndoableCallOptions<unknown>>(
    session,
    ref,
    args,
  );
  const headers = toHeaderPairs(options?.headers);
  const idempotencyKey = parseIdempotencyKey(options?.idempotencyKey, "idempotencyKey");
  checkIdempotencyKey(session, options?.idempotencyKey, "ctx.call");
  checkCtxOptions(session, options, CALL_OPTION_KEYS, "ctx.call");
  const undo = options?.undo ?? undefined;
  if (undo !== undefined && typeof undo !== "function")
    throw new UsageError(
      `The undo of a call must be a function, but got ${describeArg(undo)}. Use the form ${UNDO_USAGE}.`,
    );
  if (
    undo !== undefined &&
    session.start.endsCalls !== true &&
    session.start.isTrial !== true &&
    !session.peekRecorded()
  )
    throw new UsageError(
      "The undo of a call requires a newer server. This server cannot end the calls of a failed handler.",
    );
  const keyField = idempotencyKey === undefined ? {} : { idempotencyKey };
  return { request: { service, handler, key, parameter, headers, ...keyField, ...flow }, undo };
}

/** Throws a UsageError unless the function describes exactly one call, so that no compensation is dropped silently. */
function toCompensation(
  session: HandlerSession,
  name: string,
  undo: CallUndo<unknown>,
  result: unknown,
): CallRequest {
  const description: CompensatingCall = { "~compensatingCall": true };
  const calls: Array<ReturnType<typeof parseCall>> = [];
  const returned: unknown = undo(result, (ref, ...args) => {
    const parsed = parseCall(session, ref, args);
    if (ref.kind === "run" || parsed.request.idempotencyKey !== undefined)
      throw new UsageError(
        `The undo of the call to ${name} cannot start a workflow or have an idempotencyKey, because it would not run again after a restart. Call a service or an object without that option.`,
      );
    calls.push(parsed);
    return description;
  });
  if (returned instanceof Promise) suppressUnhandledRejection(returned);
  const [call] = calls;
  if (returned === description && calls.length === 1 && call !== undefined && call.undo === undefined)
    return call.request;
  throw new UsageError(
    `The undo of the call to ${name} must return one call that has no undo, without using ctx or await. Use the form ${UNDO_USAGE}.`,
  );
}
