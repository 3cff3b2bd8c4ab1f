/** Finds out how a build relates to the links to other projects. */

import { readdirSync } from "node:fs";
import { open, readdir } from "node:fs/promises";
import { join, posix } from "node:path";

import type { BuildRequest } from "../model/interfaces/builder.ts";
import { ENV_EXAMPLE_FILES, envFileVariableNames } from "./unset-variables.ts";

const ENV_FILE = /^\.env(\.|$)|\.env$/;
/** Frameworks load these files only during development and tests. */
const UNUSED_ENV_FILE = /^\.env\.(development|test)(\.local)?$/;
/** Matches a link without its scheme, because JSON may escape slashes, and gRPC clients drop the scheme. URLs encode the colon. */
const LOOPBACK_PORT = /127\.0\.0\.1(?::|%3A)(\d{1,5})/g;
const MATCH_LENGTH_MAX = "127.0.0.1%3A65535".length;
const CHUNK_BYTES = 65_536;
const OPEN_FILES_MAX = 8;

/** Returns the file that sets each variable that a link could hide. Reads the application's directory and the source's root. */
export function findCommittedUrls(root: string, folder = ""): Readonly<Record<string, string>> {
  const files = [...new Set(["", folder])].flatMap((directory) =>
    readdirSync(join(root, directory), { withFileTypes: true })
      .filter((entry) => entry.isFile() && ENV_FILE.test(entry.name))
      .filter(
        ({ name }) =>
          !UNUSED_ENV_FILE.test(name) && !ENV_EXAMPLE_FILES.some((each) => name.endsWith(each.slice(4))),
      )
      .map(({ name }) => posix.join(directory, name)),
  );
  return Object.fromEntries(
    files.flatMap((file) =>
      envFileVariableNames(join(root, file))
        .filter((name) => name.endsWith("_URL"))
        .map((name) => [name, file]),
    ),
  );
}

/** Returns the names of the links whose values occur in the files that the artifact keeps. */
export async function findEmbeddedLinks(
  root: string,
  { variables = {}, links = [] }: Pick<BuildRequest, "variables" | "links">,
  leaveOut: (path: string) => boolean,
): Promise<readonly string[]> {
  if (links.length === 0) return [];
  const files = await listFiles(root, "", leaveOut);
  const ports = new Set<string | undefined>();
  const scan = async (): Promise<void> => {
    const buffer = Buffer.alloc(CHUNK_BYTES);
    for (let path = files.pop(); path !== undefined; path = files.pop())
      for (const port of await findPorts(join(root, path), buffer)) ports.add(port);
  };
  await Promise.all(Array.from({ length: OPEN_FILES_MAX }, scan));
  return links.filter((name) => ports.has(variables[name]?.split(":").at(-1)));
}

async function listFiles(
  root: string,
  directory: string,
  leaveOut: (path: string) => boolean,
): Promise<string[]> {
  const entries = await readdir(join(root, directory), { withFileTypes: true });
  const lists = entries.map(async (entry) => {
    const path = posix.join(directory, entry.name);
    if (leaveOut(path)) return [];
    if (entry.isDirectory()) return listFiles(root, path, leaveOut);
    return entry.isFile() ? [path] : [];
  });
  return (await Promise.all(lists)).flat();
}

async function findPorts(path: string, buffer: Buffer): Promise<ReadonlySet<string | undefined>> {
  await using file = await open(path);
  const ports = new Set<string | undefined>();
  for (let text = ""; ;) {
    const { bytesRead } = await file.read(buffer);
    if (bytesRead === 0) return ports;
    text = text.slice(-MATCH_LENGTH_MAX) + buffer.toString("latin1", 0, bytesRead);
    for (const [, port] of text.matchAll(LOOPBACK_PORT)) ports.add(port);
  }
}
