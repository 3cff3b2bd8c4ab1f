import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";

import { logAdminAction } from "../../hosts/standalone/lifecycle-logging.ts";
import { logTo } from "./line-writer.ts";
import { formatJsonLogLine, formatTextLogLine, type LogLine } from "./log-line.ts";
import { LOG_REPEAT_PERIOD_MS } from "./repeat-filter.ts";
import { ServerLog } from "./server-log.ts";

const HOSTILE = "a\nb\u001b[2J\u0085\u202e\u2028c";

let lines: LogLine[];

function logOf(level: "error" | "warn" | "info" = "info"): ServerLog {
  return new ServerLog(level, (line) => lines.push(line));
}

describe("the server log", () => {
  beforeEach(() => {
    lines = [];
  });

  it("writes only lines at or above its level", () => {
    const log = logOf("warn");
    log.write("info", "started", "ready");
    log.write("warn", "warning", "slow");
    log.write("error", "failed", "broken");
    log.close();
    assert.deepEqual(
      lines.map(({ message }) => message),
      ["slow", "broken"],
    );
  });

  it("collapses a thousand failures that differ only in ids and numbers, and stays quiet if they continue", (t) => {
    t.mock.timers.enable({ apis: ["setInterval"] });
    const log = logOf();
    const fail = (times: number): void => {
      for (let i = 0; i < times; i++)
        log.write("warn", "attempt-failed", `inv_1${String(i).padStart(20, "x")}: no answer in ${i} ms`);
    };
    fail(1_000);
    assert.equal(lines.length, 5);
    t.mock.timers.tick(LOG_REPEAT_PERIOD_MS);
    assert.equal(lines.length, 6);
    assert.equal(lines.at(-1)?.fields["count"], 995);
    fail(1_000);
    assert.equal(lines.length, 6);
    t.mock.timers.tick(LOG_REPEAT_PERIOD_MS);
    assert.equal(lines.at(-1)?.fields["count"], 1_000);
    t.mock.timers.tick(2 * LOG_REPEAT_PERIOD_MS);
    assert.equal(lines.length, 7);
    fail(1);
    assert.equal(lines.length, 8);
    log.close();
    assert.equal(lines.length, 8);
  });

  it("keeps lines of different groups separate, even if the groups differ only in ids", () => {
    const log = logOf();
    const [a, b] = ["dp_1AbCdEfGhIjKlMn", "dp_1ZyXwVuTsRqPoNm"];
    for (let i = 0; i < 100; i++) log.write("warn", "attempt-failed", "no answer", {}, `connection ${a}`);
    log.write("warn", "attempt-failed", "no answer from the other", {}, `connection ${b}`);
    assert.equal(lines.at(-1)?.message, "no answer from the other");
    log.close();
  });

  it("writes a line for every operator action, and collapses rejected actions", () => {
    const log = logOf();
    const did = (outcome: string) => {
      for (let i = 0; i < 200; i++)
        logAdminAction(log, { action: `POST /invocations/inv_${i}/kill`, from: "127.0.0.1", outcome });
    };
    did("done");
    assert.equal(new Set(lines.map(({ fields }) => fields["action"])).size, 200);
    did("unauthorized");
    assert.ok(lines.length < 210, String(lines.length));
    log.close();
  });

  it("describes a request as rejected only after a client error", () => {
    const log = logOf();
    const messageFor = (did: object) => {
      logAdminAction(log, { action: "POST /deployments", from: "127.0.0.1", outcome: "done", ...did });
      return lines.at(-1)?.message;
    };
    assert.equal(
      messageFor({ outcome: "unauthorized" }),
      "The admin API rejected the request POST /deployments from 127.0.0.1 (unauthorized)",
    );
    assert.equal(
      messageFor({ name: "ada", role: "admin", outcome: "outcome-unknown" }),
      "The admin API returned an error for the request POST /deployments from ada (admin) at 127.0.0.1 (outcome-unknown)",
    );
    assert.equal(
      messageFor({ action: "kill", target: "cart/ada/add", invocationId: "inv_1" }),
      "An operator at 127.0.0.1 killed cart/ada/add (inv_1)",
    );
    log.close();
  });

  it("stays short when every failure has a different reason", () => {
    const log = logOf();
    const letters = (i: number): string =>
      i.toString(26).replace(/\d/g, (digit) => "qrstuvwxyz"[Number(digit)] ?? "");
    for (let i = 0; i < 10_000; i++) log.write("warn", "warning", `reason ${letters(i)}`);
    log.close();
    assert.ok(lines.length <= 110, String(lines.length));
    const counted = lines.reduce((sum, { fields }) => sum + Number(fields["count"] ?? 1), 0);
    assert.equal(counted, 10_000);
  });

  it("escapes and truncates external input to a single safe line, in both formats", () => {
    const log = logOf();
    log.write("warn", "warning", HOSTILE, { key: HOSTILE, reason: "x".repeat(1e6) });
    const [line] = lines;
    assert.ok(line !== undefined);
    for (const shown of [formatTextLogLine(line), formatJsonLogLine(line)]) {
      assert.doesNotMatch(shown, /[\p{Cc}\u2028\u202e]/u);
      assert.ok(shown.length < 2_000);
    }
    const { key, message } = JSON.parse(formatJsonLogLine(line)) as { key: string; message: string };
    assert.deepEqual([key, message], [HOSTILE, HOSTILE]);
  });
});

describe("the line writer", () => {
  beforeEach(() => {
    lines = [];
  });

  const line: LogLine = { time: 0, level: "info", kind: "started", message: "ready", fields: { pid: 7 } };

  it("writes text on a terminal and JSON elsewhere, unless a format is specified", () => {
    const written = (isTTY: boolean, format: string): string => {
      let all = "";
      logTo({ isTTY, write: (text) => (all += text) }, format)(line);
      return all;
    };
    const text = "1970-01-01 00:00:00Z info  ready\n";
    const json =
      '{"time":"1970-01-01T00:00:00.000Z","level":"info","kind":"started","message":"ready","pid":7}\n';
    assert.deepEqual([written(true, "auto"), written(false, "auto")], [text, json]);
    assert.deepEqual([written(true, "json"), written(false, "text")], [json, text]);
    let event = "";
    logTo({ write: (shown) => (event += shown) }, "json", ({ level }) => `log of ${level}`)(line);
    assert.equal(event, json.replace("{", '{"event":"log of info",'));
  });

  it("drops lines while the stream is not being read, and reports how many", () => {
    const stream = { writableLength: 0, all: "", write: (text: string) => (stream.all += text) };
    const write = logTo(stream, "text");
    stream.writableLength = 2 ** 21;
    for (let i = 0; i < 3; i++) write(line);
    assert.equal(stream.all, "");
    stream.writableLength = 0;
    write(line);
    assert.match(stream.all, /^.* warn {2}Dropped 3 log lines.*\n.* ready\n$/);
  });
});

it("lines about different partitions are not repeats", () => {
  const written = [];
  const log = new ServerLog("info", ({ fields }) => written.push(fields.partition));
  const partitions = Array.from({ length: 64 }, (_, partition) => partition);
  for (const partition of partitions)
    log.write("info", "partition-spawned", `Partition ${partition} is starting`, { partition });
  log.close();
  assert.deepEqual(written, partitions);
});
