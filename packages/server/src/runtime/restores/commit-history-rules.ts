/** Tells an attempt how to record its commits, and which recorded ones a restore has lost. */

import {
  readRestoreHistory,
  activeRestoreWindowMs,
  currentCommitAnswers,
  linksOf,
  originOf,
  commitQuestionOf,
  storedCommitAnswers,
  type Invocation,
  type Tables,
} from "@holdfast/engine";
import { MINUTE, type CommitHistoryRules } from "@holdfast/protocol";

/** The longest time that a Start message is assumed to take to its handler, by which a commit can appear older than it is. */
const START_DELAY_MS_MAX = 10 * MINUTE;

/** Returns undefined if restores are not protected. `now` is the engine's time. */
export function commitHistoryRules(
  tables: Tables,
  row: Readonly<Invocation>,
  now: number,
): CommitHistoryRules | undefined {
  const commitAnswers = storedCommitAnswers(row);
  const commitQuestion = commitQuestionOf(row);
  // A question and its answer outlast the window and the setting. Otherwise, the transaction would commit whatever the answer is.
  const hasAsked = (commitAnswers ?? commitQuestion) !== undefined;
  const windowMs = Math.max(Math.ceil(activeRestoreWindowMs(tables)), hasAsked ? 1 : 0);
  if (windowMs === 0) return undefined;
  const origin = originOf(row);
  const { timeline = 0, earlier = [], activatedAt = now } = readRestoreHistory(tables) ?? {};
  const rules = {
    origin: origin.id,
    links: linksOf(origin),
    context: origin.context,
    timeline,
    time: Math.floor(now),
    windowMs,
  };
  const isOver = now >= activatedAt + windowMs;
  if (timeline === 0 || (isOver && !hasAsked)) return rules;
  const answers = currentCommitAnswers(tables, row);
  const lost = earlier.map(([each, from]) => ({
    timeline: each,
    from: Math.floor(from),
    ownFrom: Math.floor(Math.min(from, Math.max(row.createdAt, from - START_DELAY_MS_MAX))),
  }));
  return {
    ...rules,
    lost,
    ...(answers && { answers: Object.fromEntries(answers) }),
    ...(isOver && commitQuestion && { unanswered: commitQuestion.fingerprint }),
  };
}
