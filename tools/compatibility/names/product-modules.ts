// Loads the product's modules by path, because its packages do not export their tables.

import { registerHooks } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

import { ROOT } from "../../source-files.ts";

export async function importModule<Module = Record<string, unknown>>(path: string): Promise<Module> {
  return (await import(pathToFileURL(join(ROOT, path)).href)) as Module;
}

/** Returns a top-level binding of a module. If the binding is private, a copy of the module is loaded that exports it. */
export async function readBinding<Value = object>(path: string, name: string): Promise<Value> {
  const exported = await importModule(path);
  if (name in exported) return exported[name] as Value;
  const copy = `${pathToFileURL(join(ROOT, path)).href}?export=${name}`;
  const hooks = registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      if (url !== copy) return loaded;
      return {
        ...loaded,
        source: `${Buffer.from(loaded.source as Uint8Array).toString()}\nexport { ${name} };`,
      };
    },
  });
  try {
    return ((await import(copy)) as Record<string, unknown>)[name] as Value;
  } finally {
    hooks.deregister();
  }
}

export async function readKeys(path: string, table: string): Promise<string[]> {
  return Object.keys(await readBinding(path, table));
}
