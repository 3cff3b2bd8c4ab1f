/** ES modules that stand in for files whose named exports Node cannot determine. */
import type { ExportedNames } from "./compiler.ts";

/** The name of the generated modules in stack traces. Without this name, their lines would be attributed to the real file. */
export const GENERATED_MODULE_NAME = "holdfast:generated";

/**
 * Generates an ES module that re-exports a file compiled to CommonJS. The module loads the file with `require`, so the file
 * is evaluated only once.
 */
export function generateCommonJsWrapper(path: string, { names, stars }: ExportedNames): string {
  const file = JSON.stringify(path);
  return [
    'import { createRequire } from "node:module";',
    ...stars.map((url) => `export * from ${JSON.stringify(url)};`),
    `const value = createRequire(${file})(${file});`,
    names.includes("default") ? "export default value.default;" : "export default value;",
    ...namedExports(names),
    `//# sourceURL=${GENERATED_MODULE_NAME}`,
  ].join("\n");
}

/**
 * Generates the module for a JSON file that is imported without `with { type: "json" }`. As with bundlers, its top-level
 * fields become named exports.
 */
export function generateJsonModule(path: string, value: unknown): string {
  const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
  const names = isObject ? Object.keys(value).filter((name) => name !== "default") : [];
  return generateCommonJsWrapper(path, { names, stars: [] });
}

function namedExports(names: readonly string[]): readonly string[] {
  return names
    .filter((name) => name !== "default" && name.isWellFormed())
    .map((name) => JSON.stringify(name))
    .map((name, index) => `const _${index} = value[${name}]; export { _${index} as ${name} };`);
}
