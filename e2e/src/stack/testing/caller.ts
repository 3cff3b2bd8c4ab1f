/** The HTTP requests of a program that starts deployments. It repeats each request until it gets a definite response. */

import { readFileSync } from "node:fs";
import { request as plainRequest, type IncomingMessage } from "node:http";
import { Agent, request as secureRequest, type RequestOptions } from "node:https";
import { text } from "node:stream/consumers";

import { until } from "@holdfast/testkit";

import type { Stack } from "./stack.ts";

/** The time after which a caller abandons a request, because its server may be gone. */
const REQUEST_MS = 10_000;
const PATIENCE = { pauseMs: 250, msMax: 900_000 };

export interface Reply {
  readonly status: number;
  readonly body: string;
  /** True if a handler produced this reply, and not the server. */
  readonly isFromHandler: boolean;
}

export class Caller implements Disposable {
  readonly #stack: Stack;
  readonly #agent: Agent;
  readonly #disposed = new AbortController();

  constructor(stack: Stack) {
    this.#stack = stack;
    this.#agent = new Agent({ keepAlive: true, ca: readFileSync(stack.access.authorityFile) });
  }

  /** Posts to the ingress. Without a value, it gets the path instead. */
  ingress(path: string, value?: unknown): Promise<Reply> {
    const { ingressUrl, callerToken } = this.#stack.access;
    return this.#send(`${ingressUrl}${path}`, callerToken, value);
  }

  admin(path: string, value: unknown): Promise<Reply> {
    const { adminUrl, adminToken } = this.#stack.access;
    return this.#send(`${adminUrl}${path}`, adminToken, value);
  }

  /** Uploads to a signed URL. Its host is for pods, so the request goes to the same server on loopback. */
  upload(url: string, content: string): Promise<Reply> {
    const { host, pathname, search } = new URL(url);
    const target = `${this.#stack.services.store.endpoint}${pathname}${search}`;
    return repeat(this.#disposed.signal, plainRequest, target, { method: "PUT", headers: { host } }, content);
  }

  #send(url: string, token: string, value: unknown): Promise<Reply> {
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const options = { method: value === undefined ? "GET" : "POST", headers, agent: this.#agent, family: 4 };
    return repeat(this.#disposed.signal, secureRequest, url, options, JSON.stringify(value));
  }

  [Symbol.dispose](): void {
    this.#disposed.abort();
    this.#agent.destroy();
  }
}

function repeat(
  disposed: AbortSignal,
  request: typeof secureRequest,
  url: string,
  options: RequestOptions,
  body?: string,
): Promise<Reply> {
  let problem = "";
  const attempt = async (): Promise<Reply | undefined> => {
    disposed.throwIfAborted();
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        request(url, { ...options, signal: AbortSignal.timeout(REQUEST_MS) }, resolve)
          .on("error", reject)
          .end(body);
      });
      const isFromHandler = response.headers["x-restate-error-source"] === "invocation";
      const reply = { status: response.statusCode ?? 0, body: await text(response), isFromHandler };
      if (isFromHandler || (reply.status < 500 && reply.status !== 429)) return reply;
      problem = reply.body;
    } catch (error) {
      problem = String(error);
    }
    return undefined;
  };
  return until(attempt, () => `${url}: ${problem}`, PATIENCE);
}
