/** Runs the unmodified test harnesses of Restate's SDKs with Holdfast in place of Restate. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";

import { buildProgram, lacksToolchain } from "../build-program.ts";
import type { Command, Program } from "../languages.ts";
import { canNameHosts } from "./container.ts";
import { IMAGE, runHarness } from "./run-harness.ts";

type Results = {
  /** The attempt in which a handler with three await points reached its last step. */
  readonly attempt: number;
  readonly attemptOfReplays: number;
  readonly withoutRetries: { readonly status: number; readonly attempts: number };
};

/**
 * Declares the harness tests. `run` returns the command for a build directory, and the image name is appended to it. `more`
 * declares additional tests of its output.
 */
export function harnessSuite(
  program: Program,
  run: (directory: string) => Command,
  more: (results: () => Readonly<Record<string, unknown>>) => void = () => {},
): void {
  const skip = canNameHosts() ? lacksToolchain(program) : "needs Linux with user and mount namespaces";
  describe(`The test harness of Restate's SDK for ${program.name}`, { skip }, () => {
    let results: Results;
    before(async () => {
      results = (await runHarness([...run(await buildProgram(program)), IMAGE])) as Results;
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
