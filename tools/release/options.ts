// Parses the command line of `npm run release`.

import { join, resolve } from "node:path";

import { OptionError, parseOptions, readNames } from "@holdfast/testkit";

import { readBasePath } from "../site/base-path.ts";
import { ROOT } from "../source-files.ts";

/** In the order of the build. */
export const ARTIFACTS = [
  "go",
  "charts",
  "site",
  "npm",
  "linux-x64",
  "linux-arm64",
  "darwin-arm64",
  "win-x64",
  "image",
  "slipway-image",
] as const;

export const HELP = `Builds a release from the last commit, and publishes nothing. See docs/operations/publishing.md.

  npm run release -- [OPTION...]

  --output DIRECTORY          a new directory for the files (default: dist/release)
  --only NAME,...             build only some of: ${ARTIFACTS.join(", ")}
  --repository URL            the web address of the source repository
  --docs URL                  the web address of the directory docs/
  --site-base PATH            the path under which the documentation site is served (default: /)
  --npm-registry URL          the registry from which "holdfast init" installs the package
  --go-module PATH            the path of the Go module, such as git.example.com/team/holdfast-go
  --image-registry PREFIX     the charts use the images PREFIX/holdfast and PREFIX/slipway
  --base-image IMAGE          replaces debian:12-slim in Holdfast's image
  --slipway-base-image IMAGE  replaces node:26-trixie in Slipway's image`;

type Format = readonly [pattern: RegExp, description: string];

/** The addresses are written into published files, and `init` passes one to a shell. */
const URL_FORMAT: Format = [
  /^https?:\/\/[\w.-]+(:\d+)?(\/[\w.@~-]+)*$/,
  "an HTTP URL without credentials, a query or special characters",
];
const GO_MODULE_FORMAT: Format = [
  /^[a-z\d][a-z\d-]*(\.[a-z\d-]+)+(\/\w([\w.~-]*\w)?)*(?<!\/v\d+)$/,
  "a path such as git.example.com/team/holdfast-go, without a scheme, port or version",
];
const REGISTRY_FORMAT: Format = [
  /^[a-z\d][a-z\d.-]*(:\d+)?(\/[a-z\d][a-z\d._-]*)*$/,
  "a lowercase prefix such as registry.example.com/team, without a scheme",
];

export type Artifact = (typeof ARTIFACTS)[number];
export type ReleaseOptions = ReturnType<typeof readOptions>;

/** A release that is being built. */
export type Release = ReleaseOptions & {
  readonly version: string;
  readonly commit: string;
  /** A directory for temporary files. */
  readonly work: string;
};

export function readOptions(args: readonly string[]) {
  const text = { type: "string" } as const;
  const { help, only, ...values } = parseOptions(args, {
    help: { type: "boolean", default: false },
    only: { type: "string", multiple: true },
    output: text,
    repository: text,
    docs: text,
    "site-base": text,
    "npm-registry": text,
    "go-module": text,
    "image-registry": text,
    "base-image": text,
    "slipway-base-image": text,
  });
  const address = (name: keyof typeof values, [pattern, description]: Format): string | undefined => {
    const value = values[name]?.replace(/\/$/, "");
    if (value !== undefined && !pattern.test(value))
      throw new OptionError(`--${name} must be ${description}.`);
    return value;
  };
  const artifacts = readNames("artifact", only ?? ARTIFACTS, ARTIFACTS);
  if (artifacts.length === 0) throw new OptionError("--only must name an artifact.");
  return {
    help,
    artifacts,
    output: resolve(process.env["INIT_CWD"] ?? "", values.output ?? join(ROOT, "dist/release")),
    addresses: {
      repository: address("repository", URL_FORMAT),
      docs: address("docs", URL_FORMAT),
      siteBase: values["site-base"] && readBasePath("--site-base", values["site-base"]),
      npmRegistry: address("npm-registry", URL_FORMAT),
      goModule: address("go-module", GO_MODULE_FORMAT),
      imageRegistry: address("image-registry", REGISTRY_FORMAT),
      baseImage: values["base-image"],
      slipwayBaseImage: values["slipway-base-image"],
    },
  };
}
