import { packet, FLUSH } from "./packets.ts";

/** What Git's `receive-pack` says has become of a push: one entry for each branch or tag. */
export interface PushedRef {
  readonly name: string;
  /** Undefined: it was taken. */
  readonly refusal: string | undefined;
  /** Further lines about it. */
  readonly options: readonly string[];
}

export interface PushReport {
  /** "unpack ok", or why not. */
  readonly unpack: string;
  readonly refs: readonly PushedRef[];
}

export function readReport(lines: readonly string[]): PushReport {
  const refs: PushedRef[] = [];
  let unpack = "";
  for (const line of lines.map((each) => each.trimEnd())) {
    const [word, name = "", ...rest] = line.split(" ");
    const last = refs.at(-1);
    if (word === "unpack") unpack = line;
    else if (word === "ok") refs.push({ name, refusal: undefined, options: [] });
    else if (word === "ng") refs.push({ name, refusal: rest.join(" "), options: [] });
    else if (last !== undefined) refs[refs.length - 1] = { ...last, options: [...last.options, line] };
  }
  return { unpack, refs };
}

export function writeReport({ unpack, refs }: PushReport): Buffer {
  const lines = refs.flatMap(({ name, refusal, options }) =>
    refusal === undefined ? [`ok ${name}`, ...options] : [`ng ${name} ${refusal}`],
  );
  return Buffer.concat([...[unpack, ...lines].map((line) => packet(`${line}\n`)), FLUSH]);
}
