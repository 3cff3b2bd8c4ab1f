// Computes the hashes that identify a result. They depend only on the content of a commit, so they are the same on every machine.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";

import type { Depth } from "@holdfast/testkit";

import { ROOT } from "../../source-files.ts";
import { areaOf } from "../areas.ts";
import { FILE_NAMES, includes, isSeparate } from "./inputs.ts";

/** With 40 bits, two different contents have the same hash once in 10^12 comparisons. */
export const HASH_LENGTH = 10;

/** The mode and the Git object of each file, by path. */
export type CommitFiles = ReadonlyMap<string, string>;

export function readCommitFiles(commit: string): CommitFiles {
  const options = { cwd: ROOT, encoding: "utf8", maxBuffer: Infinity } as const;
  const entries = execFileSync("git", ["ls-tree", "-r", "-z", commit], options).matchAll(
    /([^\t]+)\t([^\0]+)\0/g,
  );
  return new Map(Array.from(entries, ([, object = "", path = ""]) => [path, object]));
}

export class Fingerprints {
  readonly #depth: Depth;
  readonly #shared: (readonly [path: string, object: string])[];
  readonly #separate: (readonly [path: string, object: string])[];
  readonly #ids: ReadonlyMap<string, string>;
  readonly #paths: ReadonlyMap<string, string>;
  readonly #keys = new Map<string, string>();

  constructor(files: CommitFiles, depth: Depth) {
    this.#depth = depth;
    this.#shared = [...files].filter(([path]) => !isSeparate(path));
    this.#separate = [...files].filter(([path]) => isSeparate(path));
    this.#ids = new Map(this.#separate.map((file) => [file[0], hash(file)]));
    this.#paths = new Map(Array.from(this.#ids, ([path, id]) => [id, path]));
  }

  /** Identifies a test file by its path and content. */
  id(path: string): string {
    const id = this.#ids.get(path);
    if (id === undefined) throw new Error(`${path} is not a test file of the commit`);
    return id;
  }

  /** Returns undefined if the file has changed since it had this id. */
  pathOf(id: string): string | undefined {
    return this.#paths.get(id);
  }

  /** Identifies everything else that the result of a test file depends on: the depth, the shared files and its inputs. */
  key(path: string, inputs: readonly string[], result: "passed" | "failed"): string {
    // The fix for a failure can be in any shared file.
    const scope = result === "passed" ? (areaOf(path)?.dependsOnlyOn ?? "") : "";
    const name = JSON.stringify([this.#depth, scope, inputs]);
    const key =
      this.#keys.get(name) ??
      hash([
        name,
        this.#shared.filter(([shared]) => shared.startsWith(scope)),
        this.#separate.filter(([separate]) => inputs.some((input) => includes(input, separate))),
        inputs.includes(FILE_NAMES) && this.#separate.map(([separate]) => separate),
      ]);
    this.#keys.set(name, key);
    return key;
  }
}

function hash(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, HASH_LENGTH);
}
