// Generates the CommonJS entry points and their types. Node and bundlers do not use them: package.json gives those the ES modules.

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

/**
 * Returns the declarations of a CommonJS entry point. They refer to those of the ES module, because a second copy would make
 * the classes of `import` and `require` incompatible.
 *
 * @param {string} name The name of a declaration file in the same directory, without its extension.
 */
export function commonJsDeclarations(name) {
  return `// @ts-ignore: "module": "node16" assumes that Node cannot require an ES module, but every supported version can.
export * from "./${name}.js";
`;
}
