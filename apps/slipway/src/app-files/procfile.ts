import { join } from "node:path";

import { appConfigError } from "./package-json.ts";
import { readAppFileLines } from "./text-files.ts";

/** Command lines keyed by lowercase process type, such as "web" or "release". */
export type Procfile = ReadonlyMap<string, string>;

const PROCESS = /^([\w-]+)\s*:\s*(\S.*)$/s;
/**
 * Matches lines that appear to define a process that should run. Such a line is an error if it is malformed, because
 * skipping it would change what runs. Other malformed lines are skipped with a warning.
 */
const MEANT_TO_RUN = /^["']?((web|release|clock|scheduler)(?![\w-])|[\w-]*worker|--?\w)/i;

/**
 * Reads a directory's Procfile. Returns an empty map if there is none. The first line for a process wins, and a backslash
 * continues a line.
 *
 * @throws TerminalError "build_detect_failed" with the line number. The message does not quote the line.
 */
export function readProcfile(directory: string, warn: (warning: string) => void): Procfile {
  const lines = readAppFileLines(join(directory, "Procfile"), warn).map((line) => line.trim());
  const processes = new Map<string, string>();
  for (let index = 0; index < lines.length; index++) {
    const location = `Procfile: line ${index + 1}`;
    let line = lines[index] ?? "";
    if (line === "" || line.startsWith("#")) continue;
    while (line.endsWith("\\")) line = line.slice(0, -1) + (lines[++index] ?? "");
    const [, kind, command] = PROCESS.exec(line) ?? [];
    if (kind !== undefined && command !== undefined) {
      if (processes.has(kind.toLowerCase()))
        warn(`${location} is ignored, because an earlier line has the same name.`);
      else processes.set(kind.toLowerCase(), command);
    } else if (MEANT_TO_RUN.test(line) && !/^(?!web\b)[\w-]+\s*:$/i.test(line)) {
      throw appConfigError(`${location} must have the form NAME: COMMAND. For example: web: node server.js`);
    } else {
      warn(`${location} is ignored, because it does not have the form NAME: COMMAND.`);
    }
  }
  return processes;
}
