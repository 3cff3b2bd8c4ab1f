/**
 * Procedure calls between the leaders of the partitions, for reads and for operator actions. They are not recorded: a call
 * can fail after it took effect. Use a message of the state machine for anything that must happen exactly once.
 *
 * An unpartitioned engine is partition 0 of one. For work of unbounded duration, see `partition-jobs.ts`.
 */

import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess, Rpc, PartitionRpcOptions } from "./engine-access.ts";

/** The time within which a partition must show that it responds, and the time that its procedure may then take. */
export const SHORT_RPC_TIMEOUT: PartitionRpcOptions = { timeoutMs: 5_000 };
export const LONG_RPC_TIMEOUT: PartitionRpcOptions = { timeoutMs: 600_000 };

export const PING_RPC: Rpc<undefined, undefined> = { name: "admin.ping", run: () => undefined };

export function partitionNumbers({ tables }: Pick<EngineAccess, "tables">): number[] {
  return Array.from({ length: tables.partitions.placement?.count ?? 1 }, (_, partition) => partition);
}

export function serveRpcs(engine: EngineAccess, procedures: ReadonlyArray<Rpc<never, unknown>>): void {
  for (const procedure of procedures) {
    const { name, run } = procedure;
    if (run === undefined) throw new Error(`The procedure ${name} has no implementation`);
    engine.partitions?.serve(procedure, (input) => run(engine, input));
  }
}

/** Runs a procedure in a partition. In this partition, which is the default, that is a plain function call. */
export async function callPartition<Input, Output>(
  engine: EngineAccess,
  partition: number | undefined,
  procedure: Rpc<Input, Output>,
  input: Input,
  options?: PartitionRpcOptions,
): Promise<Output> {
  const own = engine.tables.partitions.placement?.partition ?? 0;
  const target = partition ?? own;
  if (target === own && procedure.run !== undefined) return await procedure.run(engine, input);
  if (engine.partitions === undefined)
    throw new HoldfastError("partition-unavailable", { partition: target });
  return await engine.partitions.call(target, procedure, input, options);
}

/** Runs a procedure in all partitions. Fails if any of them fails, so that a merged response is never partial. */
export function gatherFromPartitions<Input, Output>(
  engine: EngineAccess,
  procedure: Rpc<Input, Output>,
  input: Input,
  options?: PartitionRpcOptions,
): Promise<Output[]> {
  return Promise.all(
    partitionNumbers(engine).map((each) => callPartition(engine, each, procedure, input, options)),
  );
}

/** Like `gatherFromPartitions`, for a procedure that can take long. A partition that is down still fails the request within seconds. */
export async function callAllPartitions<Input, Output>(
  engine: EngineAccess,
  procedure: Rpc<Input, Output>,
  input: Input,
): Promise<Output[]> {
  await gatherFromPartitions(engine, PING_RPC, undefined, SHORT_RPC_TIMEOUT);
  return gatherFromPartitions(engine, procedure, input, LONG_RPC_TIMEOUT);
}

export function rpcToOwner<Input, Output>(
  engine: EngineAccess,
  id: string,
  procedure: Rpc<Input, Output>,
  input: Input,
  options?: PartitionRpcOptions,
): Promise<Output> {
  return callPartition(engine, engine.tables.partitions.remoteOwnerOf(id), procedure, input, options);
}

export function groupByPartition({ tables }: EngineAccess, ids: Iterable<string>): string[][] {
  return [...Map.groupBy(ids, (id) => tables.partitions.remoteOwnerOf(id)).values()];
}

/** Runs a procedure once in each partition that owns any of the invocations, and combines the results by ID. */
export async function rpcToOwners<Rest, Output>(
  engine: EngineAccess,
  ids: Iterable<string>,
  procedure: Rpc<Rest & { readonly ids: readonly string[] }, ReadonlyMap<string, Output>>,
  rest: Rest,
  options?: PartitionRpcOptions,
): Promise<ReadonlyMap<string, Output>> {
  const results = await Promise.all(
    groupByPartition(engine, ids).map((own) =>
      rpcToOwner(engine, own[0] ?? "", procedure, { ...rest, ids: own }, options),
    ),
  );
  return new Map(results.flatMap((result) => [...result]));
}
