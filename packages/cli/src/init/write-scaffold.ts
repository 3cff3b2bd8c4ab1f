import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { GITIGNORE_ENTRIES, servicesTemplate, testTemplate, TSCONFIG_TEMPLATE } from "./file-templates.ts";
import type { UserPackage } from "./inspect-project.ts";
import { formatPackageJson } from "./package-json.ts";
import { missingLines, readFileIfExists, writeProjectFile } from "./project-directory.ts";
import type { ScaffoldPlan } from "./scaffold-plan.ts";

const ENV_FILES = [".env", ".env.local"];
/** Node itself reads `--env-file` in any position, and exits if the file is missing, as it is in a fresh clone. */
const ENV_FILE_OPTIONS = ENV_FILES.map((file) => `--optional-env-file ${file}`).join(" ");

export type ScaffoldResult = {
  /** The project-relative paths of the files that were created or changed. */
  readonly written: readonly string[];
  /** The names of the scripts that run the services and their test. */
  readonly scripts: { readonly dev: string; readonly test: string };
};

/** Adds the missing files and scripts to a project. Nothing is replaced, so it is safe to call this again. */
export function writeScaffold(project: UserPackage, sample: ScaffoldPlan): ScaffoldResult {
  const { directory, manifest } = project;
  const exists = (path: string): boolean => existsSync(join(directory, path));
  const added: Record<string, string> = {};
  const addScript = (name: string, script: string): string => {
    const key = (project.scripts[name] ?? script) === script ? name : `${name}:holdfast`;
    if (project.scripts[key] === undefined) added[key] = script;
    return key;
  };
  // The sample test would fail with services that the user has written.
  const isFirstRun = !exists(sample.services);
  const hasDev = project.scripts["dev"]?.includes("holdfast dev") === true;
  const dev = hasDev ? "dev" : addScript("dev", `holdfast dev ${sample.services} ${ENV_FILE_OPTIONS}`);
  const hasTest = isFirstRun || exists(sample.test.path);
  const test = addScript("test", hasTest ? sample.test.script : (project.scripts["test"] ?? "node --test"));

  const files = new Map<string, string | Buffer>();
  if (Object.keys(added).length > 0) {
    const updated = { ...manifest, scripts: { ...manifest.scripts, ...added } };
    files.set("package.json", formatPackageJson(updated, readFileIfExists(join(directory, "package.json"))));
  }
  const ignored = exists(".gitignore") ? readFileSync(join(directory, ".gitignore")) : Buffer.alloc(0);
  // An existing project may commit its `.env` on purpose.
  const addition = missingLines(ignored.toString(), [
    ...GITIGNORE_ENTRIES,
    ...(exists(".gitignore") ? [] : ENV_FILES),
  ]);
  // The existing bytes are kept, because they may not be UTF-8.
  if (addition !== "") files.set(".gitignore", Buffer.concat([ignored, Buffer.from(addition)]));
  if (isFirstRun) files.set(sample.services, servicesTemplate(sample));
  if (isFirstRun && !exists(sample.test.path)) files.set(sample.test.path, testTemplate(sample));
  if (project.isEmpty) files.set("tsconfig.json", TSCONFIG_TEMPLATE);

  for (const [path, contents] of files) writeProjectFile(join(directory, path), contents);
  return { written: [...files.keys()], scripts: { dev, test } };
}
