/**
 * Classifies the rejection of an outbox row as temporary or final.
 *
 * A rejection is final if the row's idempotency key or workflow key belongs to an invocation. Retention frees that key eventually, and
 * a retry would then repeat the work. Every other rejection is temporary: the row has started nothing and duplicates nothing, so it is
 * safe to start it once the deployment, the settings, the queue or the row itself has changed.
 */

import { isCallKeyReusable, latestWorkflowRun, type Invocation, type Tables } from "@holdfast/engine";
import { HoldfastError, type ErrorCode } from "@holdfast/protocol";

import type { EngineAccess } from "../../runtime/index.ts";
import { requireHandler, requireActiveService } from "../call-target.ts";

/** The columns that determine which invocation a row corresponds to. */
export type OutboxTarget = {
  readonly handler: string;
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly idempotencyKey: string | undefined;
};

export type KeyOwnerCall = Pick<Invocation, "id" | "target">;

export type OutboxRejection = {
  readonly code?: ErrorCode;
  /** For the `error` column, whose readers can also read the input. */
  readonly message: string;
  /** For the log and for health problems. Set if the message can quote the input. */
  readonly redactedMessage?: string;
};

/**
 * A row is final if its `error` column starts with one of these codes and a colon. This is a stored format, because users'
 * tables contain such rows.
 */
export const OUTBOX_PERMANENT_ERROR_CODES = [
  "idempotency-conflict",
  "workflow-already-started",
] as const satisfies ErrorCode[];

/** Parses the `handler` column. Both names are empty unless it has the form SERVICE/HANDLER. */
export function parseOutboxHandler(row: OutboxTarget): {
  readonly service: string;
  readonly handler: string;
} {
  const [, service = "", handler = ""] = /^([^/]+)\/([^/]+)$/.exec(row.handler) ?? [];
  return { service, handler };
}

/** Returns the name of the row's event, or undefined if the row calls a handler. A service name cannot contain a colon. */
export function outboxEventName(row: OutboxTarget): string | undefined {
  return /^event:(.*)$/s.exec(row.handler)?.[1];
}

/** Returns a rejection if the row's handler is not registered with this engine. An event needs no handler. */
export function noHandlerRejection(tables: Tables, row: OutboxTarget): OutboxRejection | undefined {
  if (outboxEventName(row) !== undefined) return undefined;
  const { service, handler } = parseOutboxHandler(row);
  if (service === "")
    return {
      message: 'handler must be "SERVICE/HANDLER". Put the key of an object or workflow in object_key',
    };
  try {
    requireHandler(requireActiveService(tables, service), handler);
    return undefined;
  } catch (error) {
    if (error instanceof HoldfastError) return { code: error.code, message: error.message };
    throw error;
  }
}

/** Returns the invocation that holds the row's workflow key or idempotency key, even if its handler is no longer registered. */
export function findOutboxKeyOwner(engine: EngineAccess, row: OutboxTarget): KeyOwnerCall | undefined {
  if (outboxEventName(row) !== undefined) return undefined;
  const { tables } = engine;
  const { service, handler } = parseOutboxHandler(row);
  const { key = "", idempotencyKey } = row;
  const scope = row.scope === undefined ? {} : { scope: row.scope };
  const run = key === "" ? undefined : latestWorkflowRun(tables, { service, key, ...scope });
  const call = { service, handler, isRun: false, ...scope };
  const byIdempotencyKey = (objectKey: string): Readonly<Invocation> | undefined =>
    idempotencyKey === undefined
      ? undefined
      : tables.invocations.get(engine.invocationIdFor({ ...call, key: objectKey, idempotencyKey }));
  // A plain service takes no key, so a row that has one by mistake is still a duplicate of the keyless invocation.
  const owner = run?.target.handler === handler ? run : (byIdempotencyKey(key) ?? byIdempotencyKey(""));
  // An invocation that completed before its handler started has released its key.
  if (owner === undefined || isCallKeyReusable(tables, owner)) return undefined;
  return { id: owner.id, target: owner.target };
}

/** Returns the value for the `error` column. The instructions come first, because the value is truncated to 500 characters. */
export function outboxErrorColumnValue(
  owner: KeyOwnerCall | undefined,
  { code, message }: OutboxRejection,
): string {
  const cause = code === undefined ? message : `${code}: ${message}`;
  const advice = "This row is not retried. Delete it, or change its key and set error to NULL.";
  if (code === "idempotency-conflict") return `${code}: ${advice} ${message}`;
  if (owner === undefined) return cause;
  const final: (typeof OUTBOX_PERMANENT_ERROR_CODES)[number] =
    owner.target.kind === "run" ? "workflow-already-started" : "idempotency-conflict";
  return `${final}: ${advice} Its key belongs to ${owner.id}, and it was rejected with: ${cause}`;
}
