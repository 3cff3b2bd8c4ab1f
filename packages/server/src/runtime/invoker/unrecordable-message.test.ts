/** Tests a transport that lets through a message that the log cannot store. Only the sending attempt may be affected. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { encodeMessage, MessageType, type SdkMessage } from "@holdfast/protocol";
import { MemoryLog, MemoryStore } from "@holdfast/storage";
import { until } from "@holdfast/testkit";

import { systemClock } from "../../base/clock.ts";
import { LocalClient } from "../../hosts/embedded/local-client.ts";
import { Engine } from "../engine/engine.ts";
import { registration } from "../processor/testing/partition-harness.ts";
import { script, scriptedManifest } from "./testing/scripted-endpoint.ts";
import type { SdkSession, SessionListener, DeploymentLink } from "./transport.ts";

/** Simulates handlers that complete immediately. One of them sends a message whose type cannot be encoded. */
class LeakyWire implements DeploymentLink {
  readonly isReachable = true;
  readonly aborted: string[] = [];

  open({ handler }: { readonly handler: string }, _journal: unknown, listener: SessionListener): SdkSession {
    queueMicrotask(() => {
      const end: SdkMessage = { type: MessageType.End };
      const output: SdkMessage = { type: MessageType.Output, result: { kind: "void" } };
      const bad = { ...output, type: 0.5 } as unknown as SdkMessage;
      listener.onMessage(handler === "go" ? bad : output, encodeMessage(output));
      listener.onMessage(end, encodeMessage(end));
    });
    const ignore = (): void => {};
    const abort = (reason: string): number => this.aborted.push(reason);
    return {
      deliver: ignore,
      ackRun: ignore,
      requestSuspend: ignore,
      requestAwaited: () => false,
      consumed: ignore,
      abort,
    };
  }

  send(): void {}
  close(): void {}
}

it("a message that cannot be recorded ends its attempt with the reason, and the partition keeps running", async () => {
  const failures: Error[] = [];
  const transport = new LeakyWire();
  const engine = await Engine.open({
    clock: systemClock,
    log: await MemoryLog.open(),
    store: await MemoryStore.open(),
    outside: { connect: () => transport, discover: () => Promise.resolve(scriptedManifest) },
    onFailed: (reason) => failures.push(reason),
    onWarning: (message) => failures.push(new Error(message)),
  });
  await engine.propose(registration(engine.deploymentId(), "http://script", scriptedManifest));
  const client = new LocalClient(engine);
  const { invocationId } = await client.send(script.go);
  const row = () => engine.tables.invocations.get(invocationId);
  await until(() => row()?.status === "paused", "the attempt's end");
  assert.match(row()?.events.at(-1)?.message ?? "", /cannot be recorded as "attempt-messages": uint out of/);
  assert.equal(transport.aborted.length, 1);
  assert.equal(await client.call(script.other), undefined);
  assert.deepEqual(failures, []);
  assert.equal(engine.health().runningAttempts, 0);
  await engine.close();
});
