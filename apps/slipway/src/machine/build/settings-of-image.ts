import { join } from "node:path";

import { parseAllDocuments } from "yaml";

import { SETTINGS_FILE, settingsIn } from "../../model/app-settings.ts";
import { invalidPatch, PATCH_FILE, readPatch } from "../../model/cluster-patch.ts";
import { readText } from "./text-files.ts";

/**
 * What the slipway.json of a directory says, with the documents of the patch beside it as "kubernetes".
 *
 * @throws TerminalError "settings_invalid".
 */
export function settingsOfImage(directory: string): Readonly<Record<string, unknown>> {
  const settings = settingsIn(readText(join(directory, SETTINGS_FILE)));
  const yaml = readText(join(directory, PATCH_FILE));
  if (yaml === undefined) return settings;
  if (settings["kubernetes"] !== undefined)
    throw invalidPatch(`${SETTINGS_FILE} has "kubernetes" as well. Keep one of them`);
  const documents = parseAllDocuments(yaml, { merge: true }).map((document): unknown => {
    const [error] = document.errors;
    if (error !== undefined)
      throw invalidPatch(`line ${error.linePos?.[0].line} is not valid YAML (${error.code})`);
    try {
      return JSON.parse(JSON.stringify(document.toJS())) as unknown;
    } catch {
      throw invalidPatch("it has an alias that is unknown, or that never ends");
    }
  });
  return { ...settings, kubernetes: readPatch(documents.filter((document) => document !== null)) };
}
