/** The parts of an engine that exist only if it is one partition of several. */

import { isDeepStrictEqual } from "node:util";

import {
  runReservationId,
  type ApplyOutcome,
  type OwnPartition,
  type Tables,
  type HandlerTarget,
} from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import { configError } from "../../base/index.ts";
import type { Invoker } from "../invoker/invoker.ts";
import type { InvocationIdGenerator } from "../processor/invocation-ids.ts";
import { PartitionLinks } from "../processor/partition-links.ts";
import type { PartitionProcessor } from "../processor/processor.ts";

/** How long a configuration change waits for the other partitions, in ms. */
const CONFIGURED_MS = 10_000;

/** Rejects data that belongs to another partition or layout, because its invocations and keys would not be found. */
export function requireMatchingPlacement(
  { partitions, meta }: Tables,
  requested: OwnPartition | undefined,
): void {
  const stored = partitions.placement;
  const isNew = stored === undefined && meta.settingsJson === "";
  if (isNew || isDeepStrictEqual(stored, requested)) return;
  const what =
    stored === undefined ? "has one partition" : `is partition ${stored.partition} of ${stored.count}`;
  const message = `The data ${what}, which does not match the layout that this server was started with`;
  const hint =
    "Start the server on the directory that contains all partitions, with their original settings.";
  throw configError(message, hint);
}

/** Records the placement of a new partition, and creates the links. Call it before any other record is proposed. */
export async function openPartitionLinks(
  processor: PartitionProcessor,
  ids: InvocationIdGenerator,
  placement: OwnPartition,
): Promise<PartitionLinks> {
  const { tables, clock } = processor;
  if (tables.partitions.placement === undefined)
    await processor.proposeOwn({ kind: "set-placement", placement });
  const reservedIdOf = ({ target }: { readonly target: HandlerTarget }): string | undefined =>
    target.kind === "run" && runReservationId(tables, target) !== undefined
      ? ids.forInvocation({ ...target, isRun: true }, tables)
      : undefined;
  const links = new PartitionLinks({
    tables,
    clock,
    isPassive: () => processor.isPassive,
    submit: (record, done) => processor.submitFromOutside(record, done),
    whenDurable: (notify, reject) => processor.whenDurable(notify, reject),
    reservedIdFor: (message) => {
      if (message.kind === "invoke") return reservedIdOf(message);
      const reserved = message.kind === "emit" ? message.starts.map(reservedIdOf) : [];
      return reserved.some((id) => id !== undefined) ? JSON.stringify(reserved) : undefined;
    },
  });
  processor.onMessages = (effects) => links.send(effects);
  return links;
}

/** Resolves with the outcome of a configuration change once every partition has applied it. */
export async function whenPartitionsConfigured(
  links: PartitionLinks,
  outcome: ApplyOutcome,
): Promise<ApplyOutcome> {
  const late = outcome.ok ? await links.whenDelivered(CONFIGURED_MS) : [];
  if (late.length === 0) return outcome;
  const message = `The change was recorded, but these partitions have not applied it yet: ${late.join(", ")}`;
  const hint = "They apply the change as soon as they are available. Run holdfast health to find the cause.";
  throw new HoldfastError("outcome-unknown", {}, { message, hint });
}

export function warnOfUnrecordedSteps(ids: readonly string[], warn: (message: string) => void): void {
  for (const id of ids)
    warn(
      `A step of invocation ${id} was not recorded before the shutdown and can run again. A step can be held until the earlier events of its handler have reached all partitions`,
    );
}

// Prepares for a pause by stopping the attempt from starting more steps, and recording the steps that have started. A pause
// rejects the attempt's later messages immediately, but aborts the attempt only once the pause is durable. A step that started
// in between would otherwise not be recorded, so a cancellation could not undo it.

/** How long a pause waits for the invocation's events to reach all partitions, in ms. */
const EVENTS_MS = 2_000;

/** Returns false if the event barrier holds a started step. The pause must then not be proposed yet. */
export function prepareInvocationPause(invoker: Invoker, id: string): boolean {
  invoker.askToSuspend(id, true);
  return invoker.flushAttempt(id);
}

/** Resolves when it is time to call `prepareInvocationPause` again. Rejects if a partition is unavailable. */
export async function awaitEventBarrier(links: PartitionLinks | undefined): Promise<void> {
  if ((await links?.whenFlushed(EVENTS_MS)) !== true) throw pauseAwaitsEventError();
}

export function pauseAwaitsEventError(): HoldfastError {
  const message =
    "The invocation was not paused, because an event that it emitted has not reached all partitions";
  const hint = "Run holdfast health to find the unavailable partition, and retry when it is back.";
  return new HoldfastError("partition-unavailable", {}, { message, hint });
}
