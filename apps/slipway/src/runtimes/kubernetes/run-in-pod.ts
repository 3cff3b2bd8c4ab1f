/** Runs a `slipway run` command in its own pod. The output comes from the pod's log, which combines stdout and stderr. */

import { PassThrough, Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";

import type { WebSocket } from "ws";

import { errorSummary } from "../../model/error-messages.ts";
import type { CommandOutputChunk, RunningOneOffCommand } from "../../model/interfaces/region.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import { podExitedBeforeInterrupt, podInterruption } from "./pod-interruptions.ts";
import { CONTAINER, appContainerStatus, type K8sObject } from "./resource-kinds.ts";
import { podExitReason } from "./start-blockers.ts";

/**
 * The WebSocket subprotocol for attaching to a pod. The first byte of each message selects a channel. A message on the
 * `CLOSE` channel closes the channel given in its second byte.
 */
const PROTOCOL = "v5.channel.k8s.io";
const STDIN = 0;
const CLOSE = 255;
/** Exit codes, following shell conventions. */
const NOT_STARTED = 127;
const TERMINATED = 143;
const ATTACH_ATTEMPTS = 4;
const ATTACH_PAUSE_MS = 1_000;
const OUTPUT_WARNING =
  "In Kubernetes, the output comes from the pod's log, which includes standard error and may be truncated at 10 MB. " +
  "For a dump or another large result, let the command upload its output.";

export interface OneOffCommandPod {
  readonly namespace: K8sNamespaceCache;
  readonly name: string;
  /**
   * Resolves with the pod once it satisfies `isSo`. Resolves with undefined if the pod has been deleted, or if the command
   * is cancelled before the pod starts.
   */
  readonly until: (isSo: (pod: K8sObject) => boolean) => Promise<K8sObject | undefined>;
  /** False once Slipway itself has asked the command to stop. */
  readonly isNeeded: () => boolean;
  readonly dismiss: () => void;
}

export function startPodCommand(pod: OneOffCommandPod): RunningOneOffCommand {
  const input = new PassThrough();
  const output = new PassThrough({ objectMode: true, highWaterMark: 16 });
  const ignored = new AbortController();
  const say = (text: string): void => {
    if (output.writableEnded) return;
    output.write({ kind: "stderr", data: Buffer.from(`${text}.\n`) } satisfies CommandOutputChunk);
  };
  const exited = run(pod, { input, output, say }, ignored.signal)
    .catch((error: unknown) => {
      say(`The command did not complete: ${errorSummary(error)}`);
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
    outputWarning: OUTPUT_WARNING,
    exited,
    stop: pod.dismiss,
    ignoreOutput(): void {
      ignored.abort();
      output.resume();
    },
  };
}

async function run(
  { namespace, name, until, isNeeded, dismiss }: OneOffCommandPod,
  {
    input,
    output,
    say,
  }: { readonly input: PassThrough; readonly output: PassThrough; readonly say: (text: string) => void },
  signal: AbortSignal,
): Promise<number> {
  const endOf = (pod: K8sObject | undefined) => appContainerStatus(pod)?.state?.terminated;
  const started = await until((pod) => (appContainerStatus(pod)?.state?.running ?? endOf(pod)) !== undefined);
  if (started === undefined) return TERMINATED;
  const ended = until((pod) => endOf(pod) !== undefined);
  ended.catch(() => undefined); // Awaited below.
  const path = namespace.pathOf("Pod", name);
  const attached = attach(namespace, path, ended);
  let isInputLost = false;
  void attached.then((socket) => {
    if (!(socket instanceof Error))
      return void (socket === undefined ? input.resume() : input.pipe(stdinStream(socket)));
    say(
      `Warning: the command cannot receive input or the end of input: ${socket.message}. ` +
        "A proxy in front of the API server must forward WebSocket connections",
    );
    // Stop the command only if input actually arrives. A command that needs no input can still succeed.
    input.once("data", () => {
      isInputLost = true;
      say("The command was stopped because its input could not be delivered");
      dismiss();
    });
  });
  try {
    const log = await namespace.api.stream(`${path}/log`, {
      query: { container: CONTAINER, follow: true },
      idleMs: 0,
      signal,
    });
    const outputs = new Writable({
      write: (data: Buffer, _, done) => output.write({ kind: "stdout", data }, done),
    });
    await Promise.all([finished(log), finished(log.pipe(outputs))]);
  } catch (error) {
    if (!signal.aborted) say(`The command's output may be incomplete: ${errorSummary(error)}`);
  }
  const detach = (socket: WebSocket | Error | undefined) => socket instanceof Error || socket?.terminate();
  const last = await ended.finally(() => void attached.then(detach));
  if (isInputLost) return TERMINATED;
  const end = endOf(last);
  const interruption = last && isNeeded() ? podInterruption(last) : undefined;
  if (last !== undefined && interruption !== undefined && !podExitedBeforeInterrupt(last, interruption)) {
    say(`The command was interrupted: ${interruption.reason}`);
    if (end?.exitCode === 0) return TERMINATED;
  }
  if (end?.reason === "OOMKilled" || end?.reason === "StartError")
    say(`The command failed: ${podExitReason(end)}`);
  return end?.reason === "StartError" ? NOT_STARTED : (end?.exitCode ?? TERMINATED);
}

/**
 * Attaches to the command's standard input, with retries. Resolves with undefined if the command exits first. Resolves with
 * the last error if all attempts fail while the command is still running.
 */
async function attach(
  namespace: K8sNamespaceCache,
  path: string,
  ended: Promise<unknown>,
): Promise<WebSocket | Error | undefined> {
  const call = { query: { container: CONTAINER, stdin: true } };
  const exit = Promise.allSettled([ended]).then(() => true);
  for (let attempt = 1; ; attempt++) {
    try {
      return await namespace.api.upgrade(`${path}/attach`, call, PROTOCOL);
    } catch (error) {
      // Attaching also fails if the command has just exited. The pod's status reports that a little later.
      if (await Promise.race([exit, sleep(ATTACH_PAUSE_MS, false)])) return undefined;
      if (attempt === ATTACH_ATTEMPTS) return new Error(errorSummary(error));
    }
  }
}

function stdinStream(socket: WebSocket): Writable {
  // Ignore errors. A command that has exited accepts no more input, and its exit code reports the outcome.
  socket.on("error", () => undefined);
  const send = (message: Buffer, done: () => void): void => socket.send(message, () => done());
  return new Writable({
    write: (data: Buffer, _, done) => send(Buffer.concat([Buffer.of(STDIN), data]), done),
    final: (done) => send(Buffer.of(CLOSE, STDIN), done),
  });
}
