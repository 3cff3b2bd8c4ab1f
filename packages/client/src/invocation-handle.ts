/** Handles for existing invocations and workflow runs. */
import {
  type AnyWorkflowRef,
  type FlowControl,
  type HandlerOutputOf,
  type PayloadOf,
  type PromiseNames,
  type SendResponse,
  type WorkflowSubmitArgs,
  warnOfUnknownOptions,
} from "@holdfast/protocol";

import type { AdminClient } from "./admin/admin-client.ts";
import { ingressPath, flowControlHeaders, scopeUrlPath } from "./call-paths-and-headers.ts";
import { HoldfastClientError } from "./errors.ts";
import { PromiseHandle, promiseUrlPath } from "./promise-handle.ts";
import { encodeCallBody, type ClientTransport } from "./transport.ts";

/** Options for `attach`. */
export interface AttachOptions {
  /** Stops waiting when aborted. The invocation continues. */
  readonly signal?: AbortSignal;
}

const NOT_READY = 470;

/** A handle to an invocation, such as the one that `send` returns. */
export class InvocationHandle<Output = unknown> {
  readonly invocationId: string;
  /**
   * "Accepted", or "PreviouslyAccepted" if the idempotency key was used before. In that case, this handle refers to the
   * earlier invocation.
   */
  readonly status: SendResponse["status"];
  /** The start time of a delayed invocation, as an ISO 8601 string. */
  readonly executionTime: string | undefined;
  readonly #transport: ClientTransport;
  readonly #admin: AdminClient;

  constructor(transport: ClientTransport, admin: AdminClient, response: SendResponse) {
    this.invocationId = response.invocationId;
    this.status = response.status;
    this.executionTime = response.executionTime;
    this.#transport = transport;
    this.#admin = admin;
  }

  /** Waits for the result. Throws InvocationFailedError if the invocation failed. */
  async attach(options: AttachOptions = {}): Promise<Output> {
    warnOfUnknownOptions(options, { signal: true }, "attach");
    const segments = ["restate", "invocation", this.invocationId, "attach"];
    return (await this.#transport.value(segments, { signal: options.signal })) as Output;
  }

  /**
   * Returns the result without waiting, or `undefined` if the invocation has not completed. Throws InvocationFailedError if
   * the invocation failed.
   */
  output(): Promise<{ readonly value: Output } | undefined> {
    return fetchOutput(this.#transport, ["restate", "invocation", this.invocationId, "output"]);
  }

  /** Cancels the invocation. This uses the admin API. */
  async cancel(): Promise<void> {
    await this.#admin.invocations.cancel(this.invocationId);
  }
}

/** A handle to one run of a workflow. */
export class WorkflowHandle<Ref extends AnyWorkflowRef> {
  readonly key: string;
  readonly #transport: ClientTransport;
  readonly #workflow: Ref;
  readonly #flow: FlowControl;

  constructor(transport: ClientTransport, workflow: Ref, key: string, flow: FlowControl) {
    this.key = key;
    this.#flow = flow;
    this.#transport = transport;
    this.#workflow = workflow;
  }

  /**
   * Starts the workflow unless a run with this key already exists. The response's `status` indicates whether a new run was
   * started.
   */
  submit(...args: WorkflowSubmitArgs<Ref>): Promise<SendResponse> {
    warnOfUnknownOptions(args.at(1), {}, "submit");
    const { service, handler } = this.#workflow;
    return this.#transport.json(ingressPath("send", [service, this.key, handler], this.#flow), {
      method: "POST",
      headers: flowControlHeaders(this.#flow),
      ...encodeCallBody(this.#transport, this.#workflow, args[0]),
      isRepeatable: true,
    });
  }

  /** Waits for the result. Throws InvocationFailedError if the workflow failed. */
  async attach(options: AttachOptions = {}): Promise<HandlerOutputOf<Ref>> {
    warnOfUnknownOptions(options, { signal: true }, "attach");
    const value = await this.#transport.value(this.#segments("attach"), { signal: options.signal });
    return value as HandlerOutputOf<Ref>;
  }

  /**
   * Returns the result without waiting, or `undefined` if the workflow has not completed. Throws InvocationFailedError if
   * the workflow failed.
   */
  output(): Promise<{ readonly value: HandlerOutputOf<Ref> } | undefined> {
    return fetchOutput(this.#transport, this.#segments("output"));
  }

  /** Returns a handle to one of the promises that the workflow declares. */
  promise<Name extends PromiseNames<Ref>>(
    name: Name,
  ): PromiseHandle<PayloadOf<Ref, Name>["input"], PayloadOf<Ref, Name>["output"]> {
    return new PromiseHandle(
      this.#transport,
      promiseUrlPath(this.#workflow.service, this.key, name, this.#flow),
    );
  }

  #segments(verb: "attach" | "output"): readonly string[] {
    return [...scopeUrlPath(this.#flow), "workflow", this.#workflow.service, this.key, verb];
  }
}

async function fetchOutput<Output>(
  transport: ClientTransport,
  segments: readonly string[],
): Promise<{ readonly value: Output } | undefined> {
  try {
    return { value: (await transport.value(segments)) as Output };
  } catch (error) {
    if (error instanceof HoldfastClientError && error.status === NOT_READY && error.source === "ingress")
      return undefined;
    throw error;
  }
}
