/** Splits a Dockerfile into instructions, flags and heredocs. The builder interprets the arguments. */

export interface DockerInstructionFlag {
  readonly name: string;
  /** The unquoted value. Undefined for a flag without "=". */
  readonly value: string | undefined;
}

export interface Heredoc {
  readonly body: readonly string[];
  /** The terminating line. Undefined if the file ends first. */
  readonly end: string | undefined;
}

export interface DockerInstruction {
  /** The 1-based number of the instruction's first line. */
  readonly line: number;
  /** True if the instruction follows ONBUILD. */
  readonly isTrigger: boolean;
  /** The keyword in uppercase. */
  readonly keyword: string;
  readonly flags: readonly DockerInstructionFlag[];
  /** The text after the flags, with continuation lines joined. */
  readonly rest: string;
  readonly heredocs: readonly Heredoc[];
}

export interface Dockerfile {
  /** Parser directives by lower-case name: "syntax", "escape" and "check". */
  readonly directives: ReadonlyMap<string, string>;
  readonly instructions: readonly DockerInstruction[];
}

const DIRECTIVE = /^\s*#\s*(syntax|escape|check)\s*=(.+)$/i;
const BLANK_OR_COMMENT = /^\s*(#|$)/;
const WORD = /(?:\\.|"(?:\\.|[^"\\])*"|'[^']*'|\S)+/g;
const HEREDOC = /^\d*<<(-?)([^<]+)$/;
/** Matches a heredoc operator followed by a space and its delimiter, or any other word. */
const SPACED_HEREDOC = new RegExp(String.raw`(\d*<<-?)\s+(${WORD.source})|${WORD.source}`, "g");
const VARIABLE = /\$(?:(\w+)|\{(\w+)(?:(:?[-+?])((?:[^{}]|\{[^{}]*\})*))?\})/g;

/** Parses a Dockerfile with LF line endings. Never throws: invalid instructions are returned as written. */
export function parseDockerfile(text: string): Dockerfile {
  const lines = text.split("\n");
  const directives = new Map<string, string>();
  for (const line of lines) {
    const [, name, value = ""] = DIRECTIVE.exec(line) ?? [];
    if (name === undefined) break;
    directives.set(name.toLowerCase(), value.trim());
  }
  const escape = directives.get("escape") ?? "\\";
  const instructions: DockerInstruction[] = [];
  let next = 0;
  const unindented = new Set(lines.map((line) => line.replace(/^\t+/, "")));
  // Remove the space from `<< EOF`, which buildah may not accept. If no line terminates the heredoc, `<<` is a shift
  // operator, as in `$((1 << 2))`, so leave it unchanged.
  const removeSpace = (all: string, operator?: string, name = ""): string =>
    operator !== undefined && unindented.has(unquote(name)) ? operator + name : all;
  const readHeredoc = (word: string): readonly Heredoc[] => {
    const [, dash, name] = HEREDOC.exec(word) ?? [];
    if (name === undefined) return [];
    const [start, delimiter] = [next, unquote(name)];
    const isEnd = (line = ""): boolean => (dash === "" ? line : line.replace(/^\t+/, "")) === delimiter;
    while (next < lines.length && !isEnd(lines[next])) next += 1;
    return [{ body: lines.slice(start, next), end: lines[next++] }];
  };
  for (let joined = "", first = 0; next < lines.length || joined !== "";) {
    const line = lines[next++];
    if (line !== undefined && BLANK_OR_COMMENT.test(line)) continue;
    first ||= next;
    const trimmed = line?.trimEnd() ?? "";
    const continues = trimmed.endsWith(escape);
    joined += continues ? trimmed.slice(0, -1) : trimmed;
    if (continues) continue;
    const head = splitInstruction(joined.trim());
    const takesHeredocs = ["RUN", "COPY", "ADD"].includes(head.keyword) && !parseExecForm(head.rest);
    const rest = takesHeredocs ? head.rest.replaceAll(SPACED_HEREDOC, removeSpace) : head.rest;
    const heredocs = takesHeredocs ? splitWords(rest).flatMap(readHeredoc) : [];
    if (head.keyword !== "") instructions.push({ line: first, ...head, rest, heredocs });
    [joined, first] = ["", 0];
  }
  return { directives, instructions };
}

function splitInstruction(text: string): Omit<DockerInstruction, "line" | "heredocs"> {
  const [head = "", trigger, keyword = ""] = /^(onbuild\s+)?(\S+)\s*/i.exec(text) ?? [];
  const flags: DockerInstructionFlag[] = [];
  let end = head.length;
  for (const { 0: word, index } of text.slice(head.length).matchAll(WORD)) {
    if (!/^--./.test(word)) break;
    const [name, value] = splitKeyValue(unquote(word.slice(2)));
    flags.push({ name, value });
    end = head.length + index + word.length;
  }
  const rest = text.slice(end).trimStart();
  return { isTrigger: trigger !== undefined, keyword: keyword.toUpperCase(), flags, rest };
}

export function printDockerInstruction({
  isTrigger,
  keyword,
  flags,
  rest,
  heredocs,
}: DockerInstruction): string {
  const printed = flags.map(({ name, value }) => {
    if (value === undefined) return `--${name}`;
    return `--${name}=${/[\s"'\\]/.test(value) ? `"${value.replaceAll(/["\\]/g, "\\$&")}"` : value}`;
  });
  const head = [...(isTrigger ? ["ONBUILD"] : []), keyword, ...printed, rest].join(" ");
  return [head, ...heredocs.flatMap(({ body, end }) => body.concat(end ?? []))].join("\n");
}

/** Splits text into words, keeping their quotes. */
export function splitWords(text: string): readonly string[] {
  return text.match(WORD) ?? [];
}

export function unquote(word: string): string {
  return word.replaceAll(
    /\\(.)|"((?:\\.|[^"\\])*)"|'([^']*)'/g,
    (_, escaped?: string, double?: string, single?: string) =>
      escaped ?? single ?? double?.replaceAll(/\\(["\\$])/g, "$1") ?? "",
  );
}

/** Splits at the first "=". */
export function splitKeyValue(text: string): readonly [string, string | undefined] {
  const at = text.indexOf("=");
  return at === -1 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}

/** The arguments of the exec form. Undefined for the shell form. */
export function parseExecForm(rest: string): readonly string[] | undefined {
  try {
    const value: unknown = JSON.parse(rest);
    return Array.isArray(value) && value.every((word) => typeof word === "string") ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Substitutes `$NAME`, `${NAME}`, `${NAME:-word}` and `${NAME:+word}`. Other forms, and a failed `${NAME:?}`, stay as written. */
export function expandVariables(text: string, values: ReadonlyMap<string, string>): string {
  return text.replaceAll(
    VARIABLE,
    (all, bare?: string, braced?: string, operator?: string, word?: string) => {
      const value = values.get(bare ?? braced ?? "");
      if (operator === undefined) return value ?? "";
      const isSet = value !== undefined && (value !== "" || !operator.startsWith(":"));
      if (operator.endsWith("+")) return isSet ? expandVariables(word ?? "", values) : "";
      if (isSet) return value;
      return operator.endsWith("-") ? expandVariables(word ?? "", values) : all;
    },
  );
}

const QUOTED_PART = new RegExp(String.raw`\\(["\\$])|${VARIABLE.source}|\$\{`, "g");
const WORD_PART = new RegExp(String.raw`\\(.)|'[^']*'|"(?:\\.|[^"\\])*"|${VARIABLE.source}|\$\{`, "g");
/** The maximum length of a variable's value. Without a limit, each ARG or ENV could multiply the length of the previous one. */
export const DOCKER_VARIABLE_LENGTH_MAX = 4_096;

/**
 * Removes quotes and substitutes variables in one pass, so that `'$A'` and `\$A` stay literal. In `values`, undefined marks an unknown
 * value. Returns undefined if the result is too long, or depends on an unknown value or on a form that `expandVariables` does not support.
 */
export function expandShellWord(
  text: string,
  values: ReadonlyMap<string, string | undefined>,
  parts = WORD_PART,
): string | undefined {
  const evaluatePart = ([all, escaped, bare, braced, operator, word = ""]: RegExpExecArray) => {
    if (escaped !== undefined) return escaped;
    if (all.startsWith("'")) return all.slice(1, -1);
    if (all.startsWith('"')) return expandShellWord(all.slice(1, -1), values, QUOTED_PART);
    const name = bare ?? braced;
    const value = values.get(name ?? "");
    if (name === undefined || (value === undefined && values.has(name))) return undefined;
    if (operator === undefined) return value ?? "";
    const isSet = value !== undefined && (value !== "" || !operator.startsWith(":"));
    if (operator.endsWith("+")) return isSet ? expandShellWord(word, values) : "";
    if (isSet) return value;
    return operator.endsWith("-") ? expandShellWord(word, values) : undefined;
  };
  let [result, end] = ["", 0];
  for (const match of text.matchAll(parts)) {
    const part = evaluatePart(match);
    if (part === undefined || result.length + part.length > DOCKER_VARIABLE_LENGTH_MAX) return undefined;
    result += text.slice(end, match.index) + part;
    end = match.index + match[0].length;
  }
  return result + text.slice(end);
}

const MOUNT_ALIASES: ReadonlyMap<string, string> = new Map([
  ["src", "source"],
  ["dst", "target"],
  ["destination", "target"],
  ["readonly", "ro"],
  ["readwrite", "rw"],
]);

/** Parses the options of a `--mount`, using canonical names. "type" is always set, and an option without a value is "true". */
export function parseRunMountFlag(value: string): Map<string, string> {
  const options = new Map([["type", "bind"]]);
  for (const field of value.split(",")) {
    const [key, text = "true"] = splitKeyValue(field);
    options.set(MOUNT_ALIASES.get(key.toLowerCase()) ?? key.toLowerCase(), text);
  }
  return options;
}

export function parseMounts({ flags }: DockerInstruction): readonly Map<string, string>[] {
  return flags.filter(({ name }) => name === "mount").map(({ value = "" }) => parseRunMountFlag(value));
}
