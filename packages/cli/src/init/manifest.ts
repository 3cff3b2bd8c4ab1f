/** Reads and updates a project's package.json for `init`, preserving its existing contents. */
import { CliError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";

export type Manifest = Readonly<Record<string, unknown>> & {
  readonly type?: unknown;
  readonly scripts?: Readonly<Record<string, unknown>>;
};

/**
 * The keys that `npm install` writes to package.json in an empty directory. A project with only these keys is new, so it is
 * safe to set its module type.
 */
const DEPENDENCIES_ONLY = /^(private|(dev)?[dD]ependencies)$/;
/** Matches the placeholder test script that `npm init` writes. */
const NO_TEST = /no test specified/;

/** Parses package.json. `text` is the file's contents, or `undefined` if the file does not exist. */
export function readManifest(text: string | undefined, file: string): Manifest {
  const manifest = text === undefined ? { private: true } : parse(text, file);
  const isNew = Object.keys(manifest).every((key) => DEPENDENCIES_ONLY.test(key));
  return isNew ? { type: "module", ...manifest } : manifest;
}

/** Returns the project's existing scripts, which `init` preserves. */
export function ownScripts({ scripts = {} }: Manifest): Readonly<Record<string, string>> {
  const own = Object.entries(scripts).map(([name, script]) => [name, String(script)] as const);
  return Object.fromEntries(own.filter(([, script]) => !NO_TEST.test(script)));
}

/** Returns the file's contents with the missing scripts added. Preserves indentation, line endings and the byte order mark. */
export function writeManifest(
  manifest: Manifest,
  scripts: Readonly<Record<string, string>>,
  text = "",
): string {
  const whole = { ...manifest, scripts: { ...scripts, ...ownScripts(manifest) } };
  const indent = /^[ \t]+(?=")/m.exec(text)?.[0] ?? "  ";
  const json = `${JSON.stringify(whole, undefined, indent)}\n`;
  const mark = text.startsWith("\uFEFF") ? "\uFEFF" : "";
  return mark + (text.includes("\r\n") ? json.replaceAll("\n", "\r\n") : json);
}

function parse(text: string, file: string): Manifest {
  let reason = "it does not contain a JSON object";
  try {
    const value: unknown = JSON.parse(text.replace(/^\uFEFF/, ""));
    if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Manifest;
  } catch (error) {
    reason = (error as Error).message;
  }
  throw new CliError("manifest-unreadable", `${file} cannot be read: ${reason}`, {
    exitCode: ExitCode.failed,
    hint: "Fix the file, or specify another directory: holdfast init my-app",
  });
}
