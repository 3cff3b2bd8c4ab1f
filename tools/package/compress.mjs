// Compresses the code that the package embeds or ships.

import { brotliCompressSync, constants } from "node:zlib";

/**
 * Quality 9 would exceed the size limit of the package. The highest quality saves little more, and adds many seconds to every build.
 *
 * @param {string | Uint8Array} text
 */
export function compress(text) {
  return brotliCompressSync(text, { params: { [constants.BROTLI_PARAM_QUALITY]: 10 } });
}
