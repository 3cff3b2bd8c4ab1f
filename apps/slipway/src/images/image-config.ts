/** Turns the configuration of an image into the `ImageConfig` that is stored in a plan. */

import { z } from "zod";

import { runsEntrypoint } from "../model/container-command.ts";
import { resolveEntrypoint, programSearchPaths, type ImageSearchPath } from "../model/entrypoint-wrappers.ts";
import { exposedPorts } from "../model/image-ports.ts";
import { needsPasswdLookup, findImageUser, fallbackImageUser, type ImageUser } from "../model/image-user.ts";
import type { ImageConfig, ImageHealthcheck } from "../model/interfaces/builder.ts";
import { parseUnixSignal } from "../model/stop-signal.ts";
import { PROCESS_OWNER_ENV_VAR } from "../processes/orphans.ts";
import type { ImageFs } from "./image-files.ts";

const RESERVED_VARIABLES = ["REGION", "DEPLOYMENT", PROCESS_OWNER_ENV_VAR];
const NS_PER_MS = 1_000_000;
const DURATION_MS_MAX = 24 * 3_600_000;
/** Docker's defaults. */
const HEALTHCHECK = { intervalMs: 30_000, timeoutMs: 30_000, retries: 3 };

const words = z.array(z.string()).nullish();
const names = z.record(z.string(), z.unknown()).nullish();
const amount = z.number().nullish();

/**
 * The fields with `catch` tolerate malformed values, because earlier Slipway versions did not validate them. The container
 * engine decides how to handle such an image.
 */
export const imageConfigSchema = z.object({
  Entrypoint: words,
  Cmd: words,
  User: z.string().nullish(),
  ExposedPorts: names,
  Labels: z.record(z.string(), z.string()).nullish(),
  Env: words.catch(undefined),
  Shell: words.catch(undefined),
  WorkingDir: z.string().nullish().catch(undefined),
  Volumes: names.catch(undefined),
  StopSignal: z.string().nullish().catch(undefined),
  Healthcheck: z
    .object({ Test: words, Interval: amount, Timeout: amount, StartPeriod: amount, Retries: amount })
    .nullish()
    .catch(undefined),
});

type Config = z.infer<typeof imageConfigSchema>;

export interface ImageRunOptions {
  readonly commandLines: readonly string[];
  /** The "entrypoint" setting. */
  readonly entrypoint: boolean | undefined;
}

export async function resolveImageConfig(
  config: Config,
  files: ImageFs,
  use: ImageRunOptions,
): Promise<{ readonly imageConfig: ImageConfig; readonly warnings: readonly string[] }> {
  const { wrapper, warnings } = await resolveWrapper(config, files, use);
  const stopSignal = config.StopSignal ? parseUnixSignal(config.StopSignal) : undefined;
  if (config.StopSignal && stopSignal === undefined)
    warnings.push(`The image's STOPSIGNAL "${config.StopSignal}" is not a signal. Slipway sends SIGTERM.`);
  warnings.push(...overriddenVariables(config));
  const user = config.User ?? "";
  const account = await resolveAccount(user, files);
  const [port, ...otherPorts] = exposedPorts(config.ExposedPorts);
  const volumes = Object.keys(config.Volumes ?? {});
  const healthcheck = toHealthcheck(config);
  const urlVariables = (config.Env ?? []).flatMap((entry) => /^\w+_URL(?==)/.exec(entry) ?? []);
  const imageConfig = {
    ...(port !== undefined && { port }),
    ...(otherPorts.length > 0 && { otherPorts }),
    ...(user !== "" && { user }),
    ...(account && { account }),
    ...(wrapper.length > 0 && { wrapper, lookup: toProgramLookup(config) }),
    ...(stopSignal !== undefined && { stopSignal }),
    ...(healthcheck && { healthcheck }),
    ...(volumes.length > 0 && { volumes }),
    ...(urlVariables.length > 0 && { urlVariables }),
    ...((await files.hasShell()) === true && { hasShell: true }),
  };
  return { imageConfig, warnings };
}

/**
 * Returns warnings about image variables that Slipway overrides. There is no warning for PORT, HOST and DATA_DIR, because
 * images expect the platform to override those.
 */
function overriddenVariables({ Env }: Config): readonly string[] {
  const valueOf = (name: string): string | undefined =>
    Env?.findLast((each) => each.startsWith(`${name}=`))?.slice(name.length + 1);
  const warnings = RESERVED_VARIABLES.filter((name) => valueOf(name) !== undefined).map(
    (name) =>
      `Slipway replaces the image's ${name} with its own value. To keep the image's value, rename the variable.`,
  );
  if ((valueOf("PYTHONUNBUFFERED") ?? "1") !== "1")
    warnings.push(
      "Slipway replaces the image's PYTHONUNBUFFERED with 1, unless the environment has that variable. To use another value, run: slipway env set PYTHONUNBUFFERED=VALUE",
    );
  return warnings;
}

/**
 * Resolves USER to numeric IDs where needed. The kubelet handles a bare user ID correctly, but it cannot verify a user name
 * and it ignores a group.
 */
async function resolveAccount(user: string, files: ImageFs): Promise<ImageUser | undefined> {
  if (!needsPasswdLookup(user) && !user.includes(":")) return undefined;
  const texts = await files.read(needsPasswdLookup(user) ? ["/etc/passwd", "/etc/group"] : []);
  if (texts === undefined) return fallbackImageUser(user);
  return findImageUser(user, {
    passwd: texts.get("/etc/passwd") ?? "",
    group: texts.get("/etc/group") ?? "",
  });
}

async function resolveWrapper(
  config: Config,
  files: ImageFs,
  { commandLines, entrypoint: setting }: ImageRunOptions,
) {
  const entrypoint = config.Entrypoint?.[0] ? config.Entrypoint : [];
  const lookup = toProgramLookup(config);
  const paths = setting === undefined ? programSearchPaths(entrypoint, lookup) : [];
  const texts = await files.read(paths, 1);
  const text = paths.map((path) => texts?.get(path)).find((each) => each !== undefined);
  // Only shell scripts can be analyzed, not binaries or scripts in other languages.
  const script = text !== undefined && /^(#!.*sh\b|(?!#!)[^\0]*$)/.test(text) ? text : undefined;
  const { wrapper, isCertain } = resolveEntrypoint({ entrypoint, cmd: config.Cmd ?? [], setting, script });
  const skips = (line: string): boolean => line !== "" && !runsEntrypoint(line, entrypoint, lookup);
  const warnings: string[] = [];
  if (!isCertain && commandLines.some(skips)) {
    warnings.push(
      `Commands from slipway.json or the Procfile replace the image's ENTRYPOINT ${JSON.stringify(entrypoint)}. ` +
        'Set "entrypoint": true in slipway.json to pass them to it as arguments, or "entrypoint": false to confirm the replacement.',
    );
  }
  return { wrapper, warnings };
}

function toProgramLookup({ Env, WorkingDir }: Config): ImageSearchPath {
  const searchPath = Env?.findLast((each) => each.startsWith("PATH="))?.slice("PATH=".length);
  return { ...(WorkingDir && { workingDir: WorkingDir }), ...(searchPath && { searchPath }) };
}

function toHealthcheck({ Healthcheck: check, Shell }: Config): ImageHealthcheck | undefined {
  const [kind, ...command] = check?.Test ?? [];
  if (!check || command.length === 0 || (kind !== "CMD" && kind !== "CMD-SHELL")) return undefined;
  const ms = (ns: number | null | undefined): number =>
    Math.min(Math.ceil(Math.max(ns ?? 0, 0) / NS_PER_MS), DURATION_MS_MAX);
  return {
    command: kind === "CMD" ? command : [...(Shell?.length ? Shell : ["/bin/sh", "-c"]), ...command],
    intervalMs: ms(check.Interval) || HEALTHCHECK.intervalMs,
    timeoutMs: ms(check.Timeout) || HEALTHCHECK.timeoutMs,
    startPeriodMs: ms(check.StartPeriod),
    retries: Math.max(check.Retries ?? 0, 0) || HEALTHCHECK.retries,
  };
}
