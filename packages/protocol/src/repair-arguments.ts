/** Builds the command line of a repair, for the server, the CLI and the console. */
import type { RepairAnswers, RepairReport, RepairSelection } from "./admin/repair.ts";

/** Limits a selection to the failures that a plan has shown, because an answer must not apply to later ones. */
export function selectionOfPlan({
  selection,
  plannedAt,
}: Pick<RepairReport, "selection" | "plannedAt">): RepairSelection {
  const isBounded = selection.until !== undefined && selection.until < plannedAt;
  return isBounded ? selection : { ...selection, until: plannedAt };
}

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
