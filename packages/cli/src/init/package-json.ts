/** Reads and updates a project's package.json for `init`, preserving its existing contents. */
import { join } from "node:path";

import { CliError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";
import { readFileIfExists } from "./project-directory.ts";

export type PackageJson = Readonly<Record<string, unknown>> & {
  readonly type?: unknown;
  readonly scripts?: Readonly<Record<string, unknown>>;
};

/** Matches the placeholder test script that `npm init` writes. */
const NO_TEST = /no test specified/;

/** Parses a directory's package.json. Returns undefined if there is none. */
export function readPackageJson(directory: string): PackageJson | undefined {
  const file = join(directory, "package.json");
  const text = readFileIfExists(file);
  return text === undefined ? undefined : parse(text, file);
}

/** Returns the project's existing scripts, which `init` preserves. */
export function existingScripts({ scripts }: PackageJson): Readonly<Record<string, string>> {
  const own = Object.entries(scripts ?? {}).map(([name, script]) => [name, String(script)] as const);
  return Object.fromEntries(own.filter(([name, script]) => name !== "test" || !NO_TEST.test(script)));
}

export function dependencyNames(manifest: PackageJson = {}): readonly string[] {
  return ["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"].flatMap((key) =>
    Object.keys(manifest[key] ?? {}),
  );
}

/** Serializes a manifest with the indentation, line endings and byte order mark of the file's previous text. */
export function formatPackageJson(manifest: PackageJson, text = ""): string {
  const indent = /^[ \t]+(?=")/m.exec(text)?.[0] ?? "  ";
  const json = `${JSON.stringify(manifest, undefined, indent)}\n`;
  const mark = text.startsWith("\uFEFF") ? "\uFEFF" : "";
  return mark + (text.includes("\r\n") ? json.replaceAll("\n", "\r\n") : json);
}

function parse(text: string, file: string): PackageJson {
  let reason = "it does not contain a JSON object";
  try {
    const value: unknown = JSON.parse(text.replace(/^\uFEFF/, ""));
    if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as PackageJson;
  } catch (error) {
    reason = (error as Error).message;
  }
  throw new CliError("manifest-unreadable", `${file} cannot be read: ${reason}`, {
    exitCode: ExitCode.failed,
    hint: "Fix the file, or specify another directory: holdfast init my-app",
  });
}
