/** A test case from Restate's suites. It runs against a server whose handlers implement Restate's service contract. */
import type { Mode } from "../../modes.ts";
import type { Tester } from "../tester.ts";

export type ConformanceCase = {
  /** The name of the case in Restate's suites. */
  readonly name: string;
  /** Restricts the case to the one mode in which it is meaningful. By default it runs in both. */
  readonly only?: Mode;
  readonly run: (tester: Tester) => Promise<void>;
};

/** A shorthand for declaring cases in lists. */
export function conformanceCase(name: string, run: ConformanceCase["run"]): ConformanceCase {
  return { name, run };
}
