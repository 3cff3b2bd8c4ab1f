import { parseDuration, TerminalError } from "@holdfast/sdk";
import { findNodeAtLocation, parse, parseTree, visit } from "jsonc-parser";

import { closestName } from "./closest-name.ts";
import type { PatchDocument } from "./cluster-patch.ts";
import { jsonFault, jsonLimitFault } from "./json-fault.ts";
import { readPatch } from "./patch/read-patch.ts";
import { lineAt } from "./user-text.ts";
import { WORKER_NAME } from "./workers.ts";

/** Name of the file with an application's settings, in its folder. */
export const SETTINGS_FILE = "slipway.json";

/** Settings of an application that decide how it runs, from its `slipway.json`, with all defaults filled in. */
export interface AppSettings {
  /** Names of the regions that it runs in. Undefined: the first region. */
  readonly regions: readonly string[] | undefined;
  /** Number of instances in each region. */
  readonly instances: number;
  /** How many of its regions have to be healthy before a version goes live. */
  readonly ready: "all" | "all but one";
  /** Path of the health check. Undefined: `/healthz`, or the front page where there is none. */
  readonly health: string | undefined;
  /** What its instances speak. "h2c" is HTTP/2 without TLS, which gRPC needs. */
  readonly protocol: "http1" | "h2c";
  /** How long a replaced version stays up, ms. */
  readonly keepWarmMs: number;
  /** A preview is stopped after this time without a visitor, ms. */
  readonly idleStopMs: number;
  /** How long requests at the version that this one replaces may go on, ms. */
  readonly drainMs: number;
  /** Whether the version before has to end before this one starts. Undefined: if that has written files. */
  readonly keepsFiles: boolean | undefined;
  /** Between SIGTERM and the kill, ms. Default: half a minute. */
  readonly graceMs?: number;
  /** How long the release command may run before a later request stops it, ms. Default: 15 minutes. */
  readonly releaseGraceMs?: number;
  /** Limits of each container. Default: none. */
  readonly memoryBytes?: number;
  readonly cpus?: number;
  /** Where the image listens in its container. Default: the port that it exposes. */
  readonly port?: number;
  /** The documents of the patch file beside it. */
  readonly kubernetes?: readonly PatchDocument[];
}

/** Settings that decide how an application is built and started. What is undefined is found out from its files. */
export interface BuildSettings {
  readonly name?: string;
  /** Command lines. An empty one leaves the step out. */
  readonly install?: string;
  readonly build?: string;
  readonly start?: string;
  readonly release?: string;
  /** Folder to serve, relative to the application's. */
  readonly static?: string;
  readonly processes?: readonly ProcessSetting[];
  /** File to build an image from, relative to the application's folder. False: none, even if there is a Dockerfile. */
  readonly dockerfile?: string | false;
  /** Whether commands are passed to the image's ENTRYPOINT, or replace it. */
  readonly entrypoint?: boolean;
}

/** What is undefined is left to the Procfile, and to the default. */
export interface ProcessSetting {
  readonly name: string;
  readonly start: string | undefined;
  readonly count: number | undefined;
}

export interface SettingsFile {
  readonly app: AppSettings;
  readonly build: BuildSettings;
}

const HOUR_MS = 3_600_000;
/** A roll back may wait that long, and `fetch` waits five minutes for its answer. */
const DRAIN_MS = 240_000;
const DRAIN_MS_MAX = 24 * HOUR_MS;
const INSTANCES_MAX = 20;
const PORT_MAX = 65_535;
const MEGABYTE = 1024 * 1024;
/** With less, no container starts. */
const MEMORY_BYTES_MIN = 16 * MEGABYTE;
const CPUS_MIN = 0.01;
const CPUS_MAX = 1_024;
/** Linux's limit for one argument of a program. */
const COMMAND_BYTES_MAX = 128 * 1024;
const MESSAGE_CHARACTERS_MAX = 1_000;
const DUPLICATES_SHOWN = 5;
const KEY_CHARACTERS_SHOWN = 60;

export const DEFAULT_SETTINGS: AppSettings = {
  regions: undefined,
  instances: 1,
  ready: "all",
  health: undefined,
  protocol: "http1",
  keepWarmMs: 0,
  idleStopMs: HOUR_MS,
  drainMs: DRAIN_MS,
  keepsFiles: undefined,
};

/** Makes the error for a part of a setting. */
type Fault = (reason: string, ...path: readonly string[]) => TerminalError;

/** Returns the value to use, or undefined if it is not valid. */
type Reader<Value> = (value: unknown, fault: Fault) => Value | undefined;

interface Setting<Value> {
  readonly read: Reader<Value>;
  /** Completes "has to be …". */
  readonly expected: string;
}

const command: Setting<string> = {
  read: (value, fault) => (typeof value === "string" ? checkedCommand(value, fault) : undefined),
  expected: 'a command line, such as "npm run build"',
};
const duration: Setting<number> = {
  read: (value) => (typeof value === "string" ? parseDuration(value) : undefined),
  expected: 'a duration with its unit, such as "30m"',
};
const processes: Setting<readonly ProcessSetting[]> = {
  read: (value, fault) =>
    isObject(value) ? Object.entries(value).map(([name, each]) => readProcess(name, each, fault)) : undefined,
  expected: 'an object, such as { "worker": "node worker.js" }',
};

const BUILD_SETTINGS = {
  name: {
    read: (value) => (typeof value === "string" && /[a-z0-9]/i.test(value) ? value : undefined),
    expected: "a name with letters or digits",
  },
  install: command,
  build: command,
  start: command,
  release: command,
  static: {
    read: (value) => (typeof value === "string" && isInside(value) ? value : undefined),
    expected: 'a folder inside of the application, such as "dist"',
  },
  processes,
  dockerfile: {
    read: (value) => (value === false || (typeof value === "string" && isInside(value)) ? value : undefined),
    expected: 'a file inside of the application, such as "deploy/Dockerfile", or false',
  },
  entrypoint: {
    read: (value) => (typeof value === "boolean" ? value : undefined),
    expected: "true to pass commands to the image's ENTRYPOINT, or false to replace it",
  },
} as const satisfies { readonly [Key in keyof BuildSettings]-?: Setting<BuildSettings[Key]> };

const APP_SETTINGS = {
  regions: {
    read: (value) => (isNames(value) ? [...new Set(value)] : undefined),
    expected: 'a list of names, such as ["fra", "iad"]',
  },
  instances: {
    read: (value) => (isCount(value) && value > 0 ? value : undefined),
    expected: `a whole number from 1 to ${INSTANCES_MAX}`,
  },
  ready: {
    read: (value) => (value === "all" || value === "all but one" ? value : undefined),
    expected: '"all" or "all but one"',
  },
  health: {
    read: (value) => (typeof value === "string" && /^\/[^\s#]*$/.test(value) ? value : undefined),
    expected: 'a path, such as "/healthz"',
  },
  protocol: {
    read: (value) => (value === "http1" || value === "h2c" ? value : undefined),
    expected: '"http1", or "h2c" for gRPC and HTTP/2',
  },
  keepWarm: duration,
  idleStop: duration,
  drain: {
    read: (value, fault) => {
      const ms = duration.read(value, fault);
      return ms !== undefined && ms <= DRAIN_MS_MAX ? Math.ceil(ms) : undefined;
    },
    expected: 'a duration of at most a day with its unit, such as "30m"',
  },
  keepsFiles: {
    read: (value) => (typeof value === "boolean" ? value : undefined),
    expected: "true or false",
  },
  grace: {
    read: (value, fault) => {
      const ms = duration.read(value, fault);
      return ms !== undefined && ms <= HOUR_MS ? Math.ceil(ms) : undefined;
    },
    expected: 'a duration of at most an hour with its unit, such as "2m"',
  },
  releaseGrace: duration,
  memory: { read: readMemory, expected: 'a size of at least 16 MB with its unit, such as "512MB" or "2GB"' },
  cpus: {
    read: (value) =>
      typeof value === "number" && value >= CPUS_MIN && value <= CPUS_MAX ? value : undefined,
    expected: `a number of processors from ${CPUS_MIN} to ${CPUS_MAX}, such as 0.5`,
  },
  port: {
    read: (value) =>
      typeof value === "number" && Number.isInteger(value) && value > 0 && value <= PORT_MAX
        ? value
        : undefined,
    expected: `a whole number from 1 to ${PORT_MAX}`,
  },
  kubernetes: { read: readPatch, expected: "a list of patches" },
} as const satisfies Readonly<Record<string, Setting<unknown>>>;

const ALL_SETTINGS: Readonly<Record<string, Setting<unknown>>> = { ...BUILD_SETTINGS, ...APP_SETTINGS };
/** For editors, which complete and check the file with it. */
const SCHEMA_KEY = "$schema";

/**
 * Reads the text of a `slipway.json`. Undefined stands for a missing file. Comments and a byte-order mark are taken.
 *
 * @throws TerminalError "settings_invalid" that names the setting and says what it has to be.
 */
export function parseSettings(content: string | undefined): SettingsFile {
  if (content === undefined) return { app: DEFAULT_SETTINGS, build: {} };
  const json = content.replace(/^\uFEFF/, "");
  const values = parseObject(json);
  const read: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(values)) {
    if (key === SCHEMA_KEY) continue;
    if (!Object.hasOwn(ALL_SETTINGS, key)) throw invalid(`${unknownKey(key)} ${placeOf(json, key)}`);
    const setting = ALL_SETTINGS[key];
    read[key] = setting?.read(value, (reason, ...path) =>
      invalid(`${reason} ${placeOf(json, key, ...path)}`),
    );
    if (read[key] === undefined) {
      // A command may have a password in it.
      const hidden = setting === command ? "is no text" : setting === processes ? "is none" : undefined;
      const found = hidden ?? `is ${JSON.stringify(value)}`;
      throw invalid(`"${key}" has to be ${setting?.expected}, and ${found}. ${placeOf(json, key)}`);
    }
  }
  const {
    regions,
    instances,
    ready,
    health,
    protocol,
    keepWarm,
    idleStop,
    drain,
    keepsFiles,
    grace,
    releaseGrace,
    memory,
    cpus,
    port,
    kubernetes,
    ...build
  } = read as {
    readonly [Key in keyof typeof APP_SETTINGS]?: ReturnType<(typeof APP_SETTINGS)[Key]["read"]>;
  } & BuildSettings;
  const app = {
    regions: regions ?? DEFAULT_SETTINGS.regions,
    instances: instances ?? DEFAULT_SETTINGS.instances,
    ready: ready ?? DEFAULT_SETTINGS.ready,
    health: health ?? DEFAULT_SETTINGS.health,
    protocol: protocol ?? DEFAULT_SETTINGS.protocol,
    keepWarmMs: keepWarm ?? DEFAULT_SETTINGS.keepWarmMs,
    idleStopMs: idleStop ?? DEFAULT_SETTINGS.idleStopMs,
    drainMs: drain ?? DEFAULT_SETTINGS.drainMs,
    keepsFiles,
    ...(grace === undefined ? {} : { graceMs: grace }),
    ...(releaseGrace === undefined ? {} : { releaseGraceMs: releaseGrace }),
    ...(memory === undefined ? {} : { memoryBytes: memory }),
    ...(cpus === undefined ? {} : { cpus }),
    ...(port === undefined ? {} : { port }),
    ...(kubernetes === undefined ? {} : { kubernetes }),
  };
  return { app, build };
}

/** The settings of a `slipway.json` as it has them, but without the data of Secrets in "kubernetes". Throws as `parseSettings` does. */
export function settingsIn(content: string | undefined): Readonly<Record<string, unknown>> {
  const { kubernetes } = parseSettings(content).app;
  if (content === undefined) return {};
  return { ...parseObject(content.replace(/^\uFEFF/, "")), ...(kubernetes && { kubernetes }) };
}

/** Warnings about a text that `parseSettings` has accepted. Of two equal keys in an object, the last one applies. */
export function duplicateKeyWarnings(content = ""): readonly string[] {
  const warnings: string[] = [];
  const objects: Set<string>[] = [];
  visit(content.replace(/^\uFEFF/, ""), {
    onObjectBegin: () => void objects.push(new Set()),
    onObjectEnd: () => void objects.pop(),
    onObjectProperty(key, _offset, _length, line) {
      if (objects.at(-1)?.has(key) === true && warnings.length < DUPLICATES_SHOWN)
        warnings.push(
          `${SETTINGS_FILE}, line ${line + 1}: the duplicate key ${JSON.stringify(key.slice(0, KEY_CHARACTERS_SHOWN))} replaces its earlier value. Remove one of them.`,
        );
      objects.at(-1)?.add(key);
    },
  });
  return warnings;
}

/** A command line, a number of instances, or an object with either or both. */
function readProcess(name: string, value: unknown, fault: Fault): ProcessSetting {
  const refuse = (reason: string): TerminalError => fault(`the process "${name}" ${reason}.`, name);
  if (name === "web") throw refuse('has settings of its own: "start" and "instances"');
  if (name === "release") throw refuse('has a setting of its own: "release"');
  if (!WORKER_NAME.test(name))
    throw refuse('needs a name of at most 40 lower-case letters, digits, "-" and "_"');
  const given = isObject(value) ? value : typeof value === "number" ? { instances: value } : { start: value };
  const { start, instances: count, ...others } = given as Readonly<Record<string, unknown>>;
  const [other] = Object.keys(others);
  if (other !== undefined) throw refuse(`has no setting "${other}". The settings are start, instances`);
  if (start !== undefined && (typeof start !== "string" || start.trim() === ""))
    throw refuse('has to have a command line, such as "node worker.js"');
  if (count !== undefined && !isCount(count))
    throw refuse(`has to have a whole number of instances from 0 to ${INSTANCES_MAX}`);
  return { name, start: start && checkedCommand(start, (reason) => fault(reason, name)), count };
}

function checkedCommand(value: string, fault: Fault): string {
  const line = value.trim();
  if (line.includes("\0")) throw fault("a command cannot contain a zero byte.");
  if (new TextEncoder().encode(line).length >= COMMAND_BYTES_MAX)
    throw fault("a command must be shorter than 128 KB. Move it into a script.");
  return line;
}

/** In bytes. As for Docker, a megabyte has 1024 × 1024 of them, however it is spelled. */
function readMemory(value: unknown): number | undefined {
  const [, number, unit] =
    (typeof value === "string" && /^(\d{1,7}(?:\.\d+)?) ?([mg])i?b?$/i.exec(value)) || [];
  const bytes = Math.round(Number(number) * MEGABYTE * (unit?.toLowerCase() === "g" ? 1024 : 1));
  return bytes >= MEMORY_BYTES_MIN ? bytes : undefined;
}

function parseObject(content: string): object {
  const exceeded = jsonLimitFault(content);
  if (exceeded !== undefined) throw invalid(`it exceeds a limit. ${exceeded}`);
  const fault = jsonFault(content, { allowTrailingComma: true });
  if (fault !== undefined) throw invalid(`it is not valid JSON: ${fault}`);
  const value: unknown = parse(content);
  if (!isObject(value)) {
    throw invalid('it has to be an object, such as { "start": "node server.js" }.');
  }
  return value;
}

function placeOf(json: string, ...path: readonly string[]): string {
  const tree = parseTree(json);
  const offset = tree === undefined ? 0 : (findNodeAtLocation(tree, [...path])?.parent?.offset ?? 0);
  return `See line ${lineAt(json, offset)}.`;
}

function unknownKey(key: string): string {
  const known = Object.keys(ALL_SETTINGS);
  const closest = closestName(key, known);
  const wayOut =
    closest === undefined ? `The settings are ${known.join(", ")}.` : `Did you mean "${closest}"?`;
  return `there is no setting "${key}". ${wayOut}`;
}

function isInside(folder: string): boolean {
  const parts = folder.split(/[/\\]/);
  return folder !== "" && !folder.startsWith("/") && !parts.includes("..") && !/^[a-z]:/i.test(folder);
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= INSTANCES_MAX;
}

function isNames(value: unknown): value is readonly string[] {
  return (
    Array.isArray(value) &&
    value.length > 0 &&
    value.every((name) => typeof name === "string" && /^[\w-]+$/.test(name))
  );
}

/** A reason may quote a key or value of any length. Its end has the line number. */
function invalid(reason: string): TerminalError {
  const half = MESSAGE_CHARACTERS_MAX / 2;
  const shown =
    reason.length > MESSAGE_CHARACTERS_MAX ? `${reason.slice(0, half)}…${reason.slice(-half)}` : reason;
  return new TerminalError(`${SETTINGS_FILE}: ${shown}`, { code: "settings_invalid", status: 400 });
}
