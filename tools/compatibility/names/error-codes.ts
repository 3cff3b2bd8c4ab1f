// Lists the error codes and exit codes. Most codes of Holdfast's CLI, and of Slipway's API and edge, are in no table.

import { readBinding, readKeys } from "./product-modules.ts";
import { searchSources } from "./source-search.ts";

/** Matches a property `code` whose value is a string, or whose type is a union of strings. */
const CODE_PROPERTY = /\bcode:((?:[\s|]*"[a-z_-]+")+)/g;

export async function errorCodes(): Promise<string[]> {
  const exitCodes = await readBinding<Record<string, number>>("packages/cli/src/exit-code.ts", "ExitCode");
  const backupFailures = await readBinding<[unknown, string][]>(
    "packages/cli/src/server/backup-failure.ts",
    "FAILURES",
  );
  const codesByPrefix = {
    holdfast: await readKeys("packages/protocol/src/error-catalogue.ts", "errorCatalogue"),
    "holdfast cli": [
      ...backupFailures.map(([, code]) => code),
      ...searchSources(/^packages\/cli\/src\//, /\b(?:new CliError\(|error:)\s*"([\w-]+)"/g),
    ],
    "holdfast exit": Object.values(exitCodes),
    "slipway deployment": await readKeys("apps/slipway/src/model/failure-codes.ts", "DEPLOY_FAILURES"),
    "slipway api": [
      ...(await readKeys("apps/slipway/src/web/api/problem-details.ts", "REJECTION_STATUSES")),
      ...searchSources(/^apps\/slipway\/src\/web\/.*\.ts$/, /\bnew ApiError\(\s*\d+,\s*"(\w+)"/g),
      ...codeProperties(/^apps\/slipway\/src\/(web\/api\/|database\/database-error)/),
    ],
    "slipway edge": codeProperties(/^apps\/slipway\/src\/proxy\//),
  };
  return Object.entries(codesByPrefix).flatMap(([prefix, codes]) => codes.map((code) => `${prefix} ${code}`));
}

function codeProperties(paths: RegExp): string[] {
  return searchSources(paths, CODE_PROPERTY).flatMap((literals) => literals.match(/[\w-]+/g) ?? []);
}
