import { spawnSync } from "node:child_process";

/** Runs a program and returns its stdout. Its stderr is shown only if it fails. */
export function runQuietly(program: string, args: readonly string[], folder?: string): string {
  const options = { cwd: folder, encoding: "utf8" } as const;
  // On Windows, npm is a batch file, which needs a shell. A Windows path cannot contain a double quote.
  const { status, signal, error, stdout, stderr } =
    process.platform === "win32" && program === "npm"
      ? spawnSync([program, ...args.map((arg) => `"${arg}"`)].join(" "), { ...options, shell: true })
      : spawnSync(program, args, options);
  if (error !== undefined) throw new Error(`Cannot run ${program}: ${error.message}`, { cause: error });
  if (status !== 0) {
    const end = signal ?? `exit code ${status}`;
    throw new Error(`${[program, ...args].join(" ")} failed with ${end}:\n${stdout}${stderr}`);
  }
  return stdout;
}
