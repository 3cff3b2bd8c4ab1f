import type { Rule } from "../rule.ts";
import { type Finding, findingAt, type SourceFile } from "../source-file.ts";

const REASONS_PATH = "docs/internals/dependencies.md";

const OWN_SCOPE = "@holdfast/";
const KINDS = ["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"];
/** Matches a table row that starts with a package name. */
const ROW = /^\| `([^`]+)` \|/gm;

/** Matches a requirement in a go.mod file, unless it is indirect or, like `holdfast`, has no domain. */
const GO_REQUIREMENT = /^(?:require)?[ \t]+([\w-]+\.\S+) v\S+(?!\S| \/\/ indirect)/gm;

/** Requires a documented reason for every dependency, and rejects reasons for dependencies that were removed. */
export const dependencyReasons: Rule = {
  name: "dependency-reasons",
  applies: (file) => isManifest(file) || file.path === REASONS_PATH,
  check: (files) => {
    const reasons = files.find((file) => file.path === REASONS_PATH);
    const rows = new Map([...(reasons?.text ?? "").matchAll(ROW)].map((row) => [row[1] ?? "", row.index]));
    const manifests = files.filter(isManifest);
    const wanted = new Set(manifests.flatMap(dependenciesOf));

    const findings: Finding[] = [];
    for (const manifest of manifests) {
      for (const name of dependenciesOf(manifest)) {
        if (rows.has(name)) continue;
        const at = manifest.text.indexOf(isGoMod(manifest) ? name : `"${name}"`);
        findings.push(
          findingAt(
            manifest,
            at,
            `add a row to ${REASONS_PATH} that explains why "${name}" is needed and was chosen`,
          ),
        );
      }
    }
    for (const [name, at] of rows) {
      if (reasons !== undefined && !wanted.has(name))
        findings.push(findingAt(reasons, at, `remove the row: nothing depends on "${name}"`));
    }
    return findings;
  },
};

function isManifest(file: SourceFile): boolean {
  return /(^|\/)package\.json$/.test(file.path) || isGoMod(file);
}

function isGoMod({ path }: SourceFile): boolean {
  return /^sdks\/.*\/go\.mod$/.test(path);
}

function dependenciesOf(file: SourceFile): string[] {
  if (isGoMod(file)) return Array.from(file.text.matchAll(GO_REQUIREMENT), ([, name = ""]) => name);
  const manifest = JSON.parse(file.text) as Partial<Record<string, object>>;
  const names = KINDS.flatMap((kind) => Object.keys(manifest[kind] ?? {}));
  return names.filter((name) => !name.startsWith(OWN_SCOPE));
}
