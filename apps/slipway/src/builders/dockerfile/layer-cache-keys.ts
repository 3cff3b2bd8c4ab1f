/**
 * Adds missing inputs to buildah's layer cache key, which has these gaps:
 *
 * - Some versions reuse the layer of a RUN after a bind mount or a heredoc has changed.
 * - All versions reuse `ENV A=$B` after the ARG B has changed.
 * - All versions identify a base image by its layers and history, and ignore its configuration.
 *
 * The key always includes the names of build arguments, so this module inserts an ARG whose name contains a digest of the
 * missing inputs. The ARG goes before the affected instruction, or after the FROM in the case of a base image.
 */

import { createHash, randomUUID, type Hash } from "node:crypto";
import { createReadStream } from "node:fs";
import { lstat, readdir, realpath } from "node:fs/promises";
import { join } from "node:path";

import { parseArgDefaults, buildContextPaths, fromFlagReferences } from "./dockerfile-stages.ts";
import {
  parseMounts,
  printDockerInstruction,
  splitWords,
  type Dockerfile,
  type DockerInstruction,
} from "./dockerfile-syntax.ts";

const KEY_CHARACTERS = 32;

export interface LayerKeyContext {
  readonly root: string;
  /** The digest of the whole source, from which the build context is derived. */
  readonly source: string;
  /** Values for `--build-arg`. */
  readonly args: ReadonlyMap<string, string>;
  readonly configs: ReadonlyMap<string, string | undefined>;
}

/** Returns the Dockerfile text that buildah builds, with the cache keys inserted. */
export async function addLayerCacheKeys(file: Dockerfile, context: LayerKeyContext): Promise<string> {
  const lines = file.directives.get("escape") === "`" ? ["# escape=`"] : [];
  const globals = new Map<string, string>();
  let isInStage = false;
  for (const instruction of file.instructions) {
    isInStage ||= instruction.keyword === "FROM";
    const isArg = instruction.keyword === "ARG";
    const key = isArg
      ? argCacheKey(instruction, context.args, globals)
      : await cacheKey(instruction, context);
    if (key !== undefined) {
      if (isInStage) lines.push(printKey(key));
      else for (const [name] of parseArgDefaults(instruction)) globals.set(name, key);
    }
    lines.push(printDockerInstruction(instruction));
    const config =
      instruction.keyword === "FROM" ? context.configs.get(splitWords(instruction.rest)[0] ?? "") : undefined;
    if (config !== undefined) lines.push(printKey(createHash("sha256").update(config).digest("hex")));
  }
  return `${lines.join("\n")}\n`;
}

function printKey(key: string): string {
  return `ARG SLIPWAY_CACHE_KEY_${key.slice(0, KEY_CHARACTERS)}=1`;
}

/**
 * Returns whether an ONBUILD trigger reads inputs that buildah's cache key omits. A cache-key ARG cannot be inserted before
 * a trigger, so such a build cannot use the cache.
 */
export function hasUncacheableOnbuild({ instructions }: Dockerfile): boolean {
  return instructions.some((instruction) => instruction.isTrigger && needsKey(instruction));
}

function needsKey(instruction: DockerInstruction): boolean {
  const reads = (mount: ReadonlyMap<string, string>): boolean =>
    mount.get("type") === "bind" || mount.has("from");
  const hasPaths = instruction.flags.some(({ name }) => name === "parents");
  return instruction.heredocs.length > 0 || hasPaths || parseMounts(instruction).some(reads);
}

/**
 * Returns a key that covers the defaults and the value of every argument that the instruction mentions. `globals` holds the
 * keys of the ARGs before the first FROM.
 */
function argCacheKey(
  { rest }: DockerInstruction,
  args: LayerKeyContext["args"],
  globals: ReadonlyMap<string, string>,
): string {
  const values = [...new Set(rest.match(/\w+/g))].map((name) => [args.get(name), globals.get(name)]);
  return createHash("sha256")
    .update(JSON.stringify([rest, values]))
    .digest("hex");
}

async function cacheKey(
  instruction: DockerInstruction,
  { root, source }: LayerKeyContext,
): Promise<string | undefined> {
  if (instruction.isTrigger || !needsKey(instruction)) return undefined;
  const hash = createHash("sha256").update(printDockerInstruction(instruction));
  // The contents of another stage or image are unknown before the build.
  if (fromFlagReferences(instruction).length > 0) return hash.update(randomUUID()).digest("hex");
  const base = await realpath(root);
  for (const path of buildContextPaths(instruction)) {
    const full = join(base, path);
    const isPlain = path !== "" && !/[$*?[]/.test(path) && (await realpath(full).catch(() => "")) === full;
    if (!isPlain || !(await addTree(hash, full))) hash.update(source);
  }
  return hash.digest("hex");
}

/**
 * Adds names, modes and contents to the hash. Returns false on a symbolic link, whose target may be elsewhere in the
 * context.
 */
async function addTree(hash: Hash, path: string): Promise<boolean> {
  const status = await lstat(path);
  if (status.isSymbolicLink()) return false;
  const names = status.isDirectory() ? (await readdir(path)).toSorted() : undefined;
  hash.update(JSON.stringify([status.mode, names ?? status.size]));
  if (names === undefined) for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  for (const name of names ?? []) if (!(await addTree(hash, join(path, name)))) return false;
  return true;
}
