import { createReadStream } from "node:fs";
import { createGunzip } from "node:zlib";

import { unpackTree } from "../../../storage/tar-reader.ts";

const GOLDEN = new URL("golden.tar.gz", import.meta.url);

/** Fills a data directory with data written by Slipway at commit 8fc2ad8. See `make-golden.ts`. */
export function unpackGolden(directory: string): Promise<void> {
  return unpackTree(createReadStream(GOLDEN).pipe(createGunzip()), directory);
}
