/** Builds the options and commands that answer the open questions of restarts. */
import {
  groupRestartQuestions,
  shellQuote,
  redactUrlsInText,
  type RestartAnswer,
  type RestartQuestion,
} from "@holdfast/protocol";

import type { ParsedCommandLine } from "../command.ts";
import { parseStepNameArgument, formatStepArgument } from "./action-options.ts";

/** A command with more answers would be too long to review. */
const ANSWERS_MAX = 10;
const OTHERS_HINT =
  "--others keep or --others rerun answers the remaining questions, except those about state, inputs and UUIDs. It never repeats work because it followed an undone step.";

/** The command that the operator entered. `name` is its path, such as "invocations restart". */
export type EnteredCliCommand = ParsedCommandLine & { readonly name: string };

/** Returns the instructions that follow the table. `command` is absent if repeating it would restart invocations twice. */
export function answerCommandLines(
  questions: readonly RestartQuestion[],
  command?: EnteredCliCommand,
): string[] {
  const groups = groupRestartQuestions(questions);
  const instruction =
    command === undefined
      ? "Restart the rejected invocations by ID, with one option for each question."
      : "Add one option for each question to the command.";
  if (groups.length > ANSWERS_MAX) return ["", instruction, OTHERS_HINT];
  return ["", instruction, ...(command === undefined ? [] : commandLines(command, groups))];
}

/** Returns one command with the first answer to every question, and one with the last. */
function commandLines(command: EnteredCliCommand, questions: readonly RestartQuestion[]): string[] {
  const [first, last] = [answeredCommand(command, questions, 0), answeredCommand(command, questions, -1)];
  if (first === last) return ["If that is safe, run:", `  ${first}`];
  const each = questions.length > 1 ? " for every question" : "";
  return [`With the first option${each}:`, `  ${first}`, `With the second option${each}:`, `  ${last}`];
}

function answeredCommand(
  { name: path, args, options }: EnteredCliCommand,
  questions: readonly RestartQuestion[],
  position: number,
): string {
  // A name has one answer, so a question that allows only one answer overrides the others of its name.
  const chosen = new Map<string, RestartAnswer>();
  for (const { name, answers } of questions) {
    const answer = answers.at(position);
    if (answer !== undefined && (answers.length === 1 || !chosen.has(name))) chosen.set(name, answer);
  }
  const provided = Object.entries(options).flatMap(([option, value = false]) => {
    if (typeof value === "boolean") return value ? `--${option}` : [];
    const isChoice = option === "keep" || option === "rerun";
    return [value]
      .flat()
      .filter((text) => !(isChoice && chosen.has(parseStepNameArgument(text))))
      .map((text) => optionText(option, option.endsWith("-url") ? redactUrlsInText(text) : text));
  });
  const added = [...chosen].map(([name, answer]) => answerOption(answer, name));
  const flags = [...new Set([...provided, ...added])];
  const words = args.map(shellQuote);
  const rest = args.some((arg) => arg.startsWith("-")) ? [...flags, "--", ...words] : [...words, ...flags];
  return ["holdfast", path, ...rest].join(" ");
}

export function answerOption(answer: RestartAnswer, name: string): string {
  return answer === "reread-state" ? "--reread-state" : optionText(answer, formatStepArgument(name));
}

function optionText(option: string, value: string): string {
  return `--${option}${value.startsWith("-") ? "=" : " "}${shellQuote(value)}`;
}
