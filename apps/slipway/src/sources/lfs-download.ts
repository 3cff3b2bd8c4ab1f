/** Downloads Git LFS objects with the batch API and its "basic" transfer, so that Slipway's machine needs no git-lfs program. */

import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import type { IncomingMessage, OutgoingHttpHeaders } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import { asRecord } from "../model/as-record.ts";
import { errorSummary } from "../model/error-messages.ts";
import { diskFullError, isDiskFull } from "../storage/free-space.ts";
import { isHttpUrl, isWithinRepository } from "./allowed-remotes.ts";
import type { LfsObject } from "./external-files.ts";
import { GitFetchError, redactCredentials, type GitRemote } from "./remote-git.ts";
import {
  authorizationHeader,
  rejectionOf,
  sendRemoteRequest,
  type RemoteHttpOptions,
} from "./remote-http.ts";

const MEDIA_TYPE = "application/vnd.git-lfs+json";
/** GitHub accepts no more objects in one request. */
const BATCH_OBJECTS_MAX = 100;
const BATCH_RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
const CONCURRENT_DOWNLOADS = 8;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const REDIRECTS_MAX = 5;
const RETRY_DELAYS_MS = [100, 1_000];
/** The codes of an object that is missing, forbidden, removed or invalid. */
const PERMANENT_OBJECT_CODES = new Set<unknown>([403, 404, 410, 422]);

export interface LfsDownload extends LfsObject {
  /** The file to overwrite. It keeps its mode. */
  readonly destination: string;
}

interface DownloadAction {
  readonly url: URL;
  readonly headers: Readonly<Record<string, unknown>>;
}

/**
 * Returns the objects that the server rejects permanently, with the reasons. Their files are unchanged.
 *
 * @throws GitFetchError if a later attempt can succeed. Files may then have partial or unverified content.
 */
export async function downloadLfsObjects(
  server: GitRemote,
  objects: readonly LfsDownload[],
  options: RemoteHttpOptions,
): Promise<ReadonlyMap<LfsDownload, string>> {
  const rejected = new Map<LfsDownload, string>();
  // Each batch is requested just before its downloads, because download URLs expire.
  for (let start = 0; start < objects.length; start += BATCH_OBJECTS_MAX) {
    const batch = objects.slice(start, start + BATCH_OBJECTS_MAX);
    let pending = batch;
    await withRetries(server, options.signal, async () => {
      const failures: unknown[] = [];
      const entries = await requestBatch(server, pending, options);
      const queue = [...pending].values();
      const work = async (): Promise<void> => {
        for (const object of queue) {
          const action = typeof entries === "string" ? entries : toAction(entries.get(object.oid));
          const reason =
            typeof action === "string" ? action : await download(server, action, object, options);
          if (reason !== undefined) rejected.set(object, reason);
          pending = pending.filter((other) => other !== object);
        }
      };
      // All downloads must end first, because the caller deletes their directory after a failure.
      await Promise.all(
        Array.from({ length: CONCURRENT_DOWNLOADS }, () => work().catch((error) => failures.push(error))),
      );
      if (failures.length > 0) throw failures[0];
    });
  }
  return rejected;
}

async function withRetries(server: GitRemote, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      signal.throwIfAborted();
      if (isDiskFull(error)) throw diskFullError("The disk became full during a Git LFS download.");
      const delayMs = RETRY_DELAYS_MS[attempt];
      if (delayMs === undefined)
        throw new GitFetchError(
          `A Git LFS download failed: ${redactCredentials(errorSummary(error), server)}`,
        );
      await sleep(delayMs);
    }
  }
}

/** Returns the response's entries by object ID, or the reason why the server rejects the request. */
async function requestBatch(
  server: GitRemote,
  batch: readonly LfsObject[],
  options: RemoteHttpOptions,
): Promise<ReadonlyMap<unknown, unknown> | string> {
  const url = new URL(`${server.url}/objects/batch`);
  const objects = batch.map(({ oid, size }) => ({ oid, size }));
  const body = JSON.stringify({ operation: "download", transfers: ["basic"], objects });
  const headers = { accept: MEDIA_TYPE, "content-type": MEDIA_TYPE, ...authorizationHeader(server) };
  const response = await sendRemoteRequest(url, { headers, body }, options);
  const rejection = rejectionOf(response, url);
  if (rejection !== undefined) return `${rejection} Check that Git LFS is enabled, its quota, and the token.`;
  const bytes = await buffer(limited(response, BATCH_RESPONSE_BYTES_MAX));
  try {
    const entries = asRecord(JSON.parse(bytes.toString()))["objects"] as readonly unknown[];
    return new Map(entries.map((entry) => [asRecord(entry)["oid"], entry]));
  } catch {
    throw new GitFetchError(`${url.origin} sent an invalid batch response.`);
  }
}

/** Returns the reason instead if the server rejects the object. */
function toAction(entry: unknown): DownloadAction | string {
  const { error, actions } = asRecord(entry);
  const { code } = asRecord(error);
  if (PERMANENT_OBJECT_CODES.has(code))
    return `The Git LFS server reports error ${Number(code)} for them. To upload missing objects: git lfs push --all origin`;
  const { href, header } = asRecord(asRecord(actions)["download"]);
  return { url: toDownloadUrl(href), headers: asRecord(header) };
}

function toDownloadUrl(text: unknown, base?: URL): URL {
  const url = typeof text === "string" ? URL.parse(text, base?.href) : null;
  if (url === null || !isHttpUrl(url))
    throw new GitFetchError("The server provided no HTTP URL for an object.");
  return url;
}

/** Returns the reason if the server rejects the download. */
async function download(
  server: GitRemote,
  action: DownloadAction,
  { oid, size, destination }: LfsDownload,
  options: RemoteHttpOptions,
): Promise<string | undefined> {
  let { url } = action;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const response = await sendRemoteRequest(url, { headers: headersFor(url, action, server) }, options);
    const { statusCode = 0, headers } = response;
    if (REDIRECTS.has(statusCode)) {
      response.destroy();
      url = toDownloadUrl(headers.location, url);
      continue;
    }
    const rejection = rejectionOf(response, url);
    if (rejection !== undefined) return rejection;
    const hash = createHash("sha256");
    let bytes = 0;
    const content = async function* (): AsyncGenerator<Buffer> {
      for await (const chunk of limited(response, size)) {
        hash.update(chunk);
        bytes += chunk.length;
        yield chunk;
      }
    };
    await writeFile(destination, content()).finally(() => response.destroy());
    if (bytes === size && hash.digest("hex") === oid) return undefined;
    throw new GitFetchError(`Object ${oid} does not match the size and SHA-256 of its pointer.`);
  }
  throw new GitFetchError(`${action.url.origin} redirects too often.`);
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
