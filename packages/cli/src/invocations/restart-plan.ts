/** Prints the plan of a restart as one table, with each open question below its row. */
import {
  capitalize,
  describeRestartActions,
  describeRestartAnswer,
  escapeLine,
  isRestartRowOpen,
  RESTART_OUTCOME_LABELS,
  restartRowCount,
  restartRowQuestions,
  REUSED_KEY_WARNING,
  shellQuote,
  type InvocationActionResponse,
  type RestartRow,
  type RestartStep,
  type RestartTable,
} from "@holdfast/protocol";

import { formatCliTable } from "../output/table.ts";
import { formatStepArgument } from "./action-options.ts";
import { answerOption, rowArgument } from "./restart-questions.ts";

const WARNINGS_MAX = 10;
const TABLE_WIDTH = 120;

/** Omits the warnings that `printedReason` already contains. */
export function restartTableLines(table: RestartTable, printedReason = ""): string[] {
  const { rows, isTruncated, warnings } = table;
  if (rows.length === 0) return deploymentLines(table, printedReason);
  const hasHandlers = new Set(rows.flatMap(({ handler }) => handler ?? [])).size > 1;
  const hasCounts = rows.some((row) => restartRowCount(row) > 1);
  const columns = [
    { title: "STEP", cellOf: nameText },
    ...(hasHandlers ? [{ title: "HANDLER", cellOf: ({ handler = "" }: RestartRow) => handler }] : []),
    ...(hasCounts
      ? [{ title: "COUNT", cellOf: (row: RestartRow) => String(restartRowCount(row) || "") }]
      : []),
    { title: "WHAT HAPPENED", cellOf: outcomeText, shrinks: true },
    { title: "THE RESTART WILL", cellOf: actionText },
  ];
  const cells = rows.map((row) => columns.map(({ cellOf }) => cellOf(row)));
  const [header = "", ...lines] = formatCliTable(columns, cells, { width: TABLE_WIDTH });
  return [
    header,
    ...rows.flatMap((row, at) => [lines[at] ?? "", ...detailLines(row, rowArgument(row, table))]),
    ...(isTruncated ? ["… and more steps"] : []),
    ...deploymentLines(table, printedReason),
    ...warnings
      .filter((text) => !printedReason.includes(text))
      .map((text) => `Warning: ${escapeLine(text)}.`),
    ...(rows.some(({ changes }) => changes.length > 0)
      ? [
          "",
          "To change a row: --repeat-step STEP repeats a kept step, --undone STEP marks it as reversed, and --keep STEP keeps a failure.",
        ]
      : []),
  ];
}

/** Omits a restart that stays on its original's deployment, and the reasons that are printed as questions or warnings. */
function deploymentLines(
  { deployments = [], rows, warnings }: RestartTable,
  printedReason: string,
): string[] {
  const asked = rows.flatMap(({ questions }) =>
    questions.filter(({ isOpen }) => isOpen).map(({ reason }) => reason),
  );
  const printed = [printedReason, ...warnings, ...asked];
  return deployments
    .filter(
      ({ choice, original, replay }) =>
        choice === "original" || original !== undefined || replay === "incompatible",
    )
    .filter(({ reason }) => !printed.some((text) => text.includes(reason)))
    .map(
      ({ reason, count }) =>
        `Deployment: ${escapeLine(reason)}${count > 1 ? ` (${count} invocations)` : ""}.`,
    );
}

function nameText({ name, commandIndex }: RestartRow): string {
  return commandIndex === undefined ? name : `${name} (command ${commandIndex})`;
}

function outcomeText({ outcome, failure, isAfterFailure }: RestartRow): string {
  if (outcome === undefined) return "";
  const label = RESTART_OUTCOME_LABELS[outcome] + (isAfterFailure ? " (after the failure)" : "");
  return failure === undefined ? label : `${label}: ${failure}`;
}

function actionText(row: RestartRow): string {
  if (isRestartRowOpen(row)) return "need your choice";
  return describeRestartActions(row) || "follow your answer";
}

/** Returns the lines below a row. They show how to select the row if its name is ambiguous. */
function detailLines(row: RestartRow, argument: string): string[] {
  const lines = questionLines(row, argument);
  if (row.reusesKeyAfterUndo)
    lines.push(
      `  ! This step ${REUSED_KEY_WARNING}.`,
      `    ${answerOption("undone", argument)}  It is no longer in effect, and runs with a new key.`,
    );
  const needsSelector =
    lines.length === 0 && row.changes.length > 0 && argument !== formatStepArgument(row.name);
  return needsSelector ? [`  Select with ${shellQuote(argument)}`] : lines;
}

function questionLines(row: RestartRow, argument: string): string[] {
  return restartRowQuestions(row).flatMap(({ kind, reason, answers, isOpen, needsReread }) => {
    if (!isOpen && needsReread !== true) return [];
    const options = answers.map(
      (answer) => (needsReread ? "--reread-state " : "") + answerOption(answer, argument),
    );
    const width = Math.max(...options.map(({ length }) => length));
    return [
      `  ? ${capitalize(escapeLine(reason))}.`,
      ...answers.map(
        (answer, at) => `    ${options[at]?.padEnd(width)}  ${describeRestartAnswer(kind, answer)}`,
      ),
    ];
  });
}

/**
 * Returns the lines of a restart plan. Outside a dry run, returns nothing unless the restart would repeat work that
 * succeeded, or needs a warning.
 */
export function formatRestartPlan(
  { reason, plan }: InvocationActionResponse,
  isDryRun: boolean,
): readonly string[] {
  if (plan === undefined) return [];
  const { kept, keptCount, again, table, changes = [] } = plan;
  const warnings = [...kept, ...again.filter(({ sameKey }) => sameKey)]
    .flatMap(warningText)
    .slice(0, WARNINGS_MAX);
  const reusesKey = table?.rows.some((row) => row.reusesKeyAfterUndo) === true;
  if (!isDryRun && !reusesKey && !again.some(({ succeeded }) => succeeded)) return warnings;
  return [
    ...(reason === undefined
      ? []
      : [`Restarts${plan.fromCommand === 0 && keptCount === 0 ? " from the beginning" : ""}: ${reason}`]),
    ...(changes.length === 0 ? [] : ["Input:"]),
    ...changes.map(({ path, before = "(none)", after = "(none)" }) => `  ${path}  ${before} → ${after}`),
    ...(table === undefined
      ? [...stepListLines("Keeps", kept, keptCount), ...stepListLines("Runs again", again, plan.againCount)]
      : restartTableLines(table, reason)),
    ...warnings,
  ];
}

/** Lists the steps for a server of release 0.5, which sends no table. */
function stepListLines(title: string, steps: readonly RestartStep[], count: number): string[] {
  if (count === 0) return [];
  return [
    `${title}:`,
    ...steps.map(
      ({ commandIndex, choiceName, name, type, sameKey }) =>
        `  ${commandIndex}  ${choiceName ?? name ?? type}${sameKey ? " (same key)" : ""}`,
    ),
    ...(count > steps.length ? [`  … and ${count - steps.length} more`] : []),
  ];
}

/** Warns about a step that keeps its result or its idempotency key although its effect may have been reversed. */
function warningText({ commandIndex, name, undo }: RestartStep): readonly string[] {
  if (undo === undefined) return [];
  const step = `step ${commandIndex}${name === undefined ? "" : ` (${name})`}`;
  return [
    undo === "succeeded"
      ? `Warning: ${step} was undone, but the restart does not repeat its effect.`
      : `Warning: the undo of ${step} failed or has an unknown outcome. If the step was reversed, even manually, the restart does not repeat its effect.`,
  ];
}
