/** Reads and changes the operator's choice for a row of a restart's plan. */
import type { RestartChoices, RestartRow } from "@holdfast/client";
import { RESTART_CHOICE_LISTS } from "@holdfast/protocol";

export type ChoiceList = (typeof RESTART_CHOICE_LISTS)[number];

export type RestartChoiceProps = {
  readonly choices: RestartChoices;
  readonly onChange: (choices: RestartChoices) => void;
};

function selectorOf({ commandIndex, selector, name }: RestartRow): string | number {
  return commandIndex ?? selector ?? name;
}

export function choiceFor(choices: RestartChoices, row: RestartRow): ChoiceList | undefined {
  return RESTART_CHOICE_LISTS.find((list) => choices[list]?.includes(selectorOf(row)));
}

/** Replaces the choice for a row. Without `chosen`, removes it. */
export function withChoice(choices: RestartChoices, row: RestartRow, chosen?: ChoiceList): RestartChoices {
  const selector = selectorOf(row);
  const lists = RESTART_CHOICE_LISTS.map((list) => {
    const others = (choices[list] ?? []).filter((each) => each !== selector);
    return [list, list === chosen ? [...others, selector] : others] as const;
  });
  return { ...choices, ...Object.fromEntries(lists) };
}

/** Withdrawing "undone" also withdraws the answers that repeat work after an undo, because their questions can disappear. */
export function withChange(
  choices: RestartChoices,
  rows: readonly RestartRow[],
  row: RestartRow,
  chosen?: ChoiceList,
): RestartChoices {
  let changed = choices;
  for (const other of choiceFor(choices, row) === "undone" ? rows : [])
    if (choiceFor(choices, other) === "rerun" && other.questions.some(({ kind }) => kind === "after-undo"))
      changed = withChoice(changed, other);
  return withChoice(changed, row, chosen);
}

/** Also removes the answers about state, because their meaning depends on whether the state is reread. */
export function withRereading(
  choices: RestartChoices,
  rows: readonly RestartRow[],
  rereadState: boolean,
): RestartChoices {
  let changed: RestartChoices = { ...choices, rereadState };
  for (const row of rows)
    if (row.questions.some(({ kind }) => kind === "state-changed" || kind === "state-write"))
      changed = withChoice(changed, row);
  return changed;
}
