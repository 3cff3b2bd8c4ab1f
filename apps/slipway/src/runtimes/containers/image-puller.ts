import { join } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import { tryParseJsonBytes } from "../../images/manifests.ts";
import { isLocalRegistry, parseStoredImageName } from "../../model/image-name.ts";
import type { PullSpecProvider, ImagePullSpec } from "../../model/interfaces/images.ts";
import { readIfExists } from "../../secrets/private-files.ts";
import {
  type DockerApiClient,
  EngineRefusal,
  ignoreDocker404,
  isDockerNotFound,
  PODMAN_API,
} from "../container-engine/docker-api-client.ts";
import { writeAtomic } from "../files/deployment-folder.ts";

/** Records the images that Slipway has pulled for this data directory. Only these images are ever pruned. */
class PullRecord {
  readonly #file: string;
  /** Maps the engine's reference for each image to the name used in plans. */
  readonly #images: Map<string, string>;
  #saved: Promise<unknown> = Promise.resolve();

  constructor(dataDirectory: string) {
    this.#file = join(dataDirectory, "pulled-images.json");
    // A corrupt file counts as empty. At worst, some images are never pruned.
    const stored = tryParseJsonBytes(readIfExists(this.#file) ?? new Uint8Array()) as
      | Record<string, string>
      | undefined;
    this.#images = new Map(Object.entries(stored ?? {}));
  }

  entries(): readonly (readonly [reference: string, image: string])[] {
    return [...this.#images];
  }

  add(reference: string, image: string): Promise<void> {
    this.#images.set(reference, image);
    return this.#save();
  }

  delete(reference: string): Promise<void> {
    this.#images.delete(reference);
    return this.#save();
  }

  #save(): Promise<void> {
    const saving = this.#saved.then(() =>
      writeAtomic(this.#file, JSON.stringify(Object.fromEntries(this.#images))),
    );
    this.#saved = saving.catch(() => undefined); // The caller receives the error.
    return saving;
  }
}

/** The idle timeout for a pull, in milliseconds. It is long because podman reports no progress while it downloads a layer. */
const PULL_IDLE_MS = 600_000;
const DENIED = /unauthorized|authentication required|denied|invalid username|no basic auth/i;
const UNKNOWN = /manifest unknown|name unknown|not found|no matching manifest|no image found/i;
const NO_TLS = /HTTP response to HTTPS client/;
const DISK_FULL = /no space left on device/;

interface EngineImageConfig {
  readonly User?: string;
  readonly Env?: readonly string[] | null;
  readonly Volumes?: Readonly<Record<string, unknown>> | null;
  readonly ExposedPorts?: Readonly<Record<string, unknown>> | null;
}

export interface PulledImage {
  readonly Id: string;
  readonly RepoTags?: readonly string[] | null;
  readonly Config: EngineImageConfig;
}

export class ImagePuller {
  readonly #engine: DockerApiClient;
  readonly #images: PullSpecProvider;
  /** In-flight pulls, by image. */
  readonly #pulls = new Map<string, Promise<PulledImage>>();
  readonly #record: PullRecord;
  /**
   * The images requested since `prune` last called `needed`. They must not be pruned, because the result of `needed` might
   * not include them yet.
   */
  #requested = new Set<string>();
  #removal: Promise<unknown> = Promise.resolve();

  constructor(engine: DockerApiClient, images: PullSpecProvider, dataDirectory: string) {
    this.#record = new PullRecord(dataDirectory);
    this.#engine = engine;
    this.#images = images;
  }

  /**
   * Pulls an image unless the engine already has it. The content behind a digest never changes.
   *
   * @throws TerminalError "image_pull_failed" or "disk_full" if a retry would not help.
   */
  get(image: string): Promise<PulledImage> {
    this.#requested.add(image);
    const pull = this.#pulls.get(image) ?? this.#get(image).finally(() => this.#pulls.delete(image));
    this.#pulls.set(image, pull);
    return pull;
  }

  /**
   * Removes the images that Slipway has pulled and that `needed` does not list. Images with a tag or a container are kept.
   * After a failure, the image stays in the record, so the next call retries it.
   */
  async prune(needed: () => Promise<ReadonlySet<string>>): Promise<void> {
    if (this.#record.entries().length === 0) return;
    this.#requested = new Set(this.#pulls.keys());
    const retained = await needed();
    for (const [reference, image] of this.#record.entries()) {
      if (retained.has(image) || this.#requested.has(image)) continue;
      const removal = this.#remove(reference);
      this.#removal = removal.catch(() => undefined);
      await removal;
    }
  }

  async #remove(reference: string): Promise<void> {
    const found = await this.#find(reference);
    // Slipway pulls by digest, so a tag shows that someone else uses the image.
    if (found !== undefined && (found.RepoTags ?? []).every((tag) => /@|<none>/.test(tag))) {
      try {
        await this.#engine.read("DELETE", `/images/${reference}`);
      } catch (error) {
        if (error instanceof EngineRefusal && error.status === 409) return;
        if (!isDockerNotFound(error)) throw error;
      }
    }
    await this.#record.delete(reference);
  }

  async #get(image: string): Promise<PulledImage> {
    await this.#removal;
    const { registry } = parseStoredImageName(image);
    // Look for the image locally before requesting credentials, so that a failed login cannot prevent the live version from
    // restarting.
    const known = registry === undefined ? undefined : await this.#find(image);
    if (known !== undefined) return known;
    const pull = await this.#images.pullOf(image);
    const { reference } = pull;
    const there = reference === image ? undefined : await this.#find(reference);
    if (there !== undefined) return there;
    // Record the image first, because the engine may complete the pull after this process has died.
    await this.#record.add(reference, image);
    const reason = await this.#pull(pull, registry === undefined || isLocalRegistry(registry));
    const pulled = reason === undefined ? await this.#find(reference) : undefined;
    if (pulled !== undefined) return pulled;
    await this.#record.delete(reference);
    throw pullFailure(reference, reason ?? "the image is missing from the container engine after the pull");
  }

  /** Resolves with the failure reason, or undefined on success. `isHere` is true if the registry is on this machine. */
  async #pull({ reference, credentials }: ImagePullSpec, isHere: boolean): Promise<string | undefined> {
    const login = JSON.stringify({ ...credentials, serveraddress: reference.split("/")[0] });
    // Docker expects the URL-safe base64 alphabet, with padding.
    const auth = Buffer.from(login).toString("base64").replaceAll("+", "-").replaceAll("/", "_");
    const headers = credentials === undefined ? {} : { "x-registry-auth": auth };
    const send = (path: string, query: Record<string, string>): Promise<string | undefined> =>
      this.#engine
        .read("POST", `${path}?${new URLSearchParams(query).toString()}`, {
          headers,
          idleMs: PULL_IDLE_MS,
        })
        .then(findPullError, (error: Error) =>
          error instanceof EngineRefusal ? error.message : Promise.reject(error),
        );
    const [fromImage = "", tag = ""] = reference.split("@");
    const reason = await send("/images/create", { fromImage, tag });
    if (!isHere || !NO_TLS.test(reason ?? "")) return reason;
    // Unlike Docker, podman requires TLS even on loopback. Only its native API can turn that off.
    if (!(await this.#engine.isPodman())) return reason;
    return send(`${PODMAN_API}/images/pull`, { reference, tlsVerify: "false" });
  }

  async #find(reference: string): Promise<PulledImage | undefined> {
    return this.#engine.call<PulledImage>("GET", `/images/${reference}/json`).catch(ignoreDocker404);
  }
}

/**
 * Extracts the error from a pull's progress lines. The HTTP status does not show the error, because it is always 200 once
 * the pull has started. Docker has deprecated "error" in favor of "errorDetail", but podman sends only "error".
 */
function findPullError(progress: string): string | undefined {
  const line = progress.split("\n").findLast((each) => /"error(Detail)?":/.test(each));
  type Line = { readonly error?: string; readonly errorDetail?: { readonly message?: string } };
  const { error, errorDetail } = JSON.parse(line ?? "{}") as Line;
  return errorDetail?.message ?? error;
}

function pullFailure(reference: string, message: string): Error {
  // Shorten the message, in which engines repeat the full image name and digest.
  const reason = message
    .replaceAll(/(docker:\/\/)?\S*sha256:[0-9a-f]{64}\S*/g, "it")
    .replaceAll(/\s+/g, " ")
    .trim();
  const fail = (advice: string, code = "image_pull_failed"): Error =>
    new TerminalError(`${reference} cannot be pulled: ${advice} (${reason}).`, { code, status: 422 });
  if (DISK_FULL.test(message)) return fail("the container engine's disk is full", "disk_full");
  if (NO_TLS.test(message))
    return fail(
      "the registry does not use TLS, so it must be configured as insecure in the container engine",
    );
  if (DENIED.test(message)) return fail("the registry credentials are missing, invalid or expired");
  if (UNKNOWN.test(message)) return fail("the image was not found in the registry");
  return new Error(`${reference} cannot be pulled: ${reason}`);
}
