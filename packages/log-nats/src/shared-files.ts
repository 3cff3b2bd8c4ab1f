/**
 * Stores files as pieces with the subjects `part.ID.0`, `part.ID.1`, and so on. A file is complete once it has a message
 * with the subject `file.NAME.ID.PIECES`, so a single request can list all files.
 */

import { randomBytes } from "node:crypto";

import { FileIncompleteError, rechunk, type SharedFiles } from "@holdfast/storage/shared";

import type { NatsChunkStore } from "./chunk-store.ts";

/**
 * The age after which pieces that belong to no complete file are assumed to be left over from a crashed writer. The value
 * allows for minutes of clock skew.
 */
const ABANDONED_MS = 60 * 60 * 1_000;

type File = { readonly name: string; readonly id: string; readonly pieces: number };

export function createNatsSharedFiles(chunks: NatsChunkStore): SharedFiles {
  const list = async (): Promise<readonly File[]> => (await chunks.list("file")).map(parseFileSubject);
  const remove = async (name: string): Promise<void> => {
    const files = (await list()).filter((file) => file.name === name);
    if (files.length > 0) await chunks.remove(`file.${encodeSubjectToken(name)}`);
    for (const { id } of files) await chunks.remove(`part.${id}`);
  };
  return {
    async list() {
      return [...new Set((await list()).map(({ name }) => name))].toSorted();
    },

    async write(name, contents) {
      await remove(name);
      await removeAbandoned(chunks, await list());
      const id = `${Date.now()}-${randomBytes(8).toString("hex")}`;
      let count = 0;
      try {
        for await (const chunk of rechunk(contents, chunks.bytesMax))
          await chunks.write(`part.${id}.${count++}`, chunk);
      } catch (error) {
        await chunks.remove(`part.${id}`).catch(() => undefined);
        throw error;
      }
      // If this write fails, keep the pieces, because the server may have stored the message anyway.
      await chunks.write(`file.${encodeSubjectToken(name)}.${id}.${count}`, new Uint8Array(0));
    },

    async *read(name) {
      const file = (await list()).find((each) => each.name === name);
      if (file === undefined) throw new Error(`File ${name} does not exist`);
      for (let number = 0; number < file.pieces; number++) {
        const chunk = await chunks.read(`part.${file.id}.${number}`);
        if (chunk === undefined) throw new FileIncompleteError(name);
        yield chunk;
      }
    },

    remove,
  };
}

async function removeAbandoned(chunks: NatsChunkStore, files: readonly File[]): Promise<void> {
  const complete = new Set(files.map(({ id }) => id));
  const ids = new Set((await chunks.list("part")).map((subject) => subject.split(".")[1] ?? ""));
  for (const id of ids)
    if (!complete.has(id) && Date.now() - Number.parseInt(id, 10) > ABANDONED_MS)
      await chunks.remove(`part.${id}`);
}

/** Encodes a name as a subject token, which cannot contain dots or spaces. */
export function encodeSubjectToken(name: string): string {
  return Buffer.from(name).toString("base64url");
}

function parseFileSubject(subject: string): File {
  const [, name = "", id = "", chunks = ""] = subject.split(".");
  return { name: Buffer.from(name, "base64url").toString(), id, pieces: Number(chunks) };
}
