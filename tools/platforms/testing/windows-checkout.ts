/** Copies the repository, with its dependencies for Windows. */
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";

import { runProgram } from "@holdfast/testkit";

import { listSourceFiles, ROOT } from "../../source-files.ts";

type Exports = string | { readonly [key: string]: Exports };

/** Copies only the test files under `tested`, so that a change of another test does not invalidate a recorded result. */
export async function createWindowsCheckout(directory: string, tested: readonly string[]): Promise<void> {
  const isCopied = (path: string): boolean =>
    !path.endsWith(".test.ts") || tested.some((prefix) => path.startsWith(prefix));
  for (const path of listSourceFiles().filter(isCopied)) cpSync(join(ROOT, path), join(directory, path));
  await runProgram("npm", ["ci", "--os=win32", "--ignore-scripts", "--prefer-offline"], {
    directory,
    environment: { npm_config_local_prefix: undefined },
  });
  const scope = join(directory, "node_modules/@holdfast");
  for (const name of readdirSync(scope)) replaceLink(join(scope, name));
}

/**
 * Replaces the link to a workspace with a package that re-exports it. On Windows, npm creates a junction. Wine 10 has no
 * junctions and shows a link as a directory, so Node would find TypeScript files in node_modules and reject them.
 */
function replaceLink(path: string): void {
  const workspace = join("..", readlinkSync(path));
  const { name, exports = {} } = JSON.parse(readFileSync(join(path, "package.json"), "utf8"));
  unlinkSync(path);
  mkdirSync(path);
  const forward = (target: Exports): Exports => {
    if (typeof target !== "string")
      return Object.fromEntries(Object.entries(target).map(([key, value]) => [key, forward(value)]));
    const file = `./${target.slice(2).replaceAll("/", "-").replace(/\.ts$/, ".js")}`;
    const statement = file.endsWith(".css") ? "@import" : "export * from";
    writeFileSync(join(path, file), `${statement} ${JSON.stringify(join(workspace, target))};\n`);
    return file;
  };
  writeFileSync(
    join(path, "package.json"),
    JSON.stringify({ name, type: "module", exports: forward(exports) }),
  );
}
