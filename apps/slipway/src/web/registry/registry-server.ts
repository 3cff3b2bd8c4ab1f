import { ReadableStream as NodeStream } from "node:stream/web";

import { TerminalError } from "@holdfast/sdk/v1";

import type { ImageResolver } from "../../images/image-service.ts";
import { deriveImageConfig } from "../../images/inspect-image.ts";
import { parseOciManifest, readOciDocument, type ImageManifest } from "../../images/manifests.ts";
import { toDnsLabel } from "../../model/dns-label.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { DIGEST_PATTERN, LATEST_TAG, IMAGE_TAG_PATTERN } from "../../model/image-name.ts";
import { StoreUnavailableError, type BlobRange } from "../../model/interfaces/blobs.ts";
import { jsonLimitError } from "../../model/json-errors.ts";
import { MATCH_ALL_GIT_TAGS, matchesImageTagPatterns } from "../../model/preview-tags.ts";
import { isInTokenScope, type ProjectScope } from "../../model/token-scope.ts";
import { RefusedError, requireProjectAccess } from "../../operations/dependencies.ts";
import { requireContainerSupport, type DeploymentOperations } from "../../operations/deployments.ts";
import { isDiskFull } from "../../storage/free-space.ts";
import { extractToken, type ApiCaller } from "../api/access.ts";
import { ApiError } from "../api/problem-details.ts";
import { RegistryBlobUploads, REGISTRY_UPLOAD_LIMITS, type BlobUploadLimits } from "./blob-uploads.ts";
import { digestMismatch, RegistryError } from "./registry-error.ts";

const PATH = /^\/v2\/(.+)\/(manifests|blobs\/uploads|blobs|tags)\/([^/]*)$/;

export interface RegistryServerOptions {
  readonly images: ImageResolver;
  readonly deployments: DeploymentOperations;
  readonly onWarning: (message: string) => void;
  readonly limits?: Partial<BlobUploadLimits>;
  /** Patterns for the tags that start previews. Defaults to all tags. */
  readonly previewTags?: readonly string[];
}

/** Throws `ApiError` unless the caller has the role. */
export type RegistryAuthorizer = (role: "read" | "deploy") => Promise<ApiCaller>;

interface ParsedRequest {
  readonly request: Request;
  readonly query: URLSearchParams;
  readonly project: string;
  /** The last path segment: a digest, a tag or an upload id. */
  readonly item: string;
  readonly actor: string;
  readonly scope: ProjectScope;
}

const REGION = { actor: "region", scope: undefined };

/**
 * Slipway's built-in registry, which implements the OCI distribution specification. Each repository is a project, and
 * pushing a tag deploys the image.
 *
 * Crash safety: the blobs and the manifest are stored first. One transaction then records the deployment, which serves as
 * the tag. A crash before that transaction leaves only unused blobs. If the crash happens after the transaction, Slipway
 * resumes the deployment at its next start, and a repeated push finds that deployment.
 */
export class ImageRegistryServer {
  readonly #options: RegistryServerOptions;
  readonly #uploads: RegistryBlobUploads;

  constructor(options: RegistryServerOptions) {
    this.#options = options;
    const { imageStore, workDirectory } = options.images;
    this.#uploads = new RegistryBlobUploads(imageStore, workDirectory, {
      ...REGISTRY_UPLOAD_LIMITS,
      ...options.limits,
    });
  }

  /** Handles requests under /v2/. Never rejects. */
  async answer(request: Request, admit: RegistryAuthorizer): Promise<Response> {
    try {
      const isReading = request.method === "GET" || request.method === "HEAD";
      const isRegion =
        isReading &&
        extractToken(request.headers.get("authorization") ?? "") === this.#options.images.pullPass;
      return await this.#route(request, isRegion ? REGION : await admit(isReading ? "read" : "deploy"));
    } catch (error) {
      const { status, code, message, headers } = this.#toError(error, request);
      return json(status, { errors: [{ code, message }] }, headers);
    }
  }

  async #route(request: Request, { actor, scope }: Pick<ApiCaller, "actor" | "scope">): Promise<Response> {
    const { pathname, searchParams: query } = new URL(request.url);
    const method = request.method === "HEAD" ? "GET" : request.method;
    if (method === "GET" && /^\/v2\/?$/.test(pathname)) return json(200, {});
    const [, project = "", kind, item = ""] = PATH.exec(pathname.replaceAll(/%3a/gi, ":")) ?? [];
    if (kind === undefined)
      throw new RegistryError(404, "UNSUPPORTED", `The registry does not support the path ${pathname}.`);
    // A HEAD response cannot carry a message. After a 404, the client starts its upload and gets the real error then.
    if (request.method === "HEAD" && !isInTokenScope(scope, project))
      throw new RegistryError(404, "NAME_UNKNOWN", `Repository ${project} does not exist.`);
    if (toDnsLabel(project) !== project)
      throw new RegistryError(
        request.method === "HEAD" ? 404 : 400,
        "NAME_INVALID",
        `"${project}" is not a valid project name. Use "${toDnsLabel(project)}".`,
      );
    requireProjectAccess(scope, project);
    if (method !== "GET") requireContainerSupport(this.#options.images);
    const call = { request, query, project, item, actor, scope };
    if (kind === "blobs/uploads")
      return item === "" && method === "POST" ? this.#begin(call) : this.#continueUpload(call);
    if (kind === "manifests" && method === "PUT") return this.#putManifest(call);
    if (method !== "GET")
      throw new RegistryError(
        405,
        "UNSUPPORTED",
        "The registry does not support this method. Images are deleted with their deployments.",
      );
    if (kind === "tags") return this.#tags(call);
    return kind === "blobs" ? this.#blob(call) : this.#manifest(call);
  }

  async #begin(call: ParsedRequest): Promise<Response> {
    const { query, project, scope } = call;
    const { imageStore, access } = this.#options.images;
    const mount = query.get("mount") ?? "";
    if (DIGEST_PATTERN.test(mount) && (await access.canRead(scope, mount)) && (await imageStore.has(mount)))
      return created(project, "blobs", mount);
    if (!query.has("digest")) return this.#progress(202, project, this.#uploads.begin(project));
    const digest = checkedDigest(query.get("digest"));
    return this.#finish(call, this.#uploads.begin(project), digest);
  }

  async #finish({ request, project }: ParsedRequest, id: string, digest: string): Promise<Response> {
    await this.#uploads.finish(id, request.body ?? [], digest);
    this.#options.images.access.recordUpload(project, digest);
    return created(project, "blobs", digest);
  }

  async #continueUpload(call: ParsedRequest): Promise<Response> {
    const { request, query, project, item: id } = call;
    this.#uploads.requireIn(project, id);
    const { method, headers, body } = request;
    if (method === "DELETE") {
      await this.#uploads.cancel(id);
      return send(204, null);
    }
    if (method !== "PATCH" && method !== "PUT") return this.#progress(204, project, id);
    const range = headers.get("content-range");
    const isInOrder =
      range === null || Number(/^(?:bytes )?(\d+)-/.exec(range)?.[1]) === this.#uploads.bytesOf(id);
    if (!isInOrder) return this.#progress(416, project, id);
    if (method === "PATCH") {
      await this.#uploads.append(id, body ?? []);
      return this.#progress(202, project, id);
    }
    return this.#finish(call, id, checkedDigest(query.get("digest")));
  }

  #progress(status: number, project: string, id: string): Response {
    return send(status, null, {
      Location: `/v2/${project}/blobs/uploads/${id}`,
      Range: `0-${Math.max(0, this.#uploads.bytesOf(id) - 1)}`,
      "Docker-Upload-UUID": id,
    });
  }

  async #putManifest(call: ParsedRequest): Promise<Response> {
    const { request, project, item, scope } = call;
    const { imageStore, access } = this.#options.images;
    const bytes = await readOciDocument(request.body ?? []);
    if (bytes === undefined) throw new RegistryError(413, "SIZE_INVALID", "A manifest must not exceed 4 MB.");
    const manifest = parseOciManifest(bytes);
    if (manifest === undefined)
      throw new RegistryError(
        400,
        "MANIFEST_INVALID",
        jsonLimitError(Buffer.from(bytes).toString()) ??
          "The body is not an OCI or Docker (1.10 or later) manifest or index.",
      );
    const isTag = IMAGE_TAG_PATTERN.test(item);
    if (!isTag && checkedDigest(item) !== manifest.digest) throw digestMismatch(item, manifest.digest);
    const lacking = (await access.hiddenPart(scope, manifest)) ?? (await imageStore.lacking(manifest));
    if (lacking !== undefined)
      throw new RegistryError(
        400,
        "MANIFEST_BLOB_UNKNOWN",
        `${lacking} is missing or does not match the manifest. Push the image again.`,
      );
    await imageStore.putManifest(manifest);
    access.recordUpload(project, manifest.digest);
    if (isTag) await this.#deploy(call, manifest);
    return created(project, "manifests", manifest.digest);
  }

  async #deploy({ project, item: tag, actor, scope }: ParsedRequest, manifest: ImageManifest): Promise<void> {
    const { images, deployments, previewTags = MATCH_ALL_GIT_TAGS } = this.#options;
    if (tag !== LATEST_TAG && !matchesImageTagPatterns(previewTags, tag))
      return deployments.storeTag(project, tag, manifest.digest, scope);
    // Reject an image that cannot run during the push, because the client is not notified of later failures.
    await deriveImageConfig(images.imageStore, manifest, { image: `${project}:${tag}` });
    await deployments.create({
      name: project,
      project,
      ...(tag !== LATEST_TAG && { environment: tag, naming: "tag" }),
      origin: `docker push to ${project}`,
      source: { kind: "image", image: `${project}@${manifest.digest}`, tag },
      trigger: "push",
      actor,
      scope,
    });
  }

  async #manifest({ request, project, item, scope }: ParsedRequest): Promise<Response> {
    const { images } = this.#options;
    const isHidden = IMAGE_TAG_PATTERN.test(item)
      ? isBeforePush(request)
      : !(await images.access.canRead(scope, item));
    const manifest = isHidden ? undefined : await images.findManifest(project, item);
    if (manifest === undefined)
      throw new RegistryError(404, "MANIFEST_UNKNOWN", `Manifest ${item} does not exist in ${project}.`);
    const { bytes, digest, mediaType } = manifest;
    return send(200, bytes, { ...contentHeaders(digest, bytes.length), "Content-Type": mediaType });
  }

  async #blob({ request, item, scope }: ParsedRequest): Promise<Response> {
    const { imageStore, access } = this.#options.images;
    const unknown = new RegistryError(404, "BLOB_UNKNOWN", `Blob ${item} does not exist.`);
    const size = (await access.canRead(scope, checkedDigest(item)))
      ? await imageStore.sizeOf(item)
      : undefined;
    if (size === undefined) throw unknown;
    if (request.method === "HEAD") return send(200, null, contentHeaders(item, size));
    const range = parseRange(request.headers.get("range") ?? "", size);
    const content = await imageStore.get(item, range);
    if (content === undefined) throw unknown;
    const body = NodeStream.from(content) as ReadableStream<Uint8Array>;
    if (range === undefined) return send(200, body, contentHeaders(item, size));
    const { first, last } = range;
    return send(206, body, {
      ...contentHeaders(item, last - first + 1),
      "Content-Range": `bytes ${first}-${last}/${size}`,
    });
  }

  async #tags({ project, query }: ParsedRequest): Promise<Response> {
    const all = [...(await this.#options.images.listTags(project)).keys()].toSorted();
    if (all.length === 0)
      throw new RegistryError(404, "NAME_UNKNOWN", `No image has been pushed to ${project}.`);
    const rest = all.filter((tag) => tag > (query.get("last") ?? ""));
    const count = Number(/^\d+$/.exec(query.get("n") ?? "")?.[0] ?? rest.length);
    const tags = rest.slice(0, count);
    const next = `</v2/${project}/tags/list?n=${count}&last=${tags.at(-1)}>; rel="next"`;
    return json(200, { name: project, tags }, count > 0 && count < rest.length ? { Link: next } : {});
  }

  #toError(error: unknown, request: Request): RegistryError {
    if (error instanceof RegistryError) return error;
    const message = errorSummary(error);
    if (error instanceof ApiError && error.status === 401) {
      const advice = `${message} Run docker login with any user name and a token as the password.`;
      return new RegistryError(401, "UNAUTHORIZED", advice, { "WWW-Authenticate": 'Basic realm="Slipway"' });
    }
    if (error instanceof ApiError) return new RegistryError(error.status, "DENIED", message, error.headers);
    if (error instanceof StoreUnavailableError)
      return new RegistryError(503, "UNAVAILABLE", message, { "Retry-After": "5" });
    // Clients show the message of a 403 DENIED response. For other errors, they hide the message or retry with another
    // format.
    if (error instanceof RefusedError || error instanceof TerminalError)
      return new RegistryError(403, "DENIED", message);
    if (isDiskFull(error))
      return new RegistryError(403, "DENIED", "The disk that holds Slipway's data directory is full.");
    if (!request.signal.aborted) this.#options.onWarning(`A registry request failed: ${message}`);
    return new RegistryError(500, "UNKNOWN", "Internal error. See the Slipway server log for details.");
  }
}

/**
 * Returns whether the request is the tag check that containerd makes before a push. Docker and BuildKit push through
 * containerd, which skips the push if the tag is unchanged. A repeated push may need to deploy again, so the caller hides
 * the tag from this check. The check is recognizable because it accepts only one media type, whereas a pull accepts several.
 */
function isBeforePush({ method, headers }: Request): boolean {
  return method === "HEAD" && /^application\/vnd\.[^,]+, \*\/\*$/.test(headers.get("accept") ?? "");
}

function checkedDigest(text: string | null): string {
  if (text !== null && DIGEST_PATTERN.test(text)) return text;
  throw new RegistryError(
    400,
    "DIGEST_INVALID",
    'A digest must be "sha256:" followed by 64 hexadecimal digits.',
  );
}

/** Parses the range with which a client resumes an interrupted pull. Other kinds of ranges get the whole blob. */
function parseRange(header: string, size: number): Required<BlobRange> | undefined {
  const [, from, to = ""] = /^bytes=(\d+)-(\d*)$/.exec(header) ?? [];
  if (from === undefined) return undefined;
  const range = { first: Number(from), last: Math.min(size - 1, to === "" ? size : Number(to)) };
  if (range.first <= range.last) return range;
  const message = `The requested range is invalid for a blob of ${size} bytes.`;
  throw new RegistryError(416, "SIZE_INVALID", message, { "Content-Range": `bytes */${size}` });
}

function contentHeaders(digest: string, bytes: number): Readonly<Record<string, string>> {
  return {
    "Content-Type": "application/octet-stream",
    "Content-Length": String(bytes),
    "Docker-Content-Digest": digest,
  };
}

function created(project: string, kind: "blobs" | "manifests", digest: string): Response {
  return send(201, null, { Location: `/v2/${project}/${kind}/${digest}`, "Docker-Content-Digest": digest });
}

function json(status: number, body: object, headers: Readonly<Record<string, string>> = {}): Response {
  return send(status, Buffer.from(`${JSON.stringify(body)}\n`), {
    "Content-Type": "application/json",
    ...headers,
  });
}

function send(
  status: number,
  body: Uint8Array | ReadableStream<Uint8Array> | null,
  headers: Readonly<Record<string, string>> = {},
): Response {
  const always = {
    "Docker-Distribution-API-Version": "registry/2.0",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
  };
  return new Response(body as BodyInit | null, { status, headers: { ...always, ...headers } });
}
