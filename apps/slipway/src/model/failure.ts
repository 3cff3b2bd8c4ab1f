import { asRecord } from "./as-record.ts";
import { errorMessage } from "./error-reason.ts";

export interface FailureDetails {
  readonly message: string;
  /** The last log lines, which contain the details. */
  readonly lines: readonly string[];
}

/** Describes a failed deployment or command. */
export function describeFailure(error: unknown): FailureDetails {
  const { lastLines } = asRecord(asRecord(error)["data"]);
  const lines = Array.isArray(lastLines) ? lastLines.filter((line) => typeof line === "string") : [];
  return { message: errorMessage(error), lines };
}
