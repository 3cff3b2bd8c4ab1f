/** Interprets generated programs with the TypeScript SDK. sdks/go/integration/parity/interpreter.go is its counterpart. */
import {
  type HandlerRef,
  type RunOptions,
  type StepContext,
  TerminalError,
  type WorkflowContext,
} from "@holdfast/sdk";

import { type Execution, type Job, type Operation, serviceName } from "./program.ts";

type Reference = HandlerRef<unknown[], unknown>;

/** Refers to a handler that may be written in another language. */
export function reference(service: string, handler: string, kind: string): Reference {
  return { service, handler, kind } as Reference;
}

export async function interpret(context: WorkflowContext, job: Job, externalUrl: string): Promise<string[]> {
  const interpreter = new Interpreter(job, externalUrl);
  await interpreter.run(context, job.program);
  return interpreter.results;
}

class Interpreter {
  readonly results: string[] = [];
  readonly #started = new Map<string, Promise<unknown>>();
  readonly #job: Job;
  readonly #externalUrl: string;
  #awakeable = "";

  constructor(job: Job, externalUrl: string) {
    this.#job = job;
    this.#externalUrl = externalUrl;
  }

  async run(context: WorkflowContext, program: readonly Operation[]): Promise<void> {
    for (const operation of program) {
      try {
        const result = this.#start(context, operation);
        if (operation.isBackground === true)
          this.#started.set(operation.name ?? "", result as Promise<unknown>);
        else this.results.push(format(await result));
      } catch (error) {
        if (!operation.catch || !(error instanceof TerminalError)) throw error;
        const { status, code, cancelReason = "" } = error;
        if (["request", "caller"].includes(cancelReason) && operation.catch !== "all") throw error;
        this.results.push(`error ${status} ${typeof code === "string" ? code : ""} ${cancelReason}`);
      }
    }
  }

  #start(context: WorkflowContext, operation: Operation): unknown {
    const { op, name = "", value, ms, program } = operation;
    const started = (operation.of ?? []).map((each) => this.#started.get(each) as Promise<unknown>);
    const { run, isMixed, isSuspending } = this.#job;
    const peer = isMixed ? "go" : "ts";
    switch (op) {
      case "run":
        return this.#step(context, operation);
      case "sleep":
        return context.sleep(`${ms ?? 0}ms`);
      case "call": {
        const child = reference(serviceName(peer, "child", isSuspending), "run", "exclusive");
        const undo = (_, call) => call(reference(`${peer}-inbox`, "add", "exclusive"), run, `undo ${name}`);
        return context.call(
          child,
          `${run}.${name}`,
          { ...this.#job, program },
          operation.hasUndo ? { undo } : {},
        );
      }
      case "send":
        return void context.send(reference(`${peer}-inbox`, "add", "exclusive"), run, name);
      case "get":
        return context.state.get(name);
      case "set":
        return context.state.set(name, value);
      case "clear":
        return context.state.clear(name);
      case "signal":
        return context.signal(name);
      case "promise":
        return context.promise(name).get();
      case "awakeable": {
        const { id, promise } = context.awakeable();
        this.#awakeable = id;
        return promise;
      }
      case "await":
        return started[0];
      case "race":
        return context.race(started);
      case "try":
        return this.#try(context, operation);
      case "fail":
        throw rejection();
    }
  }

  async #try(context: WorkflowContext, { program = [], cleanup = [] }: Operation): Promise<void> {
    try {
      await this.run(context, program);
    } catch (error) {
      await context.cleanup((exempt) => this.run(exempt as WorkflowContext, cleanup));
      throw error;
    }
  }

  #step(context: WorkflowContext, { name = "", attempts = 0, hasUndo, role }: Operation): Promise<string> {
    const request = {
      run: this.#job.run,
      invocationId: context.invocationId,
      name,
      awakeable: this.#awakeable,
    };
    const options: RunOptions<string> = {
      ...(attempts > 0 && { retry: { attempts, initial: "1ms" } }),
      ...(role === "repeatable" && { repeatable: true }),
      ...(role === "at-most-once" && { atMostOnce: true }),
      ...(hasUndo === true && {
        undo: (result, step) =>
          this.#send({ ...request, name: `undo ${name}`, undoes: result ?? "unknown" }, step),
      }),
    };
    return context.run(name, (step) => this.#send(request, step).then(() => `${name} done`), options);
  }

  async #send(request: Omit<Execution, "key">, { idempotencyKey, signal }: StepContext): Promise<void> {
    const body = JSON.stringify({ ...request, key: idempotencyKey });
    const response = await fetch(this.#externalUrl, { method: "POST", body, signal });
    const behavior = await response.text();
    if (behavior !== "ok") throw behavior === "terminal" ? rejection() : new Error("failed");
  }
}

function rejection(): TerminalError {
  return new TerminalError("rejected", { code: "rejected", status: 422 });
}

/** Formats the result of an operation. A wait for a promise returns its rejection, which is thrown here. */
function format(result: unknown): string {
  if (result === undefined || typeof result === "string") return result ?? "";
  if (Array.isArray(result)) return result.join(",");
  const wait = result as { ok: boolean; value: string; error: Error };
  if (!wait.ok) throw wait.error;
  return wait.value;
}
