/**
 * Confirms the subscribers that an event starts in other partitions. Until then, an ID in the response would name an
 * invocation that does not exist yet. A workflow's key can also have a run or a reserved ID that only its partition knows.
 */
import { COORDINATOR_ID, latestWorkflowRun, type EventInput, type ObjectRef } from "@holdfast/engine";
import type { EmitResult, StartedHandler } from "@holdfast/protocol";

import type { EngineAccess, Rpc } from "./engine-access.ts";

/** The event is already accepted, so its response waits only this long for a partition, in ms. */
const TIMEOUT_MS = 2_000;
const POLL_MS = 2;

type Subscriber = { readonly id: string; readonly workflow: ObjectRef | undefined };
/** `last` is the number of the coordinator's newest message to the partition. */
type SubscriberQuery = { readonly last: number; readonly subscribers: readonly Subscriber[] };

export const FIND_SUBSCRIBERS_RPC: Rpc<SubscriberQuery, Array<string | undefined>> = {
  name: "find-subscribers",
  run: findSubscribers,
};

/** Waits until this partition has applied a message of the coordinator, or until a timeout. */
async function awaitCoordinator(engine: EngineAccess, last: number): Promise<void> {
  const until = engine.now() + TIMEOUT_MS;
  const isReceived = (): boolean => engine.tables.partitions.link(COORDINATOR_ID).received >= last;
  while (!isReceived() && engine.now() < until) await engine.delay(POLL_MS);
}

/** Returns the ID of each subscriber's invocation, or undefined if it has not been created. */
async function findSubscribers(
  engine: EngineAccess,
  { last, subscribers }: SubscriberQuery,
): Promise<Array<string | undefined>> {
  const { tables } = engine;
  await awaitCoordinator(engine, last);
  const ids = subscribers.map(
    ({ id, workflow }) =>
      (workflow === undefined ? tables.invocations.get(id) : latestWorkflowRun(tables, workflow))?.id,
  );
  await new Promise<void>((resolve, reject) => engine.whenDurable(resolve, reject));
  return ids;
}

/** Returns the results of events without the IDs that could not be confirmed. Makes one call for each partition. */
export async function confirmSubscribers(
  { tables, partitions }: EngineAccess,
  events: readonly EventInput[],
  results: readonly EmitResult[],
): Promise<readonly EmitResult[]> {
  if (partitions === undefined) return results;
  const remote: Array<Subscriber & { readonly owner: number; readonly started: StartedHandler }> = [];
  for (const [index, { key, scope }] of events.entries()) {
    const result = results[index];
    for (const started of result === undefined || result.status === "Rejected" ? [] : result.started) {
      const { service, handler, invocationId: id = "" } = started;
      const owner = tables.partitions.remoteOwnerOf(id);
      const isRun = tables.service(service)?.handlers.get(handler)?.kind === "run";
      const workflow = isRun ? { service, key, ...(scope === undefined ? {} : { scope }) } : undefined;
      if (owner !== undefined) remote.push({ id, workflow, owner, started });
    }
  }
  const confirmed = new Map<StartedHandler, StartedHandler>();
  const requests = [...Map.groupBy(remote, ({ owner }) => owner)].map(async ([owner, group]) => {
    const subscribers = group.map(({ id, workflow }) => ({ id, workflow }));
    const query = { last: tables.partitions.link(owner).tail - 1, subscribers };
    const ids = await partitions
      .call(owner, FIND_SUBSCRIBERS_RPC, query, { timeoutMs: TIMEOUT_MS })
      .catch(() => []); // The subscribers start when their partition is available.
    for (const [index, { started }] of group.entries()) {
      const [{ service, handler }, invocationId] = [started, ids[index]];
      confirmed.set(
        started,
        invocationId === undefined ? { service, handler } : { ...started, invocationId },
      );
    }
  });
  await Promise.all(requests);
  return results.map((result) =>
    result.status === "Rejected"
      ? result
      : { ...result, started: result.started.map((each) => confirmed.get(each) ?? each) },
  );
}

/** During a rolling upgrade, an older coordinator asks whether this partition has durably applied the message with this number. */
export const CONFIRM_APPLIED_RPC: Rpc<number, boolean> = { name: "confirm-receipt", run: confirmReceipt };

async function confirmReceipt(engine: EngineAccess, last: number): Promise<boolean> {
  await awaitCoordinator(engine, last);
  const { received } = engine.tables.partitions.link(COORDINATOR_ID);
  await new Promise<void>((resolve, reject) => engine.whenDurable(resolve, reject));
  return received >= last;
}
