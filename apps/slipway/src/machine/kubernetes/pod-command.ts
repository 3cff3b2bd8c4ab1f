/** A command of `slipway run` in a pod of its own. Its output is the pod's log, which has both outputs in one. */

import { randomBytes } from "node:crypto";
import { PassThrough, Writable, type Duplex } from "node:stream";
import { finished } from "node:stream/promises";

import { reasonOf } from "@holdfast/protocol";

import type { CommandOutput, RunningCommand } from "../../model/interfaces/region.ts";
import { hasFinishedBefore, interruptionOf } from "./interruptions.ts";
import { CONTAINER, containerOf, type ClusterObject } from "./kinds.ts";
import type { Namespace } from "./namespace.ts";
import { exitReason } from "./reasons.ts";

/** The first byte of each message names a channel. A message on the last one closes the channel that it names. */
const PROTOCOL = "v5.channel.k8s.io";
const STDIN = 0;
const CLOSE = 255;
/** As a shell reports them. */
const NOT_STARTED = 127;
const TERMINATED = 143;

export interface CommandPod {
  readonly namespace: Namespace;
  readonly name: string;
  /** Resolves with the pod once it is so. Undefined: it is gone, or no longer wanted before it has started. */
  readonly until: (isSo: (pod: ClusterObject) => boolean) => Promise<ClusterObject | undefined>;
  /** False once Slipway itself has asked the command to stop. */
  readonly isWanted: () => boolean;
  /** Has the pod deleted. */
  readonly dismiss: () => void;
}

export function podCommand(pod: CommandPod): RunningCommand {
  const input = new PassThrough();
  const output = new PassThrough({ objectMode: true, highWaterMark: 16 });
  const ignored = new AbortController();
  const say = (text: string): void => {
    output.write({ kind: "stderr", data: Buffer.from(`${text}.\n`) } satisfies CommandOutput);
  };
  const exited = run(pod, { input, output, say }, ignored.signal)
    .catch((error: unknown) => {
      say(`The command did not run to its end: ${reasonOf(error)}`);
      return NOT_STARTED;
    })
    .finally(() => {
      input.destroy();
      output.end();
      pod.dismiss();
    });
  return {
    input,
    output,
    exited,
    stop: pod.dismiss,
    ignoreOutput(): void {
      ignored.abort();
      output.resume();
    },
  };
}

async function run(
  { namespace, name, until, isWanted }: CommandPod,
  {
    input,
    output,
    say,
  }: { readonly input: PassThrough; readonly output: PassThrough; readonly say: (text: string) => void },
  signal: AbortSignal,
): Promise<number> {
  const endOf = (pod: ClusterObject | undefined) => containerOf(pod)?.state?.terminated;
  const started = await until((pod) => (containerOf(pod)?.state?.running ?? endOf(pod)) !== undefined);
  if (started === undefined) return TERMINATED;
  const ended = until((pod) => endOf(pod) !== undefined);
  ended.catch(() => undefined); // It is awaited below.
  const path = namespace.pathOf("Pod", name);
  const attached = namespace.api
    .upgrade(`${path}/attach`, { query: { container: CONTAINER, stdin: true } }, PROTOCOL)
    .then(
      (socket) => (input.pipe(inputTo(socket)), socket),
      () => void input.resume(), // It has ended already.
    );
  try {
    const log = await namespace.api.stream(`${path}/log`, {
      query: { container: CONTAINER, follow: true },
      silenceMs: 0,
      signal,
    });
    const outputs = new Writable({
      write: (data: Buffer, _, done) => output.write({ kind: "stdout", data }, done),
    });
    await Promise.all([finished(log), finished(log.pipe(outputs))]);
  } catch (error) {
    if (!signal.aborted) say(`Its output may be incomplete: ${reasonOf(error)}`);
  }
  const last = await ended.finally(() => void attached.then((socket) => socket?.destroy()));
  const end = endOf(last);
  const interruption = last && isWanted() ? interruptionOf(last) : undefined;
  if (last !== undefined && interruption !== undefined && !hasFinishedBefore(last, interruption)) {
    say(`The command was interrupted: ${interruption.reason}`);
    if (end?.exitCode === 0) return TERMINATED;
  }
  if (end?.reason === "OOMKilled" || end?.reason === "StartError")
    say(`The command failed: ${exitReason(end)}`);
  return end?.reason === "StartError" ? NOT_STARTED : (end?.exitCode ?? TERMINATED);
}

function inputTo(socket: Duplex): Writable {
  // A command that has ended takes no more input, and its exit code says the rest.
  socket.on("error", () => undefined).resume();
  const send = (message: Buffer, done: () => void): void => void socket.write(frameOf(message), () => done());
  return new Writable({
    write: (data: Buffer, _, done) => send(Buffer.concat([Buffer.of(STDIN), data]), done),
    final: (done) => send(Buffer.of(CLOSE, STDIN), done),
  });
}

/** A binary message of a WebSocket, masked as a client has to. */
function frameOf(message: Buffer): Buffer {
  const { length } = message;
  const extra = length < 126 ? 0 : length < 65_536 ? 2 : 8;
  const head = Buffer.alloc(2 + extra);
  head.writeUInt16BE(0x8280 | (extra === 0 ? length : extra === 2 ? 126 : 127));
  if (extra > 0) head.writeUIntBE(length, extra === 2 ? 2 : 6, extra === 2 ? 2 : 4);
  const mask = randomBytes(4);
  return Buffer.concat([head, mask, message.map((byte, index) => byte ^ (mask[index % 4] ?? 0))]);
}
