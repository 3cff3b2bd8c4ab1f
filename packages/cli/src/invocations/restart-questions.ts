/** Shows the open questions of restarts, with the options and commands that answer them. */
import {
  describeRestartAnswer,
  capitalize,
  countNoun,
  shellQuote,
  redactUrlsInText,
  type RestartAnswer,
  type RestartQuestion,
  type RestartQuestionCount,
} from "@holdfast/protocol";

import type { ParsedCommandLine } from "../command.ts";
import { parseStepNameArgument, formatStepArgument } from "./action-options.ts";

const SHOWN_MAX = 10;

/** The command that the operator entered. `name` is its path, such as "invocations restart". */
export type EnteredCliCommand = ParsedCommandLine & { readonly name: string };

export type RestartQuestionsPrintOptions = {
  /** If absent, only the options are shown. */
  readonly command?: EnteredCliCommand | undefined;
  /** The invocation, if only one is restarted. */
  readonly id?: string;
  /** True if the server has more questions than it listed. */
  readonly hasMore?: boolean;
};

export function restartQuestionLines(
  questions: readonly RestartQuestionCount[],
  { command, id, hasMore = false }: RestartQuestionsPrintOptions,
): string[] {
  const visible = questions.slice(0, SHOWN_MAX);
  const lines = visible.flatMap((question) => {
    const { name, kind, reason, answers } = question;
    const options = answers.map((answer) => answerOption(answer, name));
    const width = Math.max(...options.map(({ length }) => length));
    return [
      "",
      `${capitalize(reason)} (${locationText(question, id)})`,
      ...answers.map(
        (answer, at) => `  ${options[at]?.padEnd(width)}  ${describeRestartAnswer(kind, answer)}`,
      ),
    ];
  });
  if (hasMore || questions.length > visible.length)
    lines.push(
      "",
      "There are more questions, and --json lists up to 100. --others keep or --others rerun answers all remaining questions, except those about state, inputs and UUIDs.",
    );
  if (command === undefined)
    return [...lines, "", "Restart the rejected invocations by ID, with one option for each question."];
  return [
    ...lines,
    "",
    "Add one option for each question to the command.",
    ...commandLines(command, visible),
  ];
}

function locationText({ invocationId, commandIndex, count }: RestartQuestionCount, id?: string): string {
  const command = `command ${commandIndex}${invocationId === id ? "" : ` of ${invocationId}`}`;
  return count === 1 ? command : `${countNoun(count, "time")}, first at ${command}`;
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

function answerOption(answer: RestartAnswer, name: string): string {
  return answer === "reread-state" ? "--reread-state" : optionText(answer, formatStepArgument(name));
}

function optionText(option: string, value: string): string {
  return `--${option}${value.startsWith("-") ? "=" : " "}${shellQuote(value)}`;
}
