import { TerminalError, type RetryOptions, type StepContext } from "@holdfast/sdk";

import { errorReason } from "../model/error-reason.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";

/** Retries for about 30 minutes. */
export const STORE_RETRY = { attempts: 35, initial: "1s", max: "1m" } as const satisfies RetryOptions;

/**
 * Wraps the work of a step that uses `STORE_RETRY`. An unavailable store is retried for the whole period. Any other error
 * fails the step after `attempts`.
 */
export function withStoreRetry<Result>(
  attempts: number,
  work: (step: StepContext) => Promise<Result>,
): (step: StepContext) => Promise<Result> {
  return async (step) => {
    try {
      return await work(step);
    } catch (error) {
      if (error instanceof StoreUnavailableError)
        throw step.attempt < STORE_RETRY.attempts ? error : storeFailure(error);
      if (error instanceof TerminalError || step.signal.aborted || step.attempt < attempts) throw error;
      throw new TerminalError(errorReason(error), { code: "internal", status: 500 });
    }
  };
}

export function storeFailure({ message }: StoreUnavailableError): TerminalError {
  return new TerminalError(message, { code: "store_unavailable", status: 503 });
}
