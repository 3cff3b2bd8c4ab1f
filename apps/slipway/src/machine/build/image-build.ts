import { createHash } from "node:crypto";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { TerminalError } from "@holdfast/sdk";

import { imageText, isLoopback, readImageName } from "../../model/image-name.ts";
import type { BuildRequest, Built } from "../../model/interfaces/builder.ts";
import { RegistryUnavailableError } from "../../model/interfaces/images.ts";
import type { ImageWriter } from "../images/image-shelf.ts";
import { inspectImage } from "../images/inspect-image.ts";
import type { LocalImages } from "../images/local-images.ts";
import { hexOf, parseManifest, type ImageReader, type Manifest } from "../images/manifests.ts";
import { unavailable } from "../images/registry-session.ts";
import { childEnvironment } from "../process/child-environment.ts";
import { piecesOf } from "../store/folder-blobs.ts";
import { baseLogins, type BaseImage } from "./base-logins.ts";
import { BUILD_VARIABLE } from "./build-environment.ts";
import type { BuildLog } from "./build-log.ts";
import type { Build } from "./build.ts";
import { BuildahStorages } from "./buildah-storages.ts";
import { basesOf, wishesOf } from "./dockerfile.ts";
import { readProcfile } from "./procfile.ts";
import { runStep } from "./run-step.ts";
import { settingsOfImage } from "./settings-of-image.ts";
import { quote } from "./site.ts";
import { readText } from "./text-files.ts";

/** Docker's format knows SHELL and HEALTHCHECK. */
const BUILD = ["build", "--layers", "--force-rm", "--format=docker", "--network=host"];
const PRIVATE_FOLDER = 0o700;
const PAUSE_MS_MAX = 30_000;
const NAME_CHARACTERS = 16;
/** Variables of Slipway's own environment by which its operator sets up buildah. */
const BUILDAH_SETTINGS = /^(BUILDAH_\w+|CONTAINERS_\w+|STORAGE_(DRIVER|OPTS))$/;
/** buildah's last line when it did not get the image of a FROM, and the reasons in it that may pass. */
const NO_BASE = /^error:? creating build container: (.*)/i;
const PASSING =
  /connection re(fused|set)|timeout|unexpected EOF|toomanyrequests|status[^:]*:? (429|5\d\d)\b/i;

export interface ImageBuildsOptions {
  readonly images: LocalImages;
  /** The data directory. */
  readonly owner: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** How long a registry is tried that does not give a base image, or take the image. */
  readonly registryMs: number;
}

/** Builds images from Dockerfiles with buildah, and puts them into the registry. */
export class ImageBuilds {
  readonly #options: ImageBuildsOptions;
  readonly #environment: Readonly<Record<string, string>>;
  readonly #storages: BuildahStorages;

  constructor(options: ImageBuildsOptions) {
    const { owner, environment } = options;
    this.#options = options;
    const own = Object.entries(environment).flatMap(([name, value]) =>
      value !== undefined && BUILDAH_SETTINGS.test(name) ? [[name, value] as const] : [],
    );
    // It needs no runtime, no control groups and no network of its own, so it works without root and in a container.
    const settings = { BUILDAH_ISOLATION: "chroot", ...Object.fromEntries(own) };
    this.#environment = childEnvironment(environment, { owner, directory: owner }, settings);
    this.#storages = new BuildahStorages(join(owner, "buildah"), this.#environment);
  }

  /** `dockerfile` is relative to the application's folder. */
  async build(build: Build, dockerfile: string): Promise<Built> {
    const { request, root, log } = build;
    const { deployment, folder = "", projectName = deployment } = request;
    const { images } = this.#options;
    const directory = join(root, folder);
    const settings = settingsOfImage(directory);
    const procfile = readProcfile(directory, (warning) => log.write([`Warning: ${warning}`]));
    // Beside the source, where no COPY finds it.
    const aside = `${root}.image`;
    try {
      await mkdir(aside, { mode: PRIVATE_FOLDER });
      const signal = AbortSignal.any([build.signal, build.watch.signal]);
      await this.#patiently(log, signal, "The build begins again", () =>
        this.#runBuildah(build, join(folder, dockerfile), aside).catch(throwWithBase),
      );
      const layout = new Layout(join(aside, "layout"));
      const manifest = await layout.top();
      const how = await inspectImage(layout, manifest, { image: "The image", settings }, procfile);
      const { name, writer } = await images.placeFor(projectName, deployment, signal);
      await this.#patiently(log, signal, "The image is sent again", () => layout.copyTo(writer, manifest));
      const image = imageText({ ...name, reference: manifest.digest });
      log.write([`The image is ${image}`]);
      return {
        ...(await images.withLoginWarnings(how, name)),
        image,
        artifact: await images.artifactOf(image, deployment),
        isCached: false,
      };
    } finally {
      await rm(aside, { recursive: true, force: true });
    }
  }

  async #runBuildah(
    { request, root, log, watch, signal }: Build,
    dockerfile: string,
    aside: string,
  ): Promise<void> {
    const text = readText(join(root, dockerfile)) ?? "";
    const { args, secrets, warnings } = variablesFor(text, request);
    log.write(warnings);
    for (const [name, value] of secrets) await writeFile(join(aside, `secret-${name}`), value);
    const bases = await this.#basesFor(text, Object.fromEntries(args), aside, log);
    const environment = { ...bases, ...this.#environment, [BUILD_VARIABLE]: root };
    // buildah takes a layer from its cache whatever the secrets were: production must not get what was made with those of a preview.
    const storage = createHash("sha256")
      .update(JSON.stringify(secrets))
      .digest("hex")
      .slice(0, NAME_CHARACTERS);
    const id = join(aside, "id");
    await this.#storages.use(storage, async (options) => {
      const run = (command: string, ...words: readonly string[]): Promise<void> => {
        const commandLine = ["buildah", ...options, ...words].map(quote).join(" ");
        return runStep({ command, commandLine, directory: root, environment, log, watch, signal });
      };
      await run(
        `buildah build --file ${dockerfile}`,
        ...BUILD,
        `--iidfile=${id}`,
        ...(request.isFresh === true ? ["--no-cache"] : []),
        ...args.map(([name, value]) => `--build-arg=${name}=${value}`),
        ...secrets.map(([name]) => `--secret=id=${name},src=${join(aside, `secret-${name}`)}`),
        `--file=${join(root, dockerfile)}`,
        root,
      );
      const image = (await readFile(id, "utf8")).trim().replace("sha256:", "");
      await run(
        "buildah push",
        "push",
        "--quiet",
        "--format=v2s2", // The OCI format has no HEALTHCHECK.
        image,
        `dir:../${aside.replace(/.*\//, "")}/layout`,
      );
    });
  }

  /** Variables that tell buildah how to get the base images. It is given the logins of their registries alone. */
  async #basesFor(dockerfile: string, args: Readonly<Record<string, string>>, aside: string, log: BuildLog) {
    const bases = basesOf(dockerfile, args).flatMap(nameOfBase);
    const registries = new Set(bases.map(({ registry }) => registry));
    const logins = await baseLogins(this.#options.images.logins, bases);
    log.write(logins.warnings);
    const plain = [...registries]
      .filter(isLoopback)
      .map((host) => `[[registry]]\nlocation = "${host}"\ninsecure = true\n`);
    const files = {
      REGISTRY_AUTH_FILE: join(aside, "auth.json"),
      CONTAINERS_REGISTRIES_CONF: join(aside, "registries.conf"),
    };
    await writeFile(files.REGISTRY_AUTH_FILE, logins.content);
    await writeFile(
      files.CONTAINERS_REGISTRIES_CONF,
      ['unqualified-search-registries = ["docker.io"]\n', ...plain].join(""),
    );
    return files;
  }

  /** Tries again while a registry is away. `again` says so in the log. */
  async #patiently(
    log: BuildLog,
    signal: AbortSignal,
    again: string,
    work: () => Promise<void>,
  ): Promise<void> {
    const until = performance.now() + this.#options.registryMs;
    for (let pauseMs = 1_000; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof RegistryUnavailableError)) throw error;
        if (performance.now() >= until) throw unavailable(error.message);
        log.write([`${error.message} ${again} in ${pauseMs / 1_000} s.`]);
      }
      await sleep(pauseMs, undefined, { signal }).catch(() => signal.throwIfAborted());
    }
  }
}

/** Throws what has ended a build, as `RegistryUnavailableError` if that was the absence of a base image's registry. */
function throwWithBase(error: unknown): never {
  const data =
    error instanceof TerminalError
      ? (error.data as { readonly lastLines?: string[] } | undefined)
      : undefined;
  const reason = NO_BASE.exec(data?.lastLines?.at(-1) ?? "")?.[1] ?? "";
  throw PASSING.test(reason)
    ? new RegistryUnavailableError(`A base image was not pulled: ${reason}.`)
    : error;
}

/** What the Dockerfile asks for, and may have. The value of an ARG stays in the image's history. */
function variablesFor(dockerfile: string, { variables = {}, plain = [] }: BuildRequest) {
  const wishes = wishesOf(dockerfile);
  const all = Object.entries(variables).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const asked = all.filter(([name]) => wishes.args.has(name));
  return {
    args: asked.filter(([name]) => plain.includes(name)),
    secrets: all.filter(([name]) => wishes.secrets.has(name)),
    warnings: asked
      .filter(([name]) => !plain.includes(name))
      .map(
        ([name]) =>
          `Warning: ARG ${name} gets no value, because the variable is a secret. Use RUN --mount=type=secret,id=${name}, or env set --plain`,
      ),
  };
}

/** None for what is no name of an image. buildah says so. */
function nameOfBase(base: string): readonly BaseImage[] {
  try {
    return [readImageName(base)];
  } catch (error) {
    if (error instanceof TerminalError) return [];
    throw error;
  }
}

/** A folder with one image, as buildah writes it for the transport "dir". */
class Layout implements ImageReader {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async top(): Promise<Manifest> {
    const manifest = parseManifest(await readFile(join(this.#directory, "manifest.json")));
    if (manifest === undefined) throw new Error("buildah has written no image.");
    return manifest;
  }

  async manifest(digest: string): Promise<Manifest | undefined> {
    return parseManifest(await this.document(digest));
  }

  document(digest: string): Promise<Uint8Array> {
    return readFile(this.#pathOf(digest));
  }

  get(digest: string): Promise<AsyncIterable<Uint8Array>> {
    return Promise.resolve(piecesOf(this.#pathOf(digest)));
  }

  async copyTo(writer: ImageWriter, manifest: Manifest): Promise<void> {
    for (const part of manifest.parts)
      if (!(await writer.has(part.digest))) await writer.put(part, piecesOf(this.#pathOf(part.digest)));
    await writer.putManifest(manifest);
  }

  #pathOf(digest: string): string {
    return join(this.#directory, hexOf(digest));
  }
}
