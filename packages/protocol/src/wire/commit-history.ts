/**
 * The data with which an SDK recognizes the transactions that a restore has removed from the journals. It is sent as JSON.
 * docs/internals/decisions/transactions.md explains the design.
 */

import { ProtocolError } from "../protocol-error.ts";

/** A period that a restore lost: everything that was committed on `timeline` from the engine time `from` on. */
export type LostPeriod = {
  readonly timeline: number;
  readonly from: number;
  /** An earlier limit for the rows of this invocation, because an attempt can underestimate the time of its commit. */
  readonly ownFrom: number;
};

/** Sent with each attempt while the engine has a restore window. */
export type CommitHistoryRules = {
  /** Identifies the request, row or event that caused the invocation. Its callees and restarts have the same origin. */
  readonly origin: string;
  /**
   * Opaque names of the origins and objects through which other work can reach the same commits. The first is the outermost origin.
   * A `RunAck` replaces them if they have changed.
   */
  readonly links: readonly string[];
  /** The fingerprint of the command that started the invocation, or "". */
  readonly context: string;
  /** 0 until the first restore. Each restore starts a timeline with a higher number. */
  readonly timeline: number;
  /** The engine's time when the attempt was sent, in epoch milliseconds. */
  readonly time: number;
  readonly windowMs: number;
  /**
   * The lost ends of the earlier timelines, oldest first. Every timeline that is neither listed nor current is lost entirely. Present
   * for one window after an activation, during which no row may expire, and later if the invocation has asked a question.
   */
  readonly lost?: readonly LostPeriod[];
  /** An operator's answers, by the fingerprint of the transaction. */
  readonly answers?: Readonly<Record<string, CommitAnswer>>;
  /** The fingerprint of a transaction whose question is still open, although the lost commits may have expired. */
  readonly unanswered?: string;
};

/** Work with more links keeps the first, and has `MANY_LINKS` in place of the others. */
export const LINKS_MAX = 10;
/** Links its work to all work that has several links. */
export const MANY_LINKS = "*";

/** "new" commits the transaction, and "all-new" also ends the questions about the listed commits. Any other value is the ID of a commit to reuse. */
export type CommitAnswer = string;
export const COMMIT_ANSWER_NEW = "new";
export const COMMIT_ANSWER_ALL_NEW = "all-new";

/** The `result` of a lost commit whose row has been erased. It is not the start of any encoded value. */
export const ERASED_COMMIT_RESULT = "(erased)";

/** The maximum number of lost commits in a question. */
export const QUESTION_COMMITS_MAX = 10;
/** The maximum length of a question, as JSON. */
export const QUESTION_LENGTH_MAX = 262_144;

export type LostCommit = {
  readonly id: string;
  readonly invocationId: string;
  /** "service/handler/step". */
  readonly step: string;
  readonly committedAt: number;
  /** A payload: the start of the input and of the last results before the transaction, one on each line. */
  readonly evidence: string;
  /** A payload: the start of the result. */
  readonly result: string;
};

/** Asks an operator whether a transaction is one of the commits that a restore lost. */
export type CommitQuestion = {
  readonly fingerprint: string;
  readonly step: string;
  /** A payload, like that of a lost commit. */
  readonly evidence: string;
  /** Those of the origin precede the linked ones, of which those of the rarest link are first. Empty if they have expired. */
  readonly lost: readonly LostCommit[];
  readonly hasMore: boolean;
};

export function parseCommitHistoryRules(text: string): CommitHistoryRules {
  const rules = parseObject(text) as CommitHistoryRules;
  const periods = Array.isArray(rules.lost ?? []) ? (rules.lost ?? []) : [undefined];
  const links: readonly unknown[] = Array.isArray(rules.links) ? rules.links : [];
  const names = [rules.origin, rules.context, links[0], ...links];
  // The numbers become part of SQL statements.
  const numbers = [
    rules.timeline,
    rules.time,
    rules.windowMs,
    ...periods.flatMap((period) => [period?.timeline, period?.from, period?.ownFrom]),
  ];
  if (names.every((name) => typeof name === "string") && numbers.every(Number.isSafeInteger)) return rules;
  throw new ProtocolError("value-invalid", "The commit history rules of the Start message cannot be read");
}

export function parseCommitQuestion(text: string): CommitQuestion {
  const question = parseObject(text.length > QUESTION_LENGTH_MAX ? "" : text) as CommitQuestion;
  const isCommit = (commit: LostCommit): boolean =>
    hasStrings(commit, ["id", "invocationId", "step", "evidence", "result"]) &&
    Number.isSafeInteger(commit.committedAt);
  const isValid =
    hasStrings(question, ["fingerprint", "step", "evidence"]) &&
    Array.isArray(question.lost) &&
    question.lost.every(isCommit);
  if (isValid) return question;
  throw new ProtocolError("value-invalid", "The commit question of the Error message cannot be read");
}

function parseObject(text: string): object {
  try {
    return Object(JSON.parse(text)) as object;
  } catch {
    return {};
  }
}

function hasStrings<Value>(value: Value, names: ReadonlyArray<keyof Value>): boolean {
  return names.every((name) => typeof (Object(value) as Value)[name] === "string");
}
