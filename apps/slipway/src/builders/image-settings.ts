import { statSync } from "node:fs";
import { join } from "node:path";

import { readText } from "../app-files/text-files.ts";
import { SETTINGS_FILE, parseRawSettings } from "../model/app-settings.ts";
import { invalidPatch, PATCH_FILE } from "../model/patch/cluster-patch.ts";
import { readPatch } from "../model/patch/read-patch.ts";
import { parsePatchYaml } from "./patch-yaml.ts";

const PATCH_KB_MAX = 1_024;

/**
 * Returns the settings in a directory's slipway.json. The documents of the patch file next to it become the "kubernetes"
 * setting.
 *
 * @throws TerminalError "settings_invalid".
 */
export function readImageSettings(directory: string): Readonly<Record<string, unknown>> {
  const settings = parseRawSettings(readText(join(directory, SETTINGS_FILE)));
  const path = join(directory, PATCH_FILE);
  if (fileSize(path) > PATCH_KB_MAX * 1_024)
    throw invalidPatch([`the file is larger than ${PATCH_KB_MAX} KB. Shorten it.`]);
  const yaml = readText(path);
  if (yaml === undefined) return settings;
  if (settings["kubernetes"] !== undefined)
    throw invalidPatch([`${SETTINGS_FILE} also has the setting "kubernetes". Keep only one of them.`]);
  return { ...settings, kubernetes: readPatch(parsePatchYaml(yaml)) };
}

/** Returns the file size, or 0 if `readText` would find no file, as with a circular link. */
function fileSize(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return 0;
  }
}
