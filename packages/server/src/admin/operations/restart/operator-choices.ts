/** Applies an operator's answers to the plan of a restart, and collects its table and the questions that remain open. */
import {
  RESTART_CHOICE_LISTS,
  RestartTableBuilder,
  type RestartChoices,
  type RestartQuestion,
  type RestartRow,
  type RestartRowQuestion,
  type RestartTable,
} from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { UnsafeRestart } from "../journal/command-history.ts";
import type { KeptWork } from "./kept-work.ts";
import type { UndoneWork } from "./undone-work.ts";

const QUESTIONS_MAX = 100;
/** An answer to these questions states a fact about the handler's code, so `others` does not give it. */
const NEED_NAME: ReadonlySet<RestartQuestion["kind"]> = new Set([
  "state-changed",
  "state-write",
  "same-uuid",
  "changed-input",
]);

type Answer = "keep" | "rerun";
type StepName = string | number;

/** Without `row`, the subject shares a row with all subjects of its name. */
export type RestartQuestionCommand = Pick<RestartQuestion, "invocationId" | "commandIndex" | "name"> & {
  readonly row?: RestartRow;
};

/** The operator's choices, and what the plan of a caller passes to the plans of its callees. */
export type PlanChoices = RestartChoices & { readonly undoneWork?: UndoneWork };

export type RestartDoubt = Pick<RestartQuestion, "kind" | "reason" | "answers"> & {
  readonly assumed: Answer;
  /** What a restart shows instead of `reason`, or null if this doubt adds no warning. */
  readonly warning?: string | null;
};

/** What planning has found, in a form that another partition can receive. */
export type RestartReview = {
  readonly table: RestartTable;
  readonly questions: readonly RestartQuestion[];
  readonly questionCount: number;
  readonly unused: readonly StepName[];
};

export class RestartAnswers {
  readonly table = new RestartTableBuilder();
  /** What the plan keeps of each invocation, for the replay checks. */
  readonly keptWork: KeptWork[] = [];
  /** True if a recorded step, call or wait runs again. */
  runsRecordedWork = false;
  questionCount = 0;
  /** The names and numbers that have matched no subject so far. */
  readonly unused: Set<StepName>;
  /** Changed only by `extend`. */
  given: PlanChoices;
  /** True if every failed step runs again, and the work after a failure is regular work. */
  readonly takesAll: boolean;
  /** The invocation to which command numbers refer. */
  readonly rootId: string;
  readonly #answers = new Map<StepName, Answer>();
  readonly #repeated: ReadonlySet<StepName>;
  readonly #undone: ReadonlySet<StepName>;
  readonly #asked = new Set<string>();
  readonly #open = new Set<string>();
  readonly #listed = new Map<string, RestartQuestion>();
  readonly #assumedRerun: RestartQuestion["kind"] | undefined;

  /** Planning continues after an open question as if the answer were "keep", unless its kind is `assumedRerun`. */
  constructor(given: RestartChoices, takesAll: boolean, rootId = "", assumedRerun?: RestartQuestion["kind"]) {
    [this.given, this.takesAll, this.rootId, this.#assumedRerun] = [given, takesAll, rootId, assumedRerun];
    for (const answer of ["keep", "rerun"] as const)
      for (const step of given[answer] ?? []) this.#answers.set(step, answer);
    [this.#repeated, this.#undone] = [new Set(given.repeatSteps), new Set(given.undone)];
    this.unused = new Set(stepsNamedInRestart(given));
  }

  /** Records what the plan has found about messages. It applies to the callees that are planned later, in any partition. */
  extend(found: Pick<PlanChoices, "undoneWork" | "keep" | "rerun">): void {
    this.given = { ...this.given, ...found };
  }

  /** The first open questions. */
  get questions(): readonly RestartQuestion[] {
    return [...this.#listed.values()];
  }

  /** Returns the subject's names, the most specific one first. A subject other than a step shares its number with a step. */
  #namesOf({ invocationId, commandIndex, name, row }: RestartQuestionCommand): readonly StepName[] {
    const index = invocationId === this.rootId ? commandIndex : -1;
    const names = row?.selector === undefined ? [name] : [row.selector, name];
    return row?.outcome === undefined ? [...names, index] : [index, ...names];
  }

  /**
   * Returns the choice that names the subject. A name can be the answer to a question about another step, so it does not apply
   * if it gives the answer `unasked`.
   */
  named(subject: RestartQuestionCommand, unasked?: Answer): Answer | undefined {
    let first: Answer | undefined;
    for (const name of this.#namesOf(subject)) {
      const given = this.#answers.get(name);
      const applied = typeof name === "string" && given === unasked ? undefined : given;
      const answer = this.#repeated.has(name) ? "rerun" : applied;
      if (answer !== undefined) this.unused.delete(name);
      first ??= answer;
    }
    return first;
  }

  isUndone(subject: RestartQuestionCommand): boolean {
    const names = this.#namesOf(subject).filter((name) => this.#undone.has(name));
    for (const name of names) this.unused.delete(name);
    return names.length > 0;
  }

  /** Returns the operator's answer. Without one, records the question and assumes an answer, so planning can continue. */
  ask(
    subject: RestartQuestionCommand,
    kind: RestartQuestion["kind"],
    reason: string,
    answers: RestartQuestion["answers"],
  ): Answer {
    const { others } = this.given;
    // Work that followed an undone step is still in effect, so only its name can repeat it.
    const needsName = NEED_NAME.has(kind) || (kind === "after-undo" && others === "rerun");
    const answer = this.named(subject) ?? (needsName ? undefined : others);
    return this.#record(subject, { kind, reason, answers }, answer);
  }

  #record(
    subject: RestartQuestionCommand,
    { kind, reason, answers }: Pick<RestartQuestion, "kind" | "reason" | "answers">,
    answer: Answer | undefined,
  ): Answer {
    const isOpen = answer === undefined || !answers.includes(answer);
    this.addToTable(subject, { kind, reason, answers, isOpen });
    if (!isOpen) return answer;
    const { row: _, ...command } = subject;
    this.#addOpen({ ...command, kind, reason: truncateForList(reason), answers });
    const assumesRerun = kind === this.#assumedRerun && answers.includes("rerun");
    return assumesRerun || !answers.includes("keep") ? "rerun" : "keep";
  }

  /**
   * A repair asks this question. A restart only warns, and continues with `assumed`, unless the operator has named the subject.
   * Neither `others` nor a command number answers it, because both refer to other questions. For the same reason, the subject
   * must not have the name of a step.
   */
  doubt(subject: RestartQuestionCommand, doubt: RestartDoubt): Answer {
    const { reason, answers, assumed, warning = reason } = doubt;
    const named = this.named({ ...subject, commandIndex: -1 });
    if (this.given.isRepair === true || (named !== undefined && answers.includes(named)))
      return this.#record(subject, doubt, named);
    if (warning !== null) this.table.addWarning(truncateForList(warning));
    return assumed;
  }

  addToTable(subject: RestartQuestionCommand, question: RestartRowQuestion): void {
    const { name, commandIndex: position } = subject;
    const row = subject.row ?? { name, selector: name, depth: 0, position, actions: {}, changes: [] };
    this.#asked.add(idOf(subject));
    this.table.addRow({ ...row, questions: [{ ...question, reason: truncateForList(question.reason) }] });
  }

  hasAsked(subject: RestartQuestionCommand): boolean {
    return this.#asked.has(idOf(subject));
  }

  /** A subject has one answer, so it is listed once. Every other kind of question is more specific than "after-undo". */
  #addOpen(question: RestartQuestion): void {
    const id = idOf(question);
    const listed = this.#listed.get(id);
    if (this.#open.has(id) ? listed?.kind === "after-undo" : this.questionCount++ < QUESTIONS_MAX)
      this.#listed.set(id, question);
    else if (listed !== undefined && question.answers.length < listed.answers.length)
      this.#listed.set(id, { ...listed, answers: question.answers });
    this.#open.add(id);
  }

  /** Adds the questions of a plan that has assumed other answers. */
  addFollowUps(other: RestartAnswers): void {
    // Without rereading, "keep" has another meaning for a state entry, so such a question is not open yet.
    const needsReread = other.given.rereadState !== this.given.rereadState;
    for (const row of other.table.build().rows) {
      const questions = row.questions.map((question) =>
        needsReread && question.kind === "state-write"
          ? { ...question, isOpen: false, needsReread }
          : question,
      );
      if (questions.length > 0) this.table.addRow({ ...row, actions: {}, changes: [], questions });
    }
    for (const question of other.questions) {
      const isNew = !this.#open.has(idOf(question)) && !(needsReread && question.kind === "state-write");
      if (isNew) this.#addOpen(question);
    }
    this.retainUnused([...other.unused]);
  }

  /** Adds the plan of a callee in another partition. */
  addCallee({ table, questions, questionCount }: RestartReview): void {
    this.table.addTable(table, 1);
    for (const question of questions) this.#addOpen(question);
    this.questionCount += questionCount - questions.length;
  }

  /** Counts all names as used, except `names`. */
  retainUnused(names: readonly StepName[]): void {
    const retained = new Set(names);
    for (const name of this.unused) if (!retained.has(name)) this.unused.delete(name);
  }

  get review(): RestartReview {
    const { questions, questionCount } = this;
    return { table: this.table.build(), questions, questionCount, unused: [...this.unused] };
  }

  /** Describes the open questions, if there are any. */
  get summary(): string | undefined {
    const [first] = this.#listed.values();
    const others = this.questionCount === 1 ? "" : ` (the first of ${this.questionCount} questions)`;
    return first && first.reason + others;
  }

  requireAnswers(): void {
    if (this.summary !== undefined) throw new UnsafeRestart(this.summary);
  }
}

function idOf({ invocationId, commandIndex, name }: RestartQuestionCommand): string {
  return `${invocationId} ${commandIndex} ${name}`;
}

export function stepsNamedInRestart(choices: RestartChoices): readonly StepName[] {
  return RESTART_CHOICE_LISTS.flatMap((list) => choices[list] ?? []);
}

/** Returns the lists of a request with only the names that pass the test. */
export function filterRestartChoices(
  choices: RestartChoices,
  test: (name: StepName) => boolean,
): RestartChoices {
  const lists = RESTART_CHOICE_LISTS.filter((list) => choices[list] !== undefined);
  return Object.fromEntries(lists.map((list) => [list, choices[list]?.filter(test)]));
}

/** Returns the answers that apply to callees. Command numbers refer only to the restarted invocation. */
export function restartChoicesForCallees(choices: PlanChoices): PlanChoices {
  const { others, rereadState, isRepair, undoneWork } = choices;
  return {
    ...filterRestartChoices(choices, (name) => typeof name === "string"),
    ...(others && { others }),
    ...(rereadState && { rereadState }),
    ...(isRepair && { isRepair }),
    ...(undoneWork && { undoneWork }),
  };
}

/**
 * Restricts a plain name that matches both an "after-undo" question and a row in which the answer means something else. The name
 * then neither keeps nor repeats a failure, and discarding error handling does not repeat the work that followed the undone step.
 * A name that answers "changed-input" does not keep a failure either. Returns undefined if no name is ambiguous.
 */
export function narrowRestartAnswers(
  choices: RestartChoices,
  { rows }: RestartTable,
): RestartChoices | undefined {
  const byName = Map.groupBy(rows, (row): StepName => row.name);
  const named = new Set(stepsNamedInRestart(choices));
  let isNarrowed = false;
  const narrow = (answer: Answer): readonly StepName[] =>
    (choices[answer] ?? []).flatMap((name) => {
      const answered = rowsAnsweredByName(byName.get(name) ?? [], answer);
      isNarrowed ||= answered !== undefined;
      // A row's own selector takes precedence over its name.
      return answered?.flatMap(({ selector }) => selector ?? []).filter((each) => !named.has(each)) ?? [name];
    });
  const narrowed = { keep: narrow("keep"), rerun: narrow("rerun") };
  return isNarrowed ? narrowed : undefined;
}

/** Returns undefined if the answer applies to all of the rows, which have the same name. */
function rowsAnsweredByName(rows: readonly RestartRow[], answer: Answer): readonly RestartRow[] | undefined {
  const asked = rows.filter(({ questions }) => questions.length > 0);
  const others = asked.filter(({ questions }) => questions.every(({ kind }) => kind !== "after-undo"));
  const keepsInput =
    answer === "keep" &&
    asked.some(({ questions }) => questions.some(({ kind }) => kind === "changed-input"));
  const isRestricted = others.length < asked.length || keepsInput;
  if (!isRestricted || asked.some(({ name, selector }) => selector === name)) return undefined;
  if (answer === "rerun" && others.length > 0) return others;
  return rows.some(({ questions, failure }) => questions.length === 0 && failure !== undefined)
    ? asked
    : undefined;
}
