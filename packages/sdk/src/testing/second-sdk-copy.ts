/**
 * Loads a second copy of the SDK and its imports, as happens when a library's own copy is loaded alongside the
 * application's.
 */
import { registerHooks } from "node:module";

const COPY = "?copy";

export async function secondCopy(): Promise<typeof import("../index.ts")> {
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const found = next(specifier, context);
      const isOurs = found.url.startsWith("file:") && context.parentURL?.endsWith(COPY) === true;
      return isOurs && !found.url.endsWith(COPY) ? { ...found, url: found.url + COPY } : found;
    },
  });
  try {
    return (await import(
      new URL(`../index.ts${COPY}`, import.meta.url).href
    )) as typeof import("../index.ts");
  } finally {
    hooks.deregister();
  }
}
