import { createReadStream } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

/**
 * Returns whether any file in the tree contains one of the names. Ignores case, because Python settings spell variable names
 * in lowercase.
 */
export async function mentionsAny(root: string, names: readonly string[]): Promise<boolean> {
  const wanted = names.map((name) => name.toLowerCase());
  const longest = Math.max(...wanted.map(({ length }) => length));
  for (const entry of await readdir(root, { withFileTypes: true })) {
    const path = join(root, entry.name);
    if (entry.isDirectory() && (await mentionsAny(path, names))) return true;
    if (!entry.isFile()) continue;
    let text = "";
    for await (const piece of createReadStream(path, "latin1") as AsyncIterable<string>) {
      text = text.slice(-longest) + piece.toLowerCase();
      if (wanted.some((name) => text.includes(name))) return true;
    }
  }
  return false;
}
