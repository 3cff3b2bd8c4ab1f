/** Random bodies of transactions, as trees. The same seed and order give the same body in every process. */
import { seededRandom } from "@holdfast/testkit";

export const ACCOUNTS = 3;

export type Body =
  /** Inserts the ledger row `item`. "late" does that from a timer, during or after the end of the transaction. */
  | { kind: "insert" | "late"; item: number }
  /** Adds 1 to an account. Concurrent orders lock the accounts in different orders, so they deadlock. */
  | { kind: "lock"; account: number; isIgnored: boolean }
  /** Faults that strike only in some executions. They change nothing. */
  | { kind: "fail"; isIgnored: boolean }
  | { kind: "throw" | "wait" | "reject" }
  | { kind: "sequence" | "parallel" | "unawaited"; parts: Body[] };

export function bodyOf(seed: number, order: number): Body {
  const random = seededRandom(seed * 100_003 + order);
  const below = (limit: number) => Math.floor(random() * limit);
  let items = 0;
  // An unawaited chain has only statements: if it threw, JavaScript itself would drop the rest of it.
  const draw = (depth: number, isUnawaited: boolean): Body => {
    const groups = isUnawaited ? ["sequence", "parallel"] : ["sequence", "parallel", "parallel", "unawaited"];
    if (depth === 0 || (depth < 3 && below(3) === 0)) {
      const kind = groups[below(depth === 0 ? 2 : groups.length)];
      const parts = Array.from({ length: 2 + below(3) }, () =>
        draw(depth + 1, isUnawaited || kind === "unawaited"),
      );
      return { kind, parts } as Body;
    }
    const choice = below(isUnawaited ? 11 : 20);
    if (choice < 7) return { kind: "insert", item: items++ };
    if (choice < 11) return { kind: "lock", account: below(ACCOUNTS), isIgnored: below(3) === 0 };
    if (choice < 14) return { kind: "fail", isIgnored: below(2) === 0 };
    if (choice < 17) return { kind: "wait" };
    if (choice < 18) return { kind: "late", item: items++ };
    return { kind: choice === 19 && below(2) === 0 ? "reject" : "throw" };
  };
  return draw(0, false);
}

export function leavesOf(body: Body): Body[] {
  return "parts" in body ? body.parts.flatMap(leavesOf) : [body];
}
