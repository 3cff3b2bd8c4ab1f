import { createReadStream } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

/**
 * Returns whether any file in the tree contains one of the names. Ignores case, because Python settings spell variable names
 * in lowercase.
 */
export async function treeContainsAny(root: string, names: readonly string[]): Promise<boolean> {
  const requested = names.map((name) => name.toLowerCase());
  const longest = Math.max(...requested.map(({ length }) => length));
  for (const entry of await readdir(root, { withFileTypes: true })) {
    const path = join(root, entry.name);
    if (entry.isDirectory() && (await treeContainsAny(path, names))) return true;
    if (!entry.isFile()) continue;
    let text = "";
    for await (const chunk of createReadStream(path, "latin1") as AsyncIterable<string>) {
      text = text.slice(-longest) + chunk.toLowerCase();
      if (requested.some((name) => text.includes(name))) return true;
    }
  }
  return false;
}
