import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, join, posix, relative, resolve, sep } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import { appConfigError, readAppPackageJson } from "../app-files/package-json.ts";
import { isFile, readAppTextFile } from "../app-files/text-files.ts";
import {
  type BuildSettings,
  duplicateKeyWarnings,
  parseSlipwayJson,
  SLIPWAY_JSON,
} from "../model/app-settings.ts";
import type { ExcludeFilter } from "../model/interfaces/file-tree-store.ts";
import { levelsAbove } from "../model/relative-paths.ts";
import {
  buildContextError,
  type BuildContextLocation,
  locateBuildContext,
  realPathIfExists,
} from "./build-context.ts";
import { planBuild } from "./build-plan.ts";
import { DockerfileUploadIncludes, ENV_FILE_PATTERN } from "./dockerfile/include-ignored-files.ts";
import { IgnoreRules, parentFolders, SLIPWAY_IGNORE_FILE } from "./ignore-rules.ts";
import { ENV_EXAMPLE_FILES } from "./unset-variables.ts";

/** Files and directories that are not part of an application's source, at any depth. */
const NOT_SOURCE = new Set(".git .hg .svn .DS_Store .slipway .holdfast node_modules __pycache__".split(" "));
/** Every Python virtual environment contains this file, regardless of its directory name. */
const PYTHON_ENVIRONMENT = "pyvenv.cfg";
const ENV_IS_LEFT_OUT = `.env is not uploaded, because .gitignore lists it. To upload it, add "!.env" to .slipwayignore.`;

/** The files to upload in order to deploy the application in a directory. */
export interface AppUploadSelection extends BuildContextLocation {
  /** The application's own name, without the npm scope. */
  readonly name: string;
  readonly leaveOut: ExcludeFilter;
  /**
   * Notices, as full sentences, about behavior that may surprise the user. Read them only after the source archive has been
   * created.
   */
  readonly notices: readonly string[];
}

export interface InspectAppOptions {
  /** The root of the pushed commit that contains the application. `.gitignore` and the root's parents do not apply. */
  readonly checkout?: string | undefined;
  /** False if the server does not build Dockerfiles. A Dockerfile then adds no files to the source. Default: true. */
  readonly buildsImages?: boolean | undefined;
  /** True if the server builds only Dockerfiles. */
  readonly needsDockerfile?: boolean | undefined;
}

/**
 * Inspects an application before upload. `ownData` is Slipway's data directory, which may be inside the application's
 * directory.
 *
 * @throws TerminalError with the cause if the application definitely cannot be deployed.
 */
export function inspectApp(
  directory: string,
  ownData: string,
  options: InspectAppOptions = {},
): AppUploadSelection {
  const { checkout, buildsImages = true } = options;
  requireDirectory(directory);
  if (readdirSync(directory).length === 0) throw notFound(`The directory ${directory} is empty.`);

  const { build } = parseSlipwayJson(readAppTextFile(join(directory, SLIPWAY_JSON)));
  const { root, folder } = locateBuildContext(directory, build.context, checkout);
  const dockerfile = (options.needsDockerfile === true ? requireDockerfile : findDockerfile)(
    join(root, folder ?? ""),
    build,
  );
  if (dockerfile === undefined) requireBuildableApp(directory, checkout);
  const name = build.name ?? readAppPackageJson(directory)?.name ?? basename(resolve(directory));
  const ownRules = new IgnoreRules(root, [], [SLIPWAY_IGNORE_FILE]);
  const rules =
    checkout === undefined
      ? new IgnoreRules(root)
      : new IgnoreRules(root, parentFolders(root, resolve(checkout)), [SLIPWAY_IGNORE_FILE]);
  // The build reads the example files to warn about unset variables. Upload them even if `.gitignore` contains `.env*`,
  // because that pattern is rarely intended to match them.
  const examples = ENV_EXAMPLE_FILES.map((example) => posix.join(folder ?? "", example));
  const own = relative(realPathIfExists(root), realPathIfExists(ownData)).replaceAll("\\", "/");
  const upload =
    dockerfile === undefined || !buildsImages
      ? undefined
      : new DockerfileUploadIncludes(root, posix.join(folder ?? "", dockerfile));
  // Traverse a generated directory if the Dockerfile may need a file in it. The directory's other contents are still
  // omitted.
  const generated = new Set<string>();
  const leaveOut: ExcludeFilter = (path, isFolder) => {
    if (path === own) return true;
    const isGenerated =
      NOT_SOURCE.has(posix.basename(path)) ||
      generated.has(posix.dirname(path)) ||
      (isFolder && existsSync(join(root, path, PYTHON_ENVIRONMENT)));
    if (isGenerated && isFolder) generated.add(path);
    const isOmitted = isGenerated || (examples.includes(path) ? ownRules : rules).ignores(path, isFolder);
    return (
      isOmitted && (ownRules.ignores(path, isFolder) || upload?.needs(path, isFolder, !isGenerated) !== true)
    );
  };
  if (build.context !== undefined)
    for (const file of [SLIPWAY_JSON, ...(upload && dockerfile ? [dockerfile] : [])])
      requireUploaded(posix.join(folder ?? "", file), build.context, leaveOut);
  const outsideEnvFiles = new Set<string>();
  const mayAddSecrets = build.context !== undefined && folder !== undefined && checkout === undefined;
  return {
    name: name.replace(/^@[^/]*\//, ""),
    root,
    folder,
    leaveOut: (path, isFolder) => {
      if (leaveOut(path, isFolder)) return true;
      if (mayAddSecrets && !isFolder && isEnvFileOutside(folder, path)) outsideEnvFiles.add(path);
      return false;
    },
    get notices() {
      const env = posix.join(folder ?? "", ".env");
      const isLeftOut =
        existsSync(join(root, env)) && rules.ignores(env, false) && !ownRules.ignores(env, false);
      const ofEnvFiles = [...(isLeftOut ? [ENV_IS_LEFT_OUT] : []), ...envFileWarnings([...outsideEnvFiles])];
      return [...ofEnvFiles, ...rules.warnings, ...(upload?.notices ?? [])];
    },
  };
}

function isEnvFileOutside(folder: string, path: string): boolean {
  return (
    ENV_FILE_PATTERN.test(path) &&
    !ENV_EXAMPLE_FILES.includes(posix.basename(path)) &&
    !path.startsWith(`${folder}/`)
  );
}

function envFileWarnings(paths: readonly string[]): readonly string[] {
  if (paths.length === 0) return [];
  return [
    `Warning: The upload includes files from outside the application that may contain secrets: ${paths.join(", ")}. To omit them, list them in ${SLIPWAY_IGNORE_FILE}.`,
  ];
}

/** @throws TerminalError if the upload would omit `file`, which the build cannot do without. */
function requireUploaded(file: string, context: string, leaveOut: ExcludeFilter): void {
  const paths = file.split("/").map((_, index, names) => names.slice(0, index + 1).join("/"));
  const omitted = paths.find((path) => leaveOut(path, path !== file));
  if (omitted !== undefined)
    throw buildContextError(
      context,
      `but that directory's upload omits ${omitted}. Check .gitignore and ${SLIPWAY_IGNORE_FILE}.`,
    );
}

/** @throws TerminalError unless the application can be built without a Dockerfile. */
export function requireBuildableApp(directory: string, checkout?: string): void {
  const { build } = parseSlipwayJson(readAppTextFile(join(directory, SLIPWAY_JSON)));
  const { root, folder = "" } = locateBuildContext(directory, build.context ?? ".", checkout);
  planBuild({ root, folder, settings: build });
}

/**
 * Returns a directory's settings, as `readImageSettings` does. The server receives only the parsed settings, so the caller
 * must display the warnings.
 */
export async function readFolderSettings(
  directory: string,
  onWarning: (warning: string) => void,
): Promise<Readonly<Record<string, unknown>>> {
  requireDirectory(directory);
  const { readImageSettings } = await import("./image-settings.ts");
  const settings = readImageSettings(directory);
  for (const warning of duplicateKeyWarnings(readAppTextFile(join(directory, SLIPWAY_JSON))))
    onWarning(warning);
  return settings;
}

function requireDirectory(directory: string): void {
  const status = statSync(directory, { throwIfNoEntry: false });
  if (status === undefined) throw notFound(`The directory ${directory} does not exist.`);
  if (!status.isDirectory())
    throw notFound(`${directory} is a file. Specify the directory that contains it.`);
}

/**
 * Returns the application's directory in an unpacked source. `folder` comes from the client. The source must be the
 * application's context, which also keeps its "dockerfile" setting inside `root`.
 */
export function appDirectory(root: string, folder: string): string {
  if (join(".", folder).split(sep)[0] === "..")
    throw notFound('The "folder" of the deployment must be a directory inside the source.');
  const directory = join(root, folder);
  const { context } = parseSlipwayJson(readAppTextFile(join(directory, SLIPWAY_JSON))).build;
  if (context !== undefined && resolve(directory, "../".repeat(levelsAbove(context))) !== resolve(root))
    throw buildContextError(
      context,
      `but another directory was uploaded. Upload the context, and set "folder" to the application's path in it.`,
    );
  return directory;
}

function notFound(message: string): TerminalError {
  return new TerminalError(message, { code: "source_not_found", status: 400 });
}

const DOCKERFILE_NAMES = ["Dockerfile", "Containerfile"];

/**
 * Returns the Dockerfile to build the application from when containers are enabled. Returns undefined if there is none or
 * slipway.json disables it.
 *
 * @throws TerminalError "build_detect_failed" if the file named in slipway.json is missing.
 */
export function findDockerfile(
  directory: string,
  { dockerfile, context }: BuildSettings,
): string | undefined {
  if (dockerfile === false) return undefined;
  const isThere = (name: string): boolean => isFile(join(directory, name));
  if (dockerfile === undefined || isThere(dockerfile)) return dockerfile ?? DOCKERFILE_NAMES.find(isThere);
  const base =
    context === undefined ? "" : ` It is relative to the application's directory, not to "context".`;
  throw appConfigError(
    `The file "${dockerfile}" does not exist. Check the "dockerfile" setting in slipway.json.${base}`,
  );
}

/** Returns a warning if a server without a container engine builds the application without its Dockerfile. */
export function ignoredDockerfileWarnings(
  directory: string,
  { dockerfile }: BuildSettings,
): readonly string[] {
  if (dockerfile === false) return [];
  const name = dockerfile ?? DOCKERFILE_NAMES.find((each) => isFile(join(directory, each)));
  if (name === undefined) return [];
  return [
    `${name} is ignored, because this server has no container engine. To use the file, start Slipway with --containers docker or --containers podman. To hide this warning, set "dockerfile": false in slipway.json.`,
  ];
}

/** Like `findDockerfile`, for a server whose builds run as Kubernetes Jobs. */
export function requireDockerfile(directory: string, settings: BuildSettings): string {
  const dockerfile = findDockerfile(directory, settings);
  if (dockerfile !== undefined) return dockerfile;
  const fix =
    settings.dockerfile === false ? 'Remove "dockerfile": false from slipway.json' : "Add a Dockerfile";
  throw appConfigError(
    `This server builds only sources with a Dockerfile. ${fix}, or run: slipway deploy --image NAME`,
  );
}
