/**
 * Runs a program in its own network, mount and PID namespaces. When the program or its parent exits, the kernel kills all of
 * the program's descendants and removes its network.
 */
import { spawnSync } from "node:child_process";
import { chmodSync } from "node:fs";

import { Child } from "@holdfast/testkit";

const UNSHARE = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

type Message<Result> = { readonly say: string } | { readonly result: Result };

/** Returns true if the current user can create these namespaces on this machine. */
export function canRunIsolated(): boolean {
  const { status } = spawnSync("unshare", [...UNSHARE, "ip", "link", "add", "try", "type", "bridge"]);
  return status === 0;
}

/**
 * Runs `program` in new namespaces and resolves with its result. `input` is passed to the program's `serveIsolated` callback.
 * `directory` holds the program's temporary files.
 */
export async function runIsolated<Result>(options: {
  readonly program: string;
  readonly input: object;
  readonly directory: string;
  readonly say: (text: string) => void;
}): Promise<Result> {
  const { program, input, directory, say } = options;
  // PostgreSQL cannot run as root, so its user needs access to this directory.
  chmodSync(directory, 0o755);
  await using child = new Child({
    command: "unshare",
    args: [...UNSHARE, process.execPath, program, JSON.stringify(input)],
    environment: { TMPDIR: directory },
    hasChannel: true,
  });
  const { promise, resolve, reject } = Promise.withResolvers<Result>();
  child.onMessage((message) => {
    const told = message as Message<Result>;
    if ("say" in told) say(told.say);
    else resolve(told.result);
  });
  void child.ended.then(() => reject(child.failure("The program exited without a result")));
  return await promise;
}

/** The counterpart of `runIsolated`, called by the isolated program. */
export async function serveIsolated<Input, Result>(
  work: (input: Input, say: (text: string) => void) => Promise<Result>,
): Promise<void> {
  const send = (message: Message<Result>): void => void process.send?.(message);
  // The parent process has died.
  process.once("disconnect", () => process.exit(1));
  const input = JSON.parse(process.argv[2] ?? "") as Input;
  send({ result: await work(input, (text) => send({ say: text })) });
}
