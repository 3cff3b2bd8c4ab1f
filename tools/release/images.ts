// Builds the container images with Buildah. They are stored in Docker's format, because the OCI format has no health check.

import { copyFileSync, cpSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { LICENSES_FILE } from "../package/licenses.mjs";
import { runQuietly } from "../package/run-quietly.ts";
import { ROOT } from "../source-files.ts";
import type { Executables } from "./executables.ts";
import type { Release } from "./options.ts";
import { replaceOnce } from "./replace-once.ts";

type Image = {
  readonly name: string;
  readonly dockerfile: string;
  readonly baseImage: string | undefined;
  /** The build context for each architecture. */
  readonly contexts: Readonly<Record<string, string>>;
  /** If true, the first stage uses the base image of this machine's architecture, so that its commands need no emulation. */
  readonly hasNativeStage?: true;
};

export async function buildHoldfastImage(release: Release, executables: Executables): Promise<void> {
  const dockerfile = join(ROOT, "tools/package/Dockerfile");
  // Only a release's build context has these files.
  replaceOnce(
    dockerfile,
    "RUN install --directory --mode=0700 --owner=65532 --group=65532 /data",
    `COPY --chown=65532:65532 volumes /\nCOPY LICENSE ${LICENSES_FILE} /usr/share/doc/holdfast/`,
  );
  const contextOf = async (platform: "linux-x64" | "linux-arm64"): Promise<string> => {
    const context = join(release.work, `context-${platform}`);
    cpSync(await executables.directoryOf(platform), context, { recursive: true });
    mkdirSync(join(context, "volumes"));
    mkdirSync(join(context, "volumes/data"), { mode: 0o700 });
    return context;
  };
  const contexts = { amd64: await contextOf("linux-x64"), arm64: await contextOf("linux-arm64") };
  const { baseImage } = release.addresses;
  buildImage(release, { name: "holdfast", dockerfile, baseImage, contexts, hasNativeStage: true });
}

/** Removes the development dependencies from the checkout, so it must be the last build. */
export function buildSlipwayImage(release: Release): void {
  const dockerfile = join(ROOT, "apps/slipway/Dockerfile");
  runQuietly(process.execPath, [join(ROOT, "tools/package/library.mjs")]);
  runQuietly("npm", ["prune", "--omit=dev", "--ignore-scripts"], ROOT);
  copyFileSync(`${dockerfile}.dockerignore`, join(ROOT, ".dockerignore"));
  const baseImage = release.addresses.slipwayBaseImage;
  buildImage(release, { name: "slipway", dockerfile, baseImage, contexts: { amd64: ROOT } });
}

/** Uses a temporary image store, so that the base image is current and the user's store does not change. */
function buildImage({ addresses, version, commit, output, work }: Release, image: Image): void {
  const { name, dockerfile, contexts, hasNativeStage } = image;
  const baseImage =
    image.baseImage ??
    /^(?:ARG BASE_IMAGE=|FROM \$\{BASE_IMAGE:-)([^\s}]+)/m.exec(readFileSync(dockerfile, "utf8"))?.[1];
  if (baseImage === undefined) throw new Error(`${dockerfile} has no default for ARG BASE_IMAGE`);
  const buildah = (...args: string[]): string =>
    runQuietly("buildah", [`--root=${work}/images`, `--runroot=${work}/run`, ...args]);
  const labels = {
    title: name,
    version,
    revision: commit,
    source: addresses.repository,
    documentation: addresses.docs,
  };
  const options = [
    `--file=${dockerfile}`,
    `--manifest=${name}`,
    "--format=docker",
    `--build-arg=BASE_IMAGE=${baseImage}`,
    ...Object.entries(labels).flatMap(([key, value]) =>
      value === undefined ? [] : `--label=org.opencontainers.image.${key}=${value}`,
    ),
  ];
  try {
    // Buildah 1.28 ignores the platform of a FROM instruction, so the stage gets the image by its ID.
    if (hasNativeStage)
      options.push(`--from=${buildah("pull", "--quiet", "--policy=always", baseImage).trim()}`);
    for (const [architecture, context] of Object.entries(contexts)) {
      const platform = `--platform=linux/${architecture}`;
      // Buildah accepts a base image of another architecture, and labels the result with the requested one.
      const base = buildah("pull", "--quiet", "--policy=always", platform, baseImage).trim();
      if (
        buildah("inspect", "--type=image", "--format={{.OCIv1.Architecture}}", base).trim() !== architecture
      )
        throw new Error(
          `${baseImage} has no variant for ${architecture}. To mirror every variant of an image, use: skopeo copy --all`,
        );
      buildah("build", "--quiet", platform, ...options, context);
    }
    mkdirSync(join(output, "images"), { recursive: true });
    buildah("manifest", "push", "--all", "--format=v2s2", name, `dir:${output}/images/${name}`);
  } finally {
    // Without root, only Buildah can delete the files of an image's other users.
    buildah("rmi", "--all", "--force");
  }
}
