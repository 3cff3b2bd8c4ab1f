// Makes the entry points name the required Node version, instead of failing with an unrelated error on an older one.

/**
 * The exports of Node's modules that some release since Node 16 lacks. A static import of a missing name is a SyntaxError,
 * which is thrown before any code runs.
 */
const NEWER_EXPORTS =
  /\b(addAbortListener|crc32|duplexPair|getCACertificates|getSystemErrorMessage|hash|isUtf8|statfs|statfsSync)\b/;

/**
 * Rewrites the imports of newer exports in a bundle, so that a missing export is undefined. Line numbers are preserved.
 *
 * @param {string} code
 */
export function withOptionalImports(code) {
  return code.replaceAll(
    /^import (\{[^}]*\}) from ("node:[\w/]+");$/gm,
    (statement, names, module, offset) => {
      if (!NEWER_EXPORTS.test(names)) return statement;
      // The other names stay live bindings, because the test engine replaces some of them.
      const optional = names
        .match(/\w+( as \w+)?/g)
        .filter((/** @type {string} */ name) => NEWER_EXPORTS.test(name));
      const required = names.replaceAll(
        /(\w+(?: as \w+)?),?/g,
        (/** @type {string} */ item, /** @type {string} */ name) => (optional.includes(name) ? "" : item),
      );
      const pattern = optional.join(", ").replaceAll(" as ", ": ");
      return `import builtIn${offset}, ${required} from ${module}; var { ${pattern} } = builtIn${offset};`;
    },
  );
}

/**
 * Returns the module that an entry point imports first. The engines throw. The other entry points only warn, because most of
 * their features work on some older releases, and applications that run there must keep running.
 *
 * @param {string} entry A key of `LIBRARY`.
 */
export function versionCheck(entry) {
  const name = entry === "index" ? "holdfast" : `holdfast/${entry}`;
  // holdfast/server still loads on Node 20.19, because tests import its error classes. sqlite.mjs rejects `Holdfast.open`.
  const required = entry === "server" ? "22.13 or later" : "20.19, or 22.13 or later";
  const report = entry === "server" || entry === "testing" ? "throw new Error" : "console.warn";
  return `const { node, bun, deno } = globalThis.process?.versions ?? {};
const [major, minor] = String(node).split(".").map(Number);
if (!bun && !deno && (major < 20 || (major === 20 && minor < 19) || major === 21 || (major === 22 && minor < 13)))
  ${report}("${name} requires Node ${required}, but is running on Node " + node + ".");
`;
}
