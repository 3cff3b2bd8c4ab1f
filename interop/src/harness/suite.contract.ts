/** Runs the unmodified test harnesses of Restate's SDKs with Holdfast in place of Restate. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";

import { notTried } from "../build-program.ts";
import { isBuilt, type Program } from "../languages.ts";
import { canNameHosts } from "./container.ts";
import { IMAGE, runHarness } from "./run-harness.ts";

type Results = {
  /** The attempt in which a handler with three await points reached its last step. */
  readonly attempt: number;
  readonly attemptOfReplays: number;
  readonly withoutRetries: { readonly status: number; readonly attempts: number };
};

const NAMED_HOSTS = {
  name: "all languages",
  tool: "Linux, and leave to mount a file in a namespace of one's own",
};

/**
 * Declares the harness tests. `run` receives the image name as its last argument. `more` declares additional tests of its
 * output.
 */
export function harnessSuite(
  program: Program,
  run: readonly [string, ...string[]],
  more: (results: () => Readonly<Record<string, unknown>>) => void = () => {},
): void {
  if (!canNameHosts()) {
    notTried(NAMED_HOSTS, `the harness of ${program.name}`);
    return;
  }
  if (!isBuilt(program)) {
    notTried(program, "its test harness");
    return;
  }
  describe(`The test harness of Restate's SDK for ${program.name}`, () => {
    let results: Results;
    before(async () => {
      results = (await runHarness([...run, IMAGE])) as Results;
    });

    it("starts Holdfast, registers the services and calls them", () => assert.equal(results.attempt, 1));

    it("suspends the handler at every wait when configured to always replay", () => {
      assert.equal(results.attemptOfReplays, 3);
    });

    it("fails a handler after its first attempt when retries are disabled", () => {
      assert.deepEqual(results.withoutRetries, { status: 500, attempts: 1 });
    });

    more(() => results);
  });
}
