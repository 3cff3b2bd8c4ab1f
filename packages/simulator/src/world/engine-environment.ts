/** Provides an engine's simulated environment, independent of the kind of log: time, deployments and callers. */

import type { DeploymentRow, Tables } from "@holdfast/engine";
import {
  createAdminApi,
  createIngress,
  type Clock,
  type Engine,
  type EngineOptions,
  type HttpHandler,
  NativeTransport,
  FastPathConnection,
  type RunIfLeader,
} from "@holdfast/server/internals";

import type { Effect } from "../invariants/world-event.ts";
import type { EngineMachine } from "./engine-machine.ts";
import { httpSettings } from "./http-settings.ts";
import type { Lifetime } from "./lifetime.ts";
import { ObservedTransport } from "./observed-transport.ts";
import type { SimSocket } from "./sim-socket.ts";

const PLAIN_LIMITS = { headBytesMax: 64 * 1024, bodyBytesMax: 1024 * 1024 };

export type EnvironmentOptions = {
  readonly machine: Pick<EngineMachine, "network" | "random" | "tuning" | "discover">;
  readonly lifetime: Lifetime;
  readonly clock: Clock;
  readonly emit: (event: Effect) => void;
  /** Called when the engine starts connecting to handlers. */
  readonly dialing?: () => void;
  /** See `ObservedTransport`. */
  readonly sending?: (life: number, invocation: string) => void;
  /** Reports an error that indicates a bug. */
  readonly defect: (error: unknown) => void;
};

export class EngineEnvironment {
  readonly #options: EnvironmentOptions;
  readonly #http = httpSettings();

  constructor(options: EnvironmentOptions) {
    this.#options = options;
  }

  /**
   * Returns the options for a simulated engine. `name` makes the ids that this engine generates distinct from those of other
   * engines. Once the engine is active, `life` returns the incarnation number to use in events.
   */
  engineOptions(
    name: string | number,
    life: () => number,
    tables: () => Tables | undefined,
  ): Pick<
    EngineOptions,
    "clock" | "settings" | "limits" | "checkpoints" | "retentionIntervalMs" | "outside" | "onWarning"
  > {
    const { clock, machine } = this.#options;
    const { tuning, random, discover } = machine;
    const ids = random.fork(`ids ${name}`);
    return {
      clock,
      settings: tuning.fold,
      limits: tuning.limits,
      checkpoints: tuning.checkpoints,
      retentionIntervalMs: tuning.retentionIntervalMs,
      outside: {
        connect: (deployment, whenLeading) => this.#connect(deployment, whenLeading, life(), tables),
        discover,
        fillRandom: (bytes) => bytes.set(ids.bytes(bytes.length)),
      },
      onWarning: () => {},
    };
  }

  #connect(
    { id: deployment, url }: Pick<DeploymentRow, "id" | "url">,
    whenLeading: RunIfLeader | undefined,
    life: number,
    tables: () => Tables | undefined,
  ): ObservedTransport {
    const { machine, clock, lifetime, emit, dialing, sending } = this.#options;
    const { network, tuning } = machine;
    const transport = new NativeTransport({
      clock,
      url,
      headers: {},
      whenLeading,
      messageBytesMax: tuning.limits.messageBytesMax,
      sessionNumberMax: tuning.sessionNumberMax,
      creditBytes: tuning.creditBytes,
      dial: (target, listener) => {
        const connecting = {
          opened: (socket: SimSocket, instance: string) =>
            listener.opened(socket, { head: new Uint8Array(0), instance }),
          failed: (reason: string) => listener.failed(`${target.url} cannot be reached: ${reason}`),
        };
        const term = tuning.cluster === undefined ? "" : `log ${life}`;
        network.connect(new URL(target.url).host, lifetime, connecting, term);
        dialing?.();
        return () => {};
      },
    });
    return new ObservedTransport(transport, {
      deployment,
      life,
      emit,
      sending,
      attemptOf: (invocation) => tables()?.invocations.get(invocation)?.attempt ?? 0,
    });
  }

  handlersOf(
    engine: Engine,
    partitions?: readonly HttpHandler[],
  ): { readonly ingress: HttpHandler; readonly admin: HttpHandler } {
    const { defect } = this.#options;
    return {
      ingress: createIngress(engine, { ...this.#http.ingress, partitions }, defect),
      admin: createAdminApi(engine, this.#http.admin, defect),
    };
  }

  /**
   * Serves a connection like the product's listener, with one difference. If a request head arrives in fragments, the
   * product passes it to Node's parser, whereas this method waits for the remaining fragments.
   */
  serve(socket: SimSocket, handle: HttpHandler): void {
    void new FastPathConnection({
      socket,
      limits: PLAIN_LIMITS,
      keepAliveS: 60,
      budget: this.#http.budget,
      overBudget: () => "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n",
      cutShort: () => "HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n",
      now: () => this.#options.clock.now(),
      handle,
      handOver: (bytes) => {
        const head = Buffer.from(bytes);
        if (head.includes("\r\n\r\n"))
          this.#options.defect(
            new Error(
              "The simulated client sent a request that FastPathConnection cannot handle: " +
                JSON.stringify(head.toString().slice(0, 400)),
            ),
          );
        const goOn = (chunk: Buffer): void => {
          socket.off("data", goOn);
          this.serve(socket, handle);
          socket.received(Buffer.concat([head, chunk]));
        };
        socket.on("data", goOn);
      },
      onEnd: () => {},
    });
  }
}
