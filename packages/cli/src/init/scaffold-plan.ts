/** Chooses the paths, language and test runner of the sample, so that the project's build and tests keep passing. */
import { existsSync } from "node:fs";
import { join, posix } from "node:path";

import type { UserPackage } from "./inspect-project.ts";
import { ancestorDirectories, readFileIfExists } from "./project-directory.ts";

/** "other" is a runner for which there is no template, or one that cannot load the sample. */
type Runner = "node" | "vitest" | "jest" | "bun" | "other";

export type TestScaffold = {
  readonly path: string;
  /** The module that exports `test`. Undefined for Jest's globals. */
  readonly framework: "node:test" | "vitest" | "bun:test" | "@jest/globals" | undefined;
  /** The specifier with which the test imports the services. */
  readonly specifier: string;
  /** The script that runs the test. It equals the project's `test` script if that script finds the test. */
  readonly script: string;
  /** True if the test must opt out of the project's `checkJs`. */
  readonly skipsTypeCheck?: boolean;
};

export type ScaffoldPlan = {
  readonly services: string;
  readonly isTypeScript: boolean;
  /** True if the files use `require`, because Jest runs JavaScript as CommonJS. */
  readonly usesRequire: boolean;
  readonly test: TestScaffold;
};

const RUNNER_COMMANDS = [
  ["vitest", /\bvitest\b/],
  ["jest", /\bjest\b/],
  ["bun", /\bbun test\b/],
  ["node", /\s--test\b/],
] as const;
const TEST_FILE = /\.(test|spec)\.[cm]?[jt]sx?$/;
const TYPESCRIPT_FILE = /\.[cm]?tsx?$/;

export function planScaffold(project: UserPackage): ScaffoldPlan {
  const { manifest, compiler, sources } = project;
  const isModule = manifest.type === "module";
  const isTypeScript =
    project.isEmpty || compiler !== undefined || sources.some((path) => TYPESCRIPT_FILE.test(path));
  const runner = detectRunner(project, isTypeScript);
  const usesRequire = runner === "jest" && !isTypeScript && !isModule;
  // A plain `node --test` may collect the sample, and it rejects `import` in a .ts file of a CommonJS package.
  const isLoadable = (runner !== "node" && runner !== "other") || manifest.type !== "commonjs";
  const isPlain = isModule || usesRequire || (compiler?.importsFromCommonJs === true && isLoadable);
  const services = servicesPath(project, `${isPlain ? "" : "m"}${isTypeScript ? "ts" : "js"}`);
  const test =
    runner === "node" || runner === "other"
      ? nodeTest(project, services, runner)
      : runnerTest(project, services, runner);
  return { services, isTypeScript, usesRequire, test };
}

/** Returns the services file of an earlier run, or else a path that does not shadow a module of the project. */
function servicesPath({ directory, compiler, scripts, sources }: UserPackage, extension: string): string {
  const served = [scripts["dev"], scripts["dev:holdfast"]]
    .flatMap((script) => /holdfast dev ([^&|;]*)/.exec(script ?? "")?.[1]?.split(/[\s"']+/) ?? [])
    .map((word) => posix.normalize(word))
    .find((path) => sources.includes(path));
  if (served !== undefined) return served;
  for (let attempt = 0; ; attempt++) {
    const name = ["services", "workflows"][attempt] ?? `workflows${attempt}`;
    const stem = `${compiler?.sourceDirectory ?? "src"}/${name}`;
    const existing = sources.filter(
      (path) =>
        withoutExtension(path)
          .replace(/\/index$/, "")
          .toLowerCase() === stem.toLowerCase(),
    );
    if (existing.length === 0) return `${stem}.${extension}`;
    const own = existing.find((path) =>
      ["holdfast", "holdfast/v1"].some((entry) => imports(join(directory, path), entry)),
    );
    if (own !== undefined) return own;
  }
}

function detectRunner(project: UserPackage, isTypeScript: boolean): Runner {
  const { scripts, dependencies, manifest, compiler } = project;
  const runner =
    runnerInScript(project) ??
    (["vitest", "jest"] as const).find((name) => dependencies.has(name)) ??
    (scripts["test"] === undefined ? "node" : "other");
  if (runner === "bun" && isTypeScript && !dependencies.has("@types/bun")) return "other";
  if (runner !== "jest") return runner;
  // Jest needs configuration for TypeScript and for ES modules. Only an existing test shows that the project has it.
  const example = exampleTest(project);
  const isModule = manifest.type === "module";
  if (!isTypeScript) return isModule && example === undefined ? "other" : "jest";
  return TYPESCRIPT_FILE.test(example ?? "") && (isModule || compiler?.importsFromCommonJs === true)
    ? "jest"
    : "other";
}

function runnerInScript({ scripts }: UserPackage): Runner | undefined {
  return RUNNER_COMMANDS.find(([, command]) => command.test(scripts["test"] ?? ""))?.[0];
}

/** Returns one of the project's unit tests. A runner's configuration is code, so its file patterns cannot be read. */
function exampleTest({ directory, sources, compiler }: UserPackage): string | undefined {
  const tests = sources
    .filter((path) => TEST_FILE.test(path) && !usesOtherRunner(join(directory, path)))
    .toSorted((a, b) => a.split("/").length - b.split("/").length);
  return tests.find((path) => path.startsWith(`${compiler?.sourceDirectory ?? "src"}/`)) ?? tests[0];
}

/** A Playwright test imports `test` from its package or from a file of fixtures. */
function usesOtherRunner(file: string): boolean {
  const source = /\{[^{}]*\btest\b[^{}]*\}\s*(?:from |= require\()["']([^"']+)/.exec(
    readFileIfExists(file) ?? "",
  )?.[1];
  return source === undefined
    ? imports(file, "@playwright/test")
    : !["vitest", "@jest/globals", "bun:test"].includes(source);
}

function runnerTest(project: UserPackage, services: string, runner: "vitest" | "jest" | "bun"): TestScaffold {
  const { compiler, dependencies, manifest, scripts } = project;
  const { dir, name, ext } = posix.parse(services);
  const example = exampleTest(project) ?? `${dir}/example.test.ts`;
  const isColocated = example.startsWith(`${dir}/`) && !/\/(__tests__|tests?)\//.test(example);
  const directory = isColocated ? dir : posix.dirname(example);
  const path = posix.join(directory, `${name}.${TEST_FILE.exec(example)?.[1]}${ext}`);
  const omitsExtension = ext === ".ts" && !(manifest.type === "module" && compiler?.followsNode !== false);
  const imported =
    posix.relative(`/${directory}`, `/${dir}/${name}`) + (omitsExtension ? "" : ext.replace("t", "j"));
  const hasGlobals = !TYPESCRIPT_FILE.test(ext) || dependencies.has("@types/jest");
  const { framework, command } = (
    {
      vitest: { framework: "vitest", command: "vitest run" },
      jest: { framework: hasGlobals ? undefined : "@jest/globals", command: "jest" },
      bun: { framework: "bun:test", command: "bun test" },
    } as const
  )[runner];
  const script = runnerInScript(project) === runner ? scripts["test"] : undefined;
  return {
    path,
    framework,
    specifier: imported.startsWith(".") ? imported : `./${imported}`,
    script: script ?? `${command} ${posix.basename(path)}`,
  };
}

function nodeTest(project: UserPackage, services: string, runner: "node" | "other"): TestScaffold {
  const { compiler, isEmpty, manifest, scripts } = project;
  const { base, ext } = posix.parse(services);
  // Node requires the real extension in an import. If the project's compiler rejects that, the test is JavaScript.
  // The tsconfig of an enclosing project may include a new subdirectory.
  const compiles =
    compiler === undefined
      ? !TYPESCRIPT_FILE.test(ext) ||
        !ancestorDirectories(project.directory).some((each) => existsSync(join(each, "tsconfig.json")))
      : compiler.allowsTsImports && compiler.types?.includes("node") === true;
  // Another runner must not collect this test. Its copy in the build output would fail too, because it imports a .ts file.
  // In both cases, the name matches no common pattern.
  const isCollectable = runner === "node" && (compiles || compiler?.emitsJavaScript !== true);
  const path = `${withoutExtension(services)}.${isCollectable ? "test" : "check"}${compiles ? ext : ".mjs"}`;
  const quiet = manifest.type === undefined ? " --disable-warning=MODULE_TYPELESS_PACKAGE_JSON" : "";
  const findsAll = isCollectable && (isEmpty || scripts["test"] === "node --test");
  return {
    path,
    framework: "node:test",
    specifier: `./${base}`,
    skipsTypeCheck: !compiles && compiler?.checksJavaScript === true,
    script: findsAll ? "node --test" : `node${quiet} --import holdfast/register --test ${path}`,
  };
}

function imports(file: string, name: string): boolean {
  return new RegExp(`(from |require\\()["']${name}["']`).test(readFileIfExists(file) ?? "");
}

function withoutExtension(path: string): string {
  return path.replace(/\.\w+$/, "");
}
