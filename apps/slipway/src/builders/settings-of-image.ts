import { statSync } from "node:fs";
import { join } from "node:path";

import { readText } from "../app-files/text-files.ts";
import { SETTINGS_FILE, settingsIn } from "../model/app-settings.ts";
import { invalidPatch, PATCH_FILE } from "../model/cluster-patch.ts";
import { readPatch } from "../model/patch/read-patch.ts";
import { parsePatchYaml } from "./patch-yaml.ts";

const PATCH_KB_MAX = 1_024;

/**
 * The settings in the slipway.json of a directory, with the documents of the patch next to it as "kubernetes".
 *
 * @throws TerminalError "settings_invalid".
 */
export function settingsOfImage(directory: string): Readonly<Record<string, unknown>> {
  const settings = settingsIn(readText(join(directory, SETTINGS_FILE)));
  const path = join(directory, PATCH_FILE);
  if (sizeOf(path) > PATCH_KB_MAX * 1_024)
    throw invalidPatch([`the file is larger than ${PATCH_KB_MAX} KB. Shorten it.`]);
  const yaml = readText(path);
  if (yaml === undefined) return settings;
  if (settings["kubernetes"] !== undefined)
    throw invalidPatch([`${SETTINGS_FILE} also has the setting "kubernetes". Keep only one of them.`]);
  return { ...settings, kubernetes: readPatch(parsePatchYaml(yaml)) };
}

/** Zero where `readText` finds no file, such as for a circular link. */
function sizeOf(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return 0;
  }
}
