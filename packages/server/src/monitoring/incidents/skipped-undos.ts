/**
 * Updates an incident about steps that have an unknown outcome and were not undone. An invocation leaves the incident once those
 * outcomes are known, because an operator has recorded them or a restart has run the steps again.
 */

import {
  findSuccessorRestartId,
  invocationTags,
  operatorOutcomesOf,
  operatorOutcomesVersion,
} from "@holdfast/engine";
import { countNoun, truncateText, type IncidentAction } from "@holdfast/protocol";

import { readJournalSteps } from "../../admin/index.ts";
import { skippedUndoCause, skippedUndoSteps } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { formatHandler, consoleHref, shortenText, type Finding, type HandlerName } from "./finding.ts";
import { affectedTags, type IncidentCall, type ScannedCall, type InvocationScan } from "./invocation-scan.ts";
import { inspectCallLink, suggestPage } from "./suggested-actions.ts";

/** The length to which the SDK shortens the names of steps in a failure. */
const NAME_LENGTH_MAX = 200;

export class SkippedUndoReview {
  /** The versions of the journals that still had an unknown step in the last check. They are not read again. */
  #unresolved = new Set<string>();

  /** Returns the findings without their resolved invocations. A finding that has none left is omitted. */
  async review(scan: InvocationScan, findings: readonly Finding[]): Promise<Finding[]> {
    const unresolved = new Set<string>();
    const remaining: Finding[] = [];
    for (const finding of findings) {
      const resolved = new Set<string>();
      const retained: Array<Pick<ScannedCall, "tags"> & { readonly cause: string }> = [];
      for await (const row of scan.rowsOf(finding.invocations ?? [])) {
        if (await this.#isResolved(scan.engine, row, unresolved)) resolved.add(row.id);
        else retained.push({ tags: invocationTags(row), cause: skippedUndoCause(row) ?? "" });
      }
      const { service = "", handler = "", invocations = [] } = finding;
      const calls = finding.calls - resolved.size;
      if (calls === 0) continue;
      const failures = { service, handler, result: "failure" };
      const { page: _page, ...kept } = finding;
      remaining.push({
        ...kept,
        ...skippedUndoFindingFields(
          scan.engine,
          failures,
          calls,
          invocations.filter((id) => !resolved.has(id)),
        ),
        ...(retained.length === calls && {
          tags: affectedTags(retained, failures),
          cause: shortenText(retained.at(-1)?.cause ?? ""),
        }),
      });
    }
    this.#unresolved = unresolved;
    return remaining;
  }

  async #isResolved(engine: Engine, row: IncidentCall, unresolved: Set<string>): Promise<boolean> {
    const newest = newestOf(engine, row);
    if (newest?.status !== "completed" || (newest.id === row.id && operatorOutcomesOf(row) === undefined))
      return false;
    if (newest.id !== row.id && newest.result?.kind !== "failure") return true;
    const version = `${row.id} ${newest.id} ${operatorOutcomesVersion(newest)}`;
    if (!this.#unresolved.has(version)) {
      const names = new Set(skippedUndoSteps(row));
      const steps = (await readJournalSteps(engine, newest.id)).filter(
        ({ role, command: { name = "" } }) =>
          role !== undefined && names.has(truncateText(name, NAME_LENGTH_MAX).toWellFormed()),
      );
      if (steps.length >= names.size && steps.every(({ outcome }) => outcome !== "unknown")) return true;
    }
    unresolved.add(version);
    return false;
  }
}

function newestOf({ tables }: Engine, row: IncidentCall): IncidentCall | undefined {
  return tables.invocations.get(findSuccessorRestartId(tables, row) ?? row.id);
}

/** Returns the fields of a finding that depend only on its invocations. */
export function skippedUndoFindingFields(
  engine: Engine,
  handler: HandlerName,
  calls: number,
  invocations: readonly string[],
): Pick<Finding, "title" | "impact" | "outlook" | "calls" | "invocations" | "page" | "actions"> {
  const [first] = invocations;
  const which = calls === 1 ? "the call" : "the first call";
  return {
    title: `A step of ${formatHandler(handler)} has an unknown outcome and was not undone`,
    impact: `${countNoun(calls, "call")} ended with a step that may have taken effect`,
    outlook:
      "The step is not undone. For each call, check what the step did, reverse it manually if necessary, and record its outcome. This incident is resolved when all outcomes are known",
    calls,
    invocations,
    ...(calls === 1 && first !== undefined ? { page: consoleHref(["invocations", first]) } : {}),
    actions:
      first === undefined
        ? []
        : [inspectCallLink(`Inspect ${which}`, first), ...recordActions(engine, first)],
  };
}

function recordActions(engine: Engine, id: string): IncidentAction[] {
  const row = engine.tables.invocations.get(id);
  const newest = row && newestOf(engine, row);
  const [name] = row === undefined ? [] : skippedUndoSteps(row);
  if (name === undefined || newest?.status !== "completed" || newest.journalLength === 0) return [];
  // The CLI reads digits as a command number, and a leading dash as an option.
  const step = /^\d+$|^["-]/.test(name) ? JSON.stringify(name) : name;
  const label = "Record the OUTCOME of the step (no-effect, done or undone)";
  const page = consoleHref(["invocations", newest.id]);
  return [suggestPage(label, page, "invocations", "record-outcome", newest.id, step, "OUTCOME")];
}
