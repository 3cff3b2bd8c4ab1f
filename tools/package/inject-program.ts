// Writes an executable by injecting the bundled program into a copy of a Node binary.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { ROOT } from "../source-files.ts";
import { COMPILER_FILE } from "./compiler.mjs";
import { runQuietly } from "./run-quietly.ts";
import { stripAuthenticode } from "./strip-authenticode.ts";
import { stripElf } from "./strip-elf.ts";

/** The name of the resource that Node looks for in its own binary, and the fuse that enables the lookup. Node defines both. */
const BLOB_NAME = "NODE_SEA_BLOB";
const FUSE = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2";
const EXECUTABLE_MODE = 0o755;

export type ExecutableParts = {
  readonly program: string;
  readonly compiler: string;
  readonly system: NodeJS.Platform;
  /** The path of the target's Node binary. */
  readonly targetNode: string;
  /** The path of a Node binary for this machine. Node requires it to have the version of `targetNode`. */
  readonly hostNode: string;
};

export function writeExecutable(path: string, parts: ExecutableParts): void {
  const { system, targetNode } = parts;
  const node = readFileSync(targetNode);
  if (!node.includes(FUSE))
    throw new Error(
      `Cannot build on ${targetNode}: this Node build does not support single executable applications`,
    );
  writeFileSync(path, system === "win32" ? stripAuthenticode(node) : stripElf(node), {
    mode: EXECUTABLE_MODE,
  });
  if (process.platform === "darwin") runQuietly("codesign", ["--remove-signature", path]);

  const folder = mkdtempSync(`${path}-`);
  try {
    const postject = join(ROOT, "node_modules/postject/dist/cli.js");
    const segment = system === "darwin" ? ["--macho-segment-name", "NODE_SEA"] : [];
    const blob = writeBlob(folder, parts);
    runQuietly(process.execPath, [postject, path, BLOB_NAME, blob, "--sentinel-fuse", FUSE, ...segment]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  // macOS does not run binaries with an invalid signature.
  if (system === "darwin") runQuietly("codesign", ["--force", "--sign", "-", path]);
}

/** Has Node generate the single-executable blob for the program. */
function writeBlob(folder: string, { program, compiler, targetNode, hostNode }: ExecutableParts): string {
  // Stack traces show this bare file name, and services-load-error.ts depends on it.
  const settings = {
    main: "holdfast.cjs",
    output: "holdfast.blob",
    disableExperimentalSEAWarning: true,
    // A code cache is valid only on the platform that generated it.
    useCodeCache: targetNode === hostNode,
    assets: { [COMPILER_FILE]: COMPILER_FILE },
    // This warning is about the user's package.json. cli-spawn-command.ts disables it in development too.
    execArgv: ["--disable-warning=MODULE_TYPELESS_PACKAGE_JSON"],
  };
  writeFileSync(join(folder, settings.main), program);
  writeFileSync(join(folder, COMPILER_FILE), compiler);
  writeFileSync(join(folder, "sea.json"), JSON.stringify(settings));
  runQuietly(hostNode, ["--experimental-sea-config", "sea.json"], folder);
  return join(folder, settings.output);
}
