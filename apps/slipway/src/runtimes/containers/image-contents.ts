import { execFile, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { realpath } from "node:fs/promises";
import { posix } from "node:path";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";

import type { PasswdFiles } from "../../model/image-user.ts";
import { readTarContent, streamTarEntries } from "../../storage/tar-entries.ts";
import { tarBlockPadding } from "../../storage/tar-header.ts";
import { type DockerApiClient, ignoreDocker404, PODMAN_API } from "../container-engine/docker-api-client.ts";
import { isNonSymlinkDir } from "./volume-layout.ts";

const ACCOUNT_BYTES_MAX = 1024 * 1024;
const LINKS_MAX = 4;
const EXECUTABLE = 0o100;

/**
 * Reads the files of a pulled image. The engine exposes them only through a container, which is created on demand and never
 * started.
 */
export class PulledImageFs implements AsyncDisposable {
  readonly #engine: DockerApiClient;
  readonly #image: string;
  readonly #labels: object;
  #container: Promise<string> | undefined = undefined;

  constructor(engine: DockerApiClient, image: string, labels: object) {
    this.#engine = engine;
    this.#image = image;
    this.#labels = labels;
  }

  async has(path: string): Promise<boolean> {
    return (await this.#archive("HEAD", path))?.resume() !== undefined;
  }

  async accountFiles(): Promise<PasswdFiles> {
    return { passwd: await this.#text("/etc/passwd"), group: await this.#text("/etc/group") };
  }

  /**
   * Copies a directory's contents, with owners and modes, into the empty directory `target`. Does nothing if the image lacks
   * the directory.
   */
  async copy(path: string, target: string): Promise<void> {
    const mounted = await this.#mountedFolder(path);
    if (mounted !== undefined) return void (await promisify(execFile)("cp", ["-a", `${mounted}/.`, target]));
    const archive = await this.#archive("GET", `${path}/.`);
    if (archive === undefined) return;
    // The engine builds this archive from a real directory, so no entry's path passes through a symlink.
    const tar = spawn("tar", ["-x", "-p", "--numeric-owner", "-f", "-", "-C", target], {
      stdio: ["pipe", "ignore", "pipe"],
    });
    const [, errors, failure] = await Promise.all([
      once(tar, "close"),
      text(tar.stderr),
      pipeline(archive, tar.stdin).catch((error: Error) => error),
    ]);
    if (tar.exitCode !== 0 || !archive.complete) {
      const reason = errors.split("\n")[0] || failure?.message;
      throw new Error(`the image's files at ${path} could not be copied to the volume: ${reason}`);
    }
  }

  /**
   * Returns a digest of each file and link in a directory, keyed by its path in the image. Omits empty placeholders such as
   * `.keep`.
   */
  async digestsOf(path: string): Promise<ReadonlyMap<string, string>> {
    const digests = new Map<string, string>();
    const archive: Readable | undefined = await this.#archive("GET", `${path}/.`);
    if (archive === undefined) return digests;
    try {
      for await (const entry of streamTarEntries(archive)) {
        const [file, target] = [posix.join(path, entry.path), entry.target];
        const hash = createHash("sha256").update(
          JSON.stringify([target, entry.mode & EXECUTABLE, entry.size]),
        );
        for await (const chunk of entry.content) hash.update(chunk);
        // Hash the padding too, for compatibility with the digests in existing volume seeds.
        hash.update(tarBlockPadding(entry.size));
        const isPlaceholder = entry.size === 0 && target === "" && posix.basename(file).startsWith(".");
        if (entry.type !== "directory" && !isPlaceholder) digests.set(file, hash.digest("base64"));
      }
      return digests;
    } finally {
      archive.destroy();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const id = await this.#container?.catch(() => undefined); // The caller has already received this error.
    if (id !== undefined) await this.#engine.remove(id);
  }

  /**
   * Returns the host path of an image directory in the mounted container file system. Used only with podman, whose archives
   * lose file ownership, and only as root. The file system is unmounted when the container is removed.
   */
  async #mountedFolder(path: string): Promise<string | undefined> {
    if (process.getuid?.() !== 0 || !(await this.#engine.isPodman())) return undefined;
    const stat = (await this.#archive("HEAD", path))?.resume().headers["x-docker-container-path-stat"];
    if (typeof stat !== "string") return undefined;
    const { linkTarget } = JSON.parse(Buffer.from(stat, "base64").toString()) as { linkTarget?: string };
    const mount = await this.#engine.read("POST", `${PODMAN_API}/containers/${await this.#container}/mount`);
    const root = await realpath(/\/[^"\n]+/.exec(mount)?.[0] ?? "").catch(() => undefined);
    if (root === undefined) return undefined;
    const folder = posix.join(root, posix.resolve("/", linkTarget || path));
    return (await isNonSymlinkDir(folder)) ? folder : undefined;
  }

  async #create(): Promise<string> {
    const [image, labels, entrypoint, user] = [this.#image, this.#labels, ["/none"], "0:0"];
    // Docker fills an image's volumes with the image's files when it creates a container. podman would show the volumes as
    // empty directories, so tell it to ignore them.
    const [path, body] = (await this.#engine.isPodman())
      ? [
          `${PODMAN_API}/containers/create`,
          { image, labels, entrypoint, user, netns: { nsmode: "none" }, image_volume_mode: "ignore" },
        ]
      : [
          "/containers/create",
          {
            Image: image,
            Labels: labels,
            Entrypoint: entrypoint,
            User: user,
            HostConfig: { NetworkMode: "none" },
          },
        ];
    return (await this.#engine.call<{ readonly Id: string }>("POST", path, { body })).Id;
  }

  /** Returns a file's content, or an empty string if the file does not exist. */
  async #text(path: string, links = 0): Promise<string> {
    const archive: Readable | undefined = await this.#archive("GET", path);
    if (archive === undefined) return "";
    try {
      for await (const entry of streamTarEntries(archive)) {
        if (entry.type === "symlink" && links < LINKS_MAX)
          return await this.#text(posix.resolve(posix.dirname(path), entry.target), links + 1);
        return (await readTarContent(entry, ACCOUNT_BYTES_MAX)).toString();
      }
      return "";
    } finally {
      archive.destroy();
    }
  }

  async #archive(method: string, path: string) {
    const id = await (this.#container ??= this.#create());
    return this.#engine
      .open(method, `/containers/${id}/archive?path=${encodeURIComponent(path)}`)
      .catch(ignoreDocker404);
  }
}
