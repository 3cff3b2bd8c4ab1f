/** Writes a project to a temporary directory and loads its services file in a new process. */
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { runProgram, TemporaryDirectory } from "@holdfast/testkit";

import type { ServicesLoadError } from "../dev/ipc-messages.ts";

/** File contents by path. An object is written as JSON, and "-> TARGET" creates a link to a directory in the project. */
export type Files = Readonly<Record<string, string | object>>;

export type Loaded = {
  readonly services?: number;
  /** The `result` export of the services file. */
  readonly result?: unknown;
  readonly error?: ServicesLoadError;
  readonly watched: readonly string[];
};

/** The last line of a services file. It exports a service without loading the SDK. */
export const SERVICE = `\nexport const stub = { [Symbol.for("holdfast.endpointOf")]() {} };\n`;

export function writeFiles(root: string, files: Files): void {
  for (const [name, content] of Object.entries(files)) {
    const path = join(root, name);
    mkdirSync(dirname(path), { recursive: true });
    if (typeof content !== "string") writeFileSync(path, JSON.stringify(content));
    else if (content.startsWith("-> ")) symlinkSync(join(root, content.slice(3)), path, "junction");
    else writeFileSync(path, content);
  }
}

/**
 * Writes the files and loads the services file `entry` in a new process. `entry` is relative to `folder`, the working
 * directory.
 */
export async function loadProject(files: Files, entry = "services.ts", folder = "."): Promise<Loaded> {
  using directory = new TemporaryDirectory();
  const root = realpathSync(directory.path);
  writeFiles(root, files);
  mkdirSync(join(root, "node_modules/@holdfast"), { recursive: true });
  symlinkSync(
    join(import.meta.dirname, "../../../sdk"),
    join(root, "node_modules/@holdfast/sdk"),
    "junction",
  );
  const program = join(import.meta.dirname, "load-program.ts");
  const output = await runProgram(process.execPath, [program, entry], { directory: join(root, folder) });
  return JSON.parse(output) as Loaded;
}
