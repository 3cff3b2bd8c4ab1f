/** A case of Restate's suites: what is done with a server whose handlers speak Restate's service contract, and what has to come of it. */
import type { Mode } from "../../modes.ts";
import type { Tester } from "../tester.ts";

export type ConformanceCase = {
  /** As in Restate's suites. */
  readonly name: string;
  /** The mode in which the case says anything, if not in both. */
  readonly only?: Mode;
  readonly run: (tester: Tester) => Promise<void>;
};

/** Shorter, for lists. */
export function conformanceCase(name: string, run: ConformanceCase["run"]): ConformanceCase {
  return { name, run };
}
