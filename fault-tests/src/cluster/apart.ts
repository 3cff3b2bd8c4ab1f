/**
 * Runs a program with a network, mounts and process ids of its own. When it ends, or whoever has started it, the kernel ends all that it
 * has started and removes its network.
 */
import { spawnSync } from "node:child_process";
import { chmodSync } from "node:fs";

import { Child } from "@holdfast/testkit";

const UNSHARE = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

type Message<Result> = { readonly say: string } | { readonly result: Result };

/** Whether this machine and this user can do that. */
export function canRunApart(): boolean {
  const { status } = spawnSync("unshare", [...UNSHARE, "ip", "link", "add", "try", "type", "bridge"]);
  return status === 0;
}

/** `input`: what `apart` gets in the program. Resolves with what it returns there. `directory`: for its temporary files. */
export async function runApart<Result>(options: {
  readonly program: string;
  readonly input: object;
  readonly directory: string;
  readonly say: (text: string) => void;
}): Promise<Result> {
  const { program, input, directory, say } = options;
  // PostgreSQL refuses to run as root, and its user has to find its files.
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
  void child.ended.then(() => reject(child.failure("It ended before it had a result")));
  return await promise;
}

/** The other side of `runApart`. */
export async function apart<Input, Result>(
  work: (input: Input, say: (text: string) => void) => Promise<Result>,
): Promise<void> {
  const tell = (message: Message<Result>): void => void process.send?.(message);
  // Whoever waits for the result has died.
  process.once("disconnect", () => process.exit(1));
  const input = JSON.parse(process.argv[2] ?? "") as Input;
  tell({ result: await work(input, (text) => tell({ say: text })) });
}
