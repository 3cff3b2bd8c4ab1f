import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import {
  decodeMessage,
  decodeValue,
  encodeValue,
  FrameDecoder,
  FRAMES_MEDIA_TYPE,
  FrameWriter,
  MessageType,
  type JournalMessage,
  type ProtocolMessage,
  type StartMessage,
} from "@holdfast/protocol";

import { service } from "../services/service.ts";
import { waitTicks } from "../testing/fake-engine.ts";
import { startMessage } from "../testing/messages.ts";
import { fetchHandler, type FetchHandlerOptions } from "./fetch-handler.ts";

type Handle = (request: Request) => Promise<Response>;

const INPUT: JournalMessage = { type: MessageType.Input, headers: [], value: encodeValue("hi") };

function attemptRequest(
  journal: readonly JournalMessage[] = [INPUT],
  change: Partial<StartMessage> = {},
): Request {
  const writer = new FrameWriter();
  const start = startMessage({ knownEntries: journal.length, ...change });
  for (const message of [start, ...journal]) writer.appendMessage(1, message);
  return post(writer.take() as Uint8Array<ArrayBuffer>);
}

function post(body: Uint8Array<ArrayBuffer>, type = FRAMES_MEDIA_TYPE): Request {
  const headers = { "content-type": type };
  return new Request("http://localhost/api/invoke/tested/run", { method: "POST", headers, body });
}

function messagesIn(bytes: Uint8Array): readonly ProtocolMessage[] {
  return new FrameDecoder().push(bytes).map((frame) => decodeMessage(frame.type, frame.body));
}

async function sent(handle: Handle, request: Request): Promise<readonly ProtocolMessage[]> {
  const response = await handle(request);
  assert.equal(response.status, 200);
  return messagesIn(new Uint8Array(await response.arrayBuffer()));
}

async function rejection(handle: Handle, request: Request): Promise<string> {
  const response = await handle(request);
  const { message } = (await response.json()) as { readonly message: string };
  return `${response.status}: ${message}`;
}

/** Returns a step that runs until it is released or the test ends, and exposes the signal that it received. */
function heldStep(t: TestContext): {
  readonly run: (step: { readonly signal: AbortSignal }) => Promise<string>;
  readonly end: (value: string) => void;
  readonly signal: () => AbortSignal | undefined;
} {
  const { promise, resolve } = Promise.withResolvers<string>();
  t.after(() => resolve("over"));
  let signal: AbortSignal | undefined;
  const run = (step: { readonly signal: AbortSignal }): Promise<string> => {
    signal = step.signal;
    return promise;
  };
  return { run, end: resolve, signal: () => signal };
}

test("an invocation is a series of requests, each of which resumes at the end of the journal", async () => {
  const tested = service("tested", {
    run: async (ctx, text: string) => {
      const first = await ctx.run("first", async () => `${text}!`);
      const both = await Promise.all([ctx.run("second", () => 2), ctx.run("third", () => 3)]);
      return [first, both];
    },
  });
  const handle = fetchHandler([tested], { basePath: "/api" });
  const journal = [INPUT];
  const ends: number[] = [];
  for (let requests = 0; requests < 9; requests++) {
    const messages = await sent(handle, attemptRequest(journal));
    for (const message of messages) {
      if (message.type === MessageType.ProposeRunCompletion) {
        const { completionId, result } = message;
        journal.push({ type: MessageType.RunCompletion, completionId, result });
      } else if (message.type >= MessageType.Input) journal.push(message as JournalMessage);
    }
    ends.push(messages.at(-1)?.type ?? -1);
    if (ends.at(-1) === MessageType.End) break;
  }
  assert.deepEqual(ends, [MessageType.Suspension, MessageType.Suspension, MessageType.End]);
  const output = journal.at(-1);
  assert.ok(output?.type === MessageType.Output && output.result.kind === "value");
  assert.deepEqual(decodeValue(output.result.value), ["hi!", [2, 3]]);
});

const quick = service("tested", { run: async () => "done" });

test("discovery and health are served under the mount path or the configured base path", async () => {
  const statuses = async (options: FetchHandlerOptions, paths: readonly string[]): Promise<number[]> => {
    const handle = fetchHandler([quick], options);
    const answers = paths.map((path) => handle(new Request(`http://localhost${path}`)));
    return (await Promise.all(answers)).map(({ status }) => status);
  };
  const paths = ["/discover", "/api/discover", "/api/health", "/api/other"];
  assert.deepEqual(await statuses({}, paths), [200, 200, 200, 404]);
  assert.deepEqual(await statuses({ basePath: "/api" }, paths), [404, 200, 200, 404]);
  const manifest = await (await fetchHandler([quick])(new Request("http://localhost/discover"))).json();
  assert.deepEqual((manifest as { wires: unknown }).wires, ["request-response"]);
});

test("a request that is not a valid attempt is rejected with the reason", async () => {
  const handle = fetchHandler([quick], { bodyBytesMax: 1_000 });
  assert.match(
    await rejection(handle, post(new Uint8Array(0))),
    /^400: The request body does not begin with a Start/,
  );
  assert.match(await rejection(handle, post(new Uint8Array(40))), /^400: .*Expected a frame header/);
  assert.match(await rejection(handle, post(new Uint8Array(1_001))), /^413: .*exceeds bodyBytesMax \(1000\)/);
  // A cross-origin page can send this content type without a preflight request.
  assert.match(await rejection(handle, post(new Uint8Array(0), "text/plain")), /^415: /);
});

test("results are streamed as they arrive, and a failed step waits for concurrent steps", async (t) => {
  const slow = heldStep(t);
  const tested = service("tested", {
    run: (ctx) =>
      Promise.all([
        ctx.run("quick", () => 1),
        ctx.run("failing", () => Promise.reject(new Error("not today"))),
        ctx.run("slow", slow.run),
      ]),
  });
  const response = await fetchHandler([tested], { log: () => {} })(attemptRequest());
  const reader = response.body?.getReader() ?? assert.fail();
  const read = async (): Promise<number[]> => {
    const { value } = await reader.read();
    return messagesIn(value ?? new Uint8Array(0)).map(({ type }) => type);
  };
  const begun = [MessageType.Run, MessageType.ProposeRunCompletion, MessageType.Run, MessageType.Run];
  assert.deepEqual(await read(), begun);
  const rest = read();
  assert.equal(await Promise.race([rest, waitTicks().then(() => "nothing")]), "nothing");
  slow.end("done");
  assert.deepEqual(await rest, [MessageType.ProposeRunCompletion, MessageType.Error]);
  assert.ok((await reader.read()).done);
});

test("closing the request aborts the attempt, and a duplicate request does not restart it", async (t) => {
  const slow = heldStep(t);
  const handle = fetchHandler([service("tested", { run: (ctx) => ctx.run("slow", slow.run) })]);
  const first = await handle(attemptRequest([INPUT], { attempt: 2 }));
  await waitTicks();
  assert.match(await rejection(handle, attemptRequest([INPUT], { attempt: 2 })), /^409: /);
  assert.match(await rejection(handle, attemptRequest([INPUT], { attempt: 1 })), /^409: /);
  assert.equal(slow.signal()?.aborted, false);
  await first.body?.cancel();
  assert.equal(slow.signal()?.aborted, true);
});

test("an idle response sends a ping every five seconds", async (t) => {
  const slow = heldStep(t);
  const handle = fetchHandler([service("tested", { run: (ctx) => ctx.run("slow", slow.run) })]);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const reader = (await handle(attemptRequest())).body?.getReader() ?? assert.fail();
  await reader.read();
  for (let beat = 0; beat < 3; beat++) {
    t.mock.timers.tick(5_000);
    const { value } = await reader.read();
    assert.deepEqual(
      new FrameDecoder().push(value ?? assert.fail()).map(({ session }) => session),
      [0],
    );
  }
  await reader.cancel();
});

test("a short backoff elapses within the request, and a long one continues in later attempts", async () => {
  let executions = 0;
  const flaky = (): number => {
    executions += 1;
    if (executions < 3) throw new Error("not yet");
    return executions;
  };
  const tested = service("tested", {
    run: async (ctx) => {
      const beside = ctx.run("flaky", flaky, { retry: { attempts: 3, initial: "1ms" } });
      await ctx.run("quick", () => 1);
      return beside;
    },
  });
  const handle = fetchHandler([tested], { log: () => {} });
  const typesOf = async (request: Request): Promise<number[]> =>
    (await sent(handle, request)).map(({ type }) => type);
  const { Run, ProposeRunCompletion, RunAttemptFailed, Suspension } = MessageType;
  const journal: JournalMessage[] = [
    INPUT,
    { type: Run, completionId: 1, name: "flaky" },
    { type: Run, completionId: 2, name: "quick" },
  ];
  const change = { stepFailures: [[1, 1]], stepDelays: [[1, 60_000]] } as const;
  assert.deepEqual(await typesOf(attemptRequest(journal, change)), [ProposeRunCompletion, Suspension]);
  assert.equal(executions, 0);
  journal.push({ type: MessageType.RunCompletion, completionId: 2, result: { kind: "void" } });
  const error = (await sent(handle, attemptRequest(journal, change))).at(-1);
  assert.ok(error?.type === MessageType.Error && Number(error.nextRetryDelayMs) > 50_000);
  assert.equal(executions, 0);
  assert.deepEqual(await typesOf(attemptRequest(journal)), [
    RunAttemptFailed,
    RunAttemptFailed,
    ProposeRunCompletion,
    Suspension,
  ]);
});

test("under a rate limit, a step defers its retry to another request", async () => {
  const failing = (): never => {
    throw new Error("not yet");
  };
  const tested = service("tested", {
    run: (ctx) => ctx.run("failing", failing, { retry: { attempts: 3, initial: 0 } }),
  });
  const handle = fetchHandler([tested], { log: () => {} });
  const messages = await sent(handle, attemptRequest([INPUT], { isMetered: true }));
  assert.deepEqual(
    messages.map(({ type }) => type),
    [MessageType.Run, MessageType.RunAttemptFailed, MessageType.Error],
  );
  assert.partialDeepStrictEqual(messages.at(-1), { nextRetryDelayMs: 0 });
});

test("an unauthenticated route logs one warning, except on loopback addresses", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const handle = fetchHandler([quick]);
  const attemptAt = (host: string): Request =>
    new Request(`http://${host}/invoke/tested/run`, attemptRequest());
  await sent(handle, attemptAt("localhost:3000"));
  assert.equal(warn.mock.callCount(), 0);
  for (let count = 0; count < 2; count++) await sent(handle, attemptAt("app.example"));
  assert.equal(warn.mock.callCount(), 1);
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /identityKeys/);
});

test("a handler that fails while a step is running ends its attempt after the step completes", async (t) => {
  const slow = heldStep(t);
  const tested = service("tested", {
    run: (ctx) => Promise.all([ctx.run("slow", slow.run), Promise.reject(new Error("a mistake"))]),
  });
  const messages = sent(fetchHandler([tested], { log: () => {} }), attemptRequest());
  assert.equal(await Promise.race([messages, waitTicks().then(() => "nothing")]), "nothing");
  assert.equal(slow.signal()?.aborted, false);
  slow.end("done");
  const types = (await messages).map(({ type }) => type);
  assert.deepEqual(types, [MessageType.Run, MessageType.ProposeRunCompletion, MessageType.Error]);
});
