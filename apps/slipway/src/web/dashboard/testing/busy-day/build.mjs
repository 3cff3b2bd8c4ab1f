// The build of every demo project. app.json sets its duration, and can make it fail.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const { buildMs = 600, buildError } = JSON.parse(readFileSync("app.json", "utf8"));
const MODULES = [
  "routes/home",
  "routes/search",
  "routes/cart",
  "routes/account",
  "lib/database",
  "lib/session",
];
const lines = [
  "Resolving 214 packages from the lockfile",
  "Reused 214 packages from the cache",
  "warning: the browser support data is 7 months old",
  ...MODULES.flatMap((name, index) => [
    `Compiling src/${name}.ts`,
    `  dist/${name}.js  ${(4.2 + index * 3.7).toFixed(1)} kB`,
  ]),
  "Checking types",
];
for (const line of lines) {
  console.log(line);
  await sleep(buildMs / lines.length);
}
if (buildError === undefined)
  console.log(`Built ${MODULES.length} modules in ${(buildMs / 1_000).toFixed(1)} s`);
else {
  console.error(buildError);
  process.exitCode = 2;
}
