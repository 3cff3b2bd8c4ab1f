import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

import { TemporaryDirectory } from "@holdfast/testkit";

import { fileError, missingFile } from "./file-error.ts";
import { loadServices } from "./load-services.ts";

const directory = new TemporaryDirectory().path;

async function errorOf(name: string, text: string): Promise<unknown> {
  const path = join(directory, name);
  writeFileSync(path, text);
  try {
    await loadServices(path);
  } catch (error) {
    return error;
  }
  assert.fail(`${name} was loaded`);
}

test("a syntax error shows the line, and no frame of Node's", async () => {
  const { message, places } = fileError(await errorOf("syntax.ts", "export const a = = 1;\n"), directory);
  assert.match(message, /^syntax\.ts:1\nexport const a = = 1;\n +\^/);
  assert.deepEqual(places, []);
});

test("what types cannot be stripped from comes with what to write instead", async () => {
  const { message, hint } = fileError(await errorOf("enum.ts", "export enum Colour { red }\n"), directory);
  assert.match(message, /enum is not supported/);
  assert.match(hint ?? "", /const object/);
});

test("an error that the file throws says where", async () => {
  const text = "function check(): void {\n  throw new RangeError('too late');\n}\ncheck();\nexport {};\n";
  const { message, places } = fileError(await errorOf("throws.ts", text), directory);
  assert.equal(message, "RangeError: too late");
  assert.equal(places.length, 2);
  assert.match(places[0] ?? "", /^at check \(throws\.ts:2:9\)$/);
});

test("an error that the file throws comes with its cause", async () => {
  const text = "throw new Error('no database', { cause: new Error('refused') });\nexport {};\n";
  assert.equal(
    fileError(await errorOf("cause.ts", text), directory).message,
    "Error: no database (cause: refused)",
  );
});

test("an import of a file that is not there names it, so that it can be waited for", async () => {
  const error = await errorOf("missing.ts", 'import "./later.ts";\nexport {};\n');
  assert.equal(missingFile(error), join(directory, "later.ts"));
  writeFileSync(join(directory, "near.ts"), "export {};\n");
  const near = await errorOf("extension.ts", 'import "./near.js";\nexport {};\n');
  assert.match(fileError(near, directory).hint ?? "", /near\.ts/);
});

test("a package that is not there is to be installed", async () => {
  const error = await errorOf("package.ts", 'import "left-pad-nowhere";\nexport {};\n');
  assert.equal(fileError(error, directory).hint, "Install it: npm install left-pad-nowhere");
  assert.equal(missingFile(error), undefined);
});

test("an alias of the project is never proposed as a package", async () => {
  for (const [name, text] of Object.entries({
    "app/package.json": '{ "type": "module", "dependencies": { "@shop/money": "workspace:*" } }',
    "app/tsconfig.json":
      '{ // Ours.\n "extends": "./config/base", "compilerOptions": { "baseUrl": "src", "lib": ["esnext"], }, }',
    "app/config/base.json":
      '{ "compilerOptions": { "paths": { "tools/*": ["../t/*"], "@db/*": ["../d/*"], "env": ["../e.ts"] } } }',
    "app/src/models/user.ts": "",
  })) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  let count = 0;
  const hintFor = async (specifier) =>
    fileError(await errorOf(`app/src/${count++}.ts`, `import "${specifier}";`), directory).hint;
  for (const alias of [
    "tools/mail.ts",
    "@db/users",
    "env",
    "models/user.ts",
    "@/mail.ts",
    "~/mail.ts",
    "$lib/mail",
  ]) {
    const hint = await hintFor(alias);
    assert.match(hint, /looks like an alias/, alias);
    assert.doesNotMatch(hint, /npm install/);
  }
  assert.match(await hintFor("@shop/money"), /npm install$/);
  for (const name of ["tools-nowhere", "lib"])
    assert.equal(await hintFor(name), `Install it: npm install ${name}`);
});

test("a file without services says what it exports instead", async () => {
  const error = await errorOf("none.ts", "export const answer = 42;\n");
  const { message, places } = fileError(error, directory);
  assert.match(message, /^none\.ts exports no services: it exports answer\./);
  assert.deepEqual(places, []);
  assert.match(fileError(await errorOf("empty.ts", "export {};\n"), directory).message, /exports nothing/);
  const foreign = await errorOf("foreign.ts", 'export const cart = { name: "cart", object: {} };\n');
  assert.match(fileError(foreign, directory).message, /exports services of Restate's SDK/);
});

test("something thrown that is no error is shown as it is", () => {
  assert.deepEqual(fileError("a text", directory), { message: "The file threw a text", places: [] });
});

test("definitions are found as exports and in exported lists, each once", async () => {
  const sdk = import.meta.resolve("@holdfast/sdk");
  const path = join(directory, "services.ts");
  writeFileSync(
    path,
    `import { service } from ${JSON.stringify(sdk)};
export const a = service("a", { go: async () => 1 });
export const all = [a, service("b", { go: async () => 2 })];
export const other = { a };
export default a;
`,
  );
  assert.equal((await loadServices(path)).length, 2);
  assert.ok(pathToFileURL(path).href.startsWith("file:"));
});
