/** Describes an error in a services file: the message, the location in the user's code, and a hint. */
import { relative } from "node:path";
import { isSea } from "node:sea";
import { fileURLToPath } from "node:url";

import { appendCauses } from "@holdfast/protocol";

import { GENERATED_MODULE_NAME } from "../loader/generated-module-wrappers.ts";
import { findFailedImport } from "../loader/module-hooks.ts";
import type { ServicesLoadError } from "./ipc-messages.ts";
import { missingPackageHint } from "./missing-package.ts";

const FRAMES_SHOWN = 8;

export function toServicesLoadError(error: unknown, directory: string): ServicesLoadError {
  if (!(error instanceof Error)) return { message: `The file threw ${String(error)}`, places: [] };
  const lines = (error.stack ?? `${error.name}: ${error.message}`).split("\n");
  const firstFrame = lines.findIndex((line) => /^\s+at /.test(line));
  const head = firstFrame === -1 ? lines : lines.slice(0, firstFrame);
  const frames = firstFrame === -1 ? [] : lines.slice(firstFrame);
  const hint = errorHint(error);
  return {
    message: withoutUrls(appendCauses(head.join("\n").trim(), error), directory),
    places: frames
      .filter(
        (line) =>
          !/\(?node:/.test(line) && !line.includes(OWN_SOURCES) && !line.includes(GENERATED_MODULE_NAME),
      )
      .slice(0, FRAMES_SHOWN)
      .map((line) => withoutUrls(line, directory).trim()),
    ...(hint === undefined ? {} : { hint }),
  };
}

/**
 * Identifies the CLI's own stack frames. In the single executable, all code is in one file whose name is set by
 * tools/package.
 */
const OWN_SOURCES = isSea() ? "holdfast.cjs:" : new URL("../", import.meta.url).href;

function withoutUrls(line: string, directory: string): string {
  const paths = line.replaceAll(/file:\/\/\/[^\s:)]+/g, (url) => fileURLToPath(url));
  const own = `${directory}/`;
  return paths.replaceAll(own, relative(directory, own) || "");
}

function errorHint(error: Error): string | undefined {
  const code = "code" in error ? error.code : undefined;
  const failed = findFailedImport(error);
  if (failed !== undefined && (code === "ERR_MODULE_NOT_FOUND" || code === "MODULE_NOT_FOUND"))
    return missingPackageHint(failed);
  if (code === "ERR_REQUIRE_ASYNC_MODULE")
    return 'A CommonJS file imports a module that has a top-level await. Set "type": "module" in package.json, or use import().';
  if (code === "EADDRINUSE")
    return "The port is in use by another program. Choose a different port with --service-port.";
  return undefined;
}
