import type { ProcessFailure } from "./process-messages.ts";

export class PartitionStartError extends Error {
  override readonly name = "PartitionStartError";
  readonly failure: ProcessFailure;

  constructor(partition: number, failure: ProcessFailure) {
    super(`Partition ${partition}: ${failure.message}`);
    this.failure = failure;
  }
}
