import type { PartitionExitError } from "./process-messages.ts";

export class PartitionStartError extends Error {
  override readonly name = "PartitionStartError";
  readonly failure: PartitionExitError;

  constructor(partition: number, failure: PartitionExitError) {
    super(`Partition ${partition}: ${failure.message}`);
    this.failure = failure;
  }
}
