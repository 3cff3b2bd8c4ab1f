/** Inspects processes with `ps` and `lsof`, for macOS, which has no /proc. The functions also work on Linux. */

import { execFile, spawnSync } from "node:child_process";

const isMac = process.platform === "darwin";
const BYTES_PER_KB = 1024;
const OPTIONS = {
  encoding: "utf8",
  maxBuffer: 256 * 1024 * 1024,
  timeout: 10_000,
  // Without a UTF-8 locale, `ps` escapes non-ASCII characters.
  env: { PATH: "/bin:/usr/bin:/usr/sbin", LC_ALL: isMac ? "en_US.UTF-8" : "C.UTF-8" },
} as const;
/** `ps` joins the variables with spaces. A value may also contain spaces, so it extends to the next "NAME=". */
const VARIABLE_SEPARATOR = / (?=[^\s=/]+=)/;

/** Returns the PIDs of the processes with a matching environment variable, given as "NAME=value". */
export function findPidsByEnvWithPs(matches: (variable: string) => boolean): readonly number[] {
  const hasMatch = (text: string): boolean => text.split(VARIABLE_SEPARATOR).some(matches);
  const candidates = [...listCommands([isMac ? "-E" : "e"])].filter(([, text]) => hasMatch(text));
  if (candidates.length === 0) return [];
  // The environment follows the arguments without a delimiter. An argument that looks like the variable must not match.
  const commands = listCommands([]);
  return candidates.flatMap(([pid, text]) => {
    const command = commands.get(pid);
    return command !== undefined && text.startsWith(command) && hasMatch(text.slice(command.length))
      ? [pid]
      : [];
  });
}

/** Returns the resident memory of the processes in these groups, in bytes. */
export async function memoryWithPs(groups: ReadonlySet<number>): Promise<number> {
  return parseRows(await captureOutput("ps", ["-A", "-o", "pgid=", "-o", "rss="]))
    .filter(([group]) => groups.has(group))
    .reduce((sum, [, kilobytes]) => sum + Number(kilobytes) * BYTES_PER_KB, 0);
}

/** Returns the TCP ports that the processes of a group listen on, in ascending order. */
export async function portsWithLsof(group: number): Promise<readonly number[]> {
  const output = await captureOutput("lsof", [
    "-nP",
    "-a",
    "-g",
    String(group),
    "-iTCP",
    "-sTCP:LISTEN",
    "-Fn",
  ]);
  const ports = [...output.matchAll(/^n.*:(\d+)$/gm)].map(([, port]) => Number(port));
  return [...new Set(ports)].toSorted((one, other) => one - other);
}

function listCommands(flags: readonly string[]): ReadonlyMap<number, string> {
  const { error, stdout } = spawnSync("ps", ["-A", "-ww", ...flags, "-o", "pid=", "-o", "command="], OPTIONS);
  return new Map(error === undefined ? parseRows(stdout) : []);
}

function parseRows(output: string): readonly (readonly [number, string])[] {
  return [...output.matchAll(/^ *(\d+) +(.*)$/gm)].map(([, id, rest = ""]) => [Number(id), rest]);
}

/** Ignores the exit code, because `lsof` also fails when it finds nothing. */
function captureOutput(program: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve) => execFile(program, args, OPTIONS, (_error, stdout) => resolve(stdout)));
}
