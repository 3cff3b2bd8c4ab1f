// Lists the entry points of the `holdfast` package. package.json defines their public names ("exports", "bin", "imports").

/** The entry points for Node, keyed by their file name in dist/node. */
export const LIBRARY = {
  index: "packages/sdk/src/node/index.ts",
  v1: "packages/sdk/src/node/v1.ts",
  client: "packages/client/src/index.ts",
  server: "packages/server/src/index.ts",
  testing: "packages/server/src/testing.ts",
  ai: "packages/ai/src/index.ts",
};

/**
 * Maps the workspace name of each published entry point to its installed name. A name that is a prefix of another must come
 * after it.
 */
export const INSTALLED_NAMES = new Map([
  ["@holdfast/server/testing", "holdfast/testing"],
  ["@holdfast/server", "holdfast/server"],
  ["@holdfast/ai/transport", "holdfast/ai/transport"],
  ["@holdfast/ai", "holdfast/ai"],
  ["@holdfast/client", "holdfast/client"],
  ["@holdfast/sdk/v1", "holdfast/v1"],
  ["@holdfast/sdk", "holdfast"],
]);

/** The entry points for browsers, workers and other runtimes, keyed by their file name in dist/portable. */
export const PORTABLE = {
  index: "packages/sdk/src/index.ts",
  v1: "packages/sdk/src/v1/index.ts",
  client: "packages/client/src/index.ts",
  ai: "packages/ai/src/index.ts",
  "ai-transport": "packages/ai/src/transport.ts",
};

/** The programs that Node runs or preloads. They are also in dist/node, so they share code with the library. */
export const PROGRAMS = {
  command: "packages/cli/src/main.ts",
  register: "packages/cli/src/register.ts",
  "query-process": "packages/server/src/sql/query-process.ts",
};
