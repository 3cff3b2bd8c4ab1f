/** Resolves the stages of a Dockerfile and what they read: other stages, images and the build context. */

import { posix } from "node:path";

import { appConfigError } from "../../app-files/package-json.ts";
import {
  expandShellWord,
  expandVariables,
  parseExecForm,
  parseMounts,
  splitKeyValue,
  unquote,
  DOCKER_VARIABLE_LENGTH_MAX,
  splitWords,
  parseDockerfile,
  type DockerInstruction,
} from "./dockerfile-syntax.ts";

export interface BuildStage {
  /** The stage name in lowercase. Docker treats stage names as case-insensitive. */
  readonly name: string | undefined;
  /** The image, or the name of `parent`, with variables substituted. */
  readonly base: string;
  readonly parent: BuildStage | undefined;
  readonly from: DockerInstruction;
  readonly instructions: DockerInstruction[];
  /** The ARG instructions of the stage's ancestors and then its own, in execution order. */
  readonly args: DockerInstruction[];
}

export interface BuildStages {
  /** The instructions before the first FROM. */
  readonly preamble: readonly DockerInstruction[];
  /** Values of the variables that a FROM can use. */
  readonly globals: ReadonlyMap<string, string>;
  readonly all: readonly BuildStage[];
  /** The last stage and the stages that it depends on. The builder skips the others. */
  readonly used: ReadonlySet<BuildStage>;
}

/**
 * Limits the total size of inherited ARGs. Every stage gets its own copy of them, so the total can grow quadratically with
 * the file size.
 */
const INHERITED_CHARACTERS_MAX = 1_000_000;

/**
 * Resolves the stages. `input` holds the build arguments. `predefined` holds the variables that need no ARG before the first
 * FROM. `triggersOf` returns the ONBUILD triggers of a base image.
 *
 * @throws TerminalError "build_detect_failed" if the stages inherit too many ARGs.
 */
export function resolveDockerfileStages(
  instructions: readonly DockerInstruction[],
  input: ReadonlyMap<string, string> = new Map(),
  predefined: ReadonlyMap<string, string> = new Map(),
  triggersOf: (image: string) => readonly DockerInstruction[] = () => [],
): BuildStages {
  const preamble: DockerInstruction[] = [];
  const globals = new Map(predefined);
  const all: BuildStage[] = [];
  const named = new Map<string | undefined, BuildStage>();
  let inherited = 0;
  for (const instruction of instructions) {
    if (instruction.keyword === "FROM" && !instruction.isTrigger) {
      const [image = "", , name] = splitWords(instruction.rest);
      const base = expandVariables(unquote(image), globals);
      const parent = named.get(base.toLowerCase());
      const stage = { name: name?.toLowerCase(), base: parent?.name ?? base, parent, from: instruction };
      const args = [...(parent?.args ?? [])];
      inherited += args.reduce((sum, { rest }) => sum + "ARG ".length + rest.length, globals.size);
      if (inherited > INHERITED_CHARACTERS_MAX)
        throw appConfigError(
          "The Dockerfile's stages inherit more than 1 MB of ARG instructions in total. Use fewer stages or ARGs.",
        );
      const complete = { ...stage, instructions: [], args };
      all.push(complete);
      named.set(stage.name, complete);
      continue;
    }
    (all.at(-1)?.instructions ?? preamble).push(instruction);
    if (all.length === 0) applyArgInstruction(instruction, globals, input);
    if (instruction.keyword === "ARG" && !instruction.isTrigger) all.at(-1)?.args.push(instruction);
  }
  // A Set also iterates over the members that are added during the loop.
  const used = new Set(all.slice(-1));
  for (const stage of used) {
    if (stage.parent !== undefined) used.add(stage.parent);
    const values = new Map(globals);
    const before = stage.parent === undefined ? triggersOf(stage.base) : stage.parent.args;
    for (const instruction of [...before, ...stage.instructions]) {
      applyArgInstruction(instruction, values, input);
      for (const from of fromFlagReferences(instruction).map((origin) => expandVariables(origin, values))) {
        const other = named.get(from.toLowerCase()) ?? all[/^\d+$/.test(from) ? +from : -1];
        if (other !== undefined) used.add(other);
      }
    }
  }
  return { preamble, globals, all, used };
}

/** Applies an ARG instruction to `values`. `input` overrides the defaults. */
export function applyArgInstruction(
  instruction: DockerInstruction,
  values: Map<string, string>,
  input: ReadonlyMap<string, string>,
): void {
  for (const [name, fallback] of parseArgDefaults(instruction)) {
    const value =
      input.get(name) ??
      (fallback && (expandShellWord(fallback, values) ?? expandVariables(unquote(fallback), values)));
    if (value !== undefined) values.set(name, value.slice(0, DOCKER_VARIABLE_LENGTH_MAX));
  }
}

export function parseArgDefaults({
  keyword,
  rest,
}: DockerInstruction): readonly (readonly [string, string | undefined])[] {
  return keyword === "ARG" ? splitWords(rest).map(splitKeyValue) : [];
}

/** Returns the stages and images referenced by `--from` and `--mount=from=`. */
export function fromFlagReferences(instruction: DockerInstruction): readonly string[] {
  const flags = instruction.flags.filter(({ name }) => name === "from").map(({ value }) => value);
  return [...flags, ...parseMounts(instruction).map((mount) => mount.get("from"))].flatMap(
    (from) => from || [],
  );
}

/** The sources of a COPY or ADD, as written. */
export function copySourcePaths({ rest }: DockerInstruction): readonly string[] {
  return (parseExecForm(rest) ?? splitWords(rest).map(unquote)).slice(0, -1);
}

/** The paths and patterns that an instruction reads from the build context, relative to it. "" is the whole context. */
export function buildContextPaths(instruction: DockerInstruction): readonly string[] {
  const { keyword } = instruction;
  const copies = (keyword === "COPY" || keyword === "ADD") && fromFlagReferences(instruction).length === 0;
  const copied = copies ? copySourcePaths(instruction) : [];
  const mounted = parseMounts(instruction)
    .filter((mount) => mount.get("type") === "bind" && !mount.get("from"))
    .map((mount) => mount.get("source") ?? "");
  return [...copied.filter((path) => !/^(<<|git@|\w+:\/\/)/.test(path)), ...mounted].map((path) =>
    posix.resolve("/", path).slice(1),
  );
}

export interface BaseImageConfig {
  readonly env: ReadonlyMap<string, string>;
  readonly user: string;
  readonly triggers: readonly DockerInstruction[];
}

interface Stored {
  readonly config?: {
    readonly Env?: readonly string[];
    readonly User?: string;
    readonly OnBuild?: readonly string[];
  };
}

/** Parses an image's JSON configuration. Returns undefined if `text` is not one. */
export function parseImageConfig(text = ""): BaseImageConfig | undefined {
  try {
    const { config } = JSON.parse(text) as Stored;
    return {
      env: new Map((config?.Env ?? []).map(splitKeyValue).map(([name, value = ""]) => [name, value])),
      user: config?.User ?? "",
      triggers: parseDockerfile((config?.OnBuild ?? []).join("\n")).instructions,
    };
  } catch {
    return undefined;
  }
}
