/** Merges and describes the tables of restart plans, for the server, the CLI and the console. */
import type {
  RestartDeployment,
  RestartQuestion,
  RestartRow,
  RestartRowQuestion,
  RestartTable,
} from "./admin/actions.ts";

/** The lists of a request that name steps. */
export const RESTART_CHOICE_LISTS = ["keep", "rerun", "repeatSteps", "undone"] as const;

export type RestartRowAction = keyof RestartRow["actions"];
export type RestartRowOutcome = NonNullable<RestartRow["outcome"]>;

/** Applies separately to questions, successful steps and other steps, so that a long loop hides no question or failure. */
const ROWS_MAX = 100;
const WARNINGS_MAX = 10;

/** Identifies a row in all previews of a restart. */
export function restartRowKey({
  name,
  handler,
  outcome,
  isAfterFailure,
  selector,
  commandIndex,
}: RestartRow): string {
  return JSON.stringify([name, handler, outcome, isAfterFailure, selector, commandIndex]);
}

export class RestartTableBuilder {
  readsState = false;
  #isTruncated = false;
  readonly #rows = new Map<string, RestartRow>();
  readonly #counts = { question: 0, done: 0, other: 0 };
  readonly #warnings = new Set<string>();
  readonly #deployments = new Map<string, RestartDeployment>();

  addRow(row: RestartRow): void {
    const key = restartRowKey(row);
    const known = this.#rows.get(key);
    const group = row.questions.length > 0 ? "question" : row.outcome === "done" ? "done" : "other";
    if (known !== undefined) this.#rows.set(key, mergeRows(known, row));
    else if (this.#counts[group]++ < ROWS_MAX) this.#rows.set(key, row);
    else this.#isTruncated = true;
  }

  addWarning(warning: string): void {
    if (this.#warnings.size < WARNINGS_MAX) this.#warnings.add(warning);
  }

  addDeployment(added: RestartDeployment): void {
    const key = `${added.original} ${added.replay} ${added.reason}`;
    const known = this.#deployments.get(key);
    if (known !== undefined) this.#deployments.set(key, { ...known, count: known.count + added.count });
    else if (this.#deployments.size < ROWS_MAX) this.#deployments.set(key, added);
    else this.#isTruncated = true;
  }

  /** Adds the table of another invocation, whose command numbers do not apply here. `depth` is its depth in the call tree. */
  addTable({ rows, warnings, readsState, isTruncated, deployments = [] }: RestartTable, depth = 0): void {
    for (const { commandIndex: _, ...row } of rows) this.addRow({ ...row, depth: row.depth + depth });
    for (const warning of warnings) this.addWarning(warning);
    for (const deployment of deployments) this.addDeployment(deployment);
    this.readsState ||= readsState;
    this.#isTruncated ||= isTruncated;
  }

  build(): RestartTable {
    const all = [...this.#rows.values()].sort((a, b) => a.depth - b.depth || a.position - b.position);
    const steps = all.filter(({ outcome }) => outcome !== undefined);
    const handlers = [...new Set(steps.map(({ handler }) => handler))];
    steps.sort((a, b) => handlers.indexOf(a.handler) - handlers.indexOf(b.handler));
    return {
      rows: [...steps, ...all.filter(({ outcome }) => outcome === undefined)],
      warnings: [...this.#warnings],
      readsState: this.readsState,
      isTruncated: this.#isTruncated,
      ...(this.#deployments.size > 0 && { deployments: [...this.#deployments.values()] }),
    };
  }
}

function mergeRows(first: RestartRow, second: RestartRow): RestartRow {
  const actions = { ...first.actions };
  for (const [action, count] of actionCounts(second)) actions[action] = (actions[action] ?? 0) + count;
  const questions = new Map(first.questions.map((question) => [question.kind, question]));
  for (const question of second.questions) {
    const known = questions.get(question.kind);
    if (known === undefined || (question.isOpen && !known.isOpen)) questions.set(question.kind, question);
  }
  return {
    ...first,
    ...(second.reusesKeyAfterUndo && { reusesKeyAfterUndo: true }),
    position: Math.max(first.position, second.position),
    actions,
    changes: [...new Set([...first.changes, ...second.changes])],
    questions: [...questions.values()],
  };
}

/** Returns the table, or a row for each question if there is none. An older server sends only the questions. */
export function restartTableOf(source: {
  readonly table?: RestartTable | undefined;
  readonly questions?: readonly RestartQuestion[] | undefined;
}): RestartTable | undefined {
  const { table, questions = [] } = source;
  if (table !== undefined || questions.length === 0) return table;
  const builder = new RestartTableBuilder();
  for (const { name, commandIndex: position, kind, reason, answers } of questions) {
    const row = { name, selector: name, depth: 0, position, actions: {}, changes: [] };
    builder.addRow({ ...row, questions: [{ kind, reason, answers, isOpen: true }] });
  }
  return builder.build();
}

/** Returns the table of a restart that was rejected because of open questions. Returns undefined for any other error. */
export function readRestartTable(error: unknown): RestartTable | undefined {
  const { code, details = {} } = (error ?? {}) as { code?: unknown; details?: object };
  return code === "restart-unsafe" ? restartTableOf(details) : undefined;
}

export function isRestartRowOpen({ questions }: RestartRow): boolean {
  return questions.some(({ isOpen }) => isOpen);
}

/**
 * Returns the questions to show. For a single step, a question that allows only one answer replaces the others. In a row with
 * several steps, the others can belong to a different step.
 */
export function restartRowQuestions(row: RestartRow): readonly RestartRowQuestion[] {
  const forced = row.questions.filter(({ answers }) => answers.length === 1);
  return restartRowCount(row) === 1 && forced.length > 0 ? forced : row.questions;
}

/** Completes a sentence whose subject is a step with `reusesKeyAfterUndo`. */
export const REUSED_KEY_WARNING =
  "followed an undone step, and keeps its idempotency key. If the undo also removed its effect, the provider may skip it";

function actionCounts({ actions }: RestartRow): Array<[RestartRowAction, number]> {
  return Object.entries(actions) as Array<[RestartRowAction, number]>;
}

export function restartRowCount(row: RestartRow): number {
  return actionCounts(row).reduce((total, [, count]) => total + count, 0);
}

export const RESTART_OUTCOME_LABELS: Readonly<Record<RestartRowOutcome, string>> = {
  done: "succeeded",
  failed: "failed",
  unknown: "outcome unknown",
  undone: "undone",
  "undo-failed": "undo failed",
  "undo-unknown": "possibly undone",
  unfinished: "did not finish",
};

const ACTION_LABELS: Readonly<Record<RestartRowAction, string>> = {
  keep: "keep its result",
  "keep-failure": "keep its failure",
  retry: "run it again with the same key",
  repeat: "run it again",
  replace: "use the edited result",
  resume: "continue it",
  "if-reached": "run it only if it is reached again",
};

/** Completes the sentence "The restart will". */
export function describeRestartActions(row: RestartRow): string {
  const counts = actionCounts(row);
  return counts
    .map(([action, count]) => ACTION_LABELS[action] + (counts.length > 1 ? ` (${count})` : ""))
    .join(", ");
}
