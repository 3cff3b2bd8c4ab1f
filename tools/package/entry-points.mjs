// What the package `holdfast` is made of. package.json says under which names it is found ("exports", "bin", "imports").

/** Importable on Node, by the names of their files in dist/node. */
export const LIBRARY = {
  index: "packages/sdk/src/node/index.ts",
  client: "packages/client/src/index.ts",
  server: "packages/server/src/index.ts",
  testing: "packages/server/src/testing.ts",
};

/** The published entry points: their names in the workspace, and their names where the package is installed. A prefix comes last. */
export const INSTALLED_NAMES = new Map([
  ["@holdfast/server/testing", "holdfast/testing"],
  ["@holdfast/server", "holdfast/server"],
  ["@holdfast/client", "holdfast/client"],
  ["@holdfast/sdk", "holdfast"],
]);

/** Importable in browsers, workers and other runtimes, by the names of their files in dist/portable. */
export const PORTABLE = {
  index: "packages/sdk/src/index.ts",
  client: "packages/client/src/index.ts",
};

/** Started as processes of their own, from dist/node as well: they share their code with the library. */
export const PROGRAMS = {
  command: "packages/cli/src/main.ts",
  "query-process": "packages/server/src/query/query-process.ts",
};
