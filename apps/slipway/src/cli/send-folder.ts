import { createHash } from "node:crypto";
import { createReadStream, openAsBlob } from "node:fs";
import { mkdtemp, rm, stat } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";

import { findSource } from "../machine/build/source.ts";
import { packInto } from "../machine/store/archive-file.ts";
import type { SlipwayClient, UploadedSource } from "../web/api/client.ts";

const TRIES_MAX = 3;

/**
 * Sends the source of an application to a Slipway on another machine. `deploy` is called before the source is on its way: so the
 * deployment shows what it waits for. `onNotice` is told what the user may not expect.
 */
export async function sendFolder<Result>(
  directory: string,
  client: SlipwayClient,
  deploy: (source: UploadedSource) => Promise<Result>,
  onNotice: (notice: string) => void,
): Promise<Result> {
  const work = await mkdtemp(join(tmpdir(), "slipway-"));
  try {
    const found = findSource(directory, work);
    const { name, root, folder, leaveOut } = found;
    const file = join(work, "source");
    await packInto(file, root, { leaveOut });
    for (const notice of found.notices) onNotice(notice);
    const upload = await client.createUpload({
      bytes: (await stat(file)).size,
      sha256: await digestOf(file),
    });
    const origin = `${hostname()}:${directory}`;
    const source = { upload: upload.upload, name, origin, ...(folder === undefined ? {} : { folder }) };
    const begun = await deploy(source);
    for (let tries = 1; ; tries++) {
      try {
        await client.upload(upload, await openAsBlob(file));
        return begun;
      } catch (error) {
        // What `fetch` throws when the connection broke. Sending it again does no harm.
        if (!(error instanceof TypeError) || tries === TRIES_MAX) throw error;
      }
    }
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function digestOf(file: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of createReadStream(file) as AsyncIterable<Uint8Array>) hash.update(piece);
  return hash.digest("hex");
}
