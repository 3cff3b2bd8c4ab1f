import { TerminalError } from "@holdfast/sdk";
import { z } from "zod";

import { parseSettings, settingsIn, SETTINGS_FILE } from "../../model/app-settings.ts";
import type { Built } from "../../model/interfaces/builder.ts";
import type { WantedImage } from "../../model/interfaces/images.ts";
import type { Procfile } from "../build/procfile.ts";
import { findWorkers } from "../build/workers.ts";
import { exposedPort } from "./exposed-port.ts";
import { imageInvalid, imageNotFound, jsonIn, type ImageReader, type Manifest } from "./manifests.ts";

const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386", ppc64: "ppc64le" };
/** Containers run on Linux, also where Slipway does not. */
export const PLATFORM = `linux/${ARCHITECTURES[process.arch] ?? process.arch}`;

const words = z.array(z.string()).nullish();
const configuration = z.object({
  os: z.string().min(1),
  architecture: z.string().min(1),
  config: z
    .object({
      Entrypoint: words,
      Cmd: words,
      User: z.string().nullish(),
      ExposedPorts: z.record(z.string(), z.unknown()).nullish(),
      Labels: z.record(z.string(), z.string()).nullish(),
    })
    .nullish(),
});

export type HowToRun = Pick<Built, "start" | "release" | "workers" | "settings" | "imageConfig">;

/**
 * Finds out how an image is to run. The given settings decide first, then its label, then its own command and the Procfile.
 * `wanted.image` is its name for messages.
 *
 * @throws TerminalError "image_invalid", "image_not_found" or "settings_invalid".
 */
export async function inspectImage(
  reader: ImageReader,
  top: Manifest,
  wanted: WantedImage,
  procfile: Procfile = new Map(),
): Promise<HowToRun> {
  const { config } = await configurationOf(reader, top, wanted.image);
  const label = labelSettings(config?.Labels?.[SETTINGS_FILE]);
  const { app, build } = parseSettings(JSON.stringify({ ...label, ...wanted.settings }));
  const hasCommand = [...(config?.Entrypoint ?? []), ...(config?.Cmd ?? [])].some((word) => word !== "");
  const named = build.start ?? "";
  const start = named !== "" || hasCommand ? named : procfile.get("web");
  if (start === undefined)
    throw imageInvalid(
      `${wanted.image} has no CMD and no ENTRYPOINT, and there is no "start" in slipway.json.`,
    );
  const release = build.release ?? procfile.get("release") ?? "";
  const workers = findWorkers(procfile, build.processes);
  const [port, user] = [exposedPort(config?.ExposedPorts), config?.User];
  const imageConfig = { ...(port !== undefined && { port }), ...(user && { user }) };
  return {
    start,
    ...(Object.keys(imageConfig).length === 0 ? {} : { imageConfig }),
    settings: app,
    ...(release === "" ? {} : { release }),
    ...(workers.length === 0 ? {} : { workers }),
  };
}

async function configurationOf(reader: ImageReader, top: Manifest, image: string) {
  const { config } = top.config === undefined ? await ownPlatform(reader, top, image) : top;
  const bytes = config === undefined ? new Uint8Array() : await reader.document(config.digest);
  if (bytes === undefined) throw imageNotFound(`The registry lacks the configuration of ${image}.`);
  const { data } = configuration.safeParse(jsonIn(bytes));
  if (data === undefined)
    throw imageInvalid(`${image} is no image that can run. Is it a chart, or a signature?`);
  if (platformOf(data) !== PLATFORM) throw otherPlatform(image, [platformOf(data)]);
  return data;
}

async function ownPlatform(reader: ImageReader, index: Manifest, image: string): Promise<Manifest> {
  const platforms = index.parts.map(({ platform }) =>
    platform === undefined ? PLATFORM : platformOf(platform),
  );
  const part = index.parts[platforms.indexOf(PLATFORM)];
  // Attestations are in an index as "unknown/unknown".
  if (part === undefined)
    throw otherPlatform(
      image,
      platforms.filter((each) => !each.startsWith("unknown/")),
    );
  const manifest = await reader.manifest(part.digest);
  if (manifest === undefined) throw imageNotFound(`The registry lacks the part of ${image} for ${PLATFORM}.`);
  return manifest;
}

function platformOf({ os, architecture }: { readonly os: string; readonly architecture: string }): string {
  return `${os}/${architecture}`;
}

function otherPlatform(image: string, platforms: readonly string[]): TerminalError {
  const own = platforms.join(", ") || "no platform";
  return imageInvalid(
    `${image} is for ${own}, and this machine runs ${PLATFORM}. Build it with --platform ${PLATFORM}.`,
  );
}

function labelSettings(label: string | undefined): WantedImage["settings"] {
  try {
    return settingsIn(label);
  } catch (error) {
    if (!(error instanceof TerminalError)) throw error;
    throw new TerminalError(`The image's label ${error.message}`, { code: error.code, status: error.status });
  }
}
