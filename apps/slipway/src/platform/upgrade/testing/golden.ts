import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const GOLDEN = fileURLToPath(new URL("golden.tar.gz", import.meta.url));

/** Fills a data directory with data written by Slipway at commit 8fc2ad8. See `make-golden.ts`. */
export function unpackGolden(directory: string): void {
  execFileSync("tar", ["-xzf", GOLDEN, "-C", directory]);
}
