/** Detects that two calls to the same `ctx` method were swapped, by comparing their recorded and current labels. */
import { NO_SOURCE, traceOf, type CallLabels, type Label, type Trace } from "./call-labels.ts";

/** The maximum number of labeled calls per method. This bounds the cost of calls in a loop. */
const LABELLED_MAX = 1_000;
/** Bounds the cost of a replay, which compares each distinct pair of labels with all others. */
const PAIRS_MAX = 100;
const SEPARATOR = "|";
/** The marker that stands in for a label that is the same as the previous one. */
const REPEATED = "=";

/** The variable and field names in one call's label, as recorded in the journal and as found in the current code. */
interface Pair {
  readonly before: readonly string[];
  readonly now: readonly string[];
}

export type Reordering =
  /** The call that is assigned to `name` is at a different position. */
  | { readonly kind: "moved"; readonly name: string }
  /** At least two calls were renamed, so they may have been swapped. */
  | { readonly kind: "renamed" }
  | { readonly kind: "no-source" };

export class CallOrder {
  /** The number of calls so far. */
  calls = 0;
  readonly #method: string;
  readonly #labels: CallLabels;
  /** The calls whose labels have been neither recorded nor compared. */
  #traces: Trace[] = [];
  #pairs: Map<string, Pair> | undefined = undefined;

  constructor(method: string, labels: CallLabels) {
    this.#method = method;
    this.#labels = labels;
  }

  /** `entry` is the function that the handler called. */
  count(entry: unknown): void {
    if ((this.calls += 1) <= LABELLED_MAX) this.#traces.push(traceOf(entry));
  }

  /** Returns the labels that a new command must record. A single call needs no label, because it cannot be reordered. */
  record(): string | undefined {
    if (this.calls < 2 || this.#traces.length === 0) return undefined;
    const labels = this.#takeLabels();
    return labels.map((label, index) => (label === labels[index - 1] ? REPEATED : label)).join(SEPARATOR);
  }

  /**
   * Compares the current labels with `recorded`, an earlier result of `record`. The caller must first check that the call
   * counts are equal.
   */
  compare(recorded: string): Reordering | undefined {
    const [entries, labels] = [recorded.split(SEPARATOR), this.#takeLabels()];
    const pairs = (this.#pairs ??= new Map<string, Pair>());
    const known = pairs.size;
    let before: Label = "";
    for (const [index, entry] of entries.entries()) {
      if (entry !== REPEATED) before = entry;
      // Index from the end, because a restart can drop the command that recorded the earlier labels.
      const now = labels.at(index - entries.length) ?? NO_SOURCE;
      if (before === NO_SOURCE || now === NO_SOURCE) return { kind: "no-source" };
      const key = before + SEPARATOR + now;
      if (!pairs.has(key)) pairs.set(key, { before: before.split(" "), now: now.split(" ") });
    }
    if (pairs.size === known) return undefined;
    const all = [...pairs.values()];
    if (all.every((pair) => isSame(pair.before, pair.now))) return undefined;
    return all.length > PAIRS_MAX ? { kind: "renamed" } : reorderingOf(all);
  }

  #takeLabels(): Label[] {
    const traces = this.#traces;
    this.#traces = [];
    return traces.map((trace) => this.#labels.of(trace, this.#method));
  }
}

/**
 * Determines whether any calls were reordered. A name is stable if exactly the same calls have it in the journal and in the
 * current code. Two calls with different stable names have kept their positions. If only one call has no stable name, that
 * call has also kept its position.
 */
function reorderingOf(pairs: readonly Pair[]): Reordering | undefined {
  const isStable = (name: string): boolean =>
    name !== "" && pairs.every(({ before, now }) => before.includes(name) === now.includes(name));
  const hasMoved = (name: string): boolean =>
    name !== "" && !pairs.some(({ before, now }) => before.includes(name) && now.includes(name));
  const calls = pairs.map((pair) => ({
    ...pair,
    stable: pair.before.filter(isStable),
    moved: pair.before.filter(hasMoved),
  }));
  let found: Reordering | undefined;
  for (const a of calls) {
    for (const b of calls) {
      if (isSame(a.before, b.before) || isSame(a.now, b.now)) continue;
      const name = a.moved.find((moved) => b.now.includes(moved));
      const isAnchored = a.stable.some((stable) => !b.stable.includes(stable));
      const isOtherAnchored = b.stable.some((stable) => !a.stable.includes(stable));
      // If each call has also kept a distinct name, the moved name may belong to a helper function.
      if (name !== undefined && !(isAnchored && isOtherAnchored)) return { kind: "moved", name };
      if (name !== undefined || !(isAnchored || isOtherAnchored)) found = { kind: "renamed" };
    }
  }
  return found;
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, index) => name === b[index]);
}
