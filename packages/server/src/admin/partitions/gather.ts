/** Runs the parts of an admin request in several partitions. With one partition, a part is a plain function call. */

import type { EngineAccess } from "../../engine/engine-access.ts";
import type { CallOptions, PartitionCalls, Procedure } from "../../engine/partition-calls.ts";

/** One partition's part of a request. It must be listed in `procedures.ts`. */
export type Part<Input, Output> = {
  readonly name: string;
  readonly run: (engine: EngineAccess, input: Input) => Output | Promise<Output>;
};

/** The time within which a partition must show that it responds, and the time that its part may then take. */
export const RESPONSIVE: CallOptions = { timeoutMs: 5_000 };
export const PATIENT: CallOptions = { timeoutMs: 600_000 };

export const PING: Part<undefined, undefined> = { name: "admin.ping", run: () => undefined };

/** Runs a procedure in all partitions. Fails if any of them fails, so that a merged response is never partial. */
export function gather<Input, Output>(
  partitions: PartitionCalls,
  procedure: Procedure<Input, Output>,
  input: Input,
  options?: CallOptions,
): Promise<Output[]> {
  const { count: length } = partitions.placement;
  return Promise.all(Array.from({ length }, (_, each) => partitions.call(each, procedure, input, options)));
}

/** Like `gather`, for a part that can take long. A partition that is down still fails the request within seconds. */
export async function askAll<Input, Output>(
  engine: EngineAccess,
  part: Part<Input, Output>,
  input: Input,
): Promise<Output[]> {
  const { partitions } = engine;
  if (partitions === undefined) return [await part.run(engine, input)];
  await gather(partitions, PING, undefined, RESPONSIVE);
  return gather<Input, Output>(partitions, part, input, PATIENT);
}

/** Runs a part in the partition of an invocation. */
export async function askOwner<Input, Output>(
  engine: EngineAccess,
  id: string,
  part: Part<Input, Output>,
  input: Input,
  options?: CallOptions,
): Promise<Output> {
  const owner = engine.tables.partitions.remoteOwnerOf(id);
  if (owner === undefined || engine.partitions === undefined) return await part.run(engine, input);
  return engine.partitions.call<Input, Output>(owner, part, input, options);
}

/** Groups invocation IDs by partition. */
export function byOwner({ tables }: EngineAccess, ids: Iterable<string>): string[][] {
  return [...Map.groupBy(ids, (id) => tables.partitions.remoteOwnerOf(id)).values()];
}

/** Runs a part once in each partition that owns any of the invocations, and combines the results by ID. */
export async function askOwners<Rest, Output>(
  engine: EngineAccess,
  ids: Iterable<string>,
  part: Part<Rest & { readonly ids: readonly string[] }, ReadonlyMap<string, Output>>,
  rest: Rest,
  options?: CallOptions,
): Promise<ReadonlyMap<string, Output>> {
  const results = await Promise.all(
    byOwner(engine, ids).map((own) => askOwner(engine, own[0] ?? "", part, { ...rest, ids: own }, options)),
  );
  return new Map(results.flatMap((result) => [...result]));
}

export function sumOf<Item>(items: readonly Item[], valueOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + valueOf(item), 0);
}
