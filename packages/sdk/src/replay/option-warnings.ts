import { warnOfUnknownOptions, type OptionNames, type StartMessage } from "@holdfast/protocol";

import type { Environment } from "./environment.ts";
import { logWarning } from "./failure.ts";

/** Logs a warning about each unknown option of a `ctx` method, once for all the invocations that share a log. */
export function checkOptionNames(
  attempt: { readonly start: StartMessage; readonly environment: Environment },
  options: unknown,
  names: OptionNames<Record<string, unknown>>,
  where: string,
): void {
  if (options === undefined) return;
  warnOfUnknownOptions(
    options,
    names,
    where,
    (message) => logWarning(attempt, message),
    attempt.environment.log,
  );
}
