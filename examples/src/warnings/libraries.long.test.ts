/** Tests the warnings about reads outside steps with real loggers, tracers, ID generators, HTTP clients and mocks. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { PassThrough } from "node:stream";
import { it } from "node:test";
import { fileURLToPath } from "node:url";

import { type Context, service } from "@holdfast/sdk/v1";
import { createTestEngine } from "@holdfast/server/testing";
import { runProgram, until } from "@holdfast/testkit";
import { trace } from "@opentelemetry/api";
import {
  AlwaysOnSampler,
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from "@opentelemetry/sdk-trace-node";

import { idGenerator, tracing } from "../interceptors/tracing.ts";

const directory = fileURLToPath(new URL("./testing/libraries/", import.meta.url));
await runProgram("npm", ["ci", "--ignore-scripts", "--silent"], { directory });
const load = createRequire(directory);

/** Runs `work` before and after a step. */
async function collectWarnings(work: () => unknown, options = {}): Promise<string[]> {
  const warnings: string[] = [];
  const go = async (ctx: Context) => {
    await work();
    await ctx.run("step", () => {});
    await work();
  };
  const shop = service("shop", { go });
  const log = ({ message }) => void warnings.push(message);
  await using engine = await createTestEngine({ services: [shop], log, ...options });
  await engine.call(shop.go);
  return warnings;
}

async function listen(t) {
  const counts = { requests: 0 };
  const server = createServer((_, response) => response.end(`${++counts.requests}`)).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return { counts, port: (server.address() as { port: number }).port };
}

it("pino and winston cause no warning, even with custom timestamps and an HTTP transport", async (t) => {
  const [pino, { createLogger, format, transports }] = [load("pino"), load("winston")];
  const { port, counts } = await listen(t);
  const stream = new PassThrough();
  const custom = format.printf(({ message }) => `${new Date().toISOString()} ${message}`);
  const loggers = [
    pino(stream),
    pino({ timestamp: pino.stdTimeFunctions.isoTime }, stream),
    pino({ timestamp: () => `,"time":${Date.now()}` }, stream),
    createLogger({
      format: format.combine(format.timestamp(), format.ms(), custom),
      transports: [
        new transports.Stream({ stream, format: custom }),
        new transports.Http({ host: "127.0.0.1", port }),
      ],
    }),
  ];
  for (const logger of loggers) assert.deepEqual(await collectWarnings(() => void logger.info("paid")), []);
  await until(() => counts.requests === 2);
  assert.equal(readBuffered(stream).match(/paid/g)?.length, 8);
});

it('replay: "always" accepts the callbacks of loggers, but not those of tracers', async () => {
  const [pino, { createLogger, format, transports }] = [load("pino"), load("winston")];
  const stream = new PassThrough();
  const custom = format.printf(({ message }) => `${new Date().toISOString()} ${Math.random()} ${message}`);
  const options = { replay: "always" };
  for (const create of [
    () => pino({ timestamp: () => `,"time":${Date.now()}` }, stream),
    () => createLogger({ format: custom, transports: [new transports.Stream({ stream })] }),
    // A new logger buffers its entries, so the transport formats them later.
    () => createLogger({ transports: [new transports.Stream({ stream, format: custom })] }),
  ]) {
    assert.deepEqual(await collectWarnings(() => void create().info("paid"), options), []);
    assert.match(readBuffered(stream), /paid/);
  }
  const traced = () => trace.getTracer("shop").startActiveSpan("work", () => Date.now());
  await assert.rejects(collectWarnings(traced, options), /reads the clock/);
});

it("OpenTelemetry causes no warning in a handler or an interceptor", async () => {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ idGenerator, spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  const work = () => trace.getTracer("shop").startActiveSpan("work", (span) => span.addEvent("paid").end());
  assert.deepEqual(await collectWarnings(work, { interceptors: [tracing(new AlwaysOnSampler())] }), []);
  assert.equal(exporter.getFinishedSpans().length, 4);
});

it("reports uuid, nanoid, date-fns, dayjs and axios at the line that calls them", async (t) => {
  const [uuid, { nanoid }, dayjs, axios] = ["uuid", "nanoid", "dayjs", "axios"].map((name) => load(name));
  const { port } = await listen(t);
  const [{ isPast }, { isMatch }] = [load("date-fns/isPast"), load("date-fns/isMatch")];
  const calls = {
    "date-fns": () => isPast(0),
    uuid: () => uuid.v4(),
    nanoid: () => nanoid(),
    dayjs: () => dayjs(),
    axios: async () => await axios.post(`http://127.0.0.1:${port}`, {}, { proxy: false }),
  };
  for (const [name, work] of Object.entries(calls))
    assert.match(String(await collectWarnings(work)), new RegExp(`long.test.ts:\\d+: the package ${name} `));
  assert.deepEqual(
    await collectWarnings(() => [
      dayjs(0).add(1, "day").format(),
      uuid.v5("a", uuid.NIL),
      isMatch("2030", "yyyy"),
    ]),
    [],
  );
});

it("fake timers and nock keep working", async (t) => {
  const url = `http://127.0.0.1:${(await listen(t)).port}`;
  const nock = load("nock").default;
  t.after(() => nock.restore());
  nock(url).get("/").twice().reply(200, "mocked");
  const clock = load("@sinonjs/fake-timers").install({ now: 7, toFake: ["Date"] });
  t.after(() => clock.uninstall());
  const seen: unknown[] = [];
  await collectWarnings(async () => seen.push(Date.now(), +new Date(), await (await fetch(url)).text()));
  assert.deepEqual(seen, [7, 7, "mocked", 7, 7, "mocked"]);
});

/** Without a size, `read` returns only the first chunk. */
function readBuffered(stream: PassThrough): string {
  return String(stream.read(stream.readableLength));
}
