import { TerminalError, type RetryOptions, type StepContext } from "@holdfast/sdk";

import { reasonOf } from "../model/error-reason.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";

/** Half an hour. */
export const STORE_RETRY = { attempts: 35, initial: "1s", max: "1m" } as const satisfies RetryOptions;

/** For a step with `STORE_RETRY`: it waits for the store all that time, and is given up after `attempts` for any other reason. */
export function waitingForStore<Result>(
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
      throw new TerminalError(reasonOf(error), { code: "internal", status: 500 });
    }
  };
}

export function storeFailure({ message }: StoreUnavailableError): TerminalError {
  return new TerminalError(message, { code: "store_unavailable", status: 503 });
}
