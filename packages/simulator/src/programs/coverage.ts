/** Tracks which verbs ran, which pairs of verbs ran in the same invocation, and which message types were recorded. */

import { isCommandType, isNotificationType, MessageType, messageTypeName } from "@holdfast/protocol";

import { VERBS, type Verb } from "./verbs.ts";

/** A pair of verbs, where one attempt issued `second` after `first`. */
export type VerbPair = { readonly first: Verb; readonly second: Verb };

type Unreachable = {
  readonly reason: string;
  readonly covers: (pair: VerbPair) => boolean;
};

/** The pairs that no program can produce, with the reason for each. All other pairs count toward coverage. */
export const UNREACHABLE_PAIRS: readonly Unreachable[] = [
  {
    reason: "Steps are undone after the handler has finished, so only another undo can follow.",
    covers: ({ first, second }) => first === "undo" && second !== "undo",
  },
  {
    reason: "Only an object can make a call that waits for its own lock, and objects have no named promises.",
    covers: ({ first, second }) =>
      (first === "call-deadlock" && isOfWorkflow(second)) ||
      (second === "call-deadlock" && isOfWorkflow(first)),
  },
];

/** Returns true for workflow-only verbs. These include calls from the main handler to the workflow's own shared handlers. */
function isOfWorkflow(verb: Verb): boolean {
  return verb.startsWith("promise-") || verb === "call-workflow-shared";
}

export type CoverageReport = {
  readonly verbsSeen: number;
  readonly verbsMissing: readonly Verb[];
  /** The number of reachable pairs. */
  readonly pairs: number;
  readonly pairsSeen: number;
  /** The percentage of reachable pairs that were seen. */
  readonly percent: number;
  readonly missingPairs: readonly VerbPair[];
  /** The names of the journal messages that were never recorded. */
  readonly messagesMissing: readonly string[];
};

export type CoverageCounts = {
  readonly pairs: ReadonlyArray<readonly [pair: string, count: number]>;
  readonly verbs: ReadonlyArray<readonly [verb: Verb, count: number]>;
  readonly messages: ReadonlyArray<readonly [type: number, count: number]>;
};

export class VerbCoverage {
  /** The number of times each pair was seen, keyed by "first second". */
  readonly #pairs = new Map<string, number>();
  readonly #verbs = new Map<Verb, number>();
  readonly #messages = new Map<number, number>();
  /** The verbs that the latest attempt of each invocation has issued. */
  readonly #attempts = new Map<string, { readonly attempt: number; readonly issued: Set<Verb> }>();

  /** Records a verb that an attempt issues. Pairs are tracked per attempt, because each replay issues the same verbs again. */
  note(invocation: string, attempt: number, verb: Verb): void {
    let known = this.#attempts.get(invocation);
    // Ignore a superseded attempt that is still running. Its verbs must not be paired with those of the newer attempt.
    if (known !== undefined && attempt < known.attempt) return;
    if (known === undefined || attempt > known.attempt) {
      known = { attempt, issued: new Set() };
      this.#attempts.set(invocation, known);
    }
    add(this.#verbs, verb, 1);
    for (const first of known.issued) add(this.#pairs, pairKey({ first, second: verb }), 1);
    known.issued.add(verb);
  }

  /** Records a command or notification that was appended to a journal. */
  noteMessage(type: number): void {
    add(this.#messages, type, 1);
  }

  /** Returns the counts as plain data, from which `of` can rebuild the coverage in another process. */
  counts(): CoverageCounts {
    return { pairs: [...this.#pairs], verbs: [...this.#verbs], messages: [...this.#messages] };
  }

  static of({ pairs, verbs, messages }: CoverageCounts): VerbCoverage {
    const coverage = new VerbCoverage();
    for (const [pair, count] of pairs) add(coverage.#pairs, pair, count);
    for (const [verb, count] of verbs) add(coverage.#verbs, verb, count);
    for (const [type, count] of messages) add(coverage.#messages, type, count);
    return coverage;
  }

  /** Adds the counts of another instance, such as one from another run. */
  merge(other: VerbCoverage): void {
    for (const [verb, count] of other.#verbs) add(this.#verbs, verb, count);
    for (const [pair, count] of other.#pairs) add(this.#pairs, pair, count);
    for (const [type, count] of other.#messages) add(this.#messages, type, count);
  }

  /**
   * Returns the coverage report. `leftOut` lists the verbs that the run could not issue, for example because its options
   * forbid them.
   */
  report(leftOut: ReadonlySet<Verb> = new Set()): CoverageReport {
    const verbs = VERBS.filter((verb) => !leftOut.has(verb));
    const pairs = reachablePairs(verbs);
    const missingPairs = pairs.filter((pair) => !this.#pairs.has(pairKey(pair)));
    const verbsMissing = verbs.filter((verb) => !this.#verbs.has(verb));
    const pairsSeen = pairs.length - missingPairs.length;
    return {
      verbsSeen: verbs.length - verbsMissing.length,
      verbsMissing,
      pairs: pairs.length,
      pairsSeen,
      percent: (100 * pairsSeen) / pairs.length,
      missingPairs,
      messagesMissing: JOURNAL_TYPES.filter((type) => !this.#messages.has(type)).map(messageTypeName),
    };
  }
}

/** Only themes record these types: "callees" records CancelCalls, and "streams" the others. */
const THEME_TYPES: ReadonlySet<number> = new Set([
  MessageType.CancelCalls,
  MessageType.WriteStream,
  MessageType.AppendList,
  MessageType.ReadList,
  MessageType.ReadListCompletion,
  MessageType.EmitEvent,
  MessageType.RequestEvent,
  MessageType.RequestEventCompletion,
]);

/** The types of all other commands and notifications. */
const JOURNAL_TYPES: readonly number[] = Object.values(MessageType).filter(
  (type) => (isCommandType(type) || isNotificationType(type)) && !THEME_TYPES.has(type),
);

function reachablePairs(verbs: readonly Verb[]): readonly VerbPair[] {
  return verbs
    .flatMap((first) => verbs.map((second) => ({ first, second })))
    .filter((pair) => !UNREACHABLE_PAIRS.some(({ covers }) => covers(pair)));
}

function pairKey({ first, second }: VerbPair): string {
  return `${first} ${second}`;
}

function add<Key>(counts: Map<Key, number>, key: Key, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count);
}
