/** Interprets the argument of `dev`: a services file, the directory of a Go program, or the URL of an application. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, join, resolve } from "node:path";

import { CliError, usageError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";

/** The file extensions of the other languages that have a Restate SDK. */
const OTHER_LANGUAGE = /\.(py|java|kt|rs)$/;

const SERVICES_FILES = ["services.ts", "services.mts", "services.js", "services.mjs"];

export function parseDevTarget(
  argument: string,
  directory: string,
): { readonly file: string } | { readonly url: string } {
  if (/^https?:\/\//i.test(argument)) return { url: parseUrl(argument) };
  const path = resolve(directory, argument);
  if (!existsSync(path)) throw missingFileError(argument, directory);
  const file = isGoPackage(path) ? join(path, "*.go") : path;
  if (OTHER_LANGUAGE.test(file))
    throw usageError(`holdfast dev runs only TypeScript, JavaScript and Go, not ${argument}`, {
      hint: "Start your program separately, then run: holdfast serve --data ./data --service-url http://localhost:9080 (docs/start/go.md)",
    });
  return { file };
}

/** Returns the URL as the server stores it, without trailing slashes. */
function parseUrl(text: string): string {
  const url = URL.parse(text);
  if (url === null || url.href !== url.origin + url.pathname)
    throw usageError("The application's URL is not valid", {
      hint: "Use a URL without credentials, a query or a fragment, such as http://localhost:3000/api/holdfast",
    });
  return url.href.replace(/\/+$/, "");
}

function isGoPackage(path: string): boolean {
  return statSync(path).isDirectory() && readdirSync(path).some((name) => name.endsWith(".go"));
}

function missingFileError(file: string, directory: string): CliError {
  const existing = /^[\w.-]+:\d+(\/|$)/.test(file)
    ? `http://${file}`
    : [basename(file), ...SERVICES_FILES]
        .flatMap((name) => [`src/${name}`, name])
        .find((path) => existsSync(resolve(directory, path)));
  return new CliError("file-not-found", `File not found: ${file}`, {
    exitCode: ExitCode.notFound,
    hint:
      existing === undefined
        ? "Specify the file that exports your services. To create a sample project, run holdfast init."
        : `Did you mean "${existing}"?`,
  });
}
