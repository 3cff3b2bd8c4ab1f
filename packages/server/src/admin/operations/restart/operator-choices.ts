/** Applies an operator's answers to the plan of a restart, and collects the questions that remain open. */
import type { RestartChoices, RestartQuestion } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { UnsafeRestart } from "../journal/command-history.ts";

const QUESTIONS_MAX = 100;
/** An answer to these questions states a fact about the handler's code, so `others` does not give it. */
const NEED_NAME: ReadonlySet<RestartQuestion["kind"]> = new Set([
  "state-changed",
  "state-write",
  "same-uuid",
  "changed-input",
]);

type Answer = "keep" | "rerun";
export type RestartQuestionCommand = Pick<RestartQuestion, "invocationId" | "commandIndex" | "name">;

export class RestartAnswers {
  /** The first open questions. */
  readonly questions: RestartQuestion[] = [];
  questionCount = 0;
  readonly #answers = new Map<string | number, Answer>();
  /** The names and numbers that have matched no subject so far. */
  readonly unused: Set<string | number>;
  readonly #repeated: ReadonlySet<string | number>;
  readonly #recorded = new Set<string>();
  readonly given: RestartChoices;
  /** True if every failed step runs again, and the work after a failure is regular work. */
  readonly takesAll: boolean;
  /** The invocation to which command numbers refer. */
  readonly #rootId: string;

  constructor(given: RestartChoices, takesAll: boolean, rootId = "") {
    [this.given, this.takesAll, this.#rootId] = [given, takesAll, rootId];
    for (const answer of ["keep", "rerun"] as const)
      for (const step of given[answer] ?? []) this.#answers.set(step, answer);
    this.#repeated = new Set(given.repeatSteps);
    this.unused = new Set([...this.#answers.keys(), ...this.#repeated]);
  }

  /**
   * Returns the choice that names the subject. A command number takes precedence over a name. A name can be the answer to a question
   * about another step, so it does not apply if it gives the answer `unasked`.
   */
  named({ invocationId, commandIndex, name }: RestartQuestionCommand, unasked?: Answer): Answer | undefined {
    const answerOf = (step: string | number): Answer | undefined => {
      const given = this.#answers.get(step);
      const answer = this.#repeated.has(step)
        ? "rerun"
        : step === name && given === unasked
          ? undefined
          : given;
      if (answer !== undefined) this.unused.delete(step);
      return answer;
    };
    const [byIndex, byName] = [answerOf(invocationId === this.#rootId ? commandIndex : -1), answerOf(name)];
    return byIndex ?? byName;
  }

  /** Returns the operator's answer. Without one, records the question and returns the first answer, so planning can continue. */
  ask(
    subject: RestartQuestionCommand,
    kind: RestartQuestion["kind"],
    reason: string,
    answers: RestartQuestion["answers"],
  ): Answer {
    const needsName = NEED_NAME.has(kind);
    const answer = this.named(subject) ?? (needsName ? undefined : this.given.others);
    if (answer !== undefined && answers.includes(answer)) return answer;
    const id = `${subject.invocationId} ${subject.commandIndex} ${subject.name}`;
    if (!this.#recorded.has(id) && this.questionCount++ < QUESTIONS_MAX)
      this.questions.push({ ...subject, kind, reason: truncateForList(reason), answers });
    this.#recorded.add(id);
    return answers.includes("keep") ? "keep" : "rerun";
  }

  /** Describes the open questions, if there are any. */
  get summary(): string | undefined {
    const others = this.questionCount === 1 ? "" : ` (the first of ${this.questionCount} questions)`;
    return this.questions[0] && this.questions[0].reason + others;
  }

  requireAnswers(): void {
    if (this.summary !== undefined) throw new UnsafeRestart(this.summary);
  }
}

/** Returns the answers that apply to callees. Command numbers refer only to the restarted invocation. */
export function restartChoicesForCallees(choices: RestartChoices): RestartChoices {
  const { keep = [], rerun = [], repeatSteps = [], others, rereadState } = choices;
  const names = (steps: ReadonlyArray<string | number>): string[] =>
    steps.filter((step) => typeof step === "string");
  return {
    keep: names(keep),
    rerun: names(rerun),
    repeatSteps: names(repeatSteps),
    ...(others && { others }),
    ...(rereadState && { rereadState }),
  };
}
