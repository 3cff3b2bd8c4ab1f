/** Tests how `dev` builds, reloads and stops a Go program. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";

import {
  holdfast,
  HoldfastProcess,
  isRunning,
  needsPosix,
  temporaryDirectory,
  until,
} from "@holdfast/testkit";

const skip =
  needsPosix("signals") || (spawnSync("go", ["version"]).status !== 0 && "needs Go: https://go.dev/dl/");

const MAIN = `package main

import (
	"context"
	"log"
	"os"

	"example.com/app/words"
	hf "holdfast"
)

func main() {
	greet := func(hf.Context, string) (string, error) { return words.Greeting, nil }
	endpoint, err := hf.NewEndpoint(hf.NewHandler[string, string]("greeter", "greet").Handle(greet))
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(hf.Serve(context.Background(), endpoint, hf.ServeConfig{Addr: "127.0.0.1:" + os.Getenv("PORT")}))
}
`;

async function project(t) {
  const directory = temporaryDirectory(t);
  const write = (path: string, text: string): void => {
    const file = join(directory, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(`${file}.new`, text);
    renameSync(`${file}.new`, file);
  };
  write("go.mod", "module example.com/app\n\ngo 1.27\n");
  assert.equal((await holdfast(["init", "--go"], { directory })).code, 0);
  write("cmd/app/main.go", MAIN);
  write("words/words.go", 'package words\n\nconst Greeting = "Hello"\n');
  const start = (path: string, environment = {}) => {
    const args = ["dev", path, "--ingress-port", "0", "--admin-port", "0", "--json"];
    const dev = new HoldfastProcess(args, { directory, environment });
    t.after(() => dev.kill());
    return dev;
  };
  return { write, start };
}

test(
  "a Go program is rebuilt after a change, restarted after a crash, and ends with dev",
  { skip },
  async (t) => {
    const { write, start } = await project(t);
    const dev = start("./cmd/app");
    const { ingressUrl } = await dev.event("server");
    const greet = async () => {
      const request = { method: "POST", headers: { "content-type": "application/json" }, body: '""' };
      return (await fetch(`${ingressUrl}/greeter/greet`, request)).json();
    };
    const { serviceUrl } = await dev.event("ready");
    assert.equal(await greet(), "Hello");

    write("words/words.go", "package words\n\nconst Greeting = welcome\n");
    assert.match((await dev.event("failed")).error.message, /words\.go:3/);
    write("words/added.go", 'package words\n\nconst welcome = "Welcome"\n');
    const reloaded = await dev.event("reloaded");
    assert.equal(reloaded.serviceUrl, serviceUrl);
    assert.equal(await greet(), "Welcome");

    process.kill(reloaded.pid, "SIGKILL");
    await dev.event("exited");
    const { pid } = await dev.event("reloaded");
    assert.equal(await greet(), "Welcome");

    dev.signal("SIGKILL");
    await until(() => !isRunning(pid), "the end of the program");
  },
);

test("a missing go command, a library and a program that exits are reported", { skip }, async (t) => {
  const { write, start } = await project(t);
  const failure = async (path: string, environment?) => {
    await using dev = start(path, environment);
    return (await dev.event("failed")).error;
  };
  assert.match((await failure("./cmd/app", { PATH: "" })).hint, /Install Go/);
  assert.match((await failure("./words")).message, /main package/);
  write("cmd/app/main.go", 'package main\n\nimport "os"\n\nfunc main() { os.Exit(7) }\n');
  assert.match((await failure("./cmd/app/main.go")).message, /exited with code 7/);
});
