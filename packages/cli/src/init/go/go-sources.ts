/** In the package and the executable, tools/package/embed-go-sources.mjs replaces this file with the compressed sources. */
import { fileURLToPath } from "node:url";

import { readCheckoutSources, type GoSources } from "./checkout-sources.ts";

export function loadGoSources(): GoSources {
  return readCheckoutSources(fileURLToPath(new URL("../../../../..", import.meta.url)));
}
