/**
 * Decides whether commands run through an image's ENTRYPOINT. If the ENTRYPOINT is a wrapper, which prepares the environment
 * and then executes its arguments, commands must run through it. If the ENTRYPOINT is the application itself, it would treat
 * a command as options, so commands must replace it.
 */

import { posix } from "node:path";

const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** Programs that run the command after their own options. */
const INIT = /^(tini(-static)?(-\w+)?|dumb-init|catatonit|docker-init|env)$/;
const SHELL = /^(ba|da|a|z|k)?sh$/;
/** Wrappers that take arguments of their own before the command. */
const RUNNER =
  /^(bundle exec|(poetry|pipenv|uv|pdm) run|(doppler|infisical|op|dotenvx) run( .*)? --|chamber exec .* --)$/;
/** Matches "$@" where a script executes it as a command, either directly or through a program such as `exec`. */
const RUNS_ARGUMENTS =
  /(?:^|[;&|]|\b(?:then|else|do) |^ ?[^\s(]+\)) ?(?:(?:exec|eval|command|env|[\w/]*(?:tini|dumb-init)(?: -\w+)*|(?:gosu|su-exec) [^\s;&|]+|bundle exec|(?:poetry|pipenv|uv) run|--) ){0,4}"?\$(?:[@*]|\{[@*]\})/m;
/** Matches a script that always prepends its own program to the arguments. */
const PREPENDS_PROGRAM = /^set -- [^"$]/m;
const SWITCHES_USER = /\b(gosu|su-exec) /;
const CHECKS_USER = /\bid -u|\$\{?E?UID\b|\bwhoami\b/;

/** The image's WORKDIR and PATH. */
export interface ImageSearchPath {
  readonly workingDir?: string;
  readonly searchPath?: string;
}

export interface EntrypointInput {
  readonly entrypoint: readonly string[];
  readonly cmd: readonly string[];
  /** The "entrypoint" setting. */
  readonly setting: boolean | undefined;
  /** The text of the file that ENTRYPOINT runs, if it is a script and could be read. */
  readonly script: string | undefined;
}

export interface EntrypointWrapper {
  /** The arguments that precede every command. */
  readonly wrapper: readonly string[];
  /** False if commands replace an ENTRYPOINT that may be a wrapper. */
  readonly isCertain: boolean;
}

export function resolveEntrypoint({ entrypoint, cmd, setting, script }: EntrypointInput): EntrypointWrapper {
  if (setting !== undefined) return { wrapper: setting ? entrypoint : [], isCertain: true };
  const init = entrypoint.slice(0, initLength(entrypoint));
  const rest = entrypoint.slice(init.length);
  if (rest.length === 0 || RUNNER.test([baseName(rest[0]), ...rest.slice(1)].join(" ")))
    return { wrapper: entrypoint, isCertain: true };
  const inline = inlineScript(rest);
  // `sh -c` assigns the first argument after the script to $0. If the ENTRYPOINT has no such argument, "$@" would lose the
  // command's program name, so the script cannot act as a wrapper.
  const text = inline === undefined ? script : rest.at(-1) === inline ? "" : inline;
  const isWrapper =
    text === undefined
      ? /entrypoint/i.test(baseName(findProgram(entrypoint))) && /^[^-]/.test(cmd[0] ?? "")
      : runsArguments(text);
  return isWrapper ? { wrapper: entrypoint, isCertain: true } : { wrapper: init, isCertain: false };
}

/** Returns the paths that a container searches, in order, for the file that a command runs. */
export function programSearchPaths(args: readonly string[], lookup: ImageSearchPath): readonly string[] {
  const program = findProgram(args);
  if (program === undefined) return [];
  // A shell also finds its script in the working directory.
  return searchPaths(program, lookup, program !== args[initLength(args)]);
}

/** Returns whether a command already starts with the ENTRYPOINT's program. */
export function startsWithEntrypoint(
  args: readonly string[],
  entrypoint: readonly string[],
  lookup: ImageSearchPath,
): boolean {
  // Two inline scripts are different programs, even if the same shell runs them.
  if (inlineScript(entrypoint.slice(initLength(entrypoint))) !== undefined) return false;
  const candidatesOf = (all: readonly string[]): readonly string[] =>
    findProgram(all) === undefined
      ? all.slice(0, 1).flatMap((word) => searchPaths(word, lookup))
      : programSearchPaths(all, lookup);
  const own = candidatesOf(entrypoint);
  return candidatesOf(args).some((path) => own.includes(path));
}

/** The file that a command runs, after any init process or shell. Undefined if it runs no file. */
function findProgram(args: readonly string[]): string | undefined {
  const rest = args.slice(initLength(args));
  if (!SHELL.test(baseName(rest[0]))) return rest[0];
  return rest.some(isCommandOption) ? undefined : rest.slice(1).find((word) => !word.startsWith("-"));
}

function searchPaths(program: string, lookup: ImageSearchPath, isScript = false): readonly string[] {
  const { workingDir = "", searchPath = DEFAULT_PATH } = lookup;
  const folders = program.includes("/") ? ["."] : [...(isScript ? ["."] : []), ...searchPath.split(":", 100)];
  return [...new Set(folders.map((folder) => posix.resolve("/", workingDir, folder, program)))];
}

function runsArguments(script: string): boolean {
  const code = script
    .replaceAll(/\\\r?\n/g, " ")
    .replaceAll(/[ \t]+/g, " ")
    .replaceAll(/^ ?#.*$/gm, "");
  // A script that always switches users must start as root. Slipway never runs containers as root, so such a script cannot
  // be used as a wrapper.
  const needsRoot = SWITCHES_USER.test(code) && !CHECKS_USER.test(code);
  return RUNS_ARGUMENTS.test(code) && !PREPENDS_PROGRAM.test(code) && !needsRoot;
}

/** Returns SCRIPT if the command has the form `sh -c SCRIPT`. */
function inlineScript(args: readonly string[]): string | undefined {
  const option = SHELL.test(baseName(args[0])) ? args.findIndex(isCommandOption) : -1;
  return option === -1 ? undefined : args[option + 1];
}

function isCommandOption(word: string): boolean {
  return /^-[a-z]*c[a-z]*$/.test(word);
}

/** Returns the number of leading arguments that belong to an init process and its options. */
function initLength(args: readonly string[]): number {
  if (!INIT.test(baseName(args[0]))) return 0;
  const separator = args.indexOf("--");
  const program = args.findIndex(
    (word, index) => index > 0 && !/^(-|\w+=|\d+(:\d+)?$|SIG[A-Z]+$)/.test(word),
  );
  if (separator !== -1 && (program === -1 || separator < program)) return separator + 1;
  return program === -1 ? args.length : program;
}

function baseName(path = ""): string {
  return path.slice(path.lastIndexOf("/") + 1);
}
