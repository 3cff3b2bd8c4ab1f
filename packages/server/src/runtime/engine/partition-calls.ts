/**
 * Procedure calls between the leaders of the partitions, for reads and for operator actions. They are not recorded: a call
 * can fail after it took effect. Use a message of the state machine for anything that must happen exactly once.
 *
 * An unpartitioned engine is partition 0 of one. For work of unbounded duration, see `partition-jobs.ts`.
 */

import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess, Procedure, ProcedureOptions } from "./engine-access.ts";

/** The time within which a partition must show that it responds, and the time that its procedure may then take. */
export const SHORT_TIMEOUT: ProcedureOptions = { timeoutMs: 5_000 };
export const LONG_TIMEOUT: ProcedureOptions = { timeoutMs: 600_000 };

export const PING: Procedure<undefined, undefined> = { name: "admin.ping", run: () => undefined };

export function partitionNumbers({ tables }: Pick<EngineAccess, "tables">): number[] {
  return Array.from({ length: tables.partitions.placement?.count ?? 1 }, (_, partition) => partition);
}

export function serveProcedures(
  engine: EngineAccess,
  procedures: ReadonlyArray<Procedure<never, unknown>>,
): void {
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
  procedure: Procedure<Input, Output>,
  input: Input,
  options?: ProcedureOptions,
): Promise<Output> {
  const own = engine.tables.partitions.placement?.partition ?? 0;
  const target = partition ?? own;
  if (target === own && procedure.run !== undefined) return await procedure.run(engine, input);
  if (engine.partitions === undefined)
    throw new HoldfastError("partition-unavailable", { partition: target });
  return await engine.partitions.call(target, procedure, input, options);
}

/** Runs a procedure in all partitions. Fails if any of them fails, so that a merged response is never partial. */
export function gatherPartitions<Input, Output>(
  engine: EngineAccess,
  procedure: Procedure<Input, Output>,
  input: Input,
  options?: ProcedureOptions,
): Promise<Output[]> {
  return Promise.all(
    partitionNumbers(engine).map((each) => callPartition(engine, each, procedure, input, options)),
  );
}

/** Like `gatherPartitions`, for a procedure that can take long. A partition that is down still fails the request within seconds. */
export async function callAllPartitions<Input, Output>(
  engine: EngineAccess,
  procedure: Procedure<Input, Output>,
  input: Input,
): Promise<Output[]> {
  await gatherPartitions(engine, PING, undefined, SHORT_TIMEOUT);
  return gatherPartitions(engine, procedure, input, LONG_TIMEOUT);
}

export function callOwner<Input, Output>(
  engine: EngineAccess,
  id: string,
  procedure: Procedure<Input, Output>,
  input: Input,
  options?: ProcedureOptions,
): Promise<Output> {
  return callPartition(engine, engine.tables.partitions.remoteOwnerOf(id), procedure, input, options);
}

export function groupByOwner({ tables }: EngineAccess, ids: Iterable<string>): string[][] {
  return [...Map.groupBy(ids, (id) => tables.partitions.remoteOwnerOf(id)).values()];
}

/** Runs a procedure once in each partition that owns any of the invocations, and combines the results by ID. */
export async function callOwners<Rest, Output>(
  engine: EngineAccess,
  ids: Iterable<string>,
  procedure: Procedure<Rest & { readonly ids: readonly string[] }, ReadonlyMap<string, Output>>,
  rest: Rest,
  options?: ProcedureOptions,
): Promise<ReadonlyMap<string, Output>> {
  const results = await Promise.all(
    groupByOwner(engine, ids).map((own) =>
      callOwner(engine, own[0] ?? "", procedure, { ...rest, ids: own }, options),
    ),
  );
  return new Map(results.flatMap((result) => [...result]));
}
