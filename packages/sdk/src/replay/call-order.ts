/** Detects that two calls of one method of `ctx` have changed places, from their recorded and their current labels. */
import { NO_SOURCE, traceOf, type CallLabels, type Label, type Trace } from "./call-labels.ts";

/** Later calls of a method get no label, which bounds the cost of a loop. */
const LABELLED_MAX = 1_000;
/** A replay compares each distinct pair of labels with all others. */
const PAIRS_MAX = 100;
const SEPARATOR = "|";
/** Stands for the label before it. */
const REPEATED = "=";

/** The names of one call: in the journal, and in the current code. */
interface Pair {
  readonly before: readonly string[];
  readonly now: readonly string[];
}

export type Reordering =
  /** The call that is assigned to `name` has another position. */
  | { readonly kind: "moved"; readonly name: string }
  /** At least two calls were renamed, so they may have changed places. */
  | { readonly kind: "renamed" }
  | { readonly kind: "no-source" };

export class CallOrder {
  /** Number of calls so far. */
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

  /** The labels that a new command has to record. A single call needs none: it cannot change places. */
  record(): string | undefined {
    if (this.calls < 2 || this.#traces.length === 0) return undefined;
    const labels = this.#takeLabels();
    return labels.map((label, index) => (label === labels[index - 1] ? REPEATED : label)).join(SEPARATOR);
  }

  /** Call with what `record` returned, once the number of calls has been found equal. */
  compare(recorded: string): Reordering | undefined {
    const [entries, labels] = [recorded.split(SEPARATOR), this.#takeLabels()];
    const pairs = (this.#pairs ??= new Map<string, Pair>());
    const known = pairs.size;
    let before: Label = "";
    for (const [index, entry] of entries.entries()) {
      if (entry !== REPEATED) before = entry;
      // Counted from the end, because a restart can drop the command that recorded the earlier labels.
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
 * A name is stable if exactly the same calls have it before and now. Two calls with different stable names have kept their places.
 * So has the only call without one.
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
      // If each call has also kept a name of its own, the moved name may be a helper function's.
      if (name !== undefined && !(isAnchored && isOtherAnchored)) return { kind: "moved", name };
      if (name !== undefined || !(isAnchored || isOtherAnchored)) found = { kind: "renamed" };
    }
  }
  return found;
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, index) => name === b[index]);
}
