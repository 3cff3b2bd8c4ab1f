/** Determines the partition of a new call. */
import type { Queueing } from "@holdfast/protocol";

import { placeOf, type PlacedCall } from "../placement.ts";
import type { CallExtras, Target } from "../rows.ts";
import type { Tables } from "../tables/tables.ts";
import { groupKeyOf } from "./call-groups.ts";
import type { Refusal } from "./fold.ts";
import { queueingOf } from "./limit-rules.ts";

export type NewCall = PlacedCall & { readonly handler: string; readonly queueing?: Queueing | undefined };

/** Like `placeOf`, but also keeps a `debounce` or `singleton` group together. Returns undefined if any partition will do. */
export function placeOfCall(tables: Tables, call: NewCall): string | undefined {
  const { placement } = tables.partitions;
  return placeOf(placement, call) ?? (placement === undefined ? undefined : plainGroupOf(tables, call));
}

function plainGroupOf(tables: Tables, { service, handler, queueing: own }: NewCall): string | undefined {
  const target: Target = { service, handler, key: "", kind: "plain" };
  const queueing = queueingOf(tables, target, own);
  return queueing === undefined ? undefined : groupKeyOf({ target, extras: { queueing } });
}

/** Rejects a call that its idempotency key would place in one partition, and its group in another. */
export function refuseSplitGroup(
  tables: Tables,
  call: {
    readonly target: Target;
    readonly idempotencyKey: string | undefined;
    readonly extras?: CallExtras | undefined;
  },
): Refusal | undefined {
  const { placement } = tables.partitions;
  const { target, idempotencyKey, extras } = call;
  if (placement === undefined || idempotencyKey === undefined || placeOf(placement, target) !== undefined)
    return undefined;
  if (plainGroupOf(tables, { ...target, queueing: extras?.queueing }) === undefined) return undefined;
  return {
    code: "idempotency-key-invalid",
    message:
      `With several partitions, a call to ${target.service}/${target.handler} cannot have both an idempotency key and debounce or singleton. ` +
      "Give the call a scope, or pin the service",
  };
}

/** Rejects a record whose invocation belongs to another partition. The server forwards such requests, so this is a safeguard. */
export function refuseMisplaced({ partitions }: Tables, id: string): Refusal | undefined {
  const owner = partitions.remoteOwnerOf(id);
  return owner === undefined
    ? undefined
    : { code: "internal-error", message: `The invocation ${id} belongs to partition ${owner}` };
}
