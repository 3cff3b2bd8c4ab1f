import assert from "node:assert/strict";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { loadProject, writeFiles, type Files } from "../testing/load-project.ts";
import type { ServicesLoadError } from "./ipc-messages.ts";
import { missingPackageHint } from "./missing-package.ts";
import { toServicesLoadError } from "./services-load-error.ts";

async function errorOf(text: string, others: Files = {}): Promise<ServicesLoadError> {
  const { error } = await loadProject({ "services.ts": text, ...others });
  assert.ok(error !== undefined, "the file was loaded");
  return error;
}

/** Compiling these two lines shifts the line numbers that follow. */
const COMPILED = "enum Color { Red, Green }\nexport {};\n";

test("a syntax error shows the source line and no Node frames", async () => {
  const { message, places } = await errorOf("export const a = = 1;\n");
  assert.match(message, /^services\.ts:1\nexport const a = = 1;\n {17}\^\n\nSyntaxError: /);
  assert.deepEqual(places, []);
});

for (const type of ["module", "commonjs"]) {
  const manifest = { "package.json": { type } };

  test(`an error that the file throws has source positions (${type})`, async () => {
    const text = `${COMPILED}function check(): void {\n  throw new RangeError('too late');\n}\ncheck();\n`;
    const { message, places } = await errorOf(text, manifest);
    assert.equal(message, "RangeError: too late");
    assert.equal(places.length, 2, places.join());
    assert.equal(places[0], "at check (services.ts:4:9)");
  });

  test(`a missing file is named and watched (${type})`, async () => {
    const { error, watched } = await loadProject({ "services.ts": 'import "./later";', ...manifest });
    assert.match(error?.message ?? "", /Cannot find module '(\.\/)?later'[^]*services\.ts/);
    assert.equal(error?.hint, undefined);
    assert.ok(watched.includes("later.ts") && watched.includes("later"), watched.join());
  });

  test(`a missing package gets an install hint (${type})`, async () => {
    const { hint } = await errorOf('import "left-pad-nowhere/deep";', manifest);
    assert.equal(hint, "Install the package: npm install left-pad-nowhere");
  });
}

test("a syntax error that only Node finds shows the source line", async () => {
  const { message } = await errorOf(`${COMPILED}const a = 1;\nconst a = 2;\n`);
  assert.match(message, /^services\.ts:4\nconst a = 2;\n {6}\^\n\nSyntaxError: /);
});

test("an import of a name that is not exported shows the source line", async () => {
  const text = `${COMPILED}import { typo } from "./other.ts";\ntypo();\n`;
  const { message } = await errorOf(text, { "other.ts": "export const other = 1;" });
  assert.match(message, /^services\.ts:3\n[^]*does not provide an export named 'typo'/);
});

test("an error that the file throws includes its cause", async () => {
  const text = "throw new Error('no database', { cause: new Error('refused') });\nexport {};\n";
  const { message, places } = await errorOf(text);
  assert.equal(message, "Error: no database (cause: refused)");
  assert.deepEqual(places, ["at services.ts:1:7"]);
});

test("a project alias is never suggested as a package to install", (t) => {
  const directory = temporaryDirectory(t);
  writeFiles(directory, {
    "app/package.json": '{ "type": "module", "dependencies": { "@shop/money": "workspace:*" } }',
    "app/tsconfig.json":
      '{ // Ours.\n "extends": "./config/base", "compilerOptions": { "baseUrl": "src", "lib": ["esnext"], }, }',
    "app/config/base.json":
      '{ "compilerOptions": { "paths": { "tools/*": ["../t/*"], "@db/*": ["../d/*"], "env": ["../e.ts"] } } }',
    "app/src/models/user.ts": "",
    "node_modules/@shop/unbuilt/package.json": { main: "dist/index.js" },
  });
  const hintFor = (specifier) =>
    missingPackageHint({ specifier, importer: `${directory}/app/src/a.ts` }) ?? "";
  for (const alias of [
    "tools/mail.ts",
    "@db/users",
    "env",
    "models/usr",
    "@/mail.ts",
    "~/mail.ts",
    "$lib/mail",
  ]) {
    assert.match(hintFor(alias), /looks like an alias/, alias);
    assert.doesNotMatch(hintFor(alias), /npm install/);
  }
  assert.match(hintFor("@shop/money"), /npm install$/);
  assert.match(hintFor("@shop/unbuilt"), /build it first/);
  for (const name of ["tools-nowhere", "lib"])
    assert.equal(hintFor(name), `Install the package: npm install ${name}`);
});

test("the error for a file without services lists its exports", async () => {
  const { message, places } = await errorOf("export const answer = 42;\n");
  assert.match(message, /^services\.ts exports no services \(it exports answer\)\./);
  assert.deepEqual(places, []);
  assert.match((await errorOf("export {};\n")).message, /has no exports/);
  assert.match((await errorOf(`${COMPILED}export const a = 1;`)).message, /it exports a\)/);
  const foreign = await errorOf('export const cart = { name: "cart", object: {} };\n');
  assert.match(foreign.message, /exports Restate SDK services/);
});

test("a thrown value that is not an Error is shown as is", () => {
  assert.deepEqual(toServicesLoadError("a text", "/"), { message: "The file threw a text", places: [] });
});

test("definitions are found in exports and exported arrays, without duplicates", async () => {
  const text = `import { service } from "@holdfast/sdk";
export const a = service("a", { go: async () => 1 });
export const all = [a, service("b", { go: async () => 2 })];
export const other = { a };
export default a;
`;
  assert.equal((await loadProject({ "services.ts": text })).services, 2);
});
