import { createHash } from "node:crypto";
import { createReadStream, openAsBlob } from "node:fs";
import { mkdtemp, rm, stat } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { inspectApp } from "../builders/app-source.ts";
import type { UploadGrant } from "../operations/source-uploads.ts";
import { packArchive } from "../storage/archive-file.ts";
import {
  isBucketUploadUrl,
  SlipwayError,
  type SlipwayClient,
  type UploadedSource,
} from "../web/api/client.ts";

const ATTEMPTS_MAX = 3;
/** The maximum number of attempts while the store is unavailable. With backoff, they take about half an hour. */
const OUTAGE_ATTEMPTS_MAX = 65;
const PAUSE_S_MAX = 30;

/**
 * Uploads an application's source to a remote Slipway. Calls `deploy` before uploading, so that the deployment is already
 * visible as waiting for its source. `onNotice` receives notices for the user.
 */
export async function uploadSource<Result>(
  directory: string,
  client: SlipwayClient,
  deploy: (source: UploadedSource) => Promise<Result>,
  onNotice: (notice: string) => void,
): Promise<Result> {
  const work = await mkdtemp(join(tmpdir(), "slipway-"));
  try {
    const found = inspectApp(directory, work);
    const { name, root, folder, leaveOut } = found;
    const file = join(work, "source");
    await packArchive(file, root, { leaveOut });
    for (const notice of found.notices) onNotice(notice);
    const upload = await client.createUpload({
      bytes: (await stat(file)).size,
      sha256: await computeDigest(file),
    });
    const origin = `${hostname()}:${directory}`;
    const source = { upload: upload.upload, name, origin, ...(folder === undefined ? {} : { folder }) };
    const started = await deploy(source);
    if (isBucketUploadUrl(upload.url)) await sendToBucket(client, upload, file, onNotice);
    else await sendToSlipway(client, upload, file);
    return started;
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function sendToSlipway(client: SlipwayClient, upload: UploadGrant, file: string): Promise<void> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await client.upload(upload, await openAsBlob(file));
    } catch (error) {
      // `fetch` throws a TypeError when the connection breaks. Retrying the upload is safe.
      if (!(error instanceof TypeError) || attempts === ATTEMPTS_MAX) throw error;
    }
  }
}

/**
 * Uploads to the bucket, retrying while the object store is unavailable. Also retries a rejected upload, because a new URL
 * signed with Slipway's latest credentials may be accepted.
 */
async function sendToBucket(
  client: SlipwayClient,
  first: UploadGrant,
  file: string,
  onNotice: (message: string) => void,
): Promise<void> {
  for (let upload = first, attempts = 1, rejections = 0; ; attempts++) {
    try {
      await client.upload(upload, await openAsBlob(file));
      // If this request fails, Slipway still detects the upload through the object store's event or by polling.
      return await client.completeUpload(upload.upload).catch(() => undefined);
    } catch (error) {
      if (!(error instanceof SlipwayError)) throw error;
      if (error.status < 500 && error.status !== 429) rejections += 1;
      if (rejections === ATTEMPTS_MAX || attempts === OUTAGE_ATTEMPTS_MAX) throw error;
      const seconds = Math.min(2 ** (attempts - 1), PAUSE_S_MAX);
      onNotice(`${error.message} Retrying in ${seconds} s.`);
      await sleep(seconds * 1_000);
      upload = await client.renewUpload(first.upload).catch(() => first);
    }
  }
}

async function computeDigest(file: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(file) as AsyncIterable<Uint8Array>) hash.update(chunk);
  return hash.digest("hex");
}
