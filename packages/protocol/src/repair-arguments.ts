/** Builds the command line of a repair, for the server, the CLI and the console. */
import type { RepairAnswers, RepairSelection } from "./admin/repair.ts";

/** Returns the arguments that follow `holdfast`, unquoted. */
export function repairArguments(selection: RepairSelection, answers: RepairAnswers = {}): string[] {
  const { ids = [], incident, service, handler, key, since, until } = selection;
  const options = [
    ...Object.entries({ incident, service, handler, key, since, until }),
    ...Object.entries(answers).map(([question, answer]) => ["answer", `${question}=${answer}`]),
  ];
  // The CLI would parse a separate value that starts with "-" as another option.
  const words = options.flatMap(([name, value]) =>
    value === undefined ? [] : value.startsWith("-") ? [`--${name}=${value}`] : [`--${name}`, value],
  );
  return ["repair", ...ids, ...words];
}
