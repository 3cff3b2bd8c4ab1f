// The only tests that may be skipped in CI, which runs as root on Linux. Any other skip fails the run.

interface PermittedSkip {
  readonly file: string;
  /** The exact reason that the test gives, so that a skip with another cause still fails. */
  readonly reason: string;
}

export const PERMITTED_SKIPS: readonly PermittedSkip[] = [
  { file: "apps/slipway/src/storage/source-size-limits.test.ts", reason: "needs Windows" },
  { file: "packages/cli/src/dev/watched-files.test.ts", reason: "needs a case-insensitive file system" },
  // `.ci/install` has no package for Vitess.
  {
    file: "packages/log-mysql/src/vitess.long.test.ts",
    reason: "needs Vitess: set HOLDFAST_TEST_VTCOMBO to the path of vtcombo",
  },
];

export function isPermittedSkip(file: string, reason: string | undefined): boolean {
  return PERMITTED_SKIPS.some((skip) => skip.file === file && skip.reason === reason);
}
