/** Tests the kinds of TypeScript projects that `dev` and `check` can load. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { loadProject, SERVICE, type Files } from "../testing/load-project.ts";

async function resultOf(files: Files, entry?: string, folder?: string): Promise<unknown> {
  const { result, error } = await loadProject(files, entry, folder);
  assert.equal(error, undefined);
  return result;
}

const LANGUAGE: Files = {
  "config/base.json":
    '{ // Shared.\n "compilerOptions": { "baseUrl": "../src", "paths": { "@/*": ["*"] }, }, }',
  "tsconfig.json": {
    extends: "./config/base",
    compilerOptions: { jsx: "react", jsxFactory: "h", newOption: 1 },
  },
  "src/aliased.ts": "export enum Color { Red, Green } export const enum Size { Large = 3 }",
  "src/models/index.ts": 'export { Order, count } from "./order"; export * from "./math.js";',
  "src/models/order.ts": "export interface Order { id: string } export const count = 1;",
  "src/models/math.ts": "export namespace Math2 { export const two = 2; }",
  "src/server.ts": 'export class Router {} throw new Error("only imported as a type");',
  "src/shapes.d.ts": "export interface Shape {}",
  "src/types.ts": 'export { Shape } from "./shapes"; import { Request } from "web"; export { Request };',
  "src/settings.json": { region: "eu", "not a name": 1 },
  "src/mail.tsx": "const h = (tag: string) => tag; export default <p />;",
  "node_modules/web/package.json": { main: "index.js", types: "index.d.ts" },
  "node_modules/web/index.js": "",
  "node_modules/web/index.d.ts": "export interface Request {}",
  "node_modules/web/deep.js": "exports.deep = true;",
  "src/services.ts": `import { Color, Size } from "@/aliased";
import { Order, count, Math2 } from "models";
import { Router } from "./server";
import { Handler } from "only-types";
import "./types";
import settings, { region } from "./settings.json";
import mail from "./mail";
import { deep } from "web/deep";
const doubled = (method: () => number, _: ClassMethodDecoratorContext) =>
  function (this: unknown) { return 2 * method.call(this); };
class Price {
  constructor(private readonly cents: number, order?: Order, router?: Router, handler?: Handler) {}
  @doubled total() { return this.cents; }
}
export const result = [Color[1], Size.Large, count, Math2.two, settings.region, region, mail, deep, new Price(4).total(),
  /services\\.ts:\\d+:\\d+/.exec(new Error().stack!)![0]];${SERVICE}`,
};

for (const type of ["module", "commonjs", undefined])
  test(`loads aliases, all import styles and all TypeScript syntax in a package of type ${type}`, async () => {
    const { result, error, watched } = await loadProject(
      { ...LANGUAGE, "package.json": { type } },
      "src/services.ts",
    );
    assert.equal(error, undefined);
    assert.deepEqual(result, ["Green", 3, 1, 2, "eu", "eu", "p", true, 8, "services.ts:16:31"]);
    for (const file of [
      "tsconfig.json",
      "config/base.json",
      "package.json",
      "src/aliased.ts",
      "src/settings.json",
    ])
      assert.ok(watched.includes(file), file);
    assert.ok(!watched.some((file) => file.includes("node_modules")));
  });

test("runs a project that Node can load without compiling it", async () => {
  const result = await resultOf({
    "tsconfig.json": { extends: "./absent", compilerOptions: { target: "es2020" } },
    "effect.ts": "globalThis.count = (globalThis.count ?? 0) + 1; export const unused = 1;",
    "services.ts": `import { unused } from "./effect.ts";
class Input { note?: string; }
await null;
export const result = [globalThis.count, Object.keys(new Input()), import.meta.main];${SERVICE}`,
  });
  assert.deepEqual(result, [1, ["note"], false]);
});

test("does not compile a dynamically imported file that Node can load", async () => {
  const result = await resultOf({
    "package.json": { type: "module" },
    "tsconfig.json": { extends: "./absent", compilerOptions: { target: "es2020" } },
    "input.ts": "export class Input { note?: string; }",
    "a.ts": 'export { Input } from "./input.ts";',
    "b.ts": "export class Input { id?: string; }",
    "services.ts": `const modules = [await import("./a.ts"), await import(new URL("b.ts", import.meta.url).href)];
export const result = modules.flatMap(({ Input }) => Object.keys(new Input()));${SERVICE}`,
  });
  assert.deepEqual(result, ["note", "id"]);
});

test("compiles a file that only a dynamic import reaches", async () => {
  const result = await resultOf({
    "lazy.ts": "export enum Lazy { Yes = 7 }",
    "services.ts": `export const result = import("./lazy").then(({ Lazy }) => Lazy.Yes);${SERVICE}`,
  });
  assert.equal(result, 7);
});

test("follows the settings of a CommonJS project with legacy decorators", async () => {
  const compilerOptions = {
    module: "commonjs",
    target: "es2021",
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
  };
  const result = await resultOf({
    "package.json": {},
    "tsconfig.json": { compilerOptions },
    "node_modules/typescript/package.json": { version: "5.9.3" },
    "node_modules/callable/index.js":
      'module.exports = Object.assign(() => "called", { ["dyn" + "amic"]: 1 });',
    "node_modules/modern/package.json": { type: "module", exports: { import: "./index.js" } },
    "node_modules/modern/index.js": 'export const modern = "esm";',
    "metadata.ts": "(Reflect as any).metadata = (key, types) => (target) => { target[key] = types; };",
    "repository.ts": "export class Repository {} export interface Options {}",
    "legacy.ts": "export = { legacy: true };",
    "services.ts": `import "./metadata";
import * as callable from "callable";
import { dynamic } from "callable";
import { modern } from "modern";
import legacy = require("./legacy");
import { Options, Repository } from "./repository";
const Injectable = (target: Function) => {};
@Injectable class Orders { note?: string; constructor(repository?: Repository, options?: Options) {} }
export const result = [Orders["design:paramtypes"].map(({ name }) => name), Object.keys(new Orders()), callable(), dynamic,
  modern, legacy.legacy, typeof __dirname];${SERVICE}`,
  });
  assert.deepEqual(result, [["Repository", "Object"], [], "called", 1, "esm", true, "string"]);
});

test("chooses the module format in a package without a type from what the code needs", async () => {
  const awaiting = {
    "database.ts": "export const rows = await Promise.resolve(3);",
    "services.ts": `import { rows } from "./database"; export const result = rows;${SERVICE}`,
  };
  assert.equal(await resultOf(awaiting), 3);
  const requiring = `export const result = require("node:path").basename(__filename);${SERVICE}`;
  assert.equal(await resultOf({ "services.ts": requiring }), "services.ts");
});

test("imports the names of a file that assigns module.exports", async () => {
  const result = await resultOf({
    "package.json": { type: "module" },
    "other.cts": 'const other: string = "other"; exports.other = other;',
    "old.cts": 'const all: unknown[] = [require("./other.cts").other]; module.exports = { all };',
    "services.ts": `export { all as result } from "./old.cts";${SERVICE}`,
  });
  assert.deepEqual(result, ["other"]);
});

const MONOREPO: Files = {
  "package.json": { workspaces: ["apps/*", "packages/*"] },
  "tsconfig.json": { files: [], references: [{ path: "apps/api" }] },
  "node_modules/@shop/billing": "-> packages/billing",
  "node_modules/orm/index.js": 'exports.sql = "sql";',
  "node_modules/published/package.json": { exports: "./index.ts" },
  "node_modules/published/tsconfig.json": { extends: "../../not-published.json" },
  "node_modules/published/index.ts": "export enum Published { Yes = 1 }",
  "packages/billing/package.json": { exports: { ".": "./src/index.ts" } },
  "packages/billing/tsconfig.json": { compilerOptions: { paths: { "~/*": ["./src/*"] } } },
  "packages/billing/src/name.ts":
    'export const name = "billing in " + process.env.REGION; export type Name = string;',
  "packages/billing/src/index.ts": `export * from "~/name"; export * from "orm"; export default "default";
import { service, TerminalError } from "@holdfast/sdk";
export const Declined = TerminalError;
export const billing = service("billing", { charge: async () => 1 });`,
  "apps/api/package.json": { type: "module", imports: { "#env": "./src/env.js" } },
  "apps/api/tsconfig.json": { files: [], references: [{ path: "./tsconfig.app.json" }] },
  "apps/api/tsconfig.app.json": { include: ["src"], compilerOptions: { paths: { "~/*": ["./src/*"] } } },
  "apps/api/src/env.ts": 'process.env.REGION = "eu";',
  "apps/api/src/name.ts": 'export const name = "api";',
  "apps/api/src/services.ts": `import "#env";
import { TerminalError } from "@holdfast/sdk";
import first, { name as theirs, sql, Declined } from "@shop/billing";
import { Published } from "published";
import { name } from "~/name";
export { billing } from "@shop/billing";
export const result = [name, theirs, first, sql, Published.Yes, Declined === TerminalError];`,
};

for (const [entry, folder] of [
  ["apps/api/src/services.ts", "."],
  ["services.ts", "apps/api/src"],
])
  test(`loads a monorepo from ${folder} with each package's tsconfig and one SDK`, async () => {
    assert.deepEqual(await resultOf(MONOREPO, entry, folder), [
      "api",
      "billing in eu",
      "default",
      "sql",
      1,
      true,
    ]);
  });

test("reports a broken tsconfig with its position, and watches it", async () => {
  const services = `export enum A { B }${SERVICE}`;
  const broken = await loadProject({
    "tsconfig.json": '{\n"compilerOptions" {}\n}',
    "services.ts": services,
  });
  assert.match(broken.error?.message ?? "", /^tsconfig\.json:2\n.*\n +\^\n\nSyntaxError: ':' expected/);
  assert.ok(broken.watched.includes("tsconfig.json"));
  const partial = await loadProject({ "tsconfig.json": { extends: "./base.json" }, "services.ts": services });
  assert.match(partial.error?.message ?? "", /^tsconfig\.json\n[^]*base\.json/);
  assert.ok(partial.watched.includes("base.json"));
});

for (const type of ["module", "commonjs"])
  for (const isInstalled of [true, false])
    test(`server-only is empty in a package of type ${type} if it is ${isInstalled ? "installed" : "missing"}`, async () => {
      const result = await resultOf({
        "package.json": { type },
        ...(isInstalled && { "node_modules/server-only/index.js": 'throw new Error("not on a server");' }),
        "node_modules/database/index.js": 'require("server-only"); exports.rows = 7;',
        "services.ts": `import "server-only"; import { rows } from "database"; export const result = rows;${SERVICE}`,
      });
      assert.equal(result, 7);
    });
