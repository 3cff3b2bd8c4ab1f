/** Waits for the result of an earlier invocation, or returns the result if there already is one. */

import { chainPrincipalOf, type Invocation, invocationSerial, type Tables } from "@holdfast/engine";
import { HoldfastError, IngressHeader } from "@holdfast/protocol";

import { type HttpResponse, sendError, sendJson } from "../base/index.ts";
import { isPublicHandler } from "./call-target.ts";
import { errorSender, idempotencyExpiryHeader, type IngressContext } from "./call.ts";
import type { CallLookup } from "./invocation-lookup.ts";
import { toPublicFailure, respondResult } from "./outcome-response.ts";
import { outputContentTypeOf, type OutputContentType } from "./restate-content-types.ts";

// Determines who owns an invocation when authentication is enabled. The owner is the principal who called it, or who started
// the chain of calls that led to it. The result of a workflow is readable by every caller who may call the workflow.

/** The maximum length of a call chain that is followed. A longer chain has no owner. */
const DEPTH_MAX = 100;

/**
 * Returns true if the caller may read an invocation's result. The caller must own the invocation, and be allowed to call its
 * handler. If `principal` is undefined, authentication is disabled, and knowing the ID is enough, except for a
 * webhook delivery: its ID follows from a provider's ID, which is not a secret.
 */
function mayReadResult(tables: Tables, row: Readonly<Invocation>, principal: string | undefined): boolean {
  const { service, handler, kind } = row.target;
  const known = tables.service(service);
  const manifest = known?.handlers.get(handler);
  if (principal === undefined) return manifest?.verifies !== true;
  if (known === undefined || manifest === undefined || !isPublicHandler(known, manifest)) return false;
  return kind === "run" || ownerOf(tables, row) === principal;
}

/** Returns the principal who started the chain of calls, or undefined if there was none or it is no longer known. */
function ownerOf(tables: Tables, row: Readonly<Invocation>): string | undefined {
  let current: Readonly<Invocation> | undefined = row;
  for (let depth = 0; current !== undefined && depth < DEPTH_MAX; depth++) {
    // With several partitions, the caller's row may not be here.
    const principal = chainPrincipalOf(current);
    if (principal !== undefined) return principal;
    const { kind, id }: Invocation["source"] = current.source;
    if (kind === "ingress") return id === "" ? undefined : id;
    current = tables.invocations.get(id);
  }
  return undefined;
}

/** Responds once the invocation has completed. */
export function handleAttach(context: IngressContext, res: HttpResponse, lookup: CallLookup): void {
  const { id } = lookup;
  const row = findUnfinished(context, res, lookup);
  if (row === undefined) return;
  context.waiting.requireCapacity();
  const type = outputOf(context, row);
  context.waiting
    .add(res)
    .waitFor(id, invocationSerial(row), (result) => respondResult(context, res, id, result, type));
}

/** Responds immediately with the outcome, or with `output-not-ready`. */
export function respondOutput(context: IngressContext, res: HttpResponse, lookup: CallLookup): void {
  const { id } = lookup;
  const row = findUnfinished(context, res, lookup);
  if (row === undefined) return;
  const notReady = new HoldfastError("output-not-ready", { invocationId: id, status: row.status });
  const reject = (error: HoldfastError): void =>
    sendError(res, error, "ingress", context.onInternalError, [IngressHeader.invocationId, id]);
  context.engine.whenLeading(() => reject(notReady), reject);
}

/** Responds immediately with the status, and the failure if there is one. */
export function sendInvocationStatus(context: IngressContext, res: HttpResponse, lookup: CallLookup): void {
  const { id } = lookup;
  const row = findReadable(context, id);
  if (row === undefined) {
    sendNotFound(context, res, lookup);
    return;
  }
  const { result, attempt } = row;
  const stage = row.status === "completed" ? "completed" : attempt === 0 ? "created" : "started";
  const body = { stage, ...(result?.kind === "failure" ? { error: toPublicFailure(result.failure) } : {}) };
  context.engine.whenDurable(
    () => sendJson(res, 200, body, [IngressHeader.invocationId, id]),
    errorSender(context, res),
  );
}

/** Returns the invocation if it has not completed. Otherwise responds with its outcome, or with "not found". */
function findUnfinished(
  context: IngressContext,
  res: HttpResponse,
  lookup: CallLookup,
): Readonly<Invocation> | undefined {
  const row = findReadable(context, lookup.id);
  if (row === undefined) sendNotFound(context, res, lookup);
  else if (row.status === "completed") sendStored(context, res, row, lookup);
  else return row;
  return undefined;
}

function sendStored(
  context: IngressContext,
  res: HttpResponse,
  row: Readonly<Invocation>,
  { id, missing }: CallLookup,
): void {
  const { engine } = context;
  const { result } = row;
  // Send the expiry header only for calls that can be repeated to get the same result: idempotent calls and workflow runs.
  const isRepeatable = row.idempotencyKey !== undefined || row.target.kind === "run";
  const headers = isRepeatable ? idempotencyExpiryHeader(engine, id) : [];
  const type = outputOf(context, row);
  if (result === undefined) throw missing();
  engine.whenDurable(() => respondResult(context, res, id, result, type, headers), errorSender(context, res));
}

function outputOf({ engine }: IngressContext, { target }: Readonly<Invocation>): OutputContentType {
  return outputContentTypeOf(engine.tables.service(target.service), target.handler);
}

/**
 * Returns the invocation if the caller may read it. Another principal's invocation counts as missing, so that its existence
 * is not revealed.
 */
function findReadable({ engine, principal }: IngressContext, id: string): Readonly<Invocation> | undefined {
  const row = engine.tables.invocations.get(id);
  return row === undefined || !mayReadResult(engine.tables, row, principal) ? undefined : row;
}

/**
 * Responds with "not found" once the current state is durable. The wait is needed because an invocation without retention is
 * removed when it completes, and a crash could still undo that completion.
 */
function sendNotFound(context: IngressContext, res: HttpResponse, { missing }: CallLookup): void {
  const reject = errorSender(context, res);
  context.engine.whenDurable(() => reject(missing()), reject);
}
