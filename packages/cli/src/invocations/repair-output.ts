/** Prints the plan of a repair, its result, and the work that remains. */
import { isDeepStrictEqual } from "node:util";

import {
  cliCommandText,
  countNoun,
  redactUrlsInText,
  type RepairAnswers,
  repairArguments,
  selectionOfPlan,
  type RepairGroup,
  type RepairOmission,
  type RepairProgress,
  type RepairQuestion,
  type RepairReport,
  type RepairSelection,
} from "@holdfast/protocol";

import type { CliOutput } from "../output/output.ts";
import { restartTableLines } from "./restart-plan.ts";

/** The options of the entered command that the suggested commands repeat. */
type RepeatedFlags = { readonly "admin-url"?: string; readonly because?: string };

const EXAMPLES_SHOWN = 3;
const REASONS_SHOWN = 5;

const OMISSION_LABELS: Readonly<Record<RepairOmission["kind"], string>> = {
  manual: "Needs you",
  new: "Needs another repair",
  paused: "Left paused",
  waiting: "Waiting",
  skipped: "Skipped",
  excluded: "Needs no restart",
};

/** Returns text such as "Resume 3 invocations and restart 2 invocations". */
export function describeRepairWork({ resumed, restarted }: RepairReport, tense: "plan" | "result"): string {
  const [resume, restart] = tense === "plan" ? ["resume", "restart"] : ["resumed", "restarted"];
  const text = [
    ...(resumed > 0 ? [`${resume} ${countNoun(resumed, "invocation")}`] : []),
    ...(restarted > 0 || resumed === 0 ? [`${restart} ${countNoun(restarted, "invocation")}`] : []),
  ].join(" and ");
  return text.charAt(0).toUpperCase() + text.slice(1);
}

function examplesText({ count, examples }: RepairGroup, shown = EXAMPLES_SHOWN): string {
  const names = examples
    .slice(0, shown)
    .map(({ id, key }) => (key === undefined ? id : `${id} (key ${key})`));
  return names.join(", ") + (count > names.length ? ", …" : "");
}

export function printRepairPlan({ repair, table, reasons = [], done }: RepairProgress, out: CliOutput): void {
  const { work, omitted, undecided, restarts } = repair;
  if (done > 0)
    out.list(work, [
      ["ACTION", ({ action }) => action],
      ["COUNT", ({ count }) => count, "right"],
      ["HANDLER", ({ handler }) => handler],
      ["EXAMPLE", (group) => examplesText({ ...group, count: 1 }, 1)],
      ["ERROR", ({ error }) => error, "shrinks"],
    ]);
  else out.print(undecided + omitted.length === 0 ? "Nothing needs repair." : "Nothing can be repaired now.");
  const shown = reasons.slice(0, REASONS_SHOWN);
  const printed = shown.map(({ reason }) => reason).join("\n");
  if (table !== undefined) for (const line of ["", ...restartTableLines(table, printed)]) out.print(line);
  if (reasons.length > 0) out.print();
  for (const { count, reason } of shown) out.print(`${countNoun(count, "restart")}: ${reason}`);
  if (reasons.length > REASONS_SHOWN) out.print(`… use --json to list ${reasons.length} explanations`);
  if (restarts.inFlight + restarts.succeeded > 0)
    out.print(`Earlier restarts: ${restarts.succeeded} succeeded, ${restarts.inFlight} still in flight.`);
  printOmissions(repair, out);
  if (undecided > 0)
    out.print(`\n${countNoun(undecided, "invocation needs", "invocations need")} your answer.`);
}

function printOmissions({ omitted }: RepairReport, out: CliOutput): void {
  for (const omission of omitted) {
    const { kind, count, reason, command } = omission;
    out.print(`\n${OMISSION_LABELS[kind]}: ${countNoun(count, "invocation")}: ${examplesText(omission)}`);
    out.print(`  ${count > 1 ? "The first one" : "Reason"}: ${reason}`);
    if (command !== undefined) out.print(`  ${kind === "paused" ? "To resume" : "To check"}: ${command}`);
  }
}

/** `commandFor` returns the command that gives an answer. */
export function printQuestion(
  question: RepairQuestion,
  print: (line: string) => void,
  commandFor?: (answer: string) => string,
): void {
  const { id, count, handler, text, answers } = question;
  print(`\nQuestion ${id}, for ${countNoun(count, "invocation")} of ${handler}: ${examplesText(question)}`);
  print(`  ${text}`);
  for (const { value, description } of answers) {
    print(`  ${value}: ${description}`);
    if (commandFor !== undefined) print(`    ${commandFor(value)}`);
  }
}

/** `plan` has already been printed, so its omissions are not repeated. */
export function printRepairResult(
  result: RepairProgress,
  out: CliOutput,
  flags: RepeatedFlags = {},
  plan?: RepairProgress,
): void {
  const { repair, stopped, failed, failedCount, skippedCallees, waitingForLock, finished } = result;
  out.print(`${describeRepairWork(repair, "result")}.`);
  if (stopped !== undefined) out.print(`Stopped early: ${stopped}`);
  if (failedCount > 0) out.print(`${failedCount} rejected:`);
  for (const { id, message } of failed.slice(0, REASONS_SHOWN)) out.print(`  ${id}  ${message}`);
  if (skippedCallees !== undefined)
    out.print(`Callees that changed during their restart and remain failed: ${skippedCallees}`);
  if (waitingForLock !== undefined)
    out.print(
      `${countNoun(waitingForLock, "restart")} had to wait for a lock, and will stop if the state has changed.`,
    );
  if (!finished) return;
  const changed = (plan?.done ?? 0) - repair.resumed - repair.restarted - failedCount;
  if (stopped === undefined && changed > 0)
    out.print(`Not repaired, because they had changed since the plan or had to wait: ${changed}`);
  const printed = plan?.repair.omitted ?? [];
  const omitted = repair.omitted.filter(
    (omission) => omission.kind !== "excluded" && !printed.some((each) => isDeepStrictEqual(each, omission)),
  );
  printOmissions({ ...repair, omitted }, out);
  printRepairRemainder(result, out, flags);
  out.print("\nTo see whether the work has succeeded, and to repair what has failed again, run:");
  out.print(`  ${repairCommand(repair.selection, {}, flags)}`);
}

/** Prints the open questions, with the command for each answer. */
export function printRepairRemainder(
  { repair, dryRun }: RepairProgress,
  out: CliOutput,
  flags: RepeatedFlags,
): void {
  const { questions } = repair;
  const open = questions.filter(({ answer }) => answer === undefined);
  const given = Object.fromEntries(questions.flatMap(({ id, answer }) => (answer ? [[id, answer]] : [])));
  const seen = selectionOfPlan(repair);
  for (const question of open)
    printQuestion(
      question,
      (line) => out.print(line),
      (answer) => `${repairCommand(seen, { ...given, [question.id]: answer }, flags)} --yes`,
    );
  if (open.length > 1) out.print("\nOne command can have an --answer for each question.");
  if (dryRun && repair.resumed + repair.restarted > 0) out.note("\nThis was a dry run. Nothing was changed.");
}

function repairCommand(selection: RepairSelection, answers: RepairAnswers, flags: RepeatedFlags): string {
  const options = Object.entries(flags).map(
    ([name, value]) => `--${name}=${name === "admin-url" ? redactUrlsInText(value) : value}`,
  );
  return cliCommandText(...repairArguments(selection, answers), ...options);
}
