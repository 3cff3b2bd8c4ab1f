// Loads the package's ES modules where `require` cannot, which is the case in Jest by default. The build copies this file to
// dist/node. A CommonJS copy of the package would add 3 MB, so this file converts the modules as it loads them.
//
// The conversion handles only what esbuild emits: import statements at the start of a line, and one export list at the end.
// Imports become constants, so the library's sources must not use `export let`. The code runs in the caller's realm, so that
// it shares `Error`, `Date` and the other globals with the handlers.

const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");

// One pattern with a literal prefix finds all three uses of `import`, because every start of a server converts 4 MB.
const IMPORT =
  /import(?:(?<=^import|\.check\.js"; import) (?:(?:\* as )?(\w+),? )?(?:(\{[^}]*\}) )?(?:from )?("[^"]+");|(?<=\bimport)\((?=["\s])|\.meta\.resolve\()/gm;
const EXPORT = /^export (\{[^}]*\});$/m;

const modules = new Map();
const meta = { resolve: (/** @type {string} */ specifier) => pathToFileURL(require.resolve(specifier)).href };

/** @param {string} specifier */
function load(specifier) {
  if (!specifier.startsWith("./")) return require(specifier);
  if (!modules.has(specifier)) {
    const file = join(__dirname, specifier);
    const body = toFunctionBody(readFileSync(file, "utf8"));
    // oxlint-disable-next-line no-eval -- Unlike node:vm, `eval` uses the caller's realm. Unlike `Function`, it keeps line numbers.
    const run = (0, eval)(
      `(__load, __import, __meta) => {"use strict";${body}\n}\n//# sourceURL=${pathToFileURL(file).href}`,
    );
    modules.set(
      specifier,
      run(load, async (/** @type {string} */ name) => load(name), meta),
    );
  }
  return modules.get(specifier);
}

/** @param {string} code */
function toFunctionBody(code) {
  const exportsAt = Math.max(0, code.lastIndexOf("\nexport {"));
  const end = code
    .slice(exportsAt)
    .replace(EXPORT, (_, names) => `return ${names.replaceAll(/([\w$]+) as ([\w$]+)/g, "$2: $1")};`);
  return convertImports(code.slice(0, exportsAt)) + convertImports(end);
}

/** @param {string} code */
function convertImports(code) {
  return code.replaceAll(IMPORT, (text, namespace, names, specifier) => {
    if (specifier === undefined) return text === "import(" ? "__import(" : "__meta.resolve(";
    const targets = [namespace, names?.replaceAll(" as ", ": ")].filter(Boolean);
    const loaded = `__load(${specifier});`;
    return targets.map((target) => `const ${target} = ${loaded}`).join("") || loaded;
  });
}

// code-cache.cjs uses the same conversion.
module.exports = Object.assign(load, { meta, toFunctionBody });
