import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { inspectApp } from "../builders/app-source.ts";
import { planBuild } from "../builders/build-plan.ts";
import { IgnoreRules } from "../builders/ignore-rules.ts";
import { readProcfile } from "./procfile.ts";
import { convertFilesToUtf8 } from "./text-files.ts";

function folder(t: TestContext, files: Readonly<Record<string, string | Buffer>>): string {
  const root = temporaryDirectory(t);
  for (const [name, content] of Object.entries(files)) writeFileSync(join(root, name), content);
  return root;
}

const wide = (text: string) => Buffer.from(`\uFEFF${text}`, "utf16le");

describe("the text files of an application", () => {
  it("yield the Procfile's processes regardless of encoding, case and spacing", (t) => {
    const text = "# Café \\\n  Web : serve \\\n  --name é\nrelease:migrate\nweb: other\n";
    for (const Procfile of [wide(text).swap16(), Buffer.from(text, "latin1"), text.replaceAll("\n", "\r")]) {
      const processes = Object.fromEntries(readProcfile(folder(t, { Procfile }), () => {}));
      assert.deepEqual(processes, { web: "serve --name é", release: "migrate" });
    }
  });

  it("yield the ignore rules, including with classic Mac line endings and the Mac icon file name", (t) => {
    for (const content of [
      wide("*.log\r\n.env\r\n").swap16(),
      "*.log\r.env\r",
      "Icon\r\r\n.env\n",
      "*.log\r\r\n.env\r\r\n",
      "*.log\n\uFEFF.env\n",
      Buffer.concat([wide("上海\r\n"), Buffer.from(".env\n")]),
      wide(".env\r\n上海"),
      Buffer.concat([Buffer.from("*.log\n"), wide(".env\r\n")]),
      Buffer.concat([Buffer.from(".env"), wide("*.log\r\n").subarray(2)]),
    ]) {
      const rules = new IgnoreRules(folder(t, { ".gitignore": content }), []);
      assert.deepEqual([rules.ignores(".env", false), rules.ignores("Icon", true)], [true, false]);
    }
  });

  it("deploy with a warning if a line is skipped", (t) => {
    const Procfile = "web: serve\n\nsay hush\nweb: hush\nhu\0sh: a\n";
    const root = folder(t, { Procfile, ".gitignore": "a\0b\n*.log\n", ".npmrc": "a\0b" });
    const { warnings, findStart } = planBuild({ root, folder: "", settings: {} });
    assert.equal(findStart().command, "serve");
    assert.deepEqual(
      warnings.map((text) => /^Procfile: line (\d) .*ignored/.exec(text)?.[1]),
      ["5", "3", "4"],
    );
    assert.doesNotMatch(warnings.join(), /hush/);
    const source = inspectApp(root, "/data");
    assert.equal(source.leaveOut("a.log", false), true);
    assert.match(source.notices.join(), /^\.gitignore: line 1 .*are ignored/);
    assert.deepEqual(convertFilesToUtf8(root), []);
  });

  it("include the example environment file, unless .slipwayignore lists it", (t) => {
    const files = { "server.js": "", ".gitignore": ".env*", ".slipwayignore": ".env.dist" };
    const { leaveOut } = inspectApp(folder(t, files), "/data");
    const names = [".env", ".env.local", ".env.dist", ".env.example"];
    assert.deepEqual(
      names.filter((name) => !leaveOut(name, false)),
      [".env.example"],
    );
  });

  it("are rejected with the line number and cause, without revealing secrets", (t) => {
    for (const [name, content, cause] of [
      ["Procfile", "\nweb serve --key hush", /line 2 .* NAME: COMMAND/],
      ["Procfile", "web: serve\nmail-worker send hush", /line 2 .* NAME: COMMAND/],
      ["Procfile", "web: serve\n  --key hush", /line 2 .* NAME: COMMAND/],
      ["package.json", "{}\nh\0u\0s\0h\0\r\n\0", /line 2 .*PowerShell/],
      ["package.json", '{\n"token": hush }', /line 2/],
      ["package.json", '{ "token": "hush",\n}', /line 2.*comma/],
      ["package.json", "{\n// hush\n}", /line 2.*comments/],
      ["slipway.json", '{\n"start": “hush” }', /line 2.*straight/],
      ["slipway.json", '{\n"start": "bin\\serve hush" }', /line 2.*backslash/],
      ["slipway.json", '{\n"start": ["serve", "hush"] }', /command line.*line 2/],
    ] as const) {
      assert.throws(
        () =>
          inspectApp(folder(t, { "server.js": "", [name]: content }), "/data").leaveOut("server.js", false),
        ({ message }) => message.startsWith(name) && cause.test(message) && !message.includes("hush"),
        content,
      );
    }
  });

  it("reach build tools as plain UTF-8", (t) => {
    const root = folder(t, {
      "package.json": wide("{}"),
      "requirements.txt": Buffer.from("# für\r\nflask", "latin1"),
      "go.mod": "module shop\r\n",
      ".npmrc": "\uFEFFfund=false",
      "notes.txt": wide("mine"),
    });
    mkdirSync(join(root, ".env"));
    const recoded = convertFilesToUtf8(root).map((name) => [name, readFileSync(join(root, name), "utf8")]);
    assert.deepEqual(Object.fromEntries(recoded), {
      "package.json": "{}",
      "requirements.txt": "# für\nflask",
      ".npmrc": "fund=false",
    });
  });
});

it("rejects an oversized settings file before parsing it", (t) => {
  const root = folder(t, { "slipway.json": Buffer.alloc(8 * 1024 * 1024 + 1, " ") });
  assert.throws(() => inspectApp(root, ""), { message: "slipway.json is larger than the limit of 8 MB." });
});

it("matches an ignore pattern with many wildcards without catastrophic backtracking", (t) => {
  const rules = new IgnoreRules(folder(t, { ".slipwayignore": `${"**/a/".repeat(12)}b` }), []);
  assert.equal(rules.ignores(`${"a/".repeat(12)}b`, false), true);
  assert.equal(rules.ignores(`${"a/".repeat(60)}c`, false), false);
});
