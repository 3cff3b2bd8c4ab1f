/** Reads the files of a user's project. */
import { existsSync, readdirSync, readFileSync, type Dirent } from "node:fs";
import { dirname, join } from "node:path";

const GENERATED = /^(\.|(node_modules|dist|build|out|coverage)$)/;
const DEPTH_MAX = 6;

export function readFileIfExists(file: string): string | undefined {
  return existsSync(file) ? readFileSync(file, "utf8") : undefined;
}

/** Returns the directory and its ancestors, nearest first, up to the root of its Git repository. */
export function ancestorDirectories(directory: string): readonly string[] {
  const isTop = dirname(directory) === directory || existsSync(join(directory, ".git"));
  return isTop ? [directory] : [directory, ...ancestorDirectories(dirname(directory))];
}

/** Lists a package's JavaScript and TypeScript files as relative paths with "/". Omits nested packages and build output. */
export function listSources(directory: string, depth = 0): readonly string[] {
  const entries = listEntries(directory);
  if (depth > DEPTH_MAX || (depth > 0 && entries.some(({ name }) => name === "package.json"))) return [];
  return entries.flatMap((entry) => {
    const { name } = entry;
    if (GENERATED.test(name)) return [];
    if (entry.isDirectory())
      return listSources(join(directory, name), depth + 1).map((path) => `${name}/${path}`);
    return entry.isFile() && /\.[cm]?[jt]sx?$/.test(name) ? [name] : [];
  });
}

function listEntries(directory: string): readonly Dirent[] {
  try {
    return readdirSync(directory, { withFileTypes: true });
  } catch {
    return []; // The directory does not exist yet, or belongs to another user, as a database volume does.
  }
}
