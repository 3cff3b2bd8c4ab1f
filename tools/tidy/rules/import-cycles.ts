// Forbids import cycles between files, and between the product's folders. Type imports count too, because readers also have
// to follow them. oxlint's import/no-cycle does not replace this, because it ignores `import()` as an expression and as a type.

import { posix } from "node:path";

import { isHarness } from "../../source-files.ts";
import type { Rule } from "../rule.ts";
import { type Finding, findingAt, type SourceFile } from "../source-file.ts";

type Import = {
  readonly from: string;
  readonly to: string;
  readonly file: SourceFile;
  readonly offset: number;
};

export const importCycles: Rule = {
  name: "import-cycles",
  applies: (file) => file.syntax !== undefined,
  check: (files) => findCycles(files.flatMap(relativeImports)),
};

/** At every depth, the files and subfolders of a folder must have an order in which each imports only earlier ones. */
export const folderCycles: Rule = {
  name: "folder-cycles",
  applies: ({ path, isTest }) => /^(packages|apps)\/[\w-]+\/src\//.test(path) && !isTest && !isHarness(path),
  check: (files) => findCycles(files.flatMap(relativeImports).map(betweenSiblings)),
};

function relativeImports(file: SourceFile): Import[] {
  return (file.syntax?.imports ?? [])
    .filter(({ specifier }) => specifier.startsWith("."))
    .map(({ specifier, offset }) => ({
      from: file.path,
      to: posix.join(posix.dirname(file.path), specifier),
      file,
      offset,
    }));
}

/** Shortens both paths to the entries of the deepest folder that contains both. */
function betweenSiblings(edge: Import): Import {
  const [from, to] = [edge.from.split("/"), edge.to.split("/")];
  const length = from.findIndex((name, index) => name !== to[index]) + 1;
  return { ...edge, from: from.slice(0, length).join("/"), to: to.slice(0, length).join("/") };
}

/** Follows imports depth-first. A path is settled once all of its transitive imports have been visited. */
function findCycles(imports: readonly Import[]): Finding[] {
  const byImporter = Map.groupBy(imports, ({ from }) => from);
  const settled = new Set<string>();
  const findings: Finding[] = [];
  const visit = (path: string, ancestors: readonly string[]): void => {
    if (settled.has(path)) return;
    const trail = [...ancestors, path];
    for (const { to, file, offset } of byImporter.get(path) ?? []) {
      if (trail.includes(to)) {
        const cycle = [...trail.slice(trail.indexOf(to)), to].join(" → ");
        findings.push(
          findingAt(file, offset, `import cycle ${cycle}: move the shared code out of the cycle`),
        );
      } else visit(to, trail);
    }
    settled.add(path);
  };
  for (const path of byImporter.keys()) visit(path, []);
  return findings;
}
