/** Downloads Git LFS objects with the batch API and its "basic" transfer, so that Slipway's machine needs no git-lfs program. */

import { createHash, randomUUID } from "node:crypto";
import { chmod, rm, stat, writeFile } from "node:fs/promises";
import type { IncomingMessage, OutgoingHttpHeaders } from "node:http";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import { asRecord } from "../model/as-record.ts";
import { errorSummary } from "../model/error-messages.ts";
import { diskFullError, isDiskFull } from "../storage/free-space.ts";
import { renameWithRetry } from "../storage/rename-with-retry.ts";
import { isHttpUrl, isWithinRepository } from "./allowed-remotes.ts";
import type { LfsObject } from "./external-files.ts";
import { GitFetchError, redactCredentials, type GitRemote } from "./remote-git.ts";
import { authorizationHeader, sendRemoteRequest, type RemoteHttpOptions } from "./remote-http.ts";

const MEDIA_TYPE = "application/vnd.git-lfs+json";
/** GitHub accepts no more objects in one request. */
const BATCH_OBJECTS_MAX = 100;
const BATCH_RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
const CONCURRENT_DOWNLOADS = 8;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const REDIRECTS_MAX = 5;
const RETRY_DELAYS_MS = [100, 1_000];
/** The codes of an object that is missing, removed or invalid. Others, such as 403 for an exhausted quota, are server failures. */
const MISSING_OBJECT_CODES = new Set<unknown>([404, 410, 422]);

export interface LfsDownload extends LfsObject {
  /** The file to overwrite once the content is verified. It keeps its mode. */
  readonly destination: string;
}

export interface LfsDownloadResult {
  /** The objects that were not downloaded, with the reasons. Their files are unchanged. */
  readonly missing: ReadonlyMap<LfsDownload, string>;
  /** Set if the server failed or denied access, or if the time ran out. The remaining objects were then not requested. */
  readonly failure?: string;
}

interface DownloadAction {
  readonly url: URL;
  readonly headers: Readonly<Record<string, unknown>>;
}

export async function downloadLfsObjects(
  server: GitRemote,
  objects: readonly LfsDownload[],
  options: RemoteHttpOptions,
): Promise<LfsDownloadResult> {
  const pending = new Set(objects);
  const missing = new Map<LfsDownload, string>();
  try {
    // Each batch is requested just before its downloads, because download URLs expire.
    for (let start = 0; start < objects.length; start += BATCH_OBJECTS_MAX)
      await withRetries(options.signal, async () => {
        const batch = objects.slice(start, start + BATCH_OBJECTS_MAX).filter((object) => pending.has(object));
        const failures: unknown[] = [];
        const entries = await requestBatch(server, batch, options);
        const queue = batch.values();
        const work = async (): Promise<void> => {
          for (const object of queue) {
            const action = toAction(entries.get(object.oid));
            const reason =
              typeof action === "string" ? action : await download(server, action, object, options);
            if (reason !== undefined) missing.set(object, reason);
            pending.delete(object);
          }
        };
        // All downloads must end first, because the caller then stores or deletes their directory.
        await Promise.all(
          Array.from({ length: CONCURRENT_DOWNLOADS }, () => work().catch((error) => failures.push(error))),
        );
        if (failures.length > 0) throw failures[0];
      });
    return { missing };
  } catch (error) {
    const isTimeout = (options.signal.reason as Error | undefined)?.name === "TimeoutError";
    if (!isTimeout) options.signal.throwIfAborted();
    if (isDiskFull(error)) throw diskFullError("The disk became full during a Git LFS download.");
    const failure = isTimeout
      ? "Fetching Git LFS files timed out."
      : `A Git LFS download failed: ${redactCredentials(errorSummary(error), server).replace(/\.?$/, ".")}`;
    for (const object of pending) missing.set(object, failure);
    return { missing, failure };
  }
}

async function withRetries(signal: AbortSignal, work: () => Promise<void>): Promise<void> {
  for (const delayMs of RETRY_DELAYS_MS) {
    try {
      return await work();
    } catch (error) {
      if (signal.aborted || isDiskFull(error)) throw error;
      await sleep(delayMs);
    }
  }
  return work();
}

/** Returns the response's entries by object ID. */
async function requestBatch(
  server: GitRemote,
  batch: readonly LfsObject[],
  options: RemoteHttpOptions,
): Promise<ReadonlyMap<unknown, unknown>> {
  const url = new URL(`${server.url}/objects/batch`);
  const objects = batch.map(({ oid, size }) => ({ oid, size }));
  const body = JSON.stringify({ operation: "download", transfers: ["basic"], objects });
  const headers = { accept: MEDIA_TYPE, "content-type": MEDIA_TYPE, ...authorizationHeader(server) };
  const response = await sendRemoteRequest(url, { headers, body }, options);
  if (response.statusCode !== 200) {
    response.destroy();
    throw new GitFetchError(
      `${statusText(response, url)} Check that Git LFS is enabled, its quota, and the token.`,
    );
  }
  const bytes = await buffer(limited(response, BATCH_RESPONSE_BYTES_MAX));
  try {
    const entries = asRecord(JSON.parse(bytes.toString()))["objects"] as readonly unknown[];
    return new Map(entries.map((entry) => [asRecord(entry)["oid"], entry]));
  } catch {
    throw new GitFetchError(`${url.origin} sent an invalid batch response.`);
  }
}

/** Returns the reason instead if the server lacks the object. */
function toAction(entry: unknown): DownloadAction | string {
  const { error, actions } = asRecord(entry);
  const { code } = asRecord(error);
  if (MISSING_OBJECT_CODES.has(code))
    return `The Git LFS server reports error ${Number(code)} for them. To upload missing objects: git lfs push --all origin`;
  if (typeof code === "number") throw new GitFetchError(`The server reports error ${code} for an object.`);
  const { href, header } = asRecord(asRecord(actions)["download"]);
  return { url: toDownloadUrl(href), headers: asRecord(header) };
}

function toDownloadUrl(text: unknown, base?: URL): URL {
  const url = typeof text === "string" ? URL.parse(text, base?.href) : null;
  if (url === null || !isHttpUrl(url))
    throw new GitFetchError("The server provided no HTTP URL for an object.");
  return url;
}

/** Returns the reason if the storage lacks the object. */
async function download(
  server: GitRemote,
  action: DownloadAction,
  object: LfsDownload,
  options: RemoteHttpOptions,
): Promise<string | undefined> {
  let { url } = action;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const response = await sendRemoteRequest(url, { headers: headersFor(url, action, server) }, options);
    const { statusCode = 0, headers } = response;
    if (statusCode === 200) {
      await saveObject(response, object).finally(() => response.destroy());
      return undefined;
    }
    response.destroy();
    if (MISSING_OBJECT_CODES.has(statusCode)) return statusText(response, url);
    if (!REDIRECTS.has(statusCode)) throw new GitFetchError(statusText(response, url));
    url = toDownloadUrl(headers.location, url);
  }
  throw new GitFetchError(`${action.url.origin} redirects too often.`);
}

async function saveObject(response: IncomingMessage, { oid, size, destination }: LfsDownload): Promise<void> {
  const hash = createHash("sha256");
  let bytes = 0;
  const content = async function* (): AsyncGenerator<Buffer> {
    for await (const chunk of limited(response, size)) {
      hash.update(chunk);
      bytes += chunk.length;
      yield chunk;
    }
  };
  const partial = join(dirname(destination), randomUUID());
  try {
    await writeFile(partial, content());
    if (bytes !== size || hash.digest("hex") !== oid)
      throw new GitFetchError(`Object ${oid} does not match the size and SHA-256 of its pointer.`);
    await chmod(partial, (await stat(destination)).mode);
    await renameWithRetry(partial, destination);
  } finally {
    await rm(partial, { force: true });
  }
}

function statusText({ statusCode }: IncomingMessage, { origin }: URL): string {
  return `${origin} responded with status ${statusCode}.`;
}

/**
 * A server may name a download URL on another host, such as a bucket. Gitea and GitLab also copy the token into the action's
 * headers, so it is removed from them for every URL outside the repository.
 */
function headersFor(url: URL, action: DownloadAction, server: GitRemote): OutgoingHttpHeaders {
  const isOwn = isWithinRepository(url, server);
  const headers: OutgoingHttpHeaders = isOwn ? authorizationHeader(server) : {};
  if (url.origin !== action.url.origin) return headers;
  for (const [name, value] of Object.entries(action.headers))
    if (typeof value === "string" && (isOwn || redactCredentials(value, server) === value))
      headers[name.toLowerCase()] = value;
  return headers;
}

async function* limited(response: IncomingMessage, bytesMax: number): AsyncGenerator<Buffer> {
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new GitFetchError(`A response exceeds the expected ${bytesMax} bytes.`);
    yield chunk;
  }
}
