import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { assertGenerated, TemporaryDirectory } from "@holdfast/testkit";

import { SERVER_SETTING_KEYS } from "../../runtime/engine/engine-settings.ts";
import { loadConfig, type ConfigInput } from "./config.ts";
import { environmentName, settings } from "./settings.ts";
import { generateConfigDocs } from "./testing/configuration-docs.ts";

function configFile(t: TestContext, content: unknown): string {
  const directory = new TemporaryDirectory().path;
  t.after(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "holdfast.json");
  writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
  return path;
}

function rejection(input: ConfigInput): HoldfastError {
  try {
    loadConfig(input);
  } catch (error) {
    assert.ok(error instanceof HoldfastError);
    assert.equal(error.code, "config-invalid");
    return error;
  }
  return assert.fail("the configuration was accepted");
}

test("every setting has its default if nothing is configured", () => {
  const { values, sources } = loadConfig();
  assert.equal(values["ingress.port"], 8080);
  assert.deepEqual(new Set(Object.values(sources)), new Set(["default"]));
});

test("arguments override the environment, which overrides the file", (t) => {
  const file = configFile(t, { ingress: { port: 1, host: "localhost", bodyBytesMax: 5 } });
  const { values, sources } = loadConfig({
    file,
    environment: { HOLDFAST_INGRESS_PORT: "2", HOLDFAST_INGRESS_HOST: "::1", PATH: "/bin" },
    arguments: { "ingress.port": 3, "admin.port": undefined },
  });
  assert.equal(values["ingress.port"], 3);
  assert.equal(values["ingress.host"], "::1");
  assert.equal(values["ingress.bodyBytesMax"], 5);
  assert.equal(sources["ingress.port"], "argument");
  assert.equal(sources["ingress.host"], "environment");
  assert.equal(sources["ingress.bodyBytesMax"], "file");
  assert.equal(sources["admin.port"], "default");
});

test("durations and sizes accept human-readable formats", () => {
  const { values } = loadConfig({
    environment: { HOLDFAST_RETENTION_JOURNAL: "1h30m", HOLDFAST_INGRESS_BODY_BYTES_MAX: "2MiB" },
    arguments: { "session.inactivityTimeout": "500ms", "ingress.corsOrigins": "http://a, http://b" },
  });
  assert.equal(values["retention.journal"], 5_400_000);
  assert.equal(values["ingress.bodyBytesMax"], 2 * 1024 * 1024);
  assert.equal(values["session.inactivityTimeout"], 500);
  assert.deepEqual(values["ingress.corsOrigins"], ["http://a", "http://b"]);
});

test("hosts and origins accept common notations", () => {
  const hosts = ["https://Jobs.test", "jobs.test:443", "jobs.test/", "jobs.test", "http://jobs.test:80/"];
  for (const written of [...hosts, JSON.stringify(["jobs.test"])]) {
    const { values, warnings } = loadConfig({ environment: { HOLDFAST_INGRESS_HOSTS: written } });
    assert.deepEqual(values["ingress.hosts"], ["jobs.test"], written);
    assert.deepEqual(warnings, []);
  }
  const others = loadConfig({ arguments: { "admin.hosts": "m\u00fcller.test:9070, ::1, [fd00::1]:9070" } });
  assert.deepEqual(others.values["admin.hosts"], ["xn--mller-kva.test:9070", "[::1]", "[fd00::1]:9070"]);
  const origins = { "ingress.corsOrigins": "https://App.test/, http://localhost:5173, *" };
  assert.deepEqual(loadConfig({ arguments: origins }).values["ingress.corsOrigins"], [
    "https://app.test",
    "http://localhost:5173",
    "*",
  ]);
});

test("a host or origin that no request can match is accepted with a warning", () => {
  const { warnings } = loadConfig({
    arguments: { "ingress.hosts": "*.test", "ingress.corsOrigins": "app.test" },
  });
  assert.equal(warnings.length, 2);
  assert.match(warnings[0], /"ingress\.hosts" to "\*\.test", which no request can match/);
  assert.match(warnings[1], /Use the form "https:\/\/app\.example\.com"/);
});

test("a duration without a unit is read as milliseconds, with a warning that names the unit", (t) => {
  const file = configFile(t, { retention: { workflow: 5 } });
  const { values, warnings } = loadConfig({ file, environment: { HOLDFAST_RETENTION_JOURNAL: "30" } });
  assert.equal(values["retention.workflow"], 5);
  assert.equal(values["retention.journal"], 30);
  assert.equal(warnings.length, 2);
  assert.match(
    warnings[1],
    /HOLDFAST_RETENTION_JOURNAL .* 30 milliseconds\. Add a unit, such as "30ms" or "30s"/,
  );
  const clear = { HOLDFAST_RETENTION_JOURNAL: "30d", HOLDFAST_RETENTION_WORKFLOW: "0" };
  assert.deepEqual(loadConfig({ environment: clear, arguments: { "retention.interval": 100 } }).warnings, []);
});

test("a trailing newline after a token or a choice is dropped, and a file may start with a byte order mark", (t) => {
  const file = configFile(t, '\ufeff{"ingress":{"port":7}}');
  const { values } = loadConfig({
    file,
    environment: { HOLDFAST_ADMIN_TOKEN: "secret\r\n", HOLDFAST_ADMIN_OPEN: "On\n" },
  });
  assert.equal(values["ingress.port"], 7);
  assert.equal(values["admin.token"], "secret");
  assert.equal(values["admin.open"], "on");
});

test("an unknown setting is an error that suggests the closest match", (t) => {
  const file = configFile(t, { ingress: { bodyByteMax: 5 } });
  const inFile = rejection({ file });
  assert.match(inFile.message, /holdfast\.json sets the unknown setting "ingress\.bodyByteMax"/);
  assert.match(inFile.hint, /ingress\.bodyBytesMax/);
  const inEnvironment = rejection({ environment: { HOLDFAST_INGRES_PORT: "1" } });
  assert.match(inEnvironment.message, /HOLDFAST_INGRES_PORT/);
  assert.match(inEnvironment.hint, /HOLDFAST_INGRESS_PORT/);
});

for (const [what, key, value, expected] of [
  ["text for a number", "ingress.port", "eighty", /expected a number from 0 to 65535/],
  ["a port beyond the last", "ingress.port", 65_536, /expected a number from 0 to 65535/],
  ["a negative size", "ingress.bodyBytesMax", -1, /a number of bytes \(minimum 1/],
  ["an invalid duration", "retention.journal", "soon", /expected a duration such as "10m"/],
  ["a duration below the minimum", "log.slowAfter", "99ms", /minimum 100/],
  ["a duration above the maximum", "backup.restoreWindow", "100000d", /maximum 3153600000000/],
  ["an unknown enum value", "retry.onMaxAttempts", "explode", /expected one of pause, kill/],
  ["a number for text", "data", 5, /expected a string/],
  ["an object for a list", "ingress.corsOrigins", {}, /expected a list of strings/],
] as const) {
  test(`${what} is rejected with the key, the value and what was expected`, () => {
    const { message } = rejection({ arguments: { [key]: value } });
    assert.match(message, expected);
    assert.ok(message.includes(key));
    assert.ok(message.includes(JSON.stringify(value)));
  });
}

test("a file can set an on/off setting with a boolean, and an error does not change the file's name", (t) => {
  const read = (sign: boolean) =>
    loadConfig({ file: configFile(t, { identity: { sign } }) }).values["identity.sign"];
  assert.deepEqual([read(true), read(false)], ["on", "off"]);
  assert.match(rejection({ file: configFile(t, { logging: { level: true } }) }).message, /expected one of/);
  assert.match(rejection({ file: "missing.json" }).message, /^The file missing\.json cannot be read/);
});

test("the error for a missing or non-JSON file includes the path and the reason", (t) => {
  assert.match(
    rejection({ file: "/nowhere/holdfast.json" }).message,
    /\/nowhere\/holdfast\.json cannot be read/,
  );
  assert.match(rejection({ file: configFile(t, "{") }).message, /is not valid JSON/);
  assert.match(rejection({ file: configFile(t, []) }).message, /must contain a JSON object/);
});

test("a syntax error has a line and a column, and does not quote the file", (t) => {
  for (const [lines, expected] of [
    [["{", '  "data": NaN', "}"], "line 2, column 11: expected a value"],
    [["{", '  "admin.token": hunter2', "}"], "line 2, column 18: expected a value"],
    [["{", '  "data": "a",', "}"], "line 2, column 14: a trailing comma"],
    [["{", '  "admin.hosts": ["a",]', "}"], "line 2, column 22: a trailing comma"],
    [["{", '  "admin.token": "hunter2"', '  "data": "a"', "}"], 'line 3, column 3: expected "," or "}"'],
    [["{", "  // comment", "}"], "line 2, column 3: expected a name"],
    [["{", '  "data": "C:\\data"', "}"], "line 2, column 14: invalid escape"],
    [["{", '  "data": "a', "}"], "line 2, column 13: a string is not closed"],
    [["{", '  "data": "a"', ""], "line 2, column 14: the text ends too early"],
    [["{}", "}"], "line 2, column 1: expected nothing"],
    [[""], "line 1, column 1: the text ends too early"],
  ] as const)
    for (const text of [lines.join("\n"), lines.join("\r"), `\ufeff${lines.join("\r\n")}`]) {
      const { message } = rejection({ file: configFile(t, text) });
      assert.ok(message.includes(`is not valid JSON: ${expected}`), message);
      assert.doesNotMatch(message, /hunter2|\n/);
    }
});

test("a file that is nested too deeply is rejected like any other invalid file", (t) => {
  for (const [open, close] of [
    ['{"a":', "}"],
    ["[", "]"],
  ] as const) {
    const nested = `{"data":${open.repeat(50_000)}1${close.repeat(50_000)}}`;
    assert.match(rejection({ file: configFile(t, nested) }).message, /nested deeper than 64 levels/);
  }
});

test("a file that exceeds the depth or size limits is rejected before parsing, with the specific reason", (t) => {
  const brackets = "[".repeat(200);
  assert.match(rejection({ file: configFile(t, brackets) }).message, /nested deeper than 64 levels/);
  const keys = `[${'{"a":1},'.repeat(250_001)}1]`;
  assert.match(rejection({ file: configFile(t, keys) }).message, /has more than 250000 keys/);
});

test("the error for an invalid secret does not include its value", () => {
  assert.doesNotMatch(rejection({ arguments: { "admin.token": 12_345 } }).message, /12345/);
});

test("every setting is read by the server", () => {
  const sources = readdirSync(import.meta.dirname)
    .filter((name) => /^(?!settings\.ts|restate-environment\.ts)[\w-]+\.ts$/.test(name))
    .map((name) => readFileSync(join(import.meta.dirname, name), "utf8"))
    .join();
  // Settings that exist for both ports are read with the port name as a prefix, as in `${source}.host`.
  const forms = (key: string): string[] => [
    `"${key}"`,
    key.replace(/^(ingress|admin)/, "}") + "`",
    `values.${key}`,
  ];
  const unread = Object.keys(settings)
    .filter((key) => !JSON.stringify(SERVER_SETTING_KEYS).includes(`"${key}"`))
    .filter((key) => !forms(key).some((form) => sources.includes(form)));
  assert.deepEqual(
    unread,
    [],
    'no file in packages/server/src/hosts/standalone reads values["KEY"] of these',
  );
});

test("variables that Kubernetes sets for a service named holdfast are ignored", () => {
  loadConfig({
    environment: {
      HOLDFAST_SERVICE_HOST: "10.0.0.1",
      HOLDFAST_SERVICE_PORT: "8080",
      HOLDFAST_SERVICE_PORT_HTTP: "8080",
      HOLDFAST_PORT: "tcp://10.0.0.1:8080",
      HOLDFAST_PORT_8080_TCP_ADDR: "10.0.0.1",
      HOLDFAST_ADMIN_PORT: "tcp://10.0.0.1:9070",
    },
  });
});

test("another program's variable is ignored with a warning, but a misspelled variable is an error", () => {
  for (const word of ["URL", "PORT", "VERSION", "IDENTITY_KEY", "ADMIN", "ENV_HOME"]) {
    const { warnings } = loadConfig({ environment: { [`HOLDFAST_${word}`]: "a secret" } });
    assert.equal(warnings.length, 1, word);
    assert.match(warnings[0], new RegExp(`HOLDFAST_${word} is not a known setting and is ignored`));
    assert.doesNotMatch(warnings[0], /a secret/);
  }
  const { warnings } = loadConfig({ environment: { HOLDFAST_DATA_DIR: "/data", HOLDFAST_TOKEN: "t" } });
  assert.match(warnings.join(), /^[^,]+DATA_DIR[^,]+ and is ignored\. Did you mean HOLDFAST_DATA\?$/);
  for (const [word, meant] of [
    ["DAAT", "DATA"],
    ["LOG_URI", "LOG_URL"],
    ["INGRES_AUHT", "INGRESS_AUTH"],
  ]) {
    assert.equal(
      rejection({ environment: { [`HOLDFAST_${word}`]: "x" } }).hint,
      `Did you mean HOLDFAST_${meant}?`,
    );
  }
});

test("every environment variable name maps to exactly one setting", () => {
  const names = Object.keys(settings).map(environmentName);
  assert.equal(new Set(names).size, names.length);
});

test("docs/reference/configuration.md matches the table of settings", () => {
  assertGenerated("docs/reference/configuration.md", generateConfigDocs());
});
