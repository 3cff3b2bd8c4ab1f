/**
 * Which files an application has created in the folder that it runs in, and how they get to its next version.
 *
 * What an application creates in a folder of its artifact is judged by its name: it is data, unless the name says that it can be
 * made again. A folder that it creates is data as a whole, because names mean something else in there: the `000005.log` of a LevelDB
 * is no log. So is a folder that the artifact only has to be filled: one that came empty, or is named for uploads. A file of its
 * artifact that it changes is not data, unless it is an SQLite database.
 */

import { closeSync, type Dirent, openSync, readSync, type Stats } from "node:fs";
import { lstat, mkdir, readdir, rename, rm, rmdir } from "node:fs/promises";
import { dirname, join } from "node:path";

/**
 * Folders that belong to a tool, which empties them with each build. So there is no data in them, whatever the names in there: Next.js
 * writes rendered pages into the `.next` that was built, and they are wrong for the next version.
 */
const TOOLS_OWN =
  /^\.(cache|next|nuxt|output|svelte-kit|turbo|vite|parcel-cache|angular|astro|npm|yarn|pnpm-store)$/;
/** Names of what can be made again: dependencies, caches, build products, logs, process ids, temporary files. */
const MADE_AGAIN = [
  /^(node_modules|__pycache__|\.?venv|dist|build|target|coverage|logs?|\.?te?mp)$/i,
  TOOLS_OWN,
  /^\.(pytest|mypy|ruff)_cache$/,
  /\.(log|pid|sock|lock|tmp|pyc|tsbuildinfo|heapsnapshot|cpuprofile)$/i,
  /^(core\.\d+|staticfiles|next-env\.d\.ts|.*\.egg-info)$/,
];
/** Folders in which visitors choose the names. */
const FOR_UPLOADS = /upload|(^|\/)(media|attachments|files|documents|storage)(\/|$)/i;
/** Files that only keep a folder in Git. */
const PLACEHOLDER = /^(\.|(readme|(git)?keep|empty|placeholder)(\.\w+)?$)/i;
const CODE = /\.(py|go|[cm]?[jt]sx?)$|^package\.json$/;
/** Folders for what a process leaves about itself. */
const FOR_PROCESSES = /^(run|pids?)$/;
/** Hold no data, and are too large to look through. */
const DEPENDENCIES = new Set(["node_modules", ".venv", "venv"]);
export const SQLITE = "SQLite format 3\0";
/** What SQLite keeps beside a database, and must not find beside another one. */
export const BESIDE_DATABASE = ["-wal", "-shm", "-journal"];
const FOLDER = "folder";

/** Paths of an artifact's files, each with a stamp that changes with the file. */
export type Contents = ReadonlyMap<string, string>;

export async function listContents(root: string): Promise<Contents> {
  const contents = new Map<string, string>();
  const look = async (folder: string): Promise<void> => {
    for (const entry of await entriesOf(join(root, folder))) {
      const path = within(folder, entry);
      contents.set(path, entry.isDirectory() ? FOLDER : stampOf(await lstat(join(root, path))));
      if (entry.isDirectory() && !DEPENDENCIES.has(entry.name)) await look(path);
    }
  };
  await look("");
  return contents;
}

/** Paths of the files and folders that the application has created, or that are data for another reason. */
export async function findCreated(root: string, contents: Contents): Promise<readonly string[]> {
  const created = new Set<string>();
  const look = async (folder: string): Promise<void> => {
    const entries = await entriesOf(join(root, folder));
    const isWhole = isToBeFilled(
      folder,
      entries.filter((entry) => contents.has(within(folder, entry))),
    );
    for (const entry of entries) {
      const path = within(folder, entry);
      const stamp = contents.get(path);
      if (stamp === undefined && isMovable(entry) && (isWhole || !canBeMadeAgain(entry.name))) {
        created.add(path);
        // An unchanged database belongs to the changes beside it.
        const database = BESIDE_DATABASE.find((ending) => path.endsWith(ending));
        if (database !== undefined && contents.has(path.slice(0, -database.length)))
          created.add(path.slice(0, -database.length));
      }
      const isLookedThrough = !DEPENDENCIES.has(entry.name) && !TOOLS_OWN.test(entry.name);
      if (stamp === FOLDER && entry.isDirectory() && isLookedThrough) await look(path);
      if (stamp !== undefined && stamp !== FOLDER && entry.isFile()) {
        const isChanged = stamp !== stampOf(await lstat(join(root, path)));
        if (isChanged && isDatabase(join(root, path))) created.add(path);
      }
    }
  };
  await look("");
  return [...created];
}

/**
 * What is left of an artifact's contents when the files in `from` come into its folder: they replace what has the same path. What
 * SQLite keeps beside a database that is replaced is removed, because it would be applied to the new one.
 */
export async function withoutReplaced(from: string, root: string, contents: Contents): Promise<Contents> {
  const left = new Map(contents);
  const look = async (folder: string): Promise<void> => {
    for (const entry of await entriesOf(join(from, folder))) {
      const path = within(folder, entry);
      const stamp = contents.get(path);
      if (stamp === FOLDER && entry.isDirectory()) await look(path);
      else if (stamp !== undefined) {
        left.delete(path);
        for (const ending of BESIDE_DATABASE) {
          if (left.delete(path + ending)) await rm(join(root, path + ending), { force: true });
        }
      }
    }
  };
  await look("");
  return left;
}

/** Moves a file or folder. Where both are folders, their entries are merged. Otherwise it replaces what is there. */
export async function moveOver(from: string, to: string): Promise<void> {
  const [source, target] = [await lstat(from), await lstat(to).catch(() => undefined)];
  if (source.isDirectory() && target?.isDirectory() === true) {
    for (const { name } of await entriesOf(from)) await moveOver(join(from, name), join(to, name));
    await rmdir(from);
    return;
  }
  if (target !== undefined && target.isDirectory() !== source.isDirectory())
    await rm(to, { recursive: true });
  await mkdir(dirname(to), { recursive: true });
  await rename(from, to);
}

/** The entries of a folder; none when there is no such folder. */
export async function entriesOf(folder: string): Promise<readonly Dirent[]> {
  try {
    return await readdir(folder, { withFileTypes: true });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

function within(folder: string, { name }: Dirent): string {
  return folder === "" ? name : `${folder}/${name}`;
}

function isMovable(entry: Dirent): boolean {
  return entry.isFile() || entry.isDirectory() || entry.isSymbolicLink();
}

function canBeMadeAgain(name: string): boolean {
  return MADE_AGAIN.some((pattern) => pattern.test(name));
}

/** `brought` is what came with the artifact. A folder for uploads may hold code instead. */
function isToBeFilled(folder: string, brought: readonly Dirent[]): boolean {
  if (folder === "" || folder.split("/").some((name) => canBeMadeAgain(name) || FOR_PROCESSES.test(name)))
    return false;
  if (FOR_UPLOADS.test(folder)) return !brought.some(({ name }) => CODE.test(name));
  return brought.every(({ name }) => PLACEHOLDER.test(name));
}

function stampOf({ size, mtimeMs }: Stats): string {
  return `${size} ${mtimeMs}`;
}

function isDatabase(path: string): boolean {
  const start = new Uint8Array(SQLITE.length);
  const file = openSync(path, "r");
  try {
    readSync(file, start);
  } finally {
    closeSync(file);
  }
  return new TextDecoder().decode(start) === SQLITE;
}
