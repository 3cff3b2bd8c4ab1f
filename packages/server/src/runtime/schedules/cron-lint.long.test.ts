import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { Timetable } from "./calendar.ts";
import { describeCron } from "./cron-description.ts";
import { cronProblem, lintCron } from "./cron-lint.ts";
import { parseCronRules } from "./cron-rules.ts";
import { EXPRESSIONS, timesIn, type Dialect } from "./testing/other-schedulers.ts";
import { lintTimeZone } from "./time-zone-lint.ts";

const [AFTER, UNTIL, COUNT] = [Date.UTC(2027, 0, 1) - 1, Date.UTC(2030, 0, 1), 60];

/** The expression that Holdfast runs or suggests for a user who comes from this dialect. */
function followingAdvice(dialect: Dialect, text: string): string | undefined {
  const { error, equivalent, warning = "" } = lintCron(text);
  if (error !== undefined && equivalent === undefined) return undefined;
  if (error !== undefined && !/In (Spring|Quartz)/.test(error)) return String(equivalent?.cron);
  const advice = new RegExp(`In ${dialect} it would run [^;]*; for that meaning, use "(.*?)"`, "i");
  return advice.exec(error ?? warning)?.[1] ?? String(equivalent?.cron ?? text);
}

for (const [dialect, expressions] of Object.entries(EXPRESSIONS) as Array<[Dialect, fc.Arbitrary<string>]>)
  test(`an expression from ${dialect} keeps its times, or its error or warning suggests an expression that does`, async () => {
    await fc.assert(
      fc.property(expressions, (text) => {
        const expected = timesIn(dialect, text, AFTER, UNTIL, COUNT);
        const cron = followingAdvice(dialect, text);
        const isSaidNever = /never (fires|run)/.test(JSON.stringify(lintCron(text)));
        if (expected.length === 0 && isSaidNever) return;
        assert.ok(cron !== undefined, lintCron(text).error);
        assert.equal(lintCron(cron).error, undefined, cron);
        assert.deepEqual(new Timetable({ cron }).between(AFTER, UNTIL - 1, COUNT), expected, cron);
      }),
      { numRuns: 100 },
    );
  });

test("a rejected expression names its equivalent, which is accepted without a warning", () => {
  for (const [text, equivalent] of [
    ["0 12 * * ? *", { cron: "0 12 * * *" }],
    ["cron(0/15 8-17 ? * 2-6 *)", { cron: "0/15 8-17 * * MON-FRI" }],
    ["15 10 ? * 6L 2030-2032", { cron: "0 15 10 * * FRIL 2030-2032" }],
    ["0 15 10 ? * 6#3 *", { cron: "15 10 * * FRI#3" }],
    ["0 0 6 1 JAN/3 ? *", { cron: "0 6 1 JAN *" }],
    ["0 0 6 ? * MON-FRI/2 *", { cron: "0 6 * * MON-FRI" }],
    ["0 0 6 1-7 * 7-1", { cron: "0 6 1-7 * +SUN,MON" }],
    ["0 0 6 1-7 * */2", { cron: "0 6 1-7 * +MON,WED,FRI,SUN" }],
    ["0 30 6 1W * */8", { cron: "30 6 1W * +MON" }],
    ["0 0 12 ? * L", { cron: "0 12 * * SAT" }],
    ["0 6 */2 * MON", { cron: "0 6 */2 * +MON" }],
    ["0 6 1-7 * */7", { cron: "0 6 1-7 * +SUN" }],
    ["0 22-2 * NOV-FEB FRI-MON", { cron: "0 22,23,0-2 * 11,12,1,2 FRI,SAT,SUN,MON" }],
    ["*/90 * * * *", { cron: "0 * * * *" }],
    ["rate(5 minutes)", { every: "5m" }],
    ["@every 1h30m", { every: "1h 30m" }],
    ["at(2031-05-04T08:30:00)", { cron: "0 30 8 4 5 * 2031" }],
    ["@every_minute", { cron: "* * * * *" }],
    ["CRON_TZ=Asia/Tokyo 0 2 * * *", { cron: "0 2 * * *", zone: "Asia/Tokyo" }],
    ["0 2 * * * Europe/Berlin", { cron: "0 2 * * *", zone: "Europe/Berlin" }],
    ["“0 9 * * 1–5”", { cron: "0 9 * * 1-5" }],
    ["'cron(0 9 ? * 2 *)'", { cron: "0 9 * * MON" }],
    ["\u200b0 9, 17 \\* ＊ *", { cron: "0 9,17 * * *" }],
    ["0 2 * * 0 root /usr/bin/backup --all", { cron: "0 2 * * 0" }],
    ["0 2 * * * # nightly", { cron: "0 2 * * *" }],
    ["@daily ./backup.sh", { cron: "@daily" }],
  ] as const) {
    const review = lintCron(text);
    assert.deepEqual(review.equivalent, equivalent, text);
    for (const value of Object.values(equivalent)) assert.ok(review.error?.includes(`"${value}"`), text);
    if ("cron" in equivalent) assert.deepEqual(lintCron(equivalent.cron), {}, text);
  }
});

test("an expression without an equivalent is rejected with the reason", () => {
  for (const [text, reason] of [
    ["@reboot", /cannot run at startup/],
    ["@fortnightly", /the supported macros are/],
    ["H/15 H(2-5) * * 1-5", /does not choose a value.*Use fixed values.*"jitter"/],
    ["0 0 31 2,4 *", /never fires/],
    ["0 30 6 */32 * 0L", /never fires/],
    ["0 0 L-30 2 *", /never fires/],
    ["0 0 L-30,30 2 *", /never fires/],
    ["0 0 L-31 * *", /at most 30/],
    ["cron(0 12 * * *)", /six fields/],
    ["cron(0 12 ? * 0 *)", /weekday is invalid/],
    ["0 12 * * 1 2030", /seven fields/],
    ["0 0 12 * * MOM", /weekday field \(MOM\) contains illegal characters/],
    ["CRON_TZ=EST 0 2 * * *", /option "zone".*America\/New_York/],
    ["rate(1 month)", /"every"/],
    ["", /has 0/],
  ] as const) {
    assert.match(lintCron(text).error ?? "", reason);
    assert.equal(lintCron(text).equivalent, undefined, text);
  }
});

test("an error mentions a wrapping range or an oversized step only if the expression has one", () => {
  for (const [text, reason] of [
    ["*/90 * * * *", "a step cannot be larger than its field"],
    ["*/90 * * * FRI-SUN", "a step cannot be larger than its field"],
    ["0 22-2/2 * * *", "a range cannot wrap around"],
    ["*/5 * * * FRI-MON", "a range cannot wrap around"],
    ["*/90 22-2 * * *", "a range cannot wrap around, and a step cannot be larger than its field"],
  ] as const)
    assert.equal(lintCron(text).error?.split(". ")[0], reason, text);
});

test("an expression that several dialects accept has a warning only if they disagree", () => {
  for (const [text, warning] of [
    ["0 0 12 ? * 2", /^It runs at 12:00 on Tuesday\. .*1 \(Sunday\).*use "0 12 \* \* MON"$/],
    ["0 0 12 ? * 6#3", /third Saturday.*use "0 12 \* \* FRI#3"$/],
    ["0 0 6 13 * FRI", /In Spring .*use "0 6 13 \* \+FRI"$/],
    ["0 0 6 * * */2", /In Spring .*use "0 6 \* \* MON,WED,FRI,SUN"$/],
    ["0 0 6 * * SUN/2", /In Spring .*use "0 6 \* \* SUN"$/],
    ["? 12 * * *", /reads "\?" as "\*"/],
  ] as const)
    assert.match(lintCron(text).warning ?? "", warning);
  const plain = ["0 6 1 * MON", "0 0 12 ? * MON-FRI", "0 0 12 * * 2", "0 0 6 1 * +MON", "0\u00a02 *\t* * "];
  for (const text of [...plain, "0 0 12 * * ? *", "0 6 1-31/2 * MON", "@midnight", "@annually"])
    assert.deepEqual(lintCron(text), {}, text);
});

test("any string can be reviewed, and one that the calendar cannot use is rejected", async () => {
  const unit = fc.constantFrom(..."0 1 7 60 * ? L W # / - , + H MON @ ( ) L-2".split(" "));
  const words = fc.array(fc.oneof(fc.constant("*"), fc.string({ unit, maxLength: 3 })), {
    minLength: 4,
    maxLength: 8,
  });
  await fc.assert(
    fc.property(words, (parts) => {
      const { error, equivalent } = lintCron(parts.join(" "));
      if (cronProblem(parts.join(" ")) !== undefined) assert.notEqual(error, undefined);
      if (equivalent?.cron !== undefined) assert.equal(lintCron(String(equivalent.cron)).error, undefined);
    }),
    { numRuns: 500 },
  );
});

test("the English description matches what the calendar does", () => {
  for (const [text, words] of [
    ["@weekly", "at 00:00 on Sunday"],
    ["* * * * *", "every minute"],
    ["*/30 * * * * *", "every 30 seconds"],
    ["15 * 3 * * *", "at second 15 of every minute of hour 3"],
    ["*/10 9-17 * * MON-FRI", "every 10 minutes of hours 9 through 17 on Monday through Friday"],
    ["*/45 * * * *", "at minutes 0 and 45 of every hour"],
    ["0 */5 * * *", "at 00:00, 05:00, 10:00, 15:00 and 20:00 every day"],
    ["0 6 1 * MON", "at 06:00 on day 1 of the month and also on Monday"],
    ["0 6 13 1 FRI", "at 06:00 on day 13 of the month and also on Friday, but only in January"],
    ["0 6 1-31 * MON", "at 06:00 every day"],
    [
      "0 6 */2 * +MON,WED",
      "at 06:00 on days 1, 3, 5, ..., 31 of the month if that day is Monday or Wednesday",
    ],
    ["0 6 15W,L * *", "at 06:00 on the last day and the weekday nearest to day 15 of the month"],
    ["0 6 L-3 1,7 *", "at 06:00 on the day 3 days before the last day of the month in January and July"],
    ["30 0 6 * * 5L 2030", "at 06:00:30 on the last Friday of the month in 2030"],
  ] as const)
    assert.equal(describeCron(text), words);
});

test("L-n is one more day of the month, so a weekday without + adds its own days", () => {
  const days = (cron: string): number[] =>
    new Timetable({ cron })
      .between(Date.UTC(2028, 1), Date.UTC(2028, 2), 10)
      .map((at) => new Date(at).getUTCDate());
  assert.deepEqual(days("0 6 L-3 * MON"), [7, 14, 21, 26, 28]);
  assert.deepEqual(days("0 6 2,L-1,L-3 * *"), [2, 26, 28]);
  assert.deepEqual(days("0 6 2,L-1,L-3 * +MON"), [28]);
});

test("the parts of a day field that never match are not searched", () => {
  for (const [text, same] of [
    ["* * L-30,15 2 *", "* * 15 2 *"],
    ["0 0 L-1,L-2,1 * +MON#1", "0 0 1 * +MON#1"],
    ["0 0 L-1,30 2 *", "0 0 L-1 2 *"],
  ] as const) {
    assert.equal(parseCronRules(text).length, 1, text);
    assert.equal(describeCron(text), describeCron(same));
  }
});

test("abbreviations of zones with daylight saving time are all rejected", () => {
  assert.match(lintTimeZone("EST").error ?? "", /"America\/New_York".*"-05:00"/);
  assert.match(lintTimeZone("pst").error ?? "", /"America\/Los_Angeles".*"-08:00"/);
  assert.match(lintTimeZone("IST").error ?? "", /several time zones/);
  assert.match(lintTimeZone("Etc/GMT+5").warning ?? "", /offset is -05:00/);
  for (const name of ["UTC", "GMT", "CET", "EST5EDT", "+02:00"]) assert.deepEqual(lintTimeZone(name), {});
});
