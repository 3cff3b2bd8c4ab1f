/** Determines the partition of a new call. */
import type { Queueing } from "@holdfast/protocol";

import { callRoutingKey, type RoutableCall } from "../../partition-placement.ts";
import type { OptionalCallFields, HandlerTarget } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { Rejection } from "../core/apply-context.ts";
import { resolveQueueOptions } from "../limits/limit-rules.ts";
import { callGroupKey } from "./call-groups.ts";

export type CallToRoute = RoutableCall & {
  readonly handler: string;
  readonly queueing?: Queueing | undefined;
};

/** Like `callRoutingKey`, but also keeps a `debounce` or `singleton` group together. Returns undefined if any partition will do. */
export function callGroupRoutingKey(tables: Tables, call: CallToRoute): string | undefined {
  const { placement } = tables.partitions;
  return (
    callRoutingKey(placement, call) ?? (placement === undefined ? undefined : plainGroupKey(tables, call))
  );
}

function plainGroupKey(tables: Tables, { service, handler, queueing: own }: CallToRoute): string | undefined {
  const target: HandlerTarget = { service, handler, key: "", kind: "plain" };
  const queueing = resolveQueueOptions(tables, target, own);
  return queueing === undefined ? undefined : callGroupKey({ target, extras: { queueing } });
}

/** Rejects a call that its idempotency key would place in one partition, and its group in another. */
export function rejectSplitCallGroup(
  tables: Tables,
  call: {
    readonly target: HandlerTarget;
    readonly idempotencyKey: string | undefined;
    readonly extras?: OptionalCallFields | undefined;
  },
): Rejection | undefined {
  const { placement } = tables.partitions;
  const { target, idempotencyKey, extras } = call;
  if (
    placement === undefined ||
    idempotencyKey === undefined ||
    callRoutingKey(placement, target) !== undefined
  )
    return undefined;
  if (plainGroupKey(tables, { ...target, queueing: extras?.queueing }) === undefined) return undefined;
  return {
    code: "idempotency-key-invalid",
    message:
      `With several partitions, a call to ${target.service}/${target.handler} cannot have both an idempotency key and debounce or singleton. ` +
      "Give the call a scope, or pin the service",
  };
}

/** Rejects a record whose invocation belongs to another partition. The server forwards such requests, so this is a safeguard. */
export function rejectWrongPartition({ partitions }: Tables, id: string): Rejection | undefined {
  const owner = partitions.remoteOwnerOf(id);
  return owner === undefined
    ? undefined
    : { code: "internal-error", message: `The invocation ${id} belongs to partition ${owner}` };
}
