/** Reads, groups and describes the questions of restarts, for the server, the CLI and the console. */
import type { RestartQuestion, RestartQuestionCount } from "./admin/actions.ts";

export type RestartAnswer = RestartQuestion["answers"][number];

const GROUPS_MAX = 100;

export const REREAD_STATE_HELP =
  "The kept results do not depend on the changed state. The handler reads the current values.";

type Descriptions = { readonly keep?: string; readonly rerun?: string };

const DESCRIPTIONS: Readonly<Record<RestartQuestion["kind"], Descriptions>> = {
  "after-failure": {
    keep: "It was regular work, and is not repeated.",
    rerun: "It handled the error, and runs if the handler reaches it again.",
  },
  "after-undo": {
    keep: "It is still valid, and is not repeated.",
    rerun: "It is no longer valid, and is repeated.",
  },
  reversed: { keep: "No step was reversed, except those that are marked as undone or repeated." },
  "undo-unknown": { keep: "The step is still in effect.", rerun: "The step was undone, and runs again." },
  "at-most-once": { keep: "It stays failed.", rerun: "It runs again, although it may have taken effect." },
  "old-value": { keep: "The old value stands.", rerun: "It runs again with the new value." },
  "old-signal": { keep: "It still applies.", rerun: "The handler ignores it, and waits for a new one." },
  "late-signal": {
    keep: "It still applies, and its sender will not send it again. The handler receives it, unless it has already continued without it.",
    rerun: "It is discarded, and the handler waits for a new one.",
  },
  "old-awakeable": {
    keep: "Work that is still in effect has used the ID. The handler receives that result.",
    rerun: "Only undone work has used the ID. The handler accepts a result only for its new ID.",
  },
  "expired-timeout": {
    rerun: "The event counts as having arrived in time, and the handler continues with it.",
  },
  "state-changed": { keep: "The handler uses the old value, and can overwrite the change." },
  "state-write": { keep: "The write is not applied again.", rerun: "The write is applied." },
  "cannot-keep": {},
  "changed-input": { keep: "Its input stays the same. Otherwise, it runs again." },
  "changed-code": {
    keep: "The restart uses the original's deployment.",
    rerun: "The changed steps and calls are different work. The restart continues, and runs them.",
  },
  "unchecked-code": {
    keep: "The restart uses the original's deployment.",
    rerun:
      "The code has the same steps and calls, and accepts the kept results. The restart continues without a check.",
  },
  "same-uuid": { rerun: "It does not use UUIDs as idempotency keys, and runs again." },
  "undo-failed": { keep: "The step is still in effect.", rerun: "The step was reversed, and runs again." },
  "unknown-outcome": {
    keep: "It took effect, and the handler does not use its result. It is not repeated.",
    rerun: "It had no effect. It runs with a new key.",
  },
  "reused-key": {
    keep: "Its effect may exist, or it had none. It runs with the same key.",
    rerun: "Its effect does not exist now. It runs with a new key.",
  },
  "reused-random": { keep: "It does not use those values, or the provider accepts them again." },
  "outdated-result": {
    keep: "Its result is still valid, and it is not repeated.",
    rerun: "It is no longer valid, and is repeated with a new key.",
  },
  "computed-input": { keep: "Its input contains no new result or ID, or its effect has been reversed." },
  unrecognized: { keep: "That condition does not apply, or it is safe to run twice." },
  "repeated-timeout": {
    keep: "Nothing has arrived since the timeout, or the later work can stay in effect.",
  },
  "old-state": { keep: "It had no effect, or its request does not depend on the state." },
  "own-write": { keep: "The remaining steps can use a value that already includes that write." },
  undone: { keep: "Its result is kept, although it was undone." },
};

/** Returns what the operator states with an answer. `kind` can be unknown, because the server can be newer. */
export function describeRestartAnswer(kind: RestartQuestion["kind"], answer: RestartAnswer): string {
  if (answer === "reread-state") return REREAD_STATE_HELP;
  const descriptions = DESCRIPTIONS[kind] as Descriptions | undefined;
  return descriptions?.[answer] ?? (answer === "keep" ? "Its result is kept." : "It runs again.");
}

/** Returns the open questions of a rejected restart. Returns an empty list for any other error. */
export function readRestartQuestions(error: unknown): readonly RestartQuestion[] {
  const { code, details } = (error ?? {}) as { code?: unknown; details?: { questions?: unknown } };
  const questions = code === "restart-unsafe" ? details?.questions : undefined;
  return Array.isArray(questions) ? (questions as readonly RestartQuestion[]) : [];
}

/** Merges questions of the same name and kind, and keeps the first 100 groups. A question without a count counts as one. */
export function groupRestartQuestions(
  questions: ReadonlyArray<RestartQuestion & { readonly count?: number }>,
): RestartQuestionCount[] {
  const groups = new Map<string, RestartQuestionCount>();
  for (const question of questions) {
    const key = `${question.kind} ${question.name}`;
    const group = groups.get(key);
    if (group !== undefined || groups.size < GROUPS_MAX)
      groups.set(key, { ...(group ?? question), count: (group?.count ?? 0) + (question.count ?? 1) });
  }
  return [...groups.values()];
}
