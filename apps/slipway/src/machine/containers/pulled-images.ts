import { TerminalError } from "@holdfast/sdk";

import { isLoopback, storedImageName } from "../../model/image-name.ts";
import type { Images, Pull } from "../../model/interfaces/images.ts";
import { EngineRefusal, isMissing, type ContainerEngine } from "./container-engine.ts";

/** A layer may take long, and podman says nothing meanwhile, ms. */
const PULL_SILENCE_MS = 600_000;
const REFUSED = /unauthorized|authentication required|denied|invalid username|no basic auth/i;
const UNKNOWN = /manifest unknown|name unknown|not found|no matching manifest|no image found/i;
const NO_TLS = /HTTP response to HTTPS client/;
const NO_ROOM = /no space left on device/;
const TAR_HEADER_BYTES = 512;
/** The user of a container whose image has none, or root. Images without a shell call it "nonroot". */
const NOBODY = 65_532;

/** What an image says about how it runs. */
export interface ImageConfig {
  readonly User?: string;
  readonly Env?: readonly string[] | null;
  readonly Volumes?: Readonly<Record<string, unknown>> | null;
  readonly ExposedPorts?: Readonly<Record<string, unknown>> | null;
}

export interface PulledImage {
  readonly Id: string;
  readonly Config: ImageConfig;
}

/** The images that the engine has, and gets. */
export class PulledImages {
  readonly #engine: ContainerEngine;
  readonly #images: Images;
  /** Under way, by image. */
  readonly #pulls = new Map<string, Promise<PulledImage>>();
  /** By the image's id. */
  readonly #users = new Map<string, string>();

  constructor(engine: ContainerEngine, images: Images) {
    this.#engine = engine;
    this.#images = images;
  }

  /**
   * Pulls an image unless the engine has it: a digest never means anything else.
   *
   * @throws TerminalError "image_pull_failed" or "disk_full" where another try would not help.
   */
  get(image: string): Promise<PulledImage> {
    const pull = this.#pulls.get(image) ?? this.#get(image).finally(() => this.#pulls.delete(image));
    this.#pulls.set(image, pull);
    return pull;
  }

  /** The image's user as "UID:GID". Neither is ever root's. */
  async userOf({ Id: id, Config: { User = "" } }: PulledImage, labels: object): Promise<string> {
    const known = this.#users.get(id);
    if (known !== undefined) return known;
    const [name = "", group = ""] = User.split(":");
    const lines = /^(\d*|root)$/.test(name) ? [] : (await this.#passwdOf(id, labels)).split("\n");
    const [, , uid = name, gid = uid] = lines.find((line) => line.startsWith(`${name}:`))?.split(":") ?? [];
    const user = `${Number(uid) || NOBODY}:${Number(group) || Number(gid) || NOBODY}`;
    this.#users.set(id, user);
    return user;
  }

  async #get(image: string): Promise<PulledImage> {
    const { registry } = storedImageName(image);
    // Before its login is asked for, which may fail while what is live has to be started again.
    const known = registry === undefined ? undefined : await this.#find(image);
    if (known !== undefined) return known;
    const pull = await this.#images.pullOf(image);
    const { reference } = pull;
    const there = reference === image ? undefined : await this.#find(reference);
    if (there !== undefined) return there;
    const reason = await this.#pull(pull, registry === undefined || isLoopback(registry));
    const pulled = reason === undefined ? await this.#find(reference) : undefined;
    if (pulled !== undefined) return pulled;
    throw pullFailure(reference, reason ?? "the engine does not have it after the pull");
  }

  /** Resolves with the reason if it has failed. `isHere`: its registry is on this machine. */
  async #pull({ reference, credentials }: Pull, isHere: boolean): Promise<string | undefined> {
    const login = JSON.stringify({ ...credentials, serveraddress: reference.split("/")[0] });
    // Docker wants the alphabet for URLs, with padding.
    const auth = Buffer.from(login).toString("base64").replaceAll("+", "-").replaceAll("/", "_");
    const headers = credentials === undefined ? {} : { "x-registry-auth": auth };
    const ask = (path: string, query: Record<string, string>): Promise<string | undefined> =>
      this.#engine
        .read("POST", `${path}?${new URLSearchParams(query).toString()}`, {
          headers,
          silenceMs: PULL_SILENCE_MS,
        })
        .then(errorIn, (error: Error) =>
          error instanceof EngineRefusal ? error.message : Promise.reject(error),
        );
    const [fromImage = "", tag = ""] = reference.split("@");
    const reason = await ask("/images/create", { fromImage, tag });
    if (!isHere || !NO_TLS.test(reason ?? "")) return reason;
    // Unlike Docker, podman wants TLS even on loopback. Only its own API can do without.
    const version = await this.#engine.read("GET", "/version");
    if (!version.includes("Podman")) return reason;
    return ask("/v4.0.0/libpod/images/pull", { reference, tlsVerify: "false" });
  }

  async #find(reference: string): Promise<PulledImage | undefined> {
    try {
      return await this.#engine.call<PulledImage>("GET", `/images/${reference}/json`);
    } catch (error) {
      if (isMissing(error)) return undefined;
      throw error;
    }
  }

  async hasShell({ Id: id }: PulledImage, labels: object): Promise<boolean> {
    return (await this.#ask("HEAD", id, "/bin/sh", labels)) !== undefined;
  }

  async #passwdOf(image: string, labels: object): Promise<string> {
    const archive = (await this.#ask("GET", image, "/etc/passwd", labels)) ?? "";
    return archive.slice(TAR_HEADER_BYTES).replaceAll("\0", "\n");
  }

  /** Undefined if the image has no such file. Its files can be read only through a container. This one never starts. */
  async #ask(method: string, image: string, path: string, labels: object): Promise<string | undefined> {
    const body = { Image: image, Entrypoint: ["/none"], Labels: labels, HostConfig: { NetworkMode: "none" } };
    const { Id: id } = await this.#engine.call<{ Id: string }>("POST", "/containers/create", { body });
    try {
      return await this.#engine.read(method, `/containers/${id}/archive?path=${path}`);
    } catch (error) {
      if (isMissing(error)) return undefined;
      throw error;
    } finally {
      await this.#engine.remove(id);
    }
  }
}

/** A pull that has begun answers 200, and tells of its failure in one of its lines. Docker is giving up "error", and podman has only that. */
function errorIn(progress: string): string | undefined {
  const line = progress.split("\n").findLast((each) => /"error(Detail)?":/.test(each));
  type Line = { readonly error?: string; readonly errorDetail?: { readonly message?: string } };
  const { error, errorDetail } = JSON.parse(line ?? "{}") as Line;
  return errorDetail?.message ?? error;
}

function pullFailure(reference: string, said: string): Error {
  // Engines repeat the image's name, which is long.
  const reason = said
    .replaceAll(/(docker:\/\/)?\S*sha256:[0-9a-f]{64}\S*/g, "it")
    .replaceAll(/\s+/g, " ")
    .trim();
  const fail = (advice: string, code = "image_pull_failed"): Error =>
    new TerminalError(`${reference} cannot be pulled: ${advice} (${reason}).`, { code, status: 422 });
  if (NO_ROOM.test(said)) return fail("the disk of the container engine is full", "disk_full");
  if (NO_TLS.test(said))
    return fail("its registry has no TLS, so the container engine has to list it as insecure");
  if (REFUSED.test(said)) return fail("its registry wants credentials, or others. They may have expired");
  if (UNKNOWN.test(said)) return fail("its registry does not have it");
  return new Error(`${reference} cannot be pulled: ${reason}`);
}
