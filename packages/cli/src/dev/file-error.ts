/** Describes an error in a services file: the message, the place in the user's code, and what to do. */
import { existsSync } from "node:fs";
import { relative } from "node:path";
import { isSea } from "node:sea";
import { fileURLToPath } from "node:url";

import { withCauses } from "@holdfast/protocol";

import type { FileError } from "./messages.ts";
import { missingPackageHint } from "./missing-package.ts";

const PLACES_SHOWN = 8;

export function fileError(error: unknown, directory: string): FileError {
  if (!(error instanceof Error)) return { message: `The file threw ${String(error)}`, places: [] };
  const lines = (error.stack ?? `${error.name}: ${error.message}`).split("\n");
  const firstFrame = lines.findIndex((line) => /^\s+at /.test(line));
  const head = firstFrame === -1 ? lines : lines.slice(0, firstFrame);
  const frames = firstFrame === -1 ? [] : lines.slice(firstFrame);
  const hint = hintFor(error);
  return {
    message: withoutUrls(withCauses(head.join("\n").trim(), error), directory),
    places: frames
      .filter((line) => !/\(?node:/.test(line) && !line.includes(OWN_SOURCES))
      .slice(0, PLACES_SHOWN)
      .map((line) => withoutUrls(line, directory).trim()),
    ...(hint === undefined ? {} : { hint }),
  };
}

/** The missing file that an import names. When it appears, the services are started again. */
export function missingFile(error: unknown): string | undefined {
  if (!(error instanceof Error) || !("url" in error)) return undefined;
  const { url } = error;
  return typeof url === "string" && url.startsWith("file:") ? fileURLToPath(url) : undefined;
}

/** The executable has a single source file, with the name that tools/package gives it. */
const OWN_SOURCES = isSea() ? "holdfast.cjs:" : new URL("../", import.meta.url).href;

function withoutUrls(line: string, directory: string): string {
  const paths = line.replaceAll(/file:\/\/\/[^\s:)]+/g, (url) => fileURLToPath(url));
  const own = `${directory}/`;
  return paths.replaceAll(own, relative(directory, own) || "");
}

function hintFor(error: Error): string | undefined {
  const code = "code" in error ? error.code : undefined;
  if (code === "ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX") {
    return "Node only removes types from TypeScript. Instead of an enum, use a const object or a union of strings.";
  }
  if (error.message === "Cannot use import statement outside a module") {
    return 'The package.json beside it says "type": "commonjs". Change that: npm pkg set type=module';
  }
  const missing = missingFile(error);
  if (missing !== undefined) {
    const real = [`${missing}.ts`, missing.replace(/\.js$/, ".ts")].find((path) => existsSync(path));
    return real === undefined
      ? undefined
      : `Write imports with the file's own extension: the file is ${real}.`;
  }
  const [, name, importer] = /^Cannot find package '([^']+)' imported from (.+)/.exec(error.message) ?? [];
  if (name !== undefined && importer !== undefined) return missingPackageHint(name, importer);
  if (code === "EADDRINUSE") return "Another program uses the port. Choose another one with --service-port.";
  return undefined;
}
