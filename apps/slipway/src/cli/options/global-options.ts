/**
 * Reports the global options that a command does not use. They cause a warning instead of an error, because scripts pass one set
 * of global options to every command.
 */

import type { Command } from "commander";

import { resolveDataDir, SLIPWAY_SETTINGS } from "../../platform/config.ts";
import { readSlipwayProcessInfo } from "../../platform/data-lock.ts";
import type { SlipwayCli } from "../command-context.ts";
import { explicitServerUrl } from "../connection.ts";

const CONNECTION = ["data", "url", "token"];
const SETTINGS = ["data", "config", ...Object.keys(SLIPWAY_SETTINGS)];
const SERVER = [...SETTINGS, "once", "keepApps"];
const BUCKET = ["storeEndpoint", "storeRegion", "storeCredentialsFile", "storeUseProxy"];
/** Every command uses `json` for its errors. The others describe the server's process, and request nothing from a command. */
const NEVER_REPORTED = ["json", "controlPort", "edgePort", "linger"];

/** The global options that each command uses. A command without an entry only calls a running server. */
const USED_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  serve: SERVER,
  "end-apps": ["data"],
  edge: ["data", "config", "host", "trustProxies", "trustHeaders"],
  demo: [],
  // `doctor` reports --url and --token among its findings.
  doctor: [...SETTINGS, ...CONNECTION],
  backup: [...SETTINGS, ...CONNECTION],
  restore: [...CONNECTION, ...BUCKET, "config", "sharedLog"],
  "move-rows": ["data", "config", "database"],
  "move-to-replicas": SETTINGS,
};

/** Settings that have an effect only together with another setting. */
const PREREQUISITES = [
  ["acmeServer", "acmeEmail"],
  ["advertiseHost", "sharedLog"],
  ["takeOverAfter", "sharedLog"],
  ["sharedLogSlowAfter", "sharedLog"],
  ["finishUpgradeAfter", "sharedLog"],
  ["peerPort", "sharedLog"],
] as const;

export function warnOfUnusedGlobalOptions(context: SlipwayCli, program: Command, command: Command): void {
  const given = program.opts();
  const used = usedOptions(program, command);
  const unused = program.options.filter((option) => {
    const name = option.attributeName();
    return given[name] !== undefined && !used.includes(name) && !NEVER_REPORTED.includes(name);
  });
  if (unused.length > 0)
    context.warn(`This command does not use ${unused.map(({ long }) => long).join(", ")}.`);
  if (used === CONNECTION) warnOfSecondServer(context);
  if (used !== SERVER) return;
  for (const [name, required] of PREREQUISITES) {
    const { flag, variable } = SLIPWAY_SETTINGS[required];
    if (given[name] !== undefined && !(given[required] ?? context.caller.environment[variable]))
      context.warn(`${SLIPWAY_SETTINGS[name].flag} has no effect without ${flag}.`);
  }
}

/** Whether the command reads the configuration file even with --url. A server always does, and other commands only on request. */
export function readsLocalSettings(program: Command, command: Command): boolean {
  const used = usedOptions(program, command);
  return used === SERVER || (used.includes("config") && program.opts()["config"] !== undefined);
}

function usedOptions(program: Command, command: Command): readonly string[] {
  if (command === program) return SERVER;
  if (command.parent !== program) return CONNECTION;
  const name = command.name();
  const { check, list, url } = command.optsWithGlobals();
  if (name === "backup" && (check === true || list === true))
    return ["data", "config", "backupTo", ...BUCKET];
  if ((name === "backup" || name === "restore") && url !== undefined) return CONNECTION;
  return USED_OPTIONS[name] ?? CONNECTION;
}

/** Two addresses can lead to one server, through a proxy for example, so a difference does not prove a contradiction. */
function warnOfSecondServer(context: SlipwayCli): void {
  const { options, caller } = context;
  const { url, data, controlPort = "" } = options;
  const local =
    data === undefined
      ? undefined
      : readSlipwayProcessInfo(resolveDataDir(options, caller.environment, caller.folder))?.control;
  const selected = explicitServerUrl(options, {}) ?? local;
  if (selected === undefined || (url ?? data) === undefined) return;
  const selection = `${url === undefined ? "--data" : "--url"} selects the server`;
  if (data !== undefined && local !== selected) context.warn(`${selection}, so --data is not used.`);
  if (Number(controlPort) !== 0 && URL.parse(selected)?.port !== controlPort)
    context.warn(`${selection}, so --control-port is not used.`);
}
