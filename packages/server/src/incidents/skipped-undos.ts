/**
 * Updates an incident about steps that have an unknown outcome and were not undone. An invocation leaves the incident once those
 * outcomes are known, because an operator has recorded them or a restart has run the steps again.
 */

import { successorOf } from "@holdfast/engine";
import { counted, shortText, type IncidentAction } from "@holdfast/protocol";

import { readSteps } from "../admin/invocations/journal-outcomes.ts";
import type { Engine } from "../engine/engine.ts";
import { skippedCauseOf, skippedStepsOf } from "../metrics/failed-undos.ts";
import { describeAction, openAction } from "./actions.ts";
import { nameOf, pageOf, short, type Finding, type Handler } from "./finding.ts";
import { tagsOf, type Row, type Seen, type Survey } from "./survey.ts";

/** The length to which the SDK shortens the names of steps in a failure. */
const NAME_LENGTH_MAX = 200;

export class SkippedUndoReview {
  /** The versions of the journals that still had an unknown step in the last check. They are not read again. */
  #unresolved = new Set<string>();

  /** Returns the findings without their resolved invocations. A finding that has none left is omitted. */
  async review(survey: Survey, findings: readonly Finding[]): Promise<Finding[]> {
    const unresolved = new Set<string>();
    const remaining: Finding[] = [];
    for (const finding of findings) {
      const resolved = new Set<string>();
      const retained: Array<Pick<Seen, "tags"> & { readonly cause: string }> = [];
      for await (const row of survey.rowsOf(finding.invocations ?? [])) {
        if (await this.#isResolved(survey.engine, row, unresolved)) resolved.add(row.id);
        else retained.push({ tags: row.extras?.tags, cause: skippedCauseOf(row) ?? "" });
      }
      const { service = "", handler = "", invocations = [] } = finding;
      const calls = finding.calls - resolved.size;
      if (calls === 0) continue;
      const failures = { service, handler, result: "failure" };
      const { page: _page, ...kept } = finding;
      remaining.push({
        ...kept,
        ...skippedUndoFields(
          survey.engine,
          failures,
          calls,
          invocations.filter((id) => !resolved.has(id)),
        ),
        ...(retained.length === calls && {
          tags: tagsOf(retained, failures),
          cause: short(retained.at(-1)?.cause ?? ""),
        }),
      });
    }
    this.#unresolved = unresolved;
    return remaining;
  }

  async #isResolved(engine: Engine, row: Row, unresolved: Set<string>): Promise<boolean> {
    const newest = newestOf(engine, row);
    if (newest?.status !== "completed" || (newest.id === row.id && row.extras?.outcomes === undefined))
      return false;
    if (newest.id !== row.id && newest.result?.kind !== "failure") return true;
    const version = `${row.id} ${newest.id} ${newest.extras?.outcomesVersion}`;
    if (!this.#unresolved.has(version)) {
      const names = new Set(skippedStepsOf(row));
      const steps = (await readSteps(engine, newest.id)).filter(
        ({ role, command: { name = "" } }) =>
          role !== undefined && names.has(shortText(name, NAME_LENGTH_MAX).toWellFormed()),
      );
      if (steps.length >= names.size && steps.every(({ outcome }) => outcome !== "unknown")) return true;
    }
    unresolved.add(version);
    return false;
  }
}

function newestOf({ tables }: Engine, row: Row): Row | undefined {
  return tables.invocations.get(successorOf(tables, row) ?? row.id);
}

/** Returns the fields of a finding that depend only on its invocations. */
export function skippedUndoFields(
  engine: Engine,
  handler: Handler,
  calls: number,
  invocations: readonly string[],
): Pick<Finding, "title" | "impact" | "outlook" | "calls" | "invocations" | "page" | "actions"> {
  const [first] = invocations;
  const which = calls === 1 ? "the call" : "the first call";
  return {
    title: `A step of ${nameOf(handler)} has an unknown outcome and was not undone`,
    impact: `${counted(calls, "call")} ended with a step that may have taken effect`,
    outlook:
      "The step is not undone. For each call, check what the step did, reverse it manually if necessary, and record its outcome. This incident is resolved when all outcomes are known",
    calls,
    invocations,
    ...(calls === 1 && first !== undefined ? { page: pageOf(["invocations", first]) } : {}),
    actions:
      first === undefined ? [] : [describeAction(`Inspect ${which}`, first), ...recordActions(engine, first)],
  };
}

function recordActions(engine: Engine, id: string): IncidentAction[] {
  const row = engine.tables.invocations.get(id);
  const newest = row && newestOf(engine, row);
  const [name] = row === undefined ? [] : skippedStepsOf(row);
  if (name === undefined || newest?.status !== "completed" || newest.journalLength === 0) return [];
  // The CLI reads digits as a command number, and a leading dash as an option.
  const step = /^\d+$|^["-]/.test(name) ? JSON.stringify(name) : name;
  const label = "Record the OUTCOME of the step (no-effect, done or undone)";
  const page = pageOf(["invocations", newest.id]);
  return [openAction(label, page, "invocations", "record-outcome", newest.id, step, "OUTCOME")];
}
