import { createReadStream } from "node:fs";
import { createGunzip } from "node:zlib";

import { unpackFileTree } from "../../../storage/tar-reader.ts";

type GoldenName = "golden" | "canary-golden" | "canary-golden-0.6.0";

/** Fills a data directory with data written by an earlier Slipway. See `make-golden.ts` and `make-canary-golden.ts`. */
export function unpackGolden(directory: string, name: GoldenName = "golden"): Promise<void> {
  const archive = new URL(`${name}.tar.gz`, import.meta.url);
  return unpackFileTree(createReadStream(archive).pipe(createGunzip()), directory);
}
