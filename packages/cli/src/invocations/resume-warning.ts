/** Warns before a command resumes an invocation whose step has run without a stored result. */
import type { Client } from "@holdfast/client";
import { countNoun, type InvocationSummary } from "@holdfast/protocol";

import { toErrorReport } from "../error-report.ts";
import { ExitCode } from "../exit-code.ts";
import type { InvocationSelection } from "./selection.ts";

const IDS_SHOWN = 3;
/** Bounds the delay before a large bulk action starts. */
const CHECKED_MAX = 2_000;
const ADVICE =
  "Depending on its error, such an invocation pauses again, runs the step again, or fails an at-most-once step. `holdfast invocations complete-step` supplies the result instead.";

export async function resumeWarnings(client: Client, selection: InvocationSelection): Promise<string[]> {
  const ids: string[] = [];
  let count = 0;
  for await (const { id, hasUnstoredResult } of readCandidates(client, selection)) {
    if (++count > CHECKED_MAX) break;
    if (hasUnstoredResult === true) ids.push(id);
  }
  const examples = ids.slice(0, IDS_SHOWN).join(", ") + (ids.length > IDS_SHOWN ? ", …" : "");
  const warnings: string[] = [];
  if (ids.length > 0)
    warnings.push(
      `In ${countNoun(ids.length, "selected invocation")} (${examples}), a step has already run, but its result was not stored. ${ADVICE}`,
    );
  if (count > CHECKED_MAX)
    warnings.push(
      `Only ${CHECKED_MAX} invocations were checked for steps that have run without a stored result.`,
    );
  return warnings;
}

async function* readCandidates(
  { admin: { invocations } }: Client,
  selection: InvocationSelection,
): AsyncGenerator<InvocationSummary> {
  if (selection.kind === "filter") {
    if (selection.filter.status?.includes("paused") !== false)
      yield* invocations.each({ ...selection.filter, status: ["paused"] });
    return;
  }
  for (const id of selection.ids) {
    try {
      yield await invocations.get(id);
    } catch (error) {
      // The action itself reports an unknown or ambiguous id.
      if (toErrorReport(error).exitCode === ExitCode.unreachable) throw error;
    }
  }
}
