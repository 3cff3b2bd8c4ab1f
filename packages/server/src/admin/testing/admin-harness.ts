/** An admin API on a free port with a fake engine, for tests. */

import assert from "node:assert/strict";

import { encodeMessage, MessageType } from "@holdfast/protocol";

import { HttpServer } from "../../base/http/http-server.ts";
import { ReceiveBudget } from "../../base/http/receive-budget.ts";
import { KafkaIngress } from "../../ingress/kafka/kafka-ingress.ts";
import {
  listenOptions,
  send,
  startEngine,
  type HarnessResponse,
  type HarnessRequest,
} from "../../ingress/testing/ingress-harness.ts";
import type { FakeEngine } from "../../runtime/engine/testing/fake-engine.ts";
import { createAdminApi, STREAMED_RESPONSE_PATHS } from "../admin-api.ts";
import type { AdminSettings } from "../routes/admin-settings.ts";

export const adminSettings: AdminSettings = {
  token: undefined,
  hosts: ["localhost", "127.0.0.1"],
  bodyBytesMax: 64 * 1024,
  budget: new ReceiveBudget(1024 * 1024, "ingress.receivingBytesMax"),
  keyBytesMax: 1_024,
  idempotencyKeyBytesMax: 256,
  jsonDepthMax: 64,
  startedAt: Date.parse("2030-01-01T00:00:00Z"),
  version: {
    version: "0.1.0",
    runtime: "node",
    nativeWire: [1],
    restateProtocol: [],
    adminApi: 1,
    ingressUrl: "http://localhost:8080",
  },
  limits: [],
  config: [],
};

export class AdminHarness {
  readonly engine: FakeEngine;
  readonly server: HttpServer;
  readonly #defects: readonly unknown[];
  readonly #kafka: KafkaIngress;

  private constructor(
    engine: FakeEngine,
    server: HttpServer,
    defects: readonly unknown[],
    kafka: KafkaIngress,
  ) {
    this.#kafka = kafka;
    this.engine = engine;
    this.server = server;
    this.#defects = defects;
  }

  static async start(settings: Partial<AdminSettings> = {}): Promise<AdminHarness> {
    const engine = await startEngine();
    const defects: unknown[] = [];
    const kafka = new KafkaIngress(engine, {
      clusters: new Map(),
      limits: adminSettings,
      onWarning: () => {},
    });
    const handler = createAdminApi(engine, { ...adminSettings, kafka, ...settings }, (error) =>
      defects.push(error),
    );
    const server = await HttpServer.listen({
      ...listenOptions(handler),
      source: "admin",
      streamedPaths: STREAMED_RESPONSE_PATHS,
    });
    return new AdminHarness(engine, server, defects, kafka);
  }

  async close(): Promise<void> {
    await this.server.close();
    await this.#kafka.close(false);
    assert.deepEqual(this.#defects, []);
  }

  get(path: string, init: HarnessRequest = {}): Promise<HarnessResponse> {
    return send(this.server.url + path, { method: "GET", ...init });
  }

  send(method: string, path: string, json?: unknown, init: HarnessRequest = {}): Promise<HarnessResponse> {
    return send(this.server.url + path, { method, ...init, ...(json === undefined ? {} : { json }) });
  }

  /** Starts an invocation and returns its id. */
  async invoke(
    target: { readonly service: string; readonly handler: string; readonly key?: string },
    rest: {
      readonly startAt?: number;
      readonly idempotencyKey?: string;
      readonly input?: unknown;
      readonly scope?: string;
      /** The id of the calling invocation. By default, the call comes from the ingress. */
      readonly caller?: string;
    } = {},
  ): Promise<string> {
    const { service, handler, key = "" } = target;
    const { kind } = this.engine.tables.service(service)?.handlers.get(handler) ?? { kind: "plain" };
    const { idempotencyKey, startAt = 0, input, scope, caller } = rest;
    const id = this.engine.invocationIdFor({ service, handler, key, idempotencyKey, isRun: kind === "run" });
    const outcome = await this.engine.propose({
      kind: "invoke",
      id,
      target: { service, handler, key, kind, ...(scope === undefined ? {} : { scope }) },
      input: inputOf(input),
      inputHash: 0,
      idempotencyKey,
      startAt,
      source: caller === undefined ? { kind: "ingress", id: "" } : { kind: "invocation", id: caller },
    });
    assert.ok(outcome.ok, outcome.ok ? "" : outcome.message);
    return id;
  }
}

function inputOf(input: unknown): Uint8Array {
  const value = Buffer.from(input === undefined ? "" : JSON.stringify(input));
  return encodeMessage({ type: MessageType.Input, headers: [["x-request-id", "r1"]], value });
}
