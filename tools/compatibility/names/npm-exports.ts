// Lists the entry points of the npm package, their values and types, and the members of both. Slipway's package has no exports.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { API, type Project, SymbolFlags } from "typescript/sync";

import { LIBRARY, PORTABLE } from "../../package/entry-points.mjs";
import { ROOT } from "../../source-files.ts";
import { importModule } from "./product-modules.ts";

/** Maps each entry point to its source. The SDK has fewer exports outside Node. */
const ENTRY_POINTS = new Map([
  ...Object.entries({ ...PORTABLE, ...LIBRARY }).map(
    ([name, path]) => [name === "index" ? "holdfast" : `holdfast/${name.replace("-", "/")}`, path] as const,
  ),
  ["holdfast (portable)", PORTABLE.index],
  ["holdfast/v1 (portable)", PORTABLE.v1],
]);
const BUILT_IN_MEMBERS = new Set(["prototype.constructor", "prototype", "length", "name"]);

export async function npmExports(): Promise<string[]> {
  const { exports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { exports: object };
  const names = Object.keys(exports).map((subpath) => `holdfast${subpath.slice(1)}`);
  for (const [entryPoint, path] of ENTRY_POINTS) {
    for (const [name, value] of Object.entries(await importModule(path)))
      names.push(
        `${entryPoint} ${name}`,
        ...classMembers(value).map((member) => `${entryPoint} ${name}.${member}`),
      );
  }
  return [...names, ...exportedTypes()];
}

/** Includes inherited members, except those of built-in classes such as `Error`. */
function classMembers(value: unknown): string[] {
  if (typeof value !== "function" || !String(value).startsWith("class")) return [];
  return [
    ...Object.getOwnPropertyNames(value),
    ...Object.getOwnPropertyNames(value.prototype).map((name) => `prototype.${name}`),
    ...classMembers(Object.getPrototypeOf(value)),
  ].filter((member) => !BUILT_IN_MEMBERS.has(member));
}

function exportedTypes(): string[] {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-exports-"));
  const compiler = new API({ cwd: ROOT });
  try {
    const config = join(directory, "tsconfig.json");
    const files = Array.from(ENTRY_POINTS.values(), (path) => join(ROOT, path));
    const compilerOptions = { types: ["node"], typeRoots: [join(ROOT, "node_modules/@types")] };
    writeFileSync(
      config,
      JSON.stringify({ extends: join(ROOT, "tsconfig.base.json"), compilerOptions, files }),
    );
    const [project] = compiler.createSnapshot({ openProjects: [config] }).getProjects();
    if (project === undefined) throw new Error("TypeScript cannot load the entry points");
    return [...ENTRY_POINTS].flatMap(([entryPoint, path]) =>
      typesOf(project, path).map((name) => `${entryPoint} type ${name}`),
    );
  } finally {
    compiler.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

function typesOf({ program, checker }: Project, path: string): string[] {
  const file = program.getSourceFile(join(ROOT, path));
  const module = file && checker.getSymbolAtLocation(file);
  if (module === undefined) throw new Error(`TypeScript cannot load ${path}`);
  return checker.getExportsOfModule(module).flatMap((exported) => {
    const symbol = (exported.flags & SymbolFlags.Alias) === 0 ? exported : checker.getAliasedSymbol(exported);
    if ((symbol.flags & SymbolFlags.Type) === 0) return [];
    const members = checker
      .getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol))
      // Private fields and symbols have generated names.
      .filter(({ name }) => !/[#@]/.test(name))
      .filter(({ declarations }) => !declarations.some((node) => node.path.includes("/node_modules/")));
    return [exported.name, ...members.map(({ name }) => `${exported.name}.${name}`)];
  });
}
