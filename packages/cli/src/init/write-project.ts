import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { CliError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";
import { ownScripts, readManifest, writeManifest } from "./manifest.ts";
import { IGNORED, sourceFiles } from "./project-files.ts";

export type Project = {
  /** The project-relative paths of the files that were created or changed. */
  readonly written: readonly string[];
  /** The file that exports the services. */
  readonly services: string;
  /** Commands that run the services and their test. */
  readonly commands: { readonly dev: string; readonly test: string };
};

/** Adds the missing files and settings to a project directory. Nothing is replaced, so it is safe to call this again. */
export function writeProject(directory: string): Project {
  const manifestFile = join(directory, "package.json");
  const manifestText = read(manifestFile);
  const manifest = readManifest(manifestText, manifestFile);
  // Node loads .ts files according to the package's `type`, but always loads .mts files as ES modules.
  const extension = manifest.type === "module" ? "ts" : "mts";
  const services = `src/services.${extension}`;
  const files = {
    "package.json": writeManifest(
      manifest,
      { dev: `holdfast dev ${services}`, test: "node --test" },
      manifestText,
    ),
    ".gitignore": withLines(read(join(directory, ".gitignore")) ?? "", IGNORED),
  };
  const written: string[] = [];
  for (const [path, text] of [...Object.entries(files), ...newFiles(directory, sourceFiles(extension))]) {
    if (write(join(directory, path), text)) written.push(path);
  }
  const { dev = "holdfast dev", test = "node --test" } = ownScripts(manifest);
  // The project may already have scripts with these names that do something else.
  const commands = {
    dev: dev.includes("holdfast dev") ? "npm run dev" : `npx holdfast dev ${services}`,
    // With -c, npx finds the project's own Node if there is one, and otherwise the machine's.
    test: test.includes("node --test") ? "npm test" : `npx -c "node --test src/services.test.${extension}"`,
  };
  return { written, services, commands };
}

function newFiles(directory: string, files: Readonly<Record<string, string>>): [string, string][] {
  return Object.entries(files).filter(([path]) => !existsSync(join(directory, path)));
}

function withLines(text: string, lines: readonly string[]): string {
  const known = new Set(text.split(/\r?\n/).map((line) => line.replaceAll(/^\/|\/$/g, "")));
  const missing = lines.filter((line) => !known.has(line.replace(/\/$/, "")));
  const separator = text === "" || text.endsWith("\n") ? "" : "\n";
  return missing.length === 0 ? text : `${text}${separator}${missing.join("\n")}\n`;
}

function read(file: string): string | undefined {
  return existsSync(file) ? readFileSync(file, "utf8") : undefined;
}

/** Writes the file unless it already has these contents. Returns true if it was written. */
function write(file: string, text: string): boolean {
  if (read(file) === text) return false;
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  } catch (error) {
    throw new CliError("project-not-written", `Cannot write ${file}: ${(error as Error).message}`, {
      exitCode: ExitCode.failed,
      hint: "Specify a writable directory: holdfast init my-app",
      cause: error,
    });
  }
  return true;
}
