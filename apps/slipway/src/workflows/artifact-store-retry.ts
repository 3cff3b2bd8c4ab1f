import { TerminalError, type RetryOptions, type StepContext } from "@holdfast/sdk/v1";

import { errorSummary } from "../model/error-messages.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";
import { RegistryUnavailableError } from "../model/interfaces/images.ts";

/** Retries for about 30 minutes. */
export const ARTIFACT_RETRY = { attempts: 35, initial: "1s", max: "1m" } as const satisfies RetryOptions;

/**
 * Wraps the work of a step that uses `ARTIFACT_RETRY`. An unavailable store or registry is retried for the whole period. Any
 * other error fails the step after `attempts`.
 */
export function withArtifactStoreRetry<Result>(
  attempts: number,
  work: (step: StepContext) => Promise<Result>,
): (step: StepContext) => Promise<Result> {
  return async (step) => {
    try {
      return await work(step);
    } catch (error) {
      if (error instanceof StoreUnavailableError)
        throw step.attempt < ARTIFACT_RETRY.attempts ? error : artifactStoreFailure(error);
      if (error instanceof RegistryUnavailableError) {
        if (step.attempt < ARTIFACT_RETRY.attempts) throw error;
        throw new TerminalError(error.message, { code: "registry_unavailable", status: 503 });
      }
      if (error instanceof TerminalError || step.signal.aborted || step.attempt < attempts) throw error;
      throw new TerminalError(errorSummary(error), { code: "internal", status: 500 });
    }
  };
}

export function artifactStoreFailure({ message }: StoreUnavailableError): TerminalError {
  return new TerminalError(message, { code: "store_unavailable", status: 503 });
}
