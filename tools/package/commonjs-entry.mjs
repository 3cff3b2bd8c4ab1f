// Generates the CommonJS entry points. Node and bundlers do not use them: package.json gives those the ES modules.

export const LOADER_FILE = "require-module.cjs";

/**
 * Returns the code of a CommonJS entry point. It prefers the ES module, so that `import` and `require` share one copy.
 *
 * @param {string} entry A key of `LIBRARY`.
 */
export function commonJsEntry(entry) {
  return `try {
  module.exports = require("./${entry}.js");
} catch (error) {
  if (error.code !== "ERR_REQUIRE_ESM" && error.name !== "SyntaxError") throw error;
  module.exports = require("./${LOADER_FILE}")("./${entry}.js");
}
`;
}
