// Builds the Go module: its source for a Git repository, and the files that a module proxy serves. Both have the same checksum.

import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { readCheckoutSources } from "../../packages/cli/src/init/go/checkout-sources.ts";
import { withModulePath } from "../../packages/cli/src/init/go/module-path.ts";
import { ROOT } from "../source-files.ts";
import { writeTarball, writeZip } from "./archives.ts";
import type { Release } from "./options.ts";

export function buildGoModule({ addresses: { goModule }, version, output, work }: Release): void {
  const modulePath = goModule ?? "holdfast";
  const name = `holdfast-go-${version}`;
  const source = join(work, name);
  for (const [path, text] of Object.entries(readCheckoutSources(ROOT).module)) {
    mkdirSync(dirname(join(source, path)), { recursive: true });
    const renamed =
      path === "go.mod"
        ? text.replace(/^module .*/m, `module ${modulePath}`)
        : withModulePath(text, modulePath);
    writeFileSync(join(source, path), renamed);
  }
  writeTarball(join(output, `${name}.tar.gz`), source);
  // The go command cannot download a module whose path has no domain.
  if (goModule === undefined) return;

  const tag = `v${version}`;
  const versions = join(output, "go", escapeCapitals(goModule), "@v");
  const stem = join(versions, escapeCapitals(tag));
  mkdirSync(versions, { recursive: true });
  writeFileSync(join(versions, "list"), `${tag}\n`);
  writeFileSync(`${stem}.info`, `${JSON.stringify({ Version: tag })}\n`);
  copyFileSync(join(source, "go.mod"), `${stem}.mod`);
  writeZip(`${stem}.zip`, source, `${goModule}@${tag}`);
}

/** The proxy protocol supports file systems that ignore case. */
function escapeCapitals(text: string): string {
  return text.replaceAll(/[A-Z]/g, (letter) => `!${letter.toLowerCase()}`);
}
