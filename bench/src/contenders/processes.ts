/** Shared code for multi-process contenders: starting their servers, and starting and registering their handlers. */
import { once } from "node:events";
import { connect } from "node:net";

import { Child, freePort, until } from "@holdfast/testkit";

import type { Address } from "../http/connection.ts";
import type { ContenderName } from "./contender.ts";

export const HOST = "127.0.0.1";
/** This is generous, because recovering a million sleeping invocations is one of the measurements. */
const READY_MS_MAX = 120_000;
const READY_PAUSE_MS = 2;
const REGISTER_MS_MAX = 60_000;
/** Empty values select the defaults of Go's runtime, whatever this process has inherited. */
const GO_DEFAULTS = { GOGC: "", GOMEMLIMIT: "", GOMAXPROCS: "", GODEBUG: "" };

export interface ServerProgram {
  readonly command: string;
  readonly args: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

export interface ServerLocation {
  readonly dataDirectory: string;
  readonly ingressPort: number;
  readonly adminPort: number;
  /** An additional free port, for servers that need three. */
  readonly otherPort: number;
}

export interface HandlersProgram {
  readonly name: ContenderName;
  /** The handler program. A Node program receives the host and port of the ingress as arguments. */
  readonly handlers: string;
  /** True if `handlers` is a compiled Go program. It receives the address to listen on, and has no control server. */
  readonly isGo?: boolean;
  /** Options for the Node process that runs `handlers`. */
  readonly nodeOptions?: readonly string[];
  /** Returns the request body that registers the handlers at this URL. */
  readonly registration: (url: string) => object;
}

export interface RunningHandlers {
  readonly child: Child;
  readonly controlPort: number;
}

/** Call immediately after spawning the server. Resolves with the milliseconds until it responded. */
export async function untilHealthy(name: ContenderName, server: Child, address: Address): Promise<number> {
  const spawnedAt = performance.now();
  const ask = async (): Promise<boolean> => {
    if (server.exit !== undefined) throw server.failure(`${name} exited`);
    const response = await fetch(`http://${address.host}:${address.port}/restate/health`).catch(() => {
      // The server is not listening yet, so until() retries.
    });
    return response?.ok === true;
  };
  await until(ask, `${name} to start`, { msMax: READY_MS_MAX, pauseMs: READY_PAUSE_MS });
  return performance.now() - spawnedAt;
}

export async function startHandlers(
  { name, handlers, isGo = false, nodeOptions = [], registration }: HandlersProgram,
  { ingressPort, adminPort }: Pick<ServerLocation, "ingressPort" | "adminPort">,
  logFile: string,
): Promise<RunningHandlers> {
  const port = isGo ? await freePort() : 0;
  const program = isGo
    ? { command: handlers, args: [`${HOST}:${port}`], environment: GO_DEFAULTS }
    : {
        command: process.execPath,
        args: [...nodeOptions, handlers, HOST, String(ingressPort)],
        hasChannel: true,
      };
  const child = new Child({ ...program, logFile });
  try {
    const { url, controlPort } = await (isGo
      ? untilListening(child, port)
      : child.message<HandlersAddress>());
    // A server whose ingress responds may still be initializing its database.
    const register = async (): Promise<boolean> => {
      const response = await fetch(`http://${HOST}:${adminPort}/deployments`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(registration(url)),
      });
      const text = await response.text();
      if (response.status >= 500) return false;
      if (!response.ok) throw new Error(`registration failed with status ${response.status}: ${text}`);
      return true;
    };
    await until(register, `the handlers to register with ${name}`, { msMax: REGISTER_MS_MAX });
    return { child, controlPort };
  } catch (error) {
    await child.stop();
    throw error;
  }
}

interface HandlersAddress {
  readonly url: string;
  readonly controlPort: number;
}

async function untilListening(child: Child, port: number): Promise<HandlersAddress> {
  const accepts = (): Promise<boolean> => {
    if (child.exit !== undefined) throw child.failure("the handlers exited");
    const socket = connect(port, HOST);
    return once(socket, "connect")
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy());
  };
  await until(accepts, "the handlers to listen", { msMax: REGISTER_MS_MAX });
  return { url: `http://${HOST}:${port}`, controlPort: 0 };
}
