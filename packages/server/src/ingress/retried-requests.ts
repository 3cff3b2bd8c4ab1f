/**
 * Prevents a forwarded request from taking effect twice when it is repeated because its response was lost. See
 * docs/internals/decisions/shared-log.md#repeated-requests.
 */

import {
  isCallKeyReusable,
  callRoutingKey,
  latestWorkflowRun,
  streamKey,
  type Invocation,
  type RoutableCall,
  type Tables,
  newestContinuation,
} from "@holdfast/engine";
import { HoldfastError, IngressHeader, MINUTE, type StreamRef } from "@holdfast/protocol";

import { type PeerForwardingInfo, type HttpRequest, type HttpResponse, sendError } from "../base/index.ts";
import { type EngineAccess, purgedUpToTime } from "../runtime/index.ts";
import type { InvokeRecord } from "./invoke-record.ts";
import { mayBePastRetention, type RetentionSetting } from "./past-retention-periods.ts";
import { promiseResult, requireRunHandler, type PromiseRef } from "./workflow-promises.ts";

/** Added to the age of a request. It covers the time in transit and in queues, and the clock difference between leaders. */
const MARGIN_MS = MINUTE;
/** Limits the retention period of an invocation without a key, because older leaders did not record early removals. */
const RETENTION_MS_MAX = 5 * MINUTE;

/** Returns the earliest time at which an attempt of the request may have been accepted. Call this when the request arrives. */
export function firstRequestAt(engine: EngineAccess, { ageMs = 0 }: PeerForwardingInfo): number {
  return engine.now() - ageMs - MARGIN_MS;
}

/** `since` is the result of `firstRequestAt`. */
export type ForwardRetryInfo = { readonly requestId: string; readonly since: number };

/** Returns undefined if the request is not repeated. */
export function detectForwardRetry(
  engine: EngineAccess,
  { forwarded }: HttpRequest,
): ForwardRetryInfo | undefined {
  if (forwarded?.isRepeated !== true) return undefined;
  return { requestId: forwarded.requestId, since: firstRequestAt(engine, forwarded) };
}

/**
 * Returns the invocation that an earlier attempt of the request created. Returns undefined if it is safe to propose the
 * record, and "unknown" if an earlier attempt may have run without leaving an invocation that can be found.
 */
export function findRetriedInvocation(
  engine: EngineAccess,
  { requestId, since }: ForwardRetryInfo,
  record: InvokeRecord,
): Readonly<Invocation> | "unknown" | undefined {
  const { tables } = engine;
  const row = tables.invocations.get(record.id);
  const hasKey = record.idempotencyKey !== undefined || record.target.kind === "run";
  if (row !== undefined && !hasKey) return row;
  // An invocation with a key can belong to another request. The state machine then reports a conflict, or reuses a free key.
  const holder = row ?? (record.target.kind === "run" ? latestWorkflowRun(tables, record.target) : undefined);
  // If an earlier attempt was cancelled or superseded before it started, reusing its key would undo that. An
  // invocation that is older than the request proves that no earlier attempt created one.
  if (holder !== undefined && isCallKeyReusable(tables, holder))
    return holder.attempt === 0 && holder.createdAt >= since ? "unknown" : undefined;
  if (holder !== undefined)
    return row?.inputHash === record.inputHash ? newestContinuation(tables, row) : undefined;
  if (mayPartitionHaveChanged(tables, since, { ...record.target, idempotencyKey: record.idempotencyKey }))
    return findMoved(engine, requestId, record) ?? "unknown";
  if (purgedUpToTime(tables, "purge") >= since || (!hasKey && purgedUpToTime(tables, "budget") >= since))
    return "unknown";
  return mayBePastRetention(engine, callRetention(tables, record), since) ? "unknown" : undefined;
}

/** Returns true if a rule that determines the call's partition and ID may have changed since the request was first sent. */
export function mayPartitionHaveChanged(tables: Tables, since: number, call: RoutableCall): boolean {
  const { placement, regroupedAt } = tables.partitions;
  if (regroupedAt === undefined || regroupedAt < since) return false;
  return callRoutingKey(placement, call) === undefined;
}

/** Looks in this partition for both IDs that the call can have: inside its group, and outside it. */
function findMoved(
  engine: EngineAccess,
  request: string,
  record: InvokeRecord,
): Readonly<Invocation> | undefined {
  const { service, handler, key } = record.target;
  const { invocations } = engine.tables;
  const call = { service, handler, key, isRun: false, request };
  return (
    invocations.get(engine.invocationIdFor({ ...call, isUngrouped: true })) ??
    invocations.get(
      engine.invocationIdFor({ ...call, queueing: { ...record.extras?.queueing, singleton: "drop" } }),
    )
  );
}

/** Returns true if an earlier attempt may have sent events whose IDs have expired. */
export function mayHaveExpiredEvents(engine: EngineAccess, { since }: ForwardRetryInfo): boolean {
  return mayBePastRetention(engine, eventRetention(engine.tables), since);
}

export function eventRetention({ settings }: Tables): RetentionSetting {
  return { subject: "events", ms: settings.eventRetentionMs ?? Infinity };
}

/** Returns true if a writer of the stream may have started after an earlier attempt cancelled the other writers. */
export function mayHaveNewStreamWriters(
  { tables }: EngineAccess,
  { since }: ForwardRetryInfo,
  stream: StreamRef,
): boolean {
  for (const id of tables.sequences.streams.get(streamKey(stream))?.writers.keys() ?? [])
    if ((tables.invocations.get(id)?.createdAt ?? Infinity) >= since) return true;
  return false;
}

/**
 * Returns true if an earlier attempt may have settled the promise for a run that has since been removed. Settling the promise
 * again would pass the result to the next run with that key.
 */
export function mayHaveExpiredPromise(
  engine: EngineAccess,
  { since }: ForwardRetryInfo,
  promise: PromiseRef,
): boolean {
  const { tables } = engine;
  if (promiseResult(tables, promise) !== undefined) return false;
  if ((latestWorkflowRun(tables, promise)?.createdAt ?? Infinity) < since) return false;
  return (
    purgedUpToTime(tables, "purge") >= since ||
    mayBePastRetention(engine, workflowRetention(tables, promise.service), since)
  );
}

export function workflowRetention(tables: Tables, service: string): RetentionSetting {
  const row = tables.service(service);
  const settings = row && tables.handlerSettings(row.deployment, service, requireRunHandler(row).name);
  return { subject: `workflow/${service}`, ms: settings?.workflowRetentionMs ?? Infinity };
}

/** Responds with an `outcome-unknown` error that forwarding servers and clients do not retry. */
export function sendUnknownOutcome(res: HttpResponse, onInternalError: (error: unknown) => void): void {
  const message =
    "The response to this request was lost, and the server cannot determine whether the request took effect";
  const hint =
    "Check whether the request took effect before you retry. A retry can repeat the effect, even with an idempotency key.";
  const error = new HoldfastError("outcome-unknown", {}, { message, hint });
  sendError(res, error, "ingress", onInternalError, [IngressHeader.final, "true"]);
}

/** Returns the minimum time for which the call's invocation is retained after it completes. */
export function callRetention(tables: Tables, { target, idempotencyKey }: InvokeRecord): RetentionSetting {
  const { service, handler, kind } = target;
  const settings = tables.handlerSettings(tables.service(service)?.deployment, service, handler);
  if (kind === "run") return { subject: `workflow/${service}`, ms: settings.workflowRetentionMs };
  if (idempotencyKey !== undefined)
    return { subject: `idempotency/${service}/${handler}`, ms: settings.idempotencyRetentionMs };
  return {
    subject: `journal/${service}/${handler}`,
    ms: Math.min(settings.journalRetentionMs, RETENTION_MS_MAX),
  };
}
