import { statSync } from "node:fs";
import { join } from "node:path";

import { readAppTextFile } from "../app-files/text-files.ts";
import { SLIPWAY_JSON, parseRawSlipwayJson } from "../model/app-settings.ts";
import { k8sPatchError, K8S_PATCH_FILE } from "../model/patch/kubernetes-patch.ts";
import { toStoredK8sPatch } from "../model/patch/parse-kubernetes-patch.ts";
import { parseK8sPatchYaml } from "./kubernetes-patch-yaml.ts";

const PATCH_KB_MAX = 1_024;

/**
 * Returns the settings in a directory's slipway.json. The documents of the patch file next to it become the "kubernetes"
 * setting.
 *
 * @throws TerminalError "settings_invalid".
 */
export function readImageSettings(directory: string): Readonly<Record<string, unknown>> {
  const settings = parseRawSlipwayJson(readAppTextFile(join(directory, SLIPWAY_JSON)));
  const path = join(directory, K8S_PATCH_FILE);
  if (fileSize(path) > PATCH_KB_MAX * 1_024)
    throw k8sPatchError([`the file is larger than ${PATCH_KB_MAX} KB. Shorten it.`]);
  const yaml = readAppTextFile(path);
  if (yaml === undefined) return settings;
  if (settings["kubernetes"] !== undefined)
    throw k8sPatchError([`${SLIPWAY_JSON} also has the setting "kubernetes". Keep only one of them.`]);
  return { ...settings, kubernetes: toStoredK8sPatch(parseK8sPatchYaml(yaml)) };
}

/** Returns the file size, or 0 if `readAppTextFile` would find no file, as with a circular link. */
function fileSize(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return 0;
  }
}
