/**
 * Determines which files an application has created in its working directory, and moves them to its next version. These
 * rules decide what counts as data:
 *
 * - A new entry in one of the artifact's directories is data, unless its name shows that it can be regenerated.
 * - Everything in a new directory is data, regardless of its name. For example, LevelDB's `000005.log` is not a log file.
 * - Every new entry is data in an artifact directory that is meant to be filled at run time. Such a directory was shipped
 *   empty or is named like an upload directory.
 * - A modified artifact file is not data, unless it is a SQLite database. `findFileChanges` reports it separately.
 * - A file that was data in the previous version remains data, even if the next artifact has its directory.
 */

import { closeSync, openSync, readSync, type Dirent, type Stats } from "node:fs";
import { lstat, mkdir, readdir, rm, rmdir, opendir } from "node:fs/promises";
import { dirname, join } from "node:path";

import { ignoreMissingFile } from "../../secrets/private-files.ts";
import { DS_STORE } from "../../storage/ds-store.ts";
import { renameWithRetry } from "../../storage/rename-with-retry.ts";

/**
 * Matches directories that a build tool owns and empties on each build. They never contain data, regardless of file names.
 * For example, Next.js writes rendered pages into `.next` at run time, and those pages would be stale in the next version.
 */
const TOOLS_OWN =
  /^\.(cache|next|nuxt|output|svelte-kit|turbo|vite|parcel-cache|angular|astro|npm|yarn|pnpm-store)$/;
/** Names of files that can be regenerated: dependencies, caches, build output, logs, pid files and temporary files. */
const MADE_AGAIN = [
  /^(node_modules|__pycache__|\.?venv|dist|build|target|coverage|logs?|\.?te?mp)$/i,
  TOOLS_OWN,
  /^\.(pytest|mypy|ruff)_cache$/,
  /\.(log|pid|sock|lock|tmp|pyc|tsbuildinfo|heapsnapshot|cpuprofile)$/i,
  /^(core\.\d+|staticfiles|next-env\.d\.ts|.*\.egg-info)$/,
];
/** Directories in which the application's users choose the file names. */
const FOR_UPLOADS = /upload|(^|\/)(media|attachments|files|documents|storage)(\/|$)/i;
/** Files that exist only to keep a directory in Git. */
const PLACEHOLDER = /^(\.|(readme|(git)?keep|empty|placeholder)(\.\w+)?$)/i;
const CODE = /\.(py|go|[cm]?[jt]sx?)$|^package\.json$/;
/** Directories for runtime state such as pid files. */
const FOR_PROCESSES = /^(run|pids?)$/;
/** Dependency directories, which contain no data and are too large to scan. */
const DEPENDENCIES = new Set(["node_modules", ".venv", "venv"]);
export const SQLITE_MAGIC = "SQLite format 3\0";
/**
 * The suffixes of SQLite's auxiliary files. An auxiliary file must never end up next to a database that it does not belong
 * to.
 */
export const SQLITE_SUFFIXES = ["-wal", "-shm", "-journal"];
const FOLDER = "folder";
/** An artifact directory in which every new entry is data, because it has received data with a name like `000005.log`. */
const DATA_FOLDER = "data folder";

/** Maps the paths of an artifact's files to stamps that change when a file changes. */
export type FileFingerprints = ReadonlyMap<string, string>;

export async function readFileFingerprints(root: string): Promise<FileFingerprints> {
  const contents = new Map<string, string>();
  const check = async (folder: string): Promise<void> => {
    for (const entry of await listDir(join(root, folder))) {
      const path = childPath(folder, entry);
      contents.set(path, entry.isDirectory() ? FOLDER : fileStamp(await lstat(join(root, path))));
      if (entry.isDirectory() && !DEPENDENCIES.has(entry.name)) await check(path);
    }
  };
  await check("");
  return contents;
}

export interface AppWrittenFiles {
  /** The files and directories that the application has created, or that otherwise count as data. */
  readonly created: readonly string[];
  /** The artifact files that the application has modified, and that the next version replaces with its own. */
  readonly modified: readonly string[];
}

export async function findFileChanges(root: string, contents: FileFingerprints): Promise<AppWrittenFiles> {
  const created = new Set<string>();
  const modified: string[] = [];
  const check = async (folder: string): Promise<void> => {
    const entries = await listDir(join(root, folder));
    const shipped = entries.filter((entry) => contents.has(childPath(folder, entry)));
    const isWhole = contents.get(folder) === DATA_FOLDER || isToBeFilled(folder, shipped);
    for (const entry of entries) {
      const path = childPath(folder, entry);
      const stamp = contents.get(path);
      if (stamp === undefined && isMovable(entry) && (isWhole || !isRegenerable(entry.name))) {
        created.add(path);
        // Move the database together with its auxiliary files, even if the database file itself is unmodified. The auxiliary
        // files contain its changes.
        const database = SQLITE_SUFFIXES.find((ending) => path.endsWith(ending));
        if (database !== undefined && contents.has(path.slice(0, -database.length)))
          created.add(path.slice(0, -database.length));
      }
      const isScanned = !DEPENDENCIES.has(entry.name) && !TOOLS_OWN.test(entry.name);
      if (isFolder(stamp) && entry.isDirectory() && isScanned) await check(path);
      if (stamp === undefined || isFolder(stamp) || !entry.isFile()) continue;
      if (stamp === fileStamp(await lstat(join(root, path)))) continue;
      const database = SQLITE_SUFFIXES.find((ending) => path.endsWith(ending));
      if (isDatabase(join(root, path))) created.add(path);
      else if (database !== undefined && contents.has(path.slice(0, -database.length)))
        created.add(path).add(path.slice(0, -database.length));
      else if (!path.split("/").some(isRegenerable)) modified.push(path);
    }
  };
  await check("");
  return { created: [...created], modified: modified.filter((path) => !created.has(path)) };
}

/**
 * Plans the move of the files in `from` into an artifact's directory. Returns the artifact paths that must make way, and the
 * artifact's contents afterwards. The auxiliary files of a replaced SQLite database must make way too, because SQLite would
 * apply them to the new one.
 */
export async function planAppFileHandover(
  from: string,
  before: FileFingerprints,
): Promise<{ readonly replaced: readonly string[]; readonly contents: FileFingerprints }> {
  const contents = new Map(before);
  const replaced: string[] = [];
  const check = async (folder: string): Promise<void> => {
    for (const entry of await listDir(join(from, folder))) {
      const path = childPath(folder, entry);
      const stamp = before.get(path);
      if (isFolder(stamp) && entry.isDirectory()) {
        await check(path);
        continue;
      }
      if (folder !== "" && isRegenerable(entry.name)) contents.set(folder, DATA_FOLDER);
      if (stamp === undefined) continue;
      for (const ending of ["", ...SQLITE_SUFFIXES])
        if (contents.delete(path + ending)) replaced.push(path + ending);
    }
  };
  await check("");
  return { replaced, contents };
}

/**
 * Moves a file or directory. If source and target are both directories, their entries are merged. Otherwise the target is
 * replaced.
 */
export async function movePath(from: string, to: string): Promise<void> {
  const [source, target] = [await lstat(from), await lstat(to).catch(() => undefined)];
  if (source.isDirectory() && target?.isDirectory() === true) {
    for (const name of await readdir(from)) await movePath(join(from, name), join(to, name));
    await rmdir(from);
    return;
  }
  if (target !== undefined && target.isDirectory() !== source.isDirectory())
    await rm(to, { recursive: true });
  await mkdir(dirname(to), { recursive: true });
  await renameWithRetry(from, to);
}

/** Returns a directory's entries without `DS_STORE`, or an empty list if it does not exist. */
export async function listDir(folder: string): Promise<readonly Dirent[]> {
  const entries = await readdir(folder, { withFileTypes: true }).catch(ignoreMissingFile);
  return (entries ?? []).filter(({ name }) => name !== DS_STORE);
}

function childPath(folder: string, { name }: Dirent): string {
  return folder === "" ? name : `${folder}/${name}`;
}

function isFolder(stamp: string | undefined): boolean {
  return stamp === FOLDER || stamp === DATA_FOLDER;
}

function isMovable(entry: Dirent): boolean {
  return entry.isFile() || entry.isDirectory() || entry.isSymbolicLink();
}

function isRegenerable(name: string): boolean {
  return MADE_AGAIN.some((pattern) => pattern.test(name));
}

/**
 * Returns whether an artifact directory exists only to be filled at run time. `brought` lists the entries that came with the
 * artifact. A directory that is named like an upload directory does not qualify if it contains code.
 */
function isToBeFilled(folder: string, brought: readonly Dirent[]): boolean {
  if (folder === "" || folder.split("/").some((name) => isRegenerable(name) || FOR_PROCESSES.test(name)))
    return false;
  if (FOR_UPLOADS.test(folder)) return !brought.some(({ name }) => CODE.test(name));
  return brought.every(({ name }) => PLACEHOLDER.test(name));
}

function fileStamp({ size, mtimeMs }: Stats): string {
  return `${size} ${mtimeMs}`;
}

function isDatabase(path: string): boolean {
  const start = new Uint8Array(SQLITE_MAGIC.length);
  const file = openSync(path, "r");
  try {
    readSync(file, start);
  } finally {
    closeSync(file);
  }
  return new TextDecoder().decode(start) === SQLITE_MAGIC;
}

/** Yields the stats of every file at or below `path`, excluding directories. Yields nothing if the path does not exist. */
export async function* walkFiles(path: string): AsyncGenerator<Stats> {
  const stats = await lstat(path).catch(() => undefined);
  if (stats === undefined) return; // Programs may delete their files at any time.
  if (!stats.isDirectory()) {
    yield stats;
    return;
  }
  const entries = (await opendir(path).catch(ignoreMissingFile)) ?? [];
  for await (const { name } of entries) if (name !== DS_STORE) yield* walkFiles(join(path, name));
}

export async function hasAnyFile(path: string): Promise<boolean> {
  // Returning from the loop closes the generator's open directories.
  for await (const _ of walkFiles(path)) return true;
  return false;
}
