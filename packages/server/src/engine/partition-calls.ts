/**
 * Procedure calls between the leaders of the partitions, for reads and for operator actions. They are not recorded: a call
 * can fail after it took effect. Use a message of the state machine for anything that must happen exactly once.
 */

import type { Placement } from "@holdfast/engine";

/** Names a procedure. Its input and output can be any values that `structuredClone` accepts, and exact numbers. */
export type Procedure<Input, Output> = {
  readonly name: string;
  readonly signature?: (input: Input) => Output;
};

export type CallOptions = {
  /** The time after which the call fails with `partition-unavailable`, in ms. */
  readonly timeoutMs?: number;
};

export interface PartitionCalls {
  readonly placement: Placement;
  /** Implements a procedure for as long as this process is the leader. A `HoldfastError` reaches the caller unchanged. */
  serve<Input, Output>(
    procedure: Procedure<Input, Output>,
    run: (input: Input) => Output | Promise<Output>,
  ): void;
  /** Runs a procedure in a partition, which may be this one. The call is never retried once it may have arrived. */
  call<Input, Output>(
    partition: number,
    procedure: Procedure<Input, Output>,
    input: Input,
    options?: CallOptions,
  ): Promise<Output>;
  /** Runs a procedure in all partitions concurrently. The results are in partition order. */
  callAll<Input, Output>(
    procedure: Procedure<Input, Output>,
    input: Input,
    options?: CallOptions,
  ): Promise<Array<PromiseSettledResult<Output>>>;
}
