/** Resolves the stages of a Dockerfile and what they read: other stages, images and the build context. */

import { posix } from "node:path";

import { detectFailed } from "../../app-files/manifest.ts";
import {
  evaluate,
  expand,
  jsonForm,
  mountsOf,
  splitPair,
  unquote,
  VALUE_CHARACTERS_MAX,
  wordsOf,
  type Instruction,
} from "./dockerfile-syntax.ts";

export interface Stage {
  /** The stage name in lowercase. Docker treats stage names as case-insensitive. */
  readonly name: string | undefined;
  /** The image, or the name of `parent`, with variables substituted. */
  readonly base: string;
  readonly parent: Stage | undefined;
  readonly from: Instruction;
  readonly instructions: Instruction[];
  /** The ARG instructions of the stage's ancestors and then its own, in execution order. */
  readonly args: Instruction[];
}

export interface Stages {
  /** The instructions before the first FROM. */
  readonly preamble: readonly Instruction[];
  /** Values of the variables that a FROM can use. */
  readonly globals: ReadonlyMap<string, string>;
  readonly all: readonly Stage[];
  /** The last stage and the stages that it depends on. The builder skips the others. */
  readonly used: ReadonlySet<Stage>;
}

/**
 * Limits the total size of inherited ARGs. Every stage gets its own copy of them, so the total can grow quadratically with
 * the file size.
 */
const INHERITED_CHARACTERS_MAX = 1_000_000;

/**
 * Resolves the stages. `given` holds the build arguments. `predefined` holds the variables that need no ARG before the first
 * FROM. `triggersOf` returns the ONBUILD triggers of a base image.
 *
 * @throws TerminalError "build_detect_failed" if the stages inherit too many ARGs.
 */
export function resolveStages(
  instructions: readonly Instruction[],
  given: ReadonlyMap<string, string> = new Map(),
  predefined: ReadonlyMap<string, string> = new Map(),
  triggersOf: (image: string) => readonly Instruction[] = () => [],
): Stages {
  const preamble: Instruction[] = [];
  const globals = new Map(predefined);
  const all: Stage[] = [];
  const named = new Map<string | undefined, Stage>();
  let inherited = 0;
  for (const instruction of instructions) {
    if (instruction.keyword === "FROM" && !instruction.isTrigger) {
      const [image = "", , name] = wordsOf(instruction.rest);
      const base = expand(unquote(image), globals);
      const parent = named.get(base.toLowerCase());
      const stage = { name: name?.toLowerCase(), base: parent?.name ?? base, parent, from: instruction };
      const args = [...(parent?.args ?? [])];
      inherited += args.reduce((sum, { rest }) => sum + "ARG ".length + rest.length, globals.size);
      if (inherited > INHERITED_CHARACTERS_MAX)
        throw detectFailed(
          "The Dockerfile's stages inherit more than 1 MB of ARG instructions in total. Use fewer stages or ARGs.",
        );
      const complete = { ...stage, instructions: [], args };
      all.push(complete);
      named.set(stage.name, complete);
      continue;
    }
    (all.at(-1)?.instructions ?? preamble).push(instruction);
    if (all.length === 0) declareArgs(instruction, globals, given);
    if (instruction.keyword === "ARG" && !instruction.isTrigger) all.at(-1)?.args.push(instruction);
  }
  // A Set also iterates over the members that are added during the loop.
  const used = new Set(all.slice(-1));
  for (const stage of used) {
    if (stage.parent !== undefined) used.add(stage.parent);
    const values = new Map(globals);
    const before = stage.parent === undefined ? triggersOf(stage.base) : stage.parent.args;
    for (const instruction of [...before, ...stage.instructions]) {
      declareArgs(instruction, values, given);
      for (const from of originsOf(instruction).map((origin) => expand(origin, values))) {
        const other = named.get(from.toLowerCase()) ?? all[/^\d+$/.test(from) ? +from : -1];
        if (other !== undefined) used.add(other);
      }
    }
  }
  return { preamble, globals, all, used };
}

/** Applies an ARG instruction to `values`. `given` overrides the defaults. */
export function declareArgs(
  instruction: Instruction,
  values: Map<string, string>,
  given: ReadonlyMap<string, string>,
): void {
  for (const [name, fallback] of argsOf(instruction)) {
    const value =
      given.get(name) ?? (fallback && (evaluate(fallback, values) ?? expand(unquote(fallback), values)));
    if (value !== undefined) values.set(name, value.slice(0, VALUE_CHARACTERS_MAX));
  }
}

/** Returns the names and defaults that an ARG instruction declares. */
export function argsOf({ keyword, rest }: Instruction): readonly (readonly [string, string | undefined])[] {
  return keyword === "ARG" ? wordsOf(rest).map(splitPair) : [];
}

/** Returns the stages and images referenced by `--from` and `--mount=from=`. */
export function originsOf(instruction: Instruction): readonly string[] {
  const flags = instruction.flags.filter(({ name }) => name === "from").map(({ value }) => value);
  return [...flags, ...mountsOf(instruction).map((mount) => mount.get("from"))].flatMap((from) => from || []);
}

/** The sources of a COPY or ADD, as written. */
export function sourcesOf({ rest }: Instruction): readonly string[] {
  return (jsonForm(rest) ?? wordsOf(rest).map(unquote)).slice(0, -1);
}

/** The paths and patterns that an instruction reads from the build context, relative to it. "" is the whole context. */
export function contextPathsOf(instruction: Instruction): readonly string[] {
  const { keyword } = instruction;
  const copies = (keyword === "COPY" || keyword === "ADD") && originsOf(instruction).length === 0;
  const copied = copies ? sourcesOf(instruction) : [];
  const mounted = mountsOf(instruction)
    .filter((mount) => mount.get("type") === "bind" && !mount.get("from"))
    .map((mount) => mount.get("source") ?? "");
  return [...copied.filter((path) => !/^(<<|git@|\w+:\/\/)/.test(path)), ...mounted].map((path) =>
    posix.resolve("/", path).slice(1),
  );
}
