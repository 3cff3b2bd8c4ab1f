/** Groups the equal cases of a repair for its report. */

import {
  maskMessageValues,
  type RepairAnswers,
  type RepairGroup,
  type RepairOmission,
  type RepairQuestion,
  type RepairReport,
  type RepairWork,
  truncateText,
} from "@holdfast/protocol";

import { toIso, truncateForList } from "../../../base/index.ts";
import type { RepairOrder } from "../bulk/bulk-job.ts";
import type { CaseOmission, RepairCase } from "./repair-cases.ts";
import { answerTo, type CaseQuestion } from "./repair-questions.ts";

const GROUPS_MAX = 100;
const EXAMPLES_MAX = 5;
const KEY_LENGTH_MAX = 100;
/** The omissions that need the operator come first, because a report lists only the first groups. */
const OMISSION_ORDER: ReadonlyArray<RepairOmission["kind"]> = [
  "manual",
  "new",
  "paused",
  "waiting",
  "skipped",
  "excluded",
];

class Groups<Fields extends object> {
  readonly #groups = new Map<string, Fields & RepairGroup>();
  total = 0;

  add(identity: string, fields: Fields, { id, key }: RepairCase): void {
    const known = this.#groups.get(identity) ?? { ...fields, count: 0, examples: [] };
    const example = key === "" ? { id } : { id, key: truncateText(key, KEY_LENGTH_MAX) };
    const examples = [...known.examples, example].slice(0, EXAMPLES_MAX);
    this.#groups.set(identity, { ...known, count: known.count + 1, examples });
    this.total += 1;
  }

  get all(): Array<Fields & RepairGroup> {
    return [...this.#groups.values()];
  }
}

export class RepairReportBuilder {
  readonly restarts = { inFlight: 0, succeeded: 0 };
  undecided = 0;
  readonly #order: RepairOrder;
  readonly #work = new Groups<Omit<RepairWork, keyof RepairGroup>>();
  readonly #questions = new Groups<Omit<RepairQuestion, keyof RepairGroup>>();
  readonly #ineffective = new Groups<Omit<RepairQuestion, keyof RepairGroup>>();
  readonly #omitted = new Groups<CaseOmission>();
  #restarted = 0;

  constructor(order: RepairOrder) {
    this.#order = order;
  }

  get omittedCount(): number {
    return this.#omitted.total;
  }

  addWork(found: RepairCase, action: RepairWork["action"]): void {
    const { handler, error } = found;
    this.#work.add(`${action} ${handler} ${maskMessageValues(error)}`, { action, handler, error }, found);
    if (action === "restart") this.#restarted += 1;
  }

  addQuestion(found: RepairCase, question: CaseQuestion): void {
    const answer = answerTo(question, this.#order.answers);
    this.#questions.add(question.id, { ...question, ...(answer !== undefined && { answer }) }, found);
  }

  /** Reports an answer for a case that another answer skips. It is listed only if it applies to no other case. */
  addIneffectiveAnswer(found: RepairCase, question: CaseQuestion): void {
    this.#ineffective.add(
      question.id,
      { ...question, answer: this.#order.answers[question.id] ?? "" },
      found,
    );
  }

  addOmission(found: RepairCase, omission: CaseOmission): void {
    const { kind, reason } = omission;
    // Each paused service needs its own command.
    const identity = `${kind} ${kind === "paused" ? reason : maskMessageValues(reason)}`;
    this.#omitted.add(identity, { ...omission, reason: truncateForList(reason) }, found);
  }

  /** `applied` has the answers of earlier repairs. Their questions are gone if those repairs have finished. */
  build(plannedAt: number, applied: readonly RepairAnswers[] = []): RepairReport {
    const { selection, answers } = this.#order;
    const effective = this.#questions.all;
    const ids = new Set(effective.map(({ id }) => id));
    const questions = [...effective, ...this.#ineffective.all.filter(({ id }) => !ids.has(id))];
    const open = questions.filter(({ answer }) => answer === undefined);
    const answered = questions.filter(({ answer }) => answer !== undefined);
    const isValid = (id: string): boolean =>
      answered.some((each) => each.id === id) || applied.some((earlier) => earlier[id] === answers[id]);
    const omitted = this.#omitted.all.sort(
      (a, b) => OMISSION_ORDER.indexOf(a.kind) - OMISSION_ORDER.indexOf(b.kind) || b.count - a.count,
    );
    const isIncomplete = omitted.some(
      ({ kind }) => kind === "manual" || kind === "new" || kind === "waiting",
    );
    return {
      selection,
      answers,
      plannedAt: toIso(plannedAt),
      resumed: this.#work.total - this.#restarted,
      restarted: this.#restarted,
      work: this.#work.all.sort((a, b) => b.count - a.count).slice(0, GROUPS_MAX),
      questions: [...open.slice(0, GROUPS_MAX), ...answered],
      undecided: this.undecided,
      omitted: omitted.slice(0, GROUPS_MAX),
      restarts: this.restarts,
      invalidAnswers: Object.keys(answers).filter((id) => !isValid(id)),
      outcome: this.undecided > 0 ? "needs-answers" : isIncomplete ? "incomplete" : "complete",
    };
  }
}
