/** Builds the options and commands that answer the open questions of restarts. */
import {
  shellQuote,
  redactUrlsInText,
  type RestartAnswer,
  type RestartRow,
  type RestartTable,
} from "@holdfast/protocol";

import type { ParsedCommandLine } from "../command.ts";
import { parseStepNameArgument, formatStepArgument } from "./action-options.ts";

/** A command with more answers would be too long to review. */
const ANSWERS_MAX = 10;
const OTHERS_HINT =
  "--others keep or --others rerun answers the remaining questions, except those about state, inputs and UUIDs. It never repeats work because it followed an undone step.";

/** The command that the operator entered. `name` is its path, such as "invocations restart". */
export type EnteredCliCommand = ParsedCommandLine & { readonly name: string };

/** An open question. `argument` selects its row. */
type OpenQuestion = { readonly argument: string; readonly answers: readonly RestartAnswer[] };

/** Returns the simplest option value that selects only this row: its name, its selector or its command number. */
export function rowArgument(row: RestartRow, { rows, isTruncated }: RestartTable): string {
  const { name, selector = name, commandIndex } = row;
  const others = rows.filter((other) => other !== row && other.name === name && other.selector !== undefined);
  if (others.length === 0 && !isTruncated) return formatStepArgument(name);
  const needsIndex = commandIndex !== undefined && others.some((other) => other.selector === selector);
  return needsIndex ? String(commandIndex) : formatStepArgument(selector);
}

/** Returns the instructions that follow the table. `command` is absent if repeating it would restart invocations twice. */
export function answerCommandLines(table: RestartTable, command?: EnteredCliCommand): string[] {
  const questions = table.rows.flatMap((row) =>
    row.questions
      .filter(({ isOpen }) => isOpen)
      .map(({ answers }) => ({ argument: rowArgument(row, table), answers })),
  );
  const instruction =
    command === undefined
      ? "Restart the rejected invocations by ID, with one option for each question."
      : "Add one option for each question to the command.";
  if (questions.length > ANSWERS_MAX) return ["", instruction, OTHERS_HINT];
  return ["", instruction, ...(command === undefined ? [] : commandLines(command, questions))];
}

/** Returns one command with the first answer to every question, and one with the last. */
function commandLines(command: EnteredCliCommand, questions: readonly OpenQuestion[]): string[] {
  const [first, last] = [answeredCommand(command, questions, 0), answeredCommand(command, questions, -1)];
  if (first === last) return ["If that is safe, run:", `  ${first}`];
  const each = questions.length > 1 ? " for every question" : "";
  return [`With the first option${each}:`, `  ${first}`, `With the second option${each}:`, `  ${last}`];
}

function answeredCommand(
  { name: path, args, options }: EnteredCliCommand,
  questions: readonly OpenQuestion[],
  position: number,
): string {
  // A row has one answer, so a question that allows only one answer overrides the others of its row.
  const chosen = new Map<string, RestartAnswer>();
  for (const { argument, answers } of questions) {
    const answer = answers.at(position);
    if (answer !== undefined && (answers.length === 1 || !chosen.has(argument))) chosen.set(argument, answer);
  }
  const provided = Object.entries(options).flatMap(([option, value = false]) => {
    if (typeof value === "boolean") return value ? `--${option}` : [];
    const isChoice = option === "keep" || option === "rerun";
    return [value]
      .flat()
      .filter(
        (text) =>
          !(isChoice && (chosen.has(text) || chosen.has(formatStepArgument(parseStepNameArgument(text))))),
      )
      .map((text) => optionText(option, option.endsWith("-url") ? redactUrlsInText(text) : text));
  });
  const added = [...chosen].map(([argument, answer]) => answerOption(answer, argument));
  const flags = [...new Set([...provided, ...added])];
  const words = args.map(shellQuote);
  const rest = args.some((arg) => arg.startsWith("-")) ? [...flags, "--", ...words] : [...words, ...flags];
  return ["holdfast", path, ...rest].join(" ");
}

export function answerOption(answer: RestartAnswer | "undone", argument: string): string {
  return answer === "reread-state" ? "--reread-state" : optionText(answer, argument);
}

function optionText(option: string, value: string): string {
  return `--${option}${value.startsWith("-") ? "=" : " "}${shellQuote(value)}`;
}
