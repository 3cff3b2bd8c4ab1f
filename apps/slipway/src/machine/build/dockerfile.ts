import { statSync } from "node:fs";
import { join } from "node:path";

import type { BuildSettings } from "../../model/app-settings.ts";
import { detectFailed } from "./manifest.ts";

const NAMES = ["Dockerfile", "Containerfile"];

/**
 * The file from which the application of a directory is built where there are containers. Undefined if there is none, or if its
 * slipway.json says no.
 *
 * @throws TerminalError "build_detect_failed" if the one that slipway.json names is missing.
 */
export function findDockerfile(directory: string, { dockerfile }: BuildSettings): string | undefined {
  if (dockerfile === false) return undefined;
  const isThere = (name: string): boolean => {
    try {
      return statSync(join(directory, name)).isFile();
    } catch {
      return false;
    }
  };
  if (dockerfile === undefined || isThere(dockerfile)) return dockerfile ?? NAMES.find(isThere);
  throw detectFailed(`There is no file "${dockerfile}", which slipway.json names as "dockerfile".`);
}

/** What a Dockerfile asks of its build. */
export interface DockerfileWishes {
  /** Names behind ARG. */
  readonly args: ReadonlySet<string>;
  /** Ids of `--mount=type=secret`. */
  readonly secrets: ReadonlySet<string>;
}

export function wishesOf(dockerfile: string): DockerfileWishes {
  const text = instructionsOf(dockerfile);
  const args = [...text.matchAll(/^[ \t]*ARG[ \t]+(.*)/gim)]
    .flatMap(([, line = ""]) => line.replaceAll(/"[^"]*"|'[^']*'/g, "").split(/\s+/))
    .map((word) => word.replace(/=.*/, ""));
  const secrets = [...text.matchAll(/--mount=(\S+)/g)].flatMap(([, mount = ""]) => {
    const fields = new Map(
      mount
        .replaceAll(/["']/g, "")
        .split(",")
        .map((field) => field.split("=", 2) as [string, string]),
    );
    const target = fields.get("target") ?? fields.get("dst") ?? fields.get("destination") ?? "";
    return fields.get("type") === "secret" ? [fields.get("id") ?? target.replace(/.*\//, "")] : [];
  });
  return { args: new Set(args), secrets: new Set(secrets) };
}

/** The images behind FROM and `--from`, with the names of stages among them. */
export function basesOf(dockerfile: string, args: Readonly<Record<string, string>>): readonly string[] {
  const text = instructionsOf(dockerfile);
  const defaults = [...text.matchAll(/^[ \t]*ARG[ \t]+(\w+)=["']?([^\s"']*)/gim)];
  const valueOf = (name: string): string => args[name] ?? defaults.find((arg) => arg[1] === name)?.[2] ?? "";
  return [...text.matchAll(/(?:^[ \t]*FROM[ \t]+(?:--\S+[ \t]+)*|--from=)(\S+)/gim)]
    .map(([, base = ""]) => base.replaceAll(/\$\{?(\w+)\}?/g, (_, name: string) => valueOf(name)))
    .filter((base) => base !== "scratch");
}

/** One on each line, without comments. */
function instructionsOf(dockerfile: string): string {
  return dockerfile.replaceAll(/^[ \t]*#.*\r?\n/gm, "").replaceAll(/\\[ \t]*\r?\n/g, "");
}
