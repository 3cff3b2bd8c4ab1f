/** Selects the Go sources that users receive. The build runs this file alone, so it imports only built-in modules. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The contents of files by their relative path, with "/" as the separator. */
export type FileContents = Readonly<Record<string, string>>;

export type GoSources = {
  /** The module `holdfast`, without tests and nested modules. */
  readonly module: FileContents;
  /** The sample program and its test. */
  readonly sample: FileContents;
};

/** `root` is the root directory of a checkout. */
export function readCheckoutSources(root: string): GoSources {
  const read = (directory: string, paths: readonly string[]): FileContents =>
    Object.fromEntries(paths.toSorted().map((path) => [path, readFileSync(join(directory, path), "utf8")]));
  const module = join(root, "sdks/go");
  const sample = join(module, "integration/starter");
  const sources = listGoFiles(module).filter((path) => !path.endsWith("_test.go"));
  return {
    module: { ...read(root, ["LICENSE"]), ...read(module, ["go.mod", ...sources]) },
    sample: read(sample, listGoFiles(sample)),
  };
}

/** Skips the files and directories that the go command does not consider part of the module. */
function listGoFiles(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const { name } = entry;
    if (/^[._]|^testdata$/.test(name)) return [];
    if (!entry.isDirectory()) return name.endsWith(".go") ? [name] : [];
    const nested = join(directory, name);
    return existsSync(join(nested, "go.mod")) ? [] : listGoFiles(nested).map((path) => `${name}/${path}`);
  });
}
