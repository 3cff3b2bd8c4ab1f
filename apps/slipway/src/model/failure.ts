import { errorMessage } from "./error-reason.ts";
import { properties } from "./properties.ts";

export interface Failure {
  readonly message: string;
  /** The last log lines, which contain the details. */
  readonly lines: readonly string[];
}

/** Describes a failed deployment or command. */
export function describeFailure(error: unknown): Failure {
  const { lastLines } = properties(properties(error)["data"]);
  const lines = Array.isArray(lastLines) ? lastLines.filter((line) => typeof line === "string") : [];
  return { message: errorMessage(error), lines };
}
