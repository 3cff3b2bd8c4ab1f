/** The test harnesses of Restate's SDKs, unmodified, which start Holdfast where they would start Restate. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";

import { notTried } from "../build-program.ts";
import { isBuilt, type Program } from "../languages.ts";
import { canNameHosts } from "./container.ts";
import { IMAGE, runHarness } from "./run-harness.ts";

type Results = {
  /** Which attempt of a handler with three waits came to its last step. */
  readonly attempt: number;
  readonly attemptOfReplays: number;
  readonly withoutRetries: { readonly status: number; readonly attempts: number };
};

const NAMED_HOSTS = {
  name: "all languages",
  tool: "Linux, and leave to mount a file in a namespace of one's own",
};

/** `run` is given the name of the image as its last argument. `more` declares further tests of what it prints. */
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

    it("has every wait end an attempt where it is asked to replay always", () => {
      assert.equal(results.attemptOfReplays, 3);
    });

    it("has a handler fail the first time where it is asked not to retry", () => {
      assert.deepEqual(results.withoutRetries, { status: 500, attempts: 1 });
    });

    more(() => results);
  });
}
