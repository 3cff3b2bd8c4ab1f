/**
 * Tracks a stage's variables and user as BuildKit does, and generates extra instructions that make buildah behave the same
 * way. The differences are:
 *
 * - In BuildKit, a stage inherits the values of its parent's ARGs. Depending on its version, buildah inherits nothing or the
 *   unevaluated text.
 * - In BuildKit, if an ARG and an ENV have the same name, the later one applies until the stage ends. In buildah, the ENV
 *   always applies.
 * - In BuildKit, directories that WORKDIR creates belong to the current USER. In buildah, the next RUN or COPY creates them
 *   and determines the owner.
 */

import { parseArgDefaults, type BaseImageConfig } from "./dockerfile-stages.ts";
import { expandShellWord, splitKeyValue, splitWords, type DockerInstruction } from "./dockerfile-syntax.ts";

/** The name of a build context that is an empty directory. */
export const EMPTY_BUILD_CONTEXT = "slipway-empty-directory";
/** The default PATH that BuildKit uses if the image does not define one. */
const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const UNKNOWN_OWNER = new RegExp(
  String.raw`--from=${EMPTY_BUILD_CONTEXT} --chown=(\S+) .*looking up UID/GID`,
);
const ROOT = /^(root|0)?(:(root|0))?$/;

/** A name maps to undefined if the variable is set and only buildah can compute its value. */
type Values = Map<string, string | undefined>;

export interface BuildArgValues {
  /** The build arguments, which override defaults. */
  readonly given: ReadonlyMap<string, string>;
  /** The ARGs before the first FROM. */
  readonly globals: ReadonlyMap<string, string>;
  /** The USER values that buildah cannot resolve, and that therefore cannot own a WORKDIR. */
  readonly unknownUsers: ReadonlySet<string>;
  /** Whether buildah supports `EMPTY_BUILD_CONTEXT`. */
  readonly hasContexts: boolean;
}

export class BuildStageState {
  readonly #build: BuildArgValues;
  readonly #warn: (warning: string) => void;
  /** The ENV of the resulting image. */
  readonly #env: Values;
  /** For each ARG that has a value, the argument text that redeclares it in a child stage. */
  readonly #declarations: Map<string, string>;
  /** The variables visible to the next instruction. */
  readonly #values: Values;
  /** The variables for which a generated ENV temporarily overrides the image's value with the value of an ARG. */
  readonly #shadowed = new Set<string>();
  #user: string | undefined;

  constructor(
    base: BuildStageState | BaseImageConfig | undefined,
    build: BuildArgValues,
    warn: (text: string) => void,
  ) {
    [this.#build, this.#warn] = [build, warn];
    const isStage = base instanceof BuildStageState;
    this.#env = new Map(isStage ? base.#env : base?.env);
    this.#declarations = new Map(isStage ? base.#declarations : []);
    this.#values = new Map([...(isStage ? base.#values : [["PATH", DEFAULT_PATH] as const]), ...this.#env]);
    this.#user = isStage ? base.#user : base?.user;
  }

  /** The size, in characters, of the variables that a child stage copies from this stage. */
  get size(): number {
    return [...this.#values].reduce((sum, [name, value = ""]) => sum + name.length + value.length, 0);
  }

  /** Applies the ONBUILD triggers of the base, which buildah runs unchanged. Returns the instructions that follow FROM. */
  begin({ line }: DockerInstruction, triggers: readonly DockerInstruction[]): readonly DockerInstruction[] {
    const inherited = [...this.#declarations.keys()];
    for (const trigger of triggers) {
      if (trigger.keyword === "WORKDIR" && this.#owner() !== undefined)
        this.#warn(
          `if ONBUILD WORKDIR ${trigger.rest} creates the directory, it may belong to root instead of ${this.#user}.`,
        );
      for (const name of this.#apply(trigger))
        this.#warn(`ONBUILD ARG ${name} has no effect, because an ENV has the same name.`);
    }
    return inherited.map((name) => generated(line, "ARG", this.#declarations.get(name) ?? name));
  }

  /** Returns the instruction together with the generated instructions that must surround it. */
  next(instruction: DockerInstruction): readonly DockerInstruction[] {
    const { keyword, line, rest, isTrigger } = instruction;
    if (isTrigger) return [instruction];
    if (keyword === "WORKDIR" && rest !== "/") return [...this.#createDirectory(instruction), instruction];
    const overrides = this.#apply(instruction).flatMap((name) => {
      const word = assignment(name, this.#values.get(name));
      if (word !== undefined && assignment(name, this.#env.get(name)) !== undefined) {
        this.#shadowed.add(name);
        return generated(line, "ENV", word);
      }
      this.#warn(`ARG ${name} has no effect, because an ENV has the same name. Rename the ARG.`);
      return [];
    });
    return [instruction, ...overrides];
  }

  /** Returns the instructions that restore the image's ENV. */
  end(line: number): readonly DockerInstruction[] {
    return [...this.#shadowed].map((name) =>
      generated(line, "ENV", assignment(name, this.#env.get(name)) ?? ""),
    );
  }

  /**
   * Returns a COPY that creates the WORKDIR with the correct owner. Copying an empty directory creates any missing
   * directories and leaves existing ones unchanged.
   */
  #createDirectory({ line, rest }: DockerInstruction): readonly DockerInstruction[] {
    const { hasContexts, unknownUsers } = this.#build;
    const user = this.#owner();
    if (!hasContexts) {
      if (user !== undefined)
        this.#warn(
          `if WORKDIR creates the directory, it may belong to root instead of ${user}. Upgrade buildah.`,
        );
      return [];
    }
    const isUnknown = user !== undefined && unknownUsers.has(user);
    if (isUnknown)
      this.#warn(
        `if WORKDIR creates the directory, it belongs to root. Create the user ${user} before its first WORKDIR.`,
      );
    const flags = [
      { name: "from", value: EMPTY_BUILD_CONTEXT },
      { name: "chown", value: user === undefined || isUnknown ? "0:0" : user },
    ];
    return [{ ...generated(line, "COPY", JSON.stringify(["/", `${rest}/`])), flags }];
  }

  /** Returns the current user, or undefined for root. */
  #owner(): string | undefined {
    return ROOT.test(this.#user ?? "") ? undefined : this.#user;
  }

  /**
   * Applies an instruction to the state. Returns the names of the ARGs whose new value buildah would ignore because an ENV
   * has the same name.
   */
  #apply(instruction: DockerInstruction): readonly string[] {
    const { keyword, rest } = instruction;
    const { given, globals } = this.#build;
    if (keyword === "USER") this.#user = expandShellWord(rest, this.#values);
    if (keyword === "ENV")
      for (const [name, value] of this.#evaluateEnv(rest)) {
        this.#env.set(name, value);
        this.#values.set(name, value);
        this.#shadowed.delete(name);
      }
    return parseArgDefaults(instruction).flatMap(([name, text]) => {
      if (text === undefined && !given.has(name) && !globals.has(name)) return [];
      const value =
        given.get(name) ?? (text === undefined ? globals.get(name) : expandShellWord(text, this.#values));
      const isChanged = value === undefined || value !== this.#values.get(name);
      const original = text === undefined ? name : `${name}=${text}`;
      this.#values.set(name, value);
      this.#declarations.set(name, given.has(name) ? name : (assignment(name, value) ?? original));
      return isChanged && this.#env.has(name) ? [name] : [];
    });
  }

  /** Evaluates an ENV instruction. All of its values use the variables as they were before the instruction. */
  #evaluateEnv(rest: string): readonly (readonly [string, string | undefined])[] {
    const words = splitWords(rest);
    const [first = ""] = words;
    const pairs = first.includes("=") ? words.map(splitKeyValue) : [[first, rest.slice(first.length).trim()]];
    return pairs.map(([name = "", text = ""]) => [
      expandShellWord(name, this.#values) ?? name,
      expandShellWord(text, this.#values),
    ]);
  }
}

/** Returns the user name if `lastLine` is buildah's error for a USER that it could not resolve at a WORKDIR. */
export function parseBuildahUnknownUser(lastLine: string): string | undefined {
  return UNKNOWN_OWNER.exec(lastLine)?.[1];
}

/** Returns `NAME='value'`, or undefined if the value is unknown or spans several lines. */
function assignment(name: string, value: string | undefined): string | undefined {
  if (value === undefined || /[\r\n]/.test(value)) return undefined;
  return `${name}='${value.replaceAll("'", `'"'"'`)}'`;
}

function generated(line: number, keyword: string, rest: string): DockerInstruction {
  return { line, isTrigger: false, keyword, flags: [], rest, heredocs: [] };
}
