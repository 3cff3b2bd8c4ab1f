// Compresses the code that the package embeds or ships.

import { brotliCompressSync, constants } from "node:zlib";

/**
 * The highest quality would save another 80 kB of the compiler, but add many seconds to every build.
 *
 * @param {string | Uint8Array} text
 */
export function compress(text) {
  return brotliCompressSync(text, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } });
}
