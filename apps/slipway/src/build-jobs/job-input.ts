/** Prepares the input of a build Job. The source is only parsed here. None of it runs. */

import { mkdtemp, readFile, rm } from "node:fs/promises";
import { join, posix } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import { readProcfile } from "../app-files/procfile.ts";
import { readAppTextFile } from "../app-files/text-files.ts";
import { appDirectory, requireDockerfile } from "../builders/app-source.ts";
import { toBuildahDockerfile } from "../builders/dockerfile/dockerfile-translation.ts";
import { parseBaseName, readDockerfile } from "../builders/dockerfile/image-build.ts";
import { readImageSettings } from "../builders/image-settings.ts";
import { findCommittedUrls } from "../builders/link-use.ts";
import type { ImageResolver } from "../images/image-service.ts";
import { readRegistryCerts } from "../images/registry-session.ts";
import { parseSlipwayJson, SLIPWAY_JSON } from "../model/app-settings.ts";
import type { BuildRequest } from "../model/interfaces/builder.ts";
import type { FileTreeStore } from "../model/interfaces/file-tree-store.ts";
import type { CacheGrant } from "./cache/cache-grant.ts";
import { buildJobError } from "./job-outcome.ts";
import type { BuildJobInput, BuildJobLogins, BuildSecretFile } from "./job-protocol.ts";
import type { BuildJobSettings } from "./job-settings.ts";

/** The Job checks the Dockerfile against its own buildah. */
const ANY_BUILDAH = { text: "unknown", minor: Infinity };
/** The source's URL outlasts the deadline by this time, in case Slipway stops before it has started the Job. */
const URL_MARGIN_SECONDS = 86_400;

export interface BuildInputOptions {
  readonly settings: BuildJobSettings;
  readonly store: FileTreeStore;
  readonly presignTree: (digest: string, seconds: number) => Promise<string | undefined>;
  readonly images: ImageResolver;
  readonly workDirectory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

interface SecretOptions extends Pick<BuildInputOptions, "settings" | "presignTree" | "environment"> {
  readonly images: Pick<ImageResolver, "logins">;
}

/** @throws TerminalError if the source cannot be built, or needs an image that its token cannot access. */
export async function inspectBuildSource(
  { store, images, workDirectory }: BuildInputOptions,
  request: BuildRequest,
) {
  const { folder = "", variables = {}, plain = [] } = request;
  const temporary = await mkdtemp(join(workDirectory, "source-"));
  try {
    const root = join(temporary, "root");
    await store.unpack(request.source, root);
    const directory = appDirectory(root, folder);
    const { build } = parseSlipwayJson(readAppTextFile(join(directory, SLIPWAY_JSON)));
    const name = posix.join(folder, requireDockerfile(directory, build));
    const text = readDockerfile(root, name);
    const translation = toBuildahDockerfile({
      name,
      text,
      version: ANY_BUILDAH,
      isChroot: true,
      variables,
      plain,
    });
    const allowed: string[] = [];
    for (const image of new Set([...translation.images, ...translation.unusedReferences]))
      for (const parsed of parseBaseName(image))
        await images.requireAccess(request.scope, parsed).then(
          () => allowed.push(image),
          (error: unknown) => {
            if (translation.images.has(image) || !(error instanceof TerminalError)) throw error;
          },
        );
    const warnings: string[] = [];
    const procfile = readProcfile(directory, (warning) => warnings.push(warning));
    return {
      dockerfile: name,
      images: allowed,
      secrets: translation.secrets,
      settings: readImageSettings(directory),
      procfile,
      warnings,
      committedUrls: findCommittedUrls(root, folder),
    };
  } finally {
    await rm(temporary, { recursive: true, force: true });
  }
}

/** Returns the contents of the Job's Secret. It has logins only for the images that the build pulls and pushes. */
export async function buildSecretFiles(
  { settings, presignTree, images, environment }: SecretOptions,
  input: BuildJobInput,
  cache?: CacheGrant,
): Promise<Readonly<Record<BuildSecretFile, string>>> {
  const url = await presignTree(input.request.source, settings.timeout + URL_MARGIN_SECONDS);
  if (url === undefined) throw buildJobError("not_stored", "The source is not in the store.");
  // Node also continues if it cannot read this file.
  const authorities = new Set([
    await readFile(environment["NODE_EXTRA_CA_CERTS"] ?? "", "utf8").catch(() => ""),
  ]);
  const auths: Record<string, object | undefined> = {};
  const [target] = parseBaseName(input.target);
  for (const { registry, repository } of [...input.images, input.target].flatMap(parseBaseName)) {
    const { credentials, awsDenial } = await images.logins.find(registry, repository);
    // The build may not need every image, but it always pushes.
    if (awsDenial !== undefined && registry === target?.registry) throw awsDenial;
    auths[`${registry}/${repository}`] ??= credentials;
    authorities.add((await readRegistryCerts(registry, environment)).extraCa ?? "");
  }
  return {
    "input.json": JSON.stringify({ ...input, cache: cache?.terms } satisfies BuildJobInput),
    "ca.crt": [...authorities].join("\n"),
    "source-url": url,
    "logins.json": JSON.stringify({ auths, cache: cache?.urls } satisfies BuildJobLogins),
  };
}
