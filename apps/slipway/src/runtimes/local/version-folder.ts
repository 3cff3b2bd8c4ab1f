import { existsSync, readFileSync, rmSync } from "node:fs";
import { open, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { type Contents, entriesOf } from "./created-files.ts";

const PRIVATE_MODE = 0o600;
const CONTENTS = "contents.json";
const APP = "app";
/** Present from the unpacking until the version is live. Folders from earlier releases of Slipway lack it, and count as having been live. */
const NEW_MARK = "not-yet-live";

/** What is known about the unpacked artifact of a deployment. */
export interface Unpacked {
  /** The environment whose files it uses. */
  readonly files: string | undefined;
  /** Which files are the artifact's. */
  readonly contents: Contents;
}

/** The folder of a deployment: its unpacked artifact, and a folder for each of its instances. */
export class VersionFolder {
  readonly deployment: string;
  readonly path: string;
  /** Where its instances run. */
  readonly app: string;

  constructor(parent: string, deployment: string) {
    this.deployment = deployment;
    this.path = join(parent, deployment);
    this.app = join(this.path, APP);
  }

  /** Undefined until the artifact is there as a whole. */
  read(): Unpacked | undefined {
    const text = readIfThere(join(this.path, CONTENTS));
    if (text === undefined) return undefined;
    const { files, contents } = JSON.parse(text) as { files?: string; contents: [string, string][] };
    return { files, contents: new Map(contents) };
  }

  write({ files, contents }: Unpacked): Promise<void> {
    return replaceFile(join(this.path, CONTENTS), JSON.stringify({ files, contents: [...contents] }));
  }

  get hasBeenLive(): boolean {
    return !existsSync(join(this.path, NEW_MARK));
  }

  markNew(): Promise<void> {
    return writeFile(join(this.path, NEW_MARK), "", { mode: PRIVATE_MODE });
  }

  /** Synchronous, so that the mark is gone before the version can be stopped. */
  markLive(): void {
    try {
      rmSync(join(this.path, NEW_MARK), { force: true });
    } catch {
      // The next desired state repeats the call.
    }
  }

  /** The instances that use it. An instance that has crashed with Slipway does until it is known to have ended. */
  async instances(): Promise<readonly string[]> {
    const entries = await entriesOf(this.path);
    return entries.filter((entry) => entry.isDirectory() && entry.name !== APP).map(({ name }) => name);
  }
}

export function readIfThere(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error; // For example too many open files. It must not look as if there were none.
  }
}

/** The file is always whole, also after a power failure. */
export async function replaceFile(path: string, text: string): Promise<void> {
  const file = await open(`${path}.new`, "w", PRIVATE_MODE);
  try {
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(`${path}.new`, path);
}
