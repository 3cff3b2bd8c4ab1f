/** Interprets the programs of vectors/journals.json. sdks/protocol/README.md defines their operations. */
import { DatabaseSync } from "node:sqlite";

import type { HandlerEndpoint } from "@holdfast/protocol";

import type { Context, NamedPromise, OpenState, RunOptions, StepContext } from "../../context.ts";
import { event } from "../../definition/event.ts";
import { inProcessEndpoint } from "../../endpoint/in-process.ts";
import { PauseError, TerminalError } from "../../errors.ts";
import { OrphanedExecutions } from "../../replay/step-executions.ts";
import { service } from "../../services/service.ts";
import { workflow } from "../../services/workflow.ts";
import type { Database } from "../../transactions/database.ts";
import { transaction } from "../../transactions/transaction.ts";

type Behavior = "ok" | "error" | "terminal" | "pause" | "block";

export type Operation = {
  readonly op: string;
  readonly name?: string;
  readonly value?: string;
  readonly ms?: number;
  readonly as?: string;
  readonly of?: readonly string[];
  readonly catch?: boolean;
  readonly executions?: readonly Behavior[];
  readonly attempts?: number;
  readonly stream?: string;
  readonly undo?: Behavior;
  readonly role?: "repeatable" | "at-most-once";
  readonly behavior?: Behavior;
  readonly program?: readonly Operation[];
};

type ProgramContext = Context & {
  readonly state: OpenState;
  promise(name: string): NamedPromise<string, string>;
};

const ANY_VALUE = {
  "~standard": { version: 1, vendor: "test", validate: (value: unknown) => ({ value }) },
} as const;
const callee = service("callee", { echo: (_context: Context, input: string) => input });

/** Serves the program as the workflow "program". `onExecution` is called whenever a step function or an undo function starts. */
export function serveProgram(
  program: readonly Operation[],
  onExecution: (execution: string) => void,
  database: Database = emptyDatabase(),
): HandlerEndpoint {
  const definition = workflow(
    "program",
    { cancellation: "strict", undoIfUnknown: true, promises: { upload: ANY_VALUE } },
    async (context) => {
      const interpreter = new Interpreter(onExecution, database);
      await interpreter.run(context as unknown as ProgramContext, program);
      return interpreter.results;
    },
  );
  return inProcessEndpoint([definition], { log: () => {} }, { left: new OrphanedExecutions() });
}

function emptyDatabase(): Database {
  const database = new DatabaseSync(":memory:");
  database.exec("CREATE TABLE holdfast_transactions (id text PRIMARY KEY, created_ms integer, result text)");
  return database;
}

class Interpreter {
  readonly results: string[] = [];
  readonly #started = new Map<string, Promise<unknown>>();
  readonly #onExecution: (execution: string) => void;
  readonly #database: Database;

  constructor(onExecution: (execution: string) => void, database: Database) {
    this.#database = database;
    this.#onExecution = onExecution;
  }

  async run(context: ProgramContext, program: readonly Operation[]): Promise<void> {
    for (const operation of program) {
      try {
        const result = this.#start(context, operation);
        if (operation.as === undefined) this.results.push(((await result) as string | undefined) ?? "");
        else this.#started.set(operation.as, result as Promise<unknown>);
      } catch (error) {
        if (operation.catch !== true || !(error instanceof TerminalError)) throw error;
        this.results.push(`error ${error.status}`);
      }
    }
  }

  #start(context: ProgramContext, operation: Operation): unknown {
    const { op, name = "", value = "", ms, of = [], behavior = "terminal", program = [] } = operation;
    const started = of.map((label) => this.#started.get(label) as Promise<unknown>);
    switch (op) {
      case "run":
        return this.#step(context, operation);
      case "transaction":
        return this.#transaction(context, operation);
      case "sleep":
        return context.sleep(`${ms ?? 0}ms`);
      case "call":
        return context.call(callee.echo, value);
      case "send":
        return context
          .send(callee.echo, value, ms === undefined ? {} : { delay: `${ms}ms` })
          .then(({ invocationId }) => invocationId);
      case "signal":
        return context.signal(name);
      case "awakeable":
        return context.awakeable().promise;
      case "promise":
        return context
          .promise("upload")
          .get()
          .then((outcome) => outcome.ok && outcome.value);
      case "get":
        return context.state.get(name);
      case "set":
        return context.state.set(name, value);
      case "clear":
        return context.state.clear(name);
      case "keys":
        return context.state.keys().then((keys) => keys.join(","));
      case "write":
        return context.stream(name, { retention: "1h", keepFailed: true }).write(value);
      case "emit":
        return context.emit(event(name), value, { key: "k" });
      case "event":
        return context.waitFor(event(name), "k", ms === undefined ? {} : { lookBack: `${ms}ms` });
      case "uuid":
        return context.uuid();
      case "since":
        return String(context.since(name));
      case "await":
        return started[0];
      case "race":
        return context.race(started);
      case "cleanup":
        return context.cleanup((cleanup) =>
          new Interpreter(this.#onExecution, this.#database).run(cleanup as ProgramContext, program),
        );
      case "fail":
        throw toError(behavior);
      default:
        throw new PauseError(`The operation ${op} is unknown`);
    }
  }

  #transaction(context: Context, { name = "", behavior = "ok", undo }: Operation): Promise<string> {
    const work = async (_tx: unknown, step: StepContext): Promise<string> => {
      this.#onExecution(name);
      await execute(behavior, step);
      return `${name} done`;
    };
    if (undo === undefined) return transaction(context, this.#database, name, work);
    return transaction(context, this.#database, name, work, {
      undo: (_tx, result, step) => {
        this.#onExecution(`undo ${name} of ${result}`);
        return execute(undo, step);
      },
    });
  }

  #step(
    context: Context,
    { name = "", executions = ["ok"], attempts, undo, role, stream }: Operation,
  ): Promise<string> {
    const options: RunOptions<string> = {
      ...(attempts !== undefined && { retry: { attempts, initial: "1ms", factor: 2 } }),
      ...(role === "repeatable" && { repeatable: true }),
      ...(role === "at-most-once" && { atMostOnce: true }),
      ...(undo !== undefined && {
        undo: async (result, step) => {
          this.#onExecution(`undo ${name} ${step.idempotencyKey} of ${result ?? "unknown"}`);
          await execute(undo, step);
        },
      }),
    };
    const run = async (step: StepContext): Promise<string> => {
      this.#onExecution(`${name} ${step.idempotencyKey}`);
      if (stream !== undefined) step.stream(stream).write(`${name} ${step.attempt}`);
      await execute(executions[step.attempt - 1] ?? executions.at(-1) ?? "ok", step);
      return `${name} done`;
    };
    return context.run(name, run, options);
  }
}

async function execute(behavior: Behavior, { signal }: StepContext): Promise<void> {
  if (behavior === "ok") return;
  if (behavior === "block") await new Promise((resolve) => signal.addEventListener("abort", resolve));
  throw toError(behavior);
}

function toError(behavior: Behavior): Error {
  if (behavior === "terminal") return new TerminalError("rejected", { status: 422 });
  return behavior === "pause" ? new PauseError("paused") : new Error("failed");
}
