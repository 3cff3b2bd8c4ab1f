import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";

/** Copies this machine's sh, cat and sleep with their libraries. That is enough for RUN in an image built FROM scratch. */
export function copyShell(into: string): void {
  for (const program of ["/bin/sh", "/bin/cat", "/bin/sleep"]) {
    const libraries = execFileSync("ldd", [program], { encoding: "utf8" }).match(/\/\S+/g) ?? [];
    for (const path of [program, ...libraries]) {
      mkdirSync(dirname(join(into, path)), { recursive: true });
      copyFileSync(path, join(into, path));
    }
  }
}
