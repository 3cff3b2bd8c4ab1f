/** Validates the options of `ctx.run`, and converts them to the options of a step. */
import type { StepRole } from "@holdfast/protocol";

import type { RunOptions } from "../context.ts";
import { requireBoolean } from "../definition/execution-options.ts";
import { RUN_OPTION_KEYS } from "../definition/option-names.ts";
import { UsageError } from "../errors.ts";
import { checkOptionNames } from "../replay/option-warnings.ts";
import type { StepOptions } from "../replay/run-step.ts";
import type { Session } from "../replay/session.ts";
import { requireSchema } from "../standard-schema.ts";
import { withLegacyDurations } from "./legacy-durations.ts";
import type { ResultValidators } from "./result-validators.ts";
import { parseStepOptions } from "./validate-arguments.ts";

export function parseRunOptions(
  session: Session,
  name: string,
  input: RunOptions<unknown>,
  checks: () => ResultValidators,
): StepOptions {
  checkOptionNames(session, input, RUN_OPTION_KEYS, "ctx.run");
  const checked = parseStepOptions(withLegacyDurations(session, input));
  const role = parseRole(checked);
  const { lostEntries, isTrial } = session.start;
  if (role === "at-most-once" && lostEntries === undefined && isTrial !== true && !session.peekRecorded())
    throw new UsageError(
      "atMostOnce requires a newer server. This server does not report interrupted attempts.",
    );
  const options = { ...(session.stepInterceptors?.wrapUndo(name, checked) ?? checked), role };
  const { output } = checked;
  if (output === undefined) return options;
  requireSchema(output, `output of ctx.run(${JSON.stringify(name)})`);
  return { ...options, readerOf: (place, id) => checks().step(name, id, place, output) };
}

/** Returns the role that the options of `ctx.run` declare. */
function parseRole({ repeatable, atMostOnce, retry, undoIfUnknown }: RunOptions<unknown>): StepRole {
  requireBoolean(repeatable, "repeatable");
  requireBoolean(atMostOnce, "atMostOnce");
  requireBoolean(undoIfUnknown, "undoIfUnknown");
  if (atMostOnce !== true) return repeatable === true ? "repeatable" : "step";
  if (retry === undefined && repeatable !== true) return "at-most-once";
  throw new UsageError(
    `atMostOnce cannot be combined with ${retry === undefined ? "repeatable" : "retry"}, because the step never runs again. Remove one of the options.`,
  );
}
