import type { CallOptions, PartitionCalls, Procedure } from "../../engine/partition-calls.ts";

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
