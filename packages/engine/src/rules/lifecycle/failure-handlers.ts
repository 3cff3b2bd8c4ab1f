/** Starts `onFailure`. That happens in the record that stores the failure, and therefore exactly once. */
import {
  decodeMessage,
  encodeMessage,
  FAILURE_INFO_HEADER,
  failureHandlerProblem,
  formatInvocationId,
  MessageType,
  newRawInvocationId,
  hashPartitionKey,
  type Failure,
  type OnFailureHeader,
  type OnFailureTarget,
  type InputCommand,
  type ServiceManifest,
} from "@holdfast/protocol";

import { must } from "../../assert.ts";
import { colocateId, callRoutingKey, type PartitionLayout } from "../../partition-placement.ts";
import type { Invocation, HandlerTarget } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { displacedEnding } from "../core/ending-adapter.ts";
import { isStopEnding } from "../core/endings.ts";
import { childOrigin, originOf, withOrigin } from "../core/origins.ts";
import { chargeCopyCost } from "../core/work-budget.ts";
import { startOrQueueForLock, inheritLockPosition } from "../dispatch/object-locks.ts";
import { createInvocation, forwardSubmission, type NewInvocation } from "./new-invocation.ts";

/** Longer metadata values are omitted, because the failure shares one message with the input. */
const METADATA_LENGTH_MAX = 65_536;

/** Call this before the failed invocation releases its lock or leaves its inbox. */
export function startFailureHandler(context: ApplyContext, row: Invocation, failure: Failure): void {
  const { tables } = context;
  const { service, handler, key } = row.target;
  const { manifest } = tables.invocationSettings(row);
  if (manifest?.onFailure === undefined || (row.attempt === 0 && displacedEnding(failure) !== undefined))
    return;
  // The original invocation has already reported this failure.
  const { isOutdated, isContinuation, endedAs } = row.extras ?? {};
  if (
    isOutdated === true ||
    ((isContinuation ?? row.inherited?.repeats) !== undefined && row.attempt === 0 && isStopEnding(endedAs))
  )
    return;
  const input = readInput(tables, row);
  if (hasFailureHeader(input)) return;
  chargeCopyCost(context, input.value);
  const metadata = failure.metadata?.filter(([, value]) => value.length <= METADATA_LENGTH_MAX) ?? [];
  const header: OnFailureHeader = {
    invocationId: row.id,
    service,
    handler,
    key,
    failure: { code: failure.code, message: failure.message, metadata },
    isRaw: manifest.isRaw,
    takesBatches: manifest.batch && true,
  };
  const target = failureTarget(tables, row.target, manifest.onFailure);
  const submission: NewInvocation = {
    id: failureHandlerId(tables.partitions.placement, target, {
      id: row.id,
      at: context.at,
      number: tables.takeNumber(),
    }),
    target,
    input: encodeMessage({
      ...input,
      headers: [...input.headers, [FAILURE_INFO_HEADER, JSON.stringify(header)]],
    }),
    inputHash: 0,
    idempotencyKey: undefined,
    startAt: 0,
    source: { kind: "failure", id: row.id },
    extras: withOrigin(tables, undefined, () =>
      childOrigin(row, `failure ${service}/${handler} ${originOf(row).context}`),
    ),
  };
  setExtras(row, { failureHandler: submission.id });
  if (forwardSubmission(context, submission)) return;
  // Admission is skipped, because neither a full inbox nor a limit rule may discard a failure handler.
  const created = createInvocation(context, submission);
  startOrQueueForLock(context, created);
  if (created.status === "queued") inheritLockPosition(context, row, created);
}

/** Unlike the source, the header also identifies a restarted failure handler. */
function hasFailureHeader({ headers }: InputCommand): boolean {
  return headers.some(([name]) => name === FAILURE_INFO_HEADER);
}

function takesFailures(tables: Tables, deployment = ""): boolean {
  return tables.deployments.get(deployment)?.manifest.takesFailures === true;
}

/** Returns true for a failure handler whose SDK would pass it the bare input. A rollback can cause that. */
export function isUnsupportedFailureHandler(tables: Tables, row: Readonly<Invocation>): boolean {
  if (row.source.kind !== "failure" && row.source.kind !== "restart") return false;
  return !takesFailures(tables, row.deployment) && hasFailureHeader(readInput(tables, row));
}

function readInput(tables: Tables, row: Readonly<Invocation>): InputCommand {
  return decodeMessage(MessageType.Input, must(tables.journal(row, 1)[0], "input").body) as InputCommand;
}

/**
 * If the declared handler is gone, uses the one that the newest code names. Without that too, the invocation is still created,
 * and its attempts report the missing handler.
 */
function failureTarget(tables: Tables, failed: HandlerTarget, declared: OnFailureTarget): HandlerTarget {
  const usable = (named: OnFailureTarget | undefined): OnFailureTarget | undefined => {
    const found = named && tables.service(named.service)?.handlers.get(named.handler);
    return found && failureHandlerProblem(failed.kind, found) === undefined
      ? { ...named, kind: found.kind }
      : undefined;
  };
  const newest = tables.service(failed.service)?.handlers.get(failed.handler)?.onFailure;
  const { service, handler, kind } = usable(declared) ?? usable(newest) ?? declared;
  const { key, scope } = failed;
  return {
    service,
    handler,
    key: kind === "plain" ? "" : key,
    kind,
    ...(scope === undefined ? {} : { scope }),
  };
}

/** Derives the ID, because a proposer cannot know what its record will fail. `number` separates failures under a reused ID. */
export function failureHandlerId(
  layout: PartitionLayout | undefined,
  target: HandlerTarget,
  failed: { readonly id: string; readonly at: number; readonly number: number },
): string {
  const seed = `${failed.id} ${failed.number}`;
  const random = Uint8Array.of(...hashPartitionKey(seed), ...hashPartitionKey(`${seed}+`).subarray(0, 2));
  const routingKey = callRoutingKey(layout, target);
  const id = formatInvocationId(newRawInvocationId(hashPartitionKey(routingKey ?? seed), failed.at, random));
  return routingKey === undefined ? colocateId(layout, id, failed.id) : id;
}

/** Describes the first `onFailure` of these services that could not start after their registration. */
export function findInvalidFailureHandler(
  tables: Tables,
  services: readonly ServiceManifest[],
  deployment: string | undefined,
): string | undefined {
  for (const service of services) {
    for (const { name, kind, onFailure } of service.handlers) {
      if (onFailure === undefined) continue;
      const registered = tables.service(onFailure.service);
      const remains = registered?.deployment !== deployment && registered?.usesRestateSdk === false;
      const own = services.find((each) => each.name === onFailure.service);
      const owner = own ?? (remains ? registered.manifest : undefined);
      const isSupported = own !== undefined || takesFailures(tables, registered?.deployment);
      const target = owner?.handlers.find((each) => each.name === onFailure.handler);
      const problem =
        target === undefined
          ? "no Holdfast SDK deployment serves"
          : isSupported
            ? failureHandlerProblem(kind, target)
            : "was registered with an older SDK. Upgrade that SDK and register its deployment again";
      if (problem !== undefined)
        return `onFailure of ${service.name}/${name} names ${onFailure.service}/${onFailure.handler}, which ${problem}`;
    }
  }
  return undefined;
}
