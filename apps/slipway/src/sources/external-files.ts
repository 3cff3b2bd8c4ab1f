/** Finds the submodules and Git LFS files of a checked-out commit. Their content is stored outside the commit. */

import { lstat, readFile, realpath } from "node:fs/promises";
import { join } from "node:path";

import { runGit } from "./run-git.ts";

const SUBMODULE_MODE = "160000";
const CONFIG_BYTES_MAX = 1024 * 1024;
/** Git LFS does not treat a larger file as a pointer. */
const POINTER_BYTES_MAX = 1023;
const POINTER =
  /^version https:\/\/(?:git-lfs|hawser)\.github\.com\/spec\/v1\n((?:ext-.*\n)*)oid sha256:([0-9a-f]{64})\nsize (\d+)$/;

export interface Submodule {
  readonly path: string;
  readonly commit: string;
  /** Untrusted text from `.gitmodules`, which can contain credentials. */
  readonly url: string | undefined;
}

export interface LfsObject {
  /** The SHA-256 of the content, in hexadecimal. */
  readonly oid: string;
  readonly size: number;
}

export interface LfsFile extends LfsObject {
  readonly path: string;
  /** True if the stored object is the output of a program that only the author's machine has. */
  readonly hasExtensions: boolean;
}

/** Paths are relative to the checkout. They come from Git's index, never from `.gitmodules`, and contain no symbolic link. */
export interface ExternalFiles {
  readonly submodules: readonly Submodule[];
  readonly lfsFiles: readonly LfsFile[];
  /** Untrusted text from `.lfsconfig`, which can contain credentials. */
  readonly lfsUrl: string | undefined;
}

/** `environment` selects the repository, and the index with which the commit was written to `folder`. */
export async function findExternalFiles(
  folder: string,
  commit: string,
  environment: Readonly<Record<string, string>>,
): Promise<ExternalFiles> {
  const root = await realpath(folder);
  // Git reads the `.gitattributes` files relative to its working directory.
  const list = async (...args: string[]): Promise<readonly string[]> =>
    (await runGit(["ls-files", "-z", ...args], { environment, directory: root })).split("\0").slice(0, -1);

  const links = (await list("--stage")).filter((entry) => entry.startsWith(SUBMODULE_MODE));
  const urls = links.length === 0 ? undefined : await readSubmoduleUrls(commit, environment);
  const submodules: Submodule[] = [];
  for (const entry of links) {
    const [, id = "", path = ""] = /^\d+ (\w+) \d\t(.*)/s.exec(entry) ?? [];
    if (await isDirectPath(root, path)) submodules.push({ path, commit: id, url: urls?.get(path) });
  }

  const lfsFiles: LfsFile[] = [];
  for (const path of await list("--", ":(attr:filter=lfs)")) {
    const file = await readPointer(root, path);
    if (file !== undefined) lfsFiles.push(file);
  }
  const config = lfsFiles.length === 0 ? undefined : await readConfig(`${commit}:.lfsconfig`, environment);
  return { submodules, lfsFiles, lfsUrl: config?.get("lfs.url") ?? config?.get("remote.origin.lfsurl") };
}

/** Returns undefined for a file that was committed with its content, although its attributes select Git LFS. */
async function readPointer(root: string, path: string): Promise<LfsFile | undefined> {
  if (!(await isDirectPath(root, path))) return undefined;
  const status = await lstat(join(root, path));
  if (!status.isFile() || status.size > POINTER_BYTES_MAX) return undefined;
  // The `eol` attribute also converts pointers.
  const text = (await readFile(join(root, path), "utf8")).replaceAll("\r\n", "\n").trim();
  const [, extensions, oid, size] = POINTER.exec(text) ?? [];
  return oid === undefined ? undefined : { path, oid, size: Number(size), hasExtensions: extensions !== "" };
}

/** A crafted tree, or a file system that ignores case, can put a symbolic link where the index has another entry. */
async function isDirectPath(root: string, path: string): Promise<boolean> {
  const real = await realpath(join(root, path)).catch(() => "");
  const fold = (text: string): string =>
    process.platform === "linux" ? text : text.normalize().toLowerCase();
  return fold(real) === fold(join(root, path));
}

/** Returns the URLs by path. */
async function readSubmoduleUrls(
  commit: string,
  environment: Readonly<Record<string, string>>,
): Promise<ReadonlyMap<string, string | undefined>> {
  const config = await readConfig(`${commit}:.gitmodules`, environment);
  const urls = new Map<string, string | undefined>();
  for (const [key, path] of config)
    if (/^submodule\..+\.path$/s.test(key)) urls.set(path, config.get(key.replace(/path$/, "url")));
  return urls;
}

/** A missing or malformed file has no settings. Includes are ignored, because they name files of Slipway's machine. */
async function readConfig(
  blob: string,
  environment: Readonly<Record<string, string>>,
): Promise<ReadonlyMap<string, string>> {
  const args = ["config", "--no-includes", "--null", "--list", "--blob", blob];
  const text = await runGit(args, { environment, outputBytesMax: CONFIG_BYTES_MAX }).catch(() => "");
  const settings = text.split("\0").map((entry) => entry.split("\n"));
  return new Map(settings.map(([key = "", ...value]) => [key, value.join("\n")]));
}
