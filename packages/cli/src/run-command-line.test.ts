import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";

import { runInProcess } from "./testing/run-in-process.ts";

/** An address at which nothing should be listening. Port 1 is reserved for tcpmux. */
const NOWHERE = { HOLDFAST_ADMIN_URL: "http://127.0.0.1:1", HOLDFAST_INGRESS_URL: "http://127.0.0.1:1" };

test("without a command, and with --help, the commands are listed on stdout", async () => {
  const bare = await runInProcess([]);
  assert.equal(bare.code, 0);
  assert.match(bare.stdout, /invocations +running and completed calls/);
  assert.ok(!bare.stdout.includes("dev-services"));
  assert.equal((await runInProcess(["--help"])).stdout, bare.stdout);
  assert.equal((await runInProcess(["help"])).stdout, bare.stdout);
});

test("help covers groups and commands, and is the same however it is requested", async () => {
  const group = await runInProcess(["help", "state"]);
  assert.match(group.stdout, /Usage {2}holdfast state <command>/);
  assert.equal((await runInProcess(["state", "--help"])).stdout, group.stdout);
  const command = await runInProcess(["help", "invocations", "cancel"]);
  assert.match(command.stdout, /Examples\n {2}# one/);
  assert.equal((await runInProcess(["invocations", "cancel", "-h"])).stdout, command.stdout);
});

test("help is printed as JSON with --json", async () => {
  const all = JSON.parse((await runInProcess(["help", "--json"])).stdout);
  assert.ok(all.commands.some(({ name }: { name: string }) => name === "serve"));
  const one = JSON.parse((await runInProcess(["help", "call", "--json"])).stdout);
  assert.equal(one.name, "call");
  assert.ok(one.options.some(({ name }: { name: string }) => name === "idempotency-key"));
  const group = JSON.parse((await runInProcess(["help", "state", "--json"])).stdout);
  assert.equal(group.commands.length, 6);
});

test("a usage error exits with 2 and prints a suggestion on stderr", async () => {
  for (const [words, expected] of [
    [["invocatons", "list"], /Did you mean "invocations"\?/],
    [["deployments", "regster"], /Did you mean "register"\?/],
    [["deploy"], /Did you mean "deployments"\?/],
    [["invocations"], /requires a subcommand/],
    [["help", "sate"], /Did you mean "state"\?/],
    [["call", "a/b", "--idempotency"], /Did you mean "--idempotency-key"\?/],
    [["call", "greeter"], /not a valid handler address/],
    [["call", "greeter/greet", "Ada"], /'"Ada"'/],
    [["call", "greeter/greet", '{"a":1'], /single quotes/],
    [["call", "greeter/greet", "@/no/such/file"], /cannot be read: ENOENT/],
    [["send", "a/b", "--delay", "soon"], /not a valid duration/],
    [["send", "a/b", "--limit-key", "eu"], /A limit key requires a scope/],
    [["call", "a/b", "--scope", "a b"], /A scope must have 1 to 36 characters/],
    [["send", "a/b", "--header", "x"], /name: value/],
    [["state", "get", "counter"], /not a valid object or workflow address/],
    [["state", "set", "counter/a", "count"], /name=json/],
    [["promises", "resolve", "deploy/a", "approval", "VALUE"], /VALUE is a placeholder/],
    [["state", "set", "counter/a", "count=x"], /The value of count is not valid JSON/],
    [["state", "patch", "counter/a", "[1]"], /must be a JSON object/],
    [["invocations", "list", "--status", "pausd"], /Did you mean "paused"\?/],
    [["invocations", "list", "--limit", "0"], /not a positive integer/],
    [["invocations", "cancel"], /requires invocation IDs or a filter/],
    [["invocations", "kill", "inv_1a", "greeter"], /IDs cannot be combined/],
    [["invocations", "kill", "inv_1a", "--after", "1h"], /IDs cannot be combined with --after$/m],
    [["invocations", "kill", "greeter", "counter"], /Only one address/],
    [["invocations", "kill", "inv_1a", "inv_1b"], /Confirmation required: Kill 2 invocations\?/],
    [["invocations", "reschedule", "inv_1a", "--at", "soon"], /not a valid, unambiguous time/],
    [["invocations", "reschedule", "inv_1a", "--delay", "1d", "--at", "2030-01-01"], /not both/],
    [["deployments", "list", "--admin-url", "localhost:9070"], /not an HTTP URL/],
    [["serve", "--ingress-port", "70000"], /not a valid port/],
    [["serve", "--set", "ingress.prt=1"], /Did you mean "ingress.port"\?/],
  ] as const) {
    const { code, stdout, stderr } = await runInProcess(words, { variables: NOWHERE });
    assert.equal(code, 2, `${words.join(" ")}: ${stderr}`);
    assert.equal(stdout, "");
    assert.match(stderr, expected);
    assert.match(stderr, /^Error: .+\n(.*\n)*Hint: +.+\n(.*\n)*Code: +\S+/);
  }
});

test("an unreachable server results in exit code 5", async () => {
  for (const words of [
    ["deployments", "list"],
    ["call", "a/b"],
    ["health"],
    ["invocations", "kill", "inv_1a"],
  ]) {
    const { code, stderr } = await runInProcess(words, { variables: NOWHERE });
    assert.equal(code, 5, stderr);
    assert.match(stderr, /No response from http:\/\/127\.0\.0\.1:1: connect ECONNREFUSED/);
  }
});

test("with --json an error is one JSON line on stderr", async () => {
  const { code, stdout, stderr } = await runInProcess(["services", "list", "--json"], { variables: NOWHERE });
  assert.equal(stdout, "");
  const failure = JSON.parse(stderr);
  assert.equal(failure.error, "unreachable");
  assert.equal(failure.exitCode, code);
  assert.ok(failure.hint.length > 0);
});

test("colors are used only on terminals that allow them", async () => {
  const escape = "\u001b[";
  assert.ok(!(await runInProcess(["help"])).stdout.includes(escape));
  assert.ok((await runInProcess(["help"], { isTerminal: true })).stdout.includes(escape));
  for (const variables of [{ NO_COLOR: "1" }, { TERM: "dumb" }] as const) {
    assert.ok(!(await runInProcess(["help"], { isTerminal: true, variables })).stdout.includes(escape));
  }
  assert.ok(!(await runInProcess(["help", "--no-color"], { isTerminal: true })).stdout.includes(escape));
  const { stderr } = await runInProcess(["nonsense"], { isTerminal: true });
  assert.ok(stderr.startsWith(`${escape}31mError:`));
});

test("the version needs no server", async () => {
  const { code, stdout } = await runInProcess(["version"], { variables: NOWHERE });
  assert.equal(code, 0);
  assert.match(stdout, /^holdfast \d+\.\d+\.\d+ \(node\//);
  assert.equal((await runInProcess(["--version"])).stdout, stdout);
  assert.equal((await runInProcess(["version", "--server"], { variables: NOWHERE })).code, 5);
});

test("on a terminal, an irreversible action asks for confirmation and proceeds only on yes", async () => {
  const words = ["invocations", "kill", "inv_1a", "inv_1b"];
  for (const stdin of ["", "n\n", "\n", "yesterday\n"]) {
    const { code, stdout, stderr } = await runInProcess(words, {
      variables: NOWHERE,
      isTerminal: true,
      stdin,
    });
    assert.deepEqual([code, stdout], [1, ""], stderr);
    assert.match(stderr, /^Kill 2 invocations\? \S*\[y\/N\]\S* No changes were made\.\n$/);
  }
  for (const stdin of ["y\n", "YES\n"]) {
    const { code } = await runInProcess(words, { variables: NOWHERE, isTerminal: true, stdin });
    assert.equal(code, 5, "it went on, to a server that is not there");
  }
  const asJson = await runInProcess([...words, "--json"], {
    variables: NOWHERE,
    isTerminal: true,
    stdin: "y\n",
  });
  assert.equal(asJson.code, 2);
});

test("a list sends optional parameters only when given, for older servers", async () => {
  const asked: Array<string | undefined> = [];
  const server = createServer(({ url }, response) => {
    asked.push(url);
    response.setHeader("content-type", "application/json").end('{"items":[]}');
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const variables = { HOLDFAST_ADMIN_URL: `http://127.0.0.1:${port}` };
  await runInProcess(["invocations", "list"], { variables });
  await runInProcess(["invocations", "list", "--sort", "duration", "--order", "asc"], { variables });
  assert.deepEqual(asked, ["/invocations?limit=51", "/invocations?sort=duration&order=asc&limit=51"]);
  server.close();
  server.closeAllConnections();
});

test("a group runs its default command, and its help lists all commands", async () => {
  assert.equal((await runInProcess(["cluster"], { variables: NOWHERE })).code, 5);
  const { code, stdout } = await runInProcess(["cluster", "--help"]);
  assert.equal(code, 0);
  assert.match(stdout, /hand-over/);
});
