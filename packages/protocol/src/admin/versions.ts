/** Bodies of the admin API about open invocations and the code that they need. */

/** A name that the newest code passes to `ctx.since`. Its calls can be deleted if both numbers are 0. */
export type SinceName = {
  readonly name: string;
  /** Those that ask for it, as "service/handler". */
  readonly handlers: readonly string[];
  /** Open invocations for which it is false. */
  readonly neededBy: number;
  /** Open invocations whose replay ended before it could tell. */
  readonly cannotTell: number;
  /** Ids of some that need it. */
  readonly examples: readonly string[];
};

export const UNSERVED_CAUSES = ["removed", "unreachable", "handler-gone", "mismatch"] as const;
export type UnservedCause = (typeof UNSERVED_CAUSES)[number];

/** E.g. "12 invocations wait for a version that nobody serves". */
export function unservedHeadline(count: number): string {
  const who =
    count === 0
      ? "No invocation waits"
      : count === 1
        ? "1 invocation waits"
        : `${count.toLocaleString("en-US")} invocations wait`;
  return `${who} for a version that nobody serves`;
}
