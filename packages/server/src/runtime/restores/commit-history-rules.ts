/** Tells an attempt how to record its commits, and which recorded ones a restore has lost. */

import {
  activeRestoreWindowMs,
  currentCommitAnswers,
  originOf,
  type Invocation,
  type Tables,
} from "@holdfast/engine";
import { MINUTE, type CommitHistoryRules } from "@holdfast/protocol";

import { readRestoreHistory } from "./restore-history.ts";

/** The longest time that a Start message is assumed to take to its handler, by which a commit can appear older than it is. */
const START_DELAY_MS_MAX = 10 * MINUTE;

/** Returns undefined if restores are not protected. `now` is the engine's time. */
export function commitHistoryRules(
  tables: Tables,
  row: Readonly<Invocation>,
  now: number,
): CommitHistoryRules | undefined {
  const windowMs = Math.ceil(activeRestoreWindowMs(tables));
  if (windowMs === 0) return undefined;
  const { id: origin, context } = originOf(row);
  const { timeline = 0, earlier = [], activatedAt = now } = readRestoreHistory(tables) ?? {};
  const rules = { origin, context, timeline, time: Math.floor(now), windowMs };
  if (timeline === 0) return rules;
  const commitQuestion = row.extras?.commitQuestion;
  const commitAnswers = currentCommitAnswers(tables, row);
  const answers = commitAnswers && { answers: Object.fromEntries(commitAnswers) };
  if (now >= activatedAt + windowMs)
    return { ...rules, ...answers, ...(commitQuestion && { unanswered: commitQuestion.fingerprint }) };
  const lost = earlier.map(([each, from]) => ({
    timeline: each,
    from: Math.floor(from),
    ownFrom: Math.floor(Math.min(from, Math.max(row.createdAt, from - START_DELAY_MS_MAX))),
  }));
  return { ...rules, ...answers, lost };
}
