import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const GOLDEN = fileURLToPath(new URL("golden.tar.gz", import.meta.url));

/** Fills a data directory with what the Slipway of commit 8fc2ad8 left behind: `make-golden.ts`. */
export function unpackGolden(directory: string): void {
  execFileSync("tar", ["-xzf", GOLDEN, "-C", directory]);
}
