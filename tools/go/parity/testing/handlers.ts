/**
 * Serves the TypeScript half of the parity tests, with the same handlers as sdks/go/integration/parity. The arguments are the port
 * and the URL of the external system.
 */
import { inspect } from "node:util";

import { object, serve, service, TerminalError, workflow } from "@holdfast/sdk";

import { interpret, reference } from "./interpreter.ts";
import { type Job, serviceName } from "./program.ts";

const [port, externalUrl = ""] = process.argv.slice(2);

const ANY_VALUE = { "~standard": { version: 1, vendor: "test", validate: (value) => ({ value }) } } as const;

const interpreters = [false, true].flatMap((isSuspending) => {
  const options = {
    cancellation: "strict",
    undoIfUnknown: true,
    ...(isSuspending && { inactivityTimeout: "1ms" }),
  } as const;
  const run = (context, job: Job) => interpret(context, job, externalUrl);
  const settle = async (context, { name, isRejected }) => {
    const promise = context.promise(name);
    await (isRejected ? promise.reject("rejected") : promise.resolve(`${name} settled`));
  };
  const promises = { approval: ANY_VALUE };
  return [
    workflow(serviceName("ts", "root", isSuspending), { ...options, promises }, run, { settle }),
    object(serviceName("ts", "child", isSuspending), options, { run }),
  ];
});

const settler = service("ts-settler", {
  settle: async (context, settlement) => {
    const { kind, name, target, isRejected } = settlement;
    if (kind === "promise")
      await context.call(reference(settlement.workflow, "settle", "shared"), target, settlement);
    else if (kind === "signal") context.sendSignal(target, name, `${name} settled`);
    else if (isRejected) context.rejectAwakeable(target, "rejected");
    else context.resolveAwakeable(target, `${name} settled`);
  },
});

const list = async (context) => (await context.state.get("received")) ?? [];
const inbox = object("ts-inbox", {
  add: async (context, name: string) => context.state.set("received", [...(await list(context)), name]),
  list,
});

const SAMPLE = {
  date: new Date("2026-01-02T03:04:05.678Z"),
  bytes: Uint8Array.of(0, 255, 7),
  map: new Map([["a", 1]]),
  set: new Set(["x"]),
  large: 9_007_199_254_740_993n,
};

class DeclinedError extends TerminalError {
  override name = "DeclinedError";
}

const describe = (value: unknown): string =>
  inspect(value, { breakLength: Infinity, compact: true, sorted: true });
const describeFailure = ({ name, code, status, message, data }): string =>
  `${name} ${code} ${status} ${message} ${describe(data)}`;

const values = service("ts-values", {
  sample: () => SAMPLE,
  describe: (_context, input: unknown) => describe(input),
  nothing: () => {},
  decline: () => {
    throw new DeclinedError("declined", {
      code: "card-declined",
      status: 402,
      data: { account: SAMPLE.large },
    });
  },
  /** Calls the Go handlers, and describes what it receives. */
  callPeer: async (context) => {
    const call = (handler: string, input?: unknown) =>
      context.call(reference("go-values", handler, "plain"), input);
    return {
      result: describe(await call("echo", SAMPLE)),
      noResult: describe(await call("nothing")),
      invalidInput: await call("echo", { large: "many" }).catch(({ code, status }) => `${code} ${status}`),
      failure: await call("decline").catch(describeFailure),
      forwardedFailure: await call("forward").catch(describeFailure),
    };
  },
});

await serve({ services: [...interpreters, settler, inbox, values], port: Number(port) });
console.log("ready");
