/** Reads the output of `go test -json`. */

export type GoTestResult = {
  /** The package and the test, or only the package if it failed outside its tests. */
  readonly name: string;
  readonly outcome: "pass" | "fail" | "skip";
  /** What the test logged. For a skipped test, this is the reason. */
  readonly output: string;
};

type GoTestEvent = {
  readonly Action: string;
  readonly Package?: string;
  readonly Test?: string;
  readonly Output?: string;
  /** Identifies the build of a `build-output` event. A package's `FailedBuild` refers to it. */
  readonly ImportPath?: string;
  readonly FailedBuild?: string;
};

/**
 * Returns a result for every test and subtest. A test that did not finish has failed, because the process crashed or timed
 * out. A package has its own result only if it failed and none of its tests did, as after a compile error.
 */
export function readGoTestResults(stdout: string): GoTestResult[] {
  const events = stdout
    .split("\n")
    .filter((line) => line.startsWith("{") && line.endsWith("}"))
    .map((line) => JSON.parse(line) as GoTestEvent);
  const builds = Map.groupBy(events, ({ ImportPath }) => ImportPath);
  const packages = Map.groupBy(events, ({ Package }) => Package);
  packages.delete(undefined);
  return [...packages].flatMap(([path, all]) => {
    const tests = Map.groupBy(all, ({ Test }) => Test);
    const own = tests.get(undefined) ?? [];
    tests.delete(undefined);
    const results = Array.from(tests, ([name, each]) => resultOf(`${path} ${name}`, each));
    const build = own.flatMap(({ FailedBuild }) =>
      FailedBuild === undefined ? [] : (builds.get(FailedBuild) ?? []),
    );
    const overall = resultOf(path ?? "", [...build, ...own]);
    const isExplained = overall.outcome !== "fail" || results.some(({ outcome }) => outcome === "fail");
    return isExplained ? results : [...results, overall];
  });
}

function resultOf(name: string, events: readonly GoTestEvent[]): GoTestResult {
  const outcome =
    (["fail", "skip", "pass"] as const).find((each) => events.some(({ Action }) => Action === each)) ??
    "fail";
  const output = events.map(({ Output = "" }) => Output).join("");
  return {
    name,
    outcome,
    output: output.replaceAll(/^ *(=== [A-Z]+ |--- SKIP).*\n/gm, "").trim() || outcome,
  };
}
