import { parseDuration, TerminalError } from "@holdfast/sdk/v1";
import { findNodeAtLocation, parse, parseTree, visit } from "jsonc-parser";

import { isRecordLike } from "./as-record.ts";
import { CANARY_FORMAT_HINT, parseCanarySettings, type CanarySettings } from "./canary-settings.ts";
import { closestKnownName } from "./closest-name.ts";
import { jsonSyntaxError, jsonLimitError } from "./json-errors.ts";
import { omit, type K8sPatch } from "./patch/kubernetes-patch.ts";
import { toStoredK8sPatch } from "./patch/parse-kubernetes-patch.ts";
import { levelsAbove, normalizeRelativePath, parentSegmentCount } from "./relative-paths.ts";
import {
  parseScheduleEntries,
  SCHEDULES_FORMAT_HINT,
  type ScheduleEntry,
} from "./schedules/schedule-settings.ts";
import { lineNumber } from "./text-decoding.ts";
import { WORKER_NAME_PATTERN } from "./workers.ts";

/** The name of the settings file in an application's directory. */
export const SLIPWAY_JSON = "slipway.json";
export const CONTEXT_SETTING_ADVICE = `If the application needs files from a parent directory, set "context" in ${SLIPWAY_JSON} to that directory, such as "../..".`;

/** The run-time settings from an application's `slipway.json`, with all defaults applied. */
export interface AppSettings {
  /** The regions that the application runs in. If undefined, the first region. */
  readonly regions: readonly string[] | undefined;
  readonly instances: number;
  /** How many regions must be healthy before a version goes live. */
  readonly ready: "all" | "all but one";
  /** The health check path. If undefined, Slipway checks `/healthz` and falls back to `/` if `/healthz` does not exist. */
  readonly health: string | undefined;
  /** How long the health check of a web pod may fail before Kubernetes restarts it, in milliseconds. Default: no limit. */
  readonly livenessTimeoutMs?: number;
  /** The protocol of the instances. "h2c" is HTTP/2 without TLS, which gRPC requires. */
  readonly protocol: "http1" | "h2c";
  /** See `EdgeRoute.balance`. */
  readonly balance?: "request" | "client";
  /** How long a replaced version keeps running, in milliseconds. */
  readonly keepWarmMs: number;
  /** The time without requests after which a preview is stopped, in milliseconds. */
  readonly idleStopMs: number;
  /** How long in-flight requests to the replaced version may continue, in milliseconds. */
  readonly drainMs: number;
  /**
   * Whether the previous version must stop before this one starts. If undefined, the previous version must stop first only
   * if it has written files.
   */
  readonly keepsFiles: boolean | undefined;
  /** The time between SIGTERM and SIGKILL, in milliseconds. Default: 30 seconds. */
  readonly graceMs?: number;
  /** How long the release command may run before a later request stops it, in milliseconds. Default: 15 minutes. */
  readonly releaseGraceMs?: number;
  /** The resource limits of each container. Default: none. */
  readonly memoryBytes?: number;
  readonly cpus?: number;
  /** The port that the image listens on in its container. Default: the exposed port. */
  readonly port?: number;
  /** The steps in which a new version receives traffic. Default: the version receives all traffic in one step. */
  readonly canary?: CanarySettings;
  /** The commands that run at regular times while the version is live. */
  readonly schedules?: readonly ScheduleEntry[];
  /** The documents of the patch file next to `slipway.json`. */
  readonly kubernetes?: readonly K8sPatch[];
}

/** The settings that determine how an application is built and started. Undefined settings are detected from its files. */
export interface BuildSettings {
  readonly name?: string;
  /** The command lines of the steps. An empty string skips the step. */
  readonly install?: string;
  readonly build?: string;
  readonly start?: string;
  readonly release?: string;
  /** The directory to serve, relative to the application's directory. */
  readonly static?: string;
  readonly processes?: readonly WorkerSettings[];
  /**
   * The file to build an image from, relative to the application's directory. False disables image builds even if there is a
   * Dockerfile.
   */
  readonly dockerfile?: string | false;
  /** The directory to upload and build in, as a normalized path from the application's directory to itself or a parent. */
  readonly context?: string;
  /** Whether commands are passed to the image's ENTRYPOINT, or replace it. */
  readonly entrypoint?: boolean;
}

/** The settings of one worker process. Undefined fields fall back to the Procfile, then to the default. */
export interface WorkerSettings {
  readonly name: string;
  readonly start: string | undefined;
  readonly count: number | undefined;
}

export interface ParsedSlipwayJson {
  readonly app: AppSettings;
  readonly build: BuildSettings;
}

const HOUR_MS = 3_600_000;
/**
 * The default drain time. It is below the five-minute response timeout of `fetch`, because a rollback request might wait for
 * the whole drain.
 */
const DRAIN_MS = 240_000;
const DRAIN_MS_MAX = 24 * HOUR_MS;
const INSTANCES_MAX = 20;
const PORT_MAX = 65_535;
const MEGABYTE = 1024 * 1024;
/** A container cannot start with less memory. */
const MEMORY_BYTES_MIN = 16 * MEGABYTE;
const CPUS_MIN = 0.01;
const CPUS_MAX = 1_024;
/** Linux's limit for one argument of a program. */
const COMMAND_BYTES_MAX = 128 * 1024;
const MESSAGE_CHARACTERS_MAX = 1_000;
const DUPLICATES_MAX = 5;
const KEY_CHARACTERS_MAX = 60;

export const DEFAULT_APP_SETTINGS: AppSettings = {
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

/** Creates the error for a nested part of a setting. */
type ErrorFactory = (reason: string, ...path: readonly string[]) => TerminalError;

/** Parses the value of a setting. Returns undefined if the value is invalid. */
type Reader<Value> = (value: unknown, fault: ErrorFactory) => Value | undefined;

interface Setting<Value> {
  readonly read: Reader<Value>;
  /** A description of the valid values, which completes the error message "… must be …". */
  readonly expected: string;
}

const command: Setting<string> = {
  read: (value, fault) => (typeof value === "string" ? checkedCommand(value, fault) : undefined),
  expected: 'a command line, such as "npm run build"',
};
const duration: Setting<number> = {
  read: (value) => (typeof value === "string" ? parseDuration(value) : undefined),
  expected: 'a duration with a unit, such as "30m"',
};
const processes: Setting<readonly WorkerSettings[]> = {
  read: (value, fault) =>
    isRecordLike(value)
      ? Object.entries(value).map(([name, each]) => readProcess(name, each, fault))
      : undefined,
  expected: 'an object, such as { "worker": "node worker.js" }',
};
const schedules: Setting<readonly ScheduleEntry[]> = {
  read: (value, fault) =>
    parseScheduleEntries(value, fault)?.map((entry) => ({
      ...entry,
      command: checkedCommand(entry.command, (reason) => fault(reason, entry.name)),
    })),
  expected: SCHEDULES_FORMAT_HINT,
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
    expected: 'a directory inside the application, such as "dist"',
  },
  processes,
  dockerfile: {
    read: (value) =>
      value === false || (typeof value === "string" && isInside(value))
        ? value
        : normalizeRelativePath(value),
    expected: 'a relative path to a file, such as "deploy/Dockerfile", or false',
  },
  context: {
    read: (value) => {
      const path = normalizeRelativePath(value);
      return path !== undefined && levelsAbove(path) >= 0 ? path : undefined;
    },
    expected: 'a relative path to a directory that contains the application, such as "../.."',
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
  balance: {
    read: (value): AppSettings["balance"] => (value === "request" || value === "client" ? value : undefined),
    expected: '"request" to balance each request, or "client" to keep each client on one instance',
  },
  keepWarm: duration,
  idleStop: duration,
  drain: durationUpTo(DRAIN_MS_MAX, 'a duration of at most one day, such as "30m"'),
  keepsFiles: {
    read: (value) => (typeof value === "boolean" ? value : undefined),
    expected: "true or false",
  },
  grace: durationUpTo(HOUR_MS, 'a duration of at most one hour, such as "2m"'),
  releaseGrace: duration,
  livenessTimeout: durationUpTo(HOUR_MS, 'a duration of at most one hour, such as "2m"'),
  memory: { read: readMemory, expected: 'a size of at least 16 MB, such as "512MB" or "2GB"' },
  cpus: {
    read: (value) =>
      typeof value === "number" && value >= CPUS_MIN && value <= CPUS_MAX ? value : undefined,
    expected: `a number of CPUs from ${CPUS_MIN} to ${CPUS_MAX}, such as 0.5`,
  },
  port: {
    read: (value) =>
      typeof value === "number" && Number.isInteger(value) && value > 0 && value <= PORT_MAX
        ? value
        : undefined,
    expected: `a whole number from 1 to ${PORT_MAX}`,
  },
  canary: { read: parseCanarySettings, expected: CANARY_FORMAT_HINT },
  schedules,
  kubernetes: { read: toStoredK8sPatch, expected: "a list of patches" },
} as const satisfies Readonly<Record<string, Setting<unknown>>>;

const ALL_SETTINGS: Readonly<Record<string, Setting<unknown>>> = { ...BUILD_SETTINGS, ...APP_SETTINGS };
/** Editors use this key to complete and validate the file. */
const SCHEMA_KEY = "$schema";

/**
 * Parses the text of a `slipway.json`. Pass undefined for a missing file. Accepts comments and a byte-order mark.
 *
 * @throws TerminalError "settings_invalid", naming the setting and the expected value.
 */
export function parseSlipwayJson(content: string | undefined): ParsedSlipwayJson {
  if (content === undefined) return { app: DEFAULT_APP_SETTINGS, build: {} };
  const json = content.replace(/^\uFEFF/, "");
  const values = parseObject(json);
  const read: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(values)) {
    if (key === SCHEMA_KEY) continue;
    if (!Object.hasOwn(ALL_SETTINGS, key)) throw invalid(`${unknownKey(key)} ${formatLocation(json, key)}`);
    const setting = ALL_SETTINGS[key];
    read[key] = setting?.read(value, (reason, ...path) =>
      invalid(`${reason} ${formatLocation(json, key, ...path)}`),
    );
    if (read[key] === undefined) {
      // Do not quote a command, which may contain a password.
      const hidden =
        setting === command
          ? "is not a string"
          : setting === processes || setting === schedules
            ? "is not an object"
            : undefined;
      const found = hidden ?? `is ${JSON.stringify(value)}`;
      throw invalid(`"${key}" must be ${setting?.expected}, but it ${found}. ${formatLocation(json, key)}`);
    }
  }
  const own = read as {
    readonly [Key in keyof typeof APP_SETTINGS]?: ReturnType<(typeof APP_SETTINGS)[Key]["read"]>;
  };
  const build = omit(read, Object.keys(APP_SETTINGS)) as BuildSettings;
  if (parentSegmentCount(build.dockerfile || ".") > levelsAbove(build.context ?? ".")) {
    const reason =
      '"dockerfile" must be a file inside the application, or inside the directory that "context" names.';
    throw invalid(`${reason} ${formatLocation(json, "dockerfile")}`);
  }
  if (own.canary !== undefined && own.keepsFiles === true) {
    const reason =
      '"canary" runs two versions concurrently, which "keepsFiles": true forbids. Remove one of the settings.';
    throw invalid(`${reason} ${formatLocation(json, "canary")}`);
  }
  // Without an HTTP check, a probe could only connect, which succeeds even if the process hangs.
  if (own.livenessTimeout !== undefined && (own.health === undefined || own.protocol === "h2c")) {
    const reason =
      '"livenessTimeout" requires "health" and HTTP/1. For "h2c", add a livenessProbe to the patch.';
    throw invalid(`${reason} ${formatLocation(json, "livenessTimeout")}`);
  }
  const app = {
    regions: own.regions ?? DEFAULT_APP_SETTINGS.regions,
    instances: own.instances ?? DEFAULT_APP_SETTINGS.instances,
    ready: own.ready ?? DEFAULT_APP_SETTINGS.ready,
    health: own.health ?? DEFAULT_APP_SETTINGS.health,
    protocol: own.protocol ?? DEFAULT_APP_SETTINGS.protocol,
    keepWarmMs: own.keepWarm ?? DEFAULT_APP_SETTINGS.keepWarmMs,
    idleStopMs: own.idleStop ?? DEFAULT_APP_SETTINGS.idleStopMs,
    drainMs: own.drain ?? DEFAULT_APP_SETTINGS.drainMs,
    keepsFiles: own.keepsFiles,
    ...(own.balance === undefined ? {} : { balance: own.balance }),
    ...(own.grace === undefined ? {} : { graceMs: own.grace }),
    ...(own.releaseGrace === undefined ? {} : { releaseGraceMs: own.releaseGrace }),
    ...(own.livenessTimeout === undefined ? {} : { livenessTimeoutMs: own.livenessTimeout }),
    ...(own.memory === undefined ? {} : { memoryBytes: own.memory }),
    ...(own.cpus === undefined ? {} : { cpus: own.cpus }),
    ...(own.port === undefined ? {} : { port: own.port }),
    ...(own.canary === undefined ? {} : { canary: own.canary }),
    ...(own.schedules === undefined ? {} : { schedules: own.schedules }),
    ...(own.kubernetes === undefined ? {} : { kubernetes: own.kubernetes }),
  };
  return { app, build };
}

/** Returns the raw settings of a `slipway.json`, without the data of Secrets in "kubernetes". Throws like `parseSlipwayJson`. */
export function parseRawSlipwayJson(content: string | undefined): Readonly<Record<string, unknown>> {
  const { kubernetes } = parseSlipwayJson(content).app;
  if (content === undefined) return {};
  return { ...parseObject(content.replace(/^\uFEFF/, "")), ...(kubernetes && { kubernetes }) };
}

/** Returns warnings about duplicate keys in a text that `parseSlipwayJson` has accepted. The last duplicate wins. */
export function duplicateKeyWarnings(content = ""): readonly string[] {
  const warnings: string[] = [];
  const objects: Set<string>[] = [];
  visit(content.replace(/^\uFEFF/, ""), {
    onObjectBegin: () => void objects.push(new Set()),
    onObjectEnd: () => void objects.pop(),
    onObjectProperty(key, _offset, _length, line) {
      if (objects.at(-1)?.has(key) === true && warnings.length < DUPLICATES_MAX)
        warnings.push(
          `${SLIPWAY_JSON}, line ${line + 1}: the duplicate key ${JSON.stringify(key.slice(0, KEY_CHARACTERS_MAX))} replaces its earlier value. Remove one of them.`,
        );
      objects.at(-1)?.add(key);
    },
  });
  return warnings;
}

/** Parses a process setting: a command line, an instance count, or an object with either or both. */
function readProcess(name: string, value: unknown, fault: ErrorFactory): WorkerSettings {
  const reject = (reason: string): TerminalError => fault(`the process "${name}" ${reason}.`, name);
  if (name === "web") throw reject('is configured with the top-level settings "start" and "instances"');
  if (name === "release") throw reject('is configured with the top-level setting "release"');
  if (!WORKER_NAME_PATTERN.test(name))
    throw reject('must have a name of at most 40 lowercase letters, digits, "-" and "_"');
  const input = isRecordLike(value)
    ? value
    : typeof value === "number"
      ? { instances: value }
      : { start: value };
  const { start, instances: count, ...others }: Readonly<Record<string, unknown>> = input;
  const [other] = Object.keys(others);
  if (other !== undefined)
    throw reject(`has an unknown setting "${other}". Valid settings: start, instances`);
  if (start !== undefined && (typeof start !== "string" || start.trim() === ""))
    throw reject('must have a command line, such as "node worker.js"');
  if (count !== undefined && !isCount(count))
    throw reject(`must have a whole number of instances from 0 to ${INSTANCES_MAX}`);
  return { name, start: start && checkedCommand(start, (reason) => fault(reason, name)), count };
}

function checkedCommand(value: string, fault: ErrorFactory): string {
  const line = value.trim();
  if (line.includes("\0")) throw fault("a command cannot contain a null byte.");
  if (new TextEncoder().encode(line).length >= COMMAND_BYTES_MAX)
    throw fault("a command must be shorter than 128 KB. Move it into a script.");
  return line;
}

/** Parses a memory size into bytes. As in Docker, a megabyte is 1024 × 1024 bytes however it is spelled. */
function readMemory(value: unknown): number | undefined {
  const [, number, unit] =
    (typeof value === "string" && /^(\d{1,7}(?:\.\d+)?) ?([mg])i?b?$/i.exec(value)) || [];
  const bytes = Math.round(Number(number) * MEGABYTE * (unit?.toLowerCase() === "g" ? 1024 : 1));
  return bytes >= MEMORY_BYTES_MIN ? bytes : undefined;
}

function parseObject(content: string): object {
  const exceeded = jsonLimitError(content);
  if (exceeded !== undefined) throw invalid(`the file exceeds a limit. ${exceeded}`);
  const fault = jsonSyntaxError(content, { allowTrailingComma: true });
  if (fault !== undefined) throw invalid(`the file is not valid JSON: ${fault}`);
  const value: unknown = parse(content);
  if (!isRecordLike(value)) {
    throw invalid('the file must contain an object, such as { "start": "node server.js" }.');
  }
  return value;
}

function formatLocation(json: string, ...path: readonly string[]): string {
  const tree = parseTree(json);
  const offset = tree === undefined ? 0 : (findNodeAtLocation(tree, [...path])?.parent?.offset ?? 0);
  return `See line ${lineNumber(json, offset)}.`;
}

function unknownKey(key: string): string {
  const known = Object.keys(ALL_SETTINGS);
  const closest = closestKnownName(key, known);
  const advice =
    closest === undefined ? `Valid settings: ${known.join(", ")}.` : `Did you mean "${closest}"?`;
  return `unknown setting "${key}". ${advice}`;
}

function isInside(folder: string): boolean {
  const parts = folder.split(/[/\\]/);
  return folder !== "" && !folder.startsWith("/") && !parts.includes("..") && !/^[a-z]:/i.test(folder);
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

/**
 * Creates a "settings_invalid" error. A long reason, such as one that quotes a large value, is truncated in the middle to
 * preserve the line number at its end.
 */
function invalid(reason: string): TerminalError {
  const half = MESSAGE_CHARACTERS_MAX / 2;
  const displayed =
    reason.length > MESSAGE_CHARACTERS_MAX ? `${reason.slice(0, half)}…${reason.slice(-half)}` : reason;
  return new TerminalError(`${SLIPWAY_JSON}: ${displayed}`, { code: "settings_invalid", status: 400 });
}

function durationUpTo(maxMs: number, expected: string): Setting<number> {
  const read: Reader<number> = (value, fault) => {
    const ms = duration.read(value, fault);
    return ms !== undefined && ms <= maxMs ? Math.ceil(ms) : undefined;
  };
  return { read, expected };
}
