/**
 * Supplies the call fields that Restate's journals record but the handler does not send. Restate's tools need all of them.
 * If one is missing, they show the call without its callee.
 */

import type { Tables } from "@holdfast/engine";
import type { CallCommand, HandlerKind, OneWayCallCommand } from "@holdfast/protocol";

export type CalledTarget =
  | { readonly Service: Address }
  | { readonly VirtualObject: KeyedAddress }
  | { readonly Workflow: KeyedAddress };

export type CallMessage = CallCommand | OneWayCallCommand;
type Duration = { readonly secs: number; readonly nanos: number };
type Retention = {
  readonly completion_retention_duration: Duration;
  readonly journal_retention_duration: Duration;
};
type Address = { readonly name: string; readonly handler: string; readonly scope: string | null };
type KeyedAddress = Address & { readonly key: string; readonly handler_ty: string };

/**
 * Describes a call's target using the service's current registration. If the service is no longer registered, a keyed call
 * is assumed to target a virtual object.
 */
export function calledTarget(tables: Tables, message: CallMessage): CalledTarget {
  const { service: name, key, handler, scope = null } = message;
  if (key === "") return { Service: { name, handler, scope } };
  const address = { name, key, handler, scope };
  const kind = kindOf(tables, name, handler);
  if (tables.service(name)?.manifest.kind === "workflow")
    return { Workflow: { ...address, handler_ty: kind === "run" ? "Workflow" : "Shared" } };
  return { VirtualObject: { ...address, handler_ty: kind === "shared" ? "Shared" : "Exclusive" } };
}

function kindOf(tables: Tables, service: string, handler: string): HandlerKind | undefined {
  return tables.service(service)?.handlers.get(handler)?.kind;
}

/** An empty span, because the journal stores no trace context for calls. */
export const NO_SPAN = {
  span_context: {
    trace_id: Array.from({ length: 16 }, () => 0),
    span_id: Array.from({ length: 8 }, () => 0),
    trace_flags: 0,
    is_remote: false,
    trace_state: "",
  },
  cause: null,
};

/** Returns the callee's current retention settings. */
export function calleeRetention(
  tables: Tables,
  { service, handler, idempotencyKey }: CallMessage,
): Retention {
  const settings = tables.handlerSettings(undefined, service, handler);
  const completion =
    kindOf(tables, service, handler) === "run"
      ? settings.workflowRetentionMs
      : idempotencyKey === undefined
        ? 0
        : settings.idempotencyRetentionMs;
  return {
    completion_retention_duration: duration(completion),
    journal_retention_duration: duration(settings.journalRetentionMs),
  };
}

function duration(ms: number): Duration {
  return { secs: Math.floor(ms / 1_000), nanos: (ms % 1_000) * 1_000_000 };
}
