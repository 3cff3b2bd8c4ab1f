/**
 * Injects a seeded bug into a product module as it loads, for this process only. The source files are not modified. Call
 * this before any product module is loaded.
 */

import { registerHooks } from "node:module";

import type { Mutant } from "./mutant.ts";

const ROOT = new URL("../../../../", import.meta.url);

export function applyMutant(mutant: Mutant): void {
  const target = new URL(mutant.file, ROOT).href;
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      if (url !== target) return loaded;
      return { ...loaded, source: mutate(textOf(loaded.source), mutant) };
    },
  });
}

function textOf(source: unknown): string {
  return typeof source === "string" ? source : Buffer.from(source as Uint8Array).toString();
}

/**
 * Applies a mutant to a source text. Throws unless `find` occurs exactly once, because a mutant that changes nothing could
 * never be detected.
 */
export function mutate(source: string, { name, file, find, replace }: Mutant): string {
  const places = source.split(find).length - 1;
  if (places !== 1)
    throw new Error(`Mutant "${name}" must match exactly one location in ${file}, but it matches ${places}`);
  return source.replace(find, () => replace);
}
