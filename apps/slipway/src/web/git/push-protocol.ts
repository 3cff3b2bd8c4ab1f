/** The three messages of a push: the server's ref advertisement, the client's update request, and the status report. */

import { GIT_NULL_OBJECT_ID, type RefUpdate } from "../../sources/git-repositories.ts";
import { GIT_FLUSH_PACKET, encodeGitPacket, readGitPacketsUntilFlush } from "./pkt-line.ts";

const CAPABILITIES =
  "report-status delete-refs side-band-64k quiet atomic ofs-delta push-options object-format=sha1";
/** Git always has this object, even in an empty repository. */
const EMPTY_TREE = "4b825dc642cb6eb9a060e54bf8d69288fbee4904";
const UPDATE = /^([\da-f]{40}) ([\da-f]{40}) (refs\/[!-~\u0080-\u{10ffff}]+)$/u;

/** The pseudo-ref name that advertises a commit which the server already has, so that the client does not send it. */
export const GIT_HAVE_REF = ".have";

export type GitRef = readonly [name: string, object: string];

export interface GitReceivePackRequest {
  readonly updates: readonly RefUpdate[];
  readonly isShallow: boolean;
  readonly capabilities: readonly string[];
  /** The values of `git push --push-option`. */
  readonly options: readonly string[];
  /** The packed objects. Empty if the push only deletes refs. */
  readonly pack: AsyncIterable<Uint8Array>;
}

export function encodeGitRefAdvertisement(refs: readonly GitRef[]): Buffer {
  const real = refs.filter(([, object]) => object !== GIT_NULL_OBJECT_ID);
  const empty = refs.filter(([, object]) => object === GIT_NULL_OBJECT_ID);
  // Some clients take zeros in the first line to mean that there are no refs at all.
  if (real.length === 0)
    real.push(empty.length === 0 ? ["capabilities^{}", GIT_NULL_OBJECT_ID] : [GIT_HAVE_REF, EMPTY_TREE]);
  const lines = [...real, ...empty].map(
    ([name, object], index) => `${object} ${name}${index === 0 ? `\0${CAPABILITIES}` : ""}\n`,
  );
  return Buffer.concat([...lines.map((line) => encodeGitPacket(line)), GIT_FLUSH_PACKET]);
}

export async function readGitPushRequest(body: AsyncIterable<Uint8Array>): Promise<GitReceivePackRequest> {
  const { lines, rest } = await readGitPacketsUntilFlush(body);
  const commands = lines.filter((line) => !line.startsWith("shallow ")).map((line) => line.split("\0"));
  const updates = commands.map(([command = ""]) => {
    const [, from, to, name] = UPDATE.exec(command) ?? [];
    if (from === undefined || to === undefined || name === undefined)
      throw new Error("The request contains a line that is not a valid ref update.");
    return { name, from, to };
  });
  const capabilities = commands[0]?.[1]?.split(" ") ?? [];
  const { lines: options, rest: pack } = capabilities.includes("push-options")
    ? await readGitPacketsUntilFlush(rest)
    : { lines: [], rest };
  return { updates, isShallow: commands.length < lines.length, capabilities, options, pack };
}

/**
 * Encodes the status report. `unpack` is "ok", or the reason the objects were rejected. `rejections` contains the reason for
 * each rejected ref.
 */
export function encodeGitPushReport(
  unpack: string,
  updates: readonly RefUpdate[],
  rejections: ReadonlyMap<string, string>,
): Buffer {
  const lines = updates.map(({ name }) => {
    const rejection = rejections.get(name);
    return rejection === undefined ? `ok ${name}` : `ng ${name} ${rejection}`;
  });
  const all = [`unpack ${unpack}`, ...lines].map((line) =>
    encodeGitPacket(`${line.replaceAll("\n", " ")}\n`),
  );
  return Buffer.concat([...all, GIT_FLUSH_PACKET]);
}
