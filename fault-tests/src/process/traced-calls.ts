/** Parses the output of `strace -f -y -ttt`. */

export type TracedCall = {
  readonly thread: string;
  /** The start time of the call, in epoch seconds. */
  readonly at: number;
  readonly name: string;
  /** The arguments and result, as printed by strace. */
  readonly text: string;
  /** The 1-based count of calls with this name on this thread. This is the number that strace's `when` refers to. */
  readonly ordinal: number;
};

/** strace ends a line with this when another thread's output interrupts a call. */
const UNFINISHED = " <unfinished ...>";

/** Returns the calls in the order in which they started. */
export function tracedCalls(trace: string): TracedCall[] {
  const counts = new Map<string, number>();
  const calls: TracedCall[] = [];
  for (const line of trace.split("\n")) {
    const resumed = /^(\d+) +\d+\.\d+ <\.\.\. \w+ resumed>(.*)$/.exec(line);
    if (resumed !== null) {
      const [, thread, rest = ""] = resumed;
      const index = calls.findLastIndex((call) => call.thread === thread);
      const call = calls[index];
      if (call !== undefined) calls[index] = { ...call, text: call.text.replace(UNFINISHED, "") + rest };
      continue;
    }
    const found = /^(\d+) +(\d+\.\d+) (\w+)\((.*)$/.exec(line);
    if (found === null) continue;
    const [, thread = "", at = "", name = "", text = ""] = found;
    const counter = `${thread} ${name}`;
    const ordinal = (counts.get(counter) ?? 0) + 1;
    counts.set(counter, ordinal);
    calls.push({ thread, at: Number(at), name, text, ordinal });
  }
  return calls;
}
