import type { DemoHarness } from "./demo-harness.ts";

/**
 * Demonstrates one guarantee on a real Slipway. `number` is its position in the list of behaviors, and `name` is the
 * argument of `slipway demo`.
 */
export interface Demo {
  readonly number: number;
  readonly name: string;
  /** The guarantee, in one sentence. */
  readonly promise: string;
  /** The command-line settings that Slipway is started with. */
  readonly settings?: readonly string[];
  /** True if the demo starts Slipway itself, after starting other programs. */
  readonly startsSlipway?: true;
  /** True if the demo creates network bridges and must run in its own network namespace. */
  readonly needsOwnNetwork?: true;
  readonly play: (harness: DemoHarness) => Promise<void>;
}
