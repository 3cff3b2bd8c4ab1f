import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { loadDevConfig } from "./dev-config.ts";
import { DEV_DIRECTORY } from "./dev-directory.ts";

const LOG = "postgres://db.invalid/log";
const PRODUCTION = { HOLDFAST_DATA: "data", HOLDFAST_LOG_URL: LOG, HOLDFAST_BACKUP_TO: "backups" };

function load(variables, options = {}) {
  const { config, notice } = loadDevConfig({ set: [], ...options }, { variables });
  const { values } = config;
  return { values, notice, storage: [values.data, values["log.url"], values["backup.to"]] };
}

test("dev ignores the storage locations in variables, and says so", () => {
  const { storage, notice } = load(PRODUCTION);
  assert.deepEqual(storage, [DEV_DIRECTORY, "", ""]);
  assert.match(notice, /^Ignoring .*: data, log\.url, backup\.to\. .*--set\.$/);
});

test("dev uses the storage locations in arguments", () => {
  const { storage, notice } = load(PRODUCTION, { data: "mine", log: LOG, set: ["backup.to=copies"] });
  assert.deepEqual([storage, notice], [["mine", LOG, "copies"], undefined]);
});

test("dev uses the backup location of --config, but not that of HOLDFAST_CONFIG", () => {
  using directory = new TemporaryDirectory();
  const file = directory.file("settings.json");
  writeFileSync(file, JSON.stringify({ backup: { to: "backups" } }));
  assert.equal(load({ HOLDFAST_CONFIG: file }).values["backup.to"], "");
  assert.equal(load({}, { config: file }).values["backup.to"], "backups");
});

test("dev uses an inherited outbox, and names the setting without its value", () => {
  const url = "postgres://ada:secret@db.invalid/shop";
  const { values, notice } = load({ HOLDFAST_OUTBOX_URL: url });
  assert.equal(values["outbox.url"], url);
  assert.match(notice, /^Connecting to other systems [^:]*: outbox\.url\.$/);
});

const CONNECTIONS = {
  HOLDFAST_OUTBOX_URL: "postgres://db.invalid/shop",
  HOLDFAST_KAFKA_CLUSTERS: '[{"name": "main", "brokers": ["broker.invalid:9092"]}]',
  HOLDFAST_INCIDENTS_RECEIVERS: "ops=https://alerts.invalid/ops",
};

for (const [variable, value] of [
  ["HOLDFAST_LOG_URL", LOG],
  ["HOLDFAST_BACKUP_TO", "backups"],
]) {
  test(`dev ignores inherited connections if ${variable} is inherited too, even if an argument overrides it`, () => {
    for (const options of [{}, { log: "postgres://mine.invalid/log", set: ["backup.to=copies"] }]) {
      const { values, notice } = load({ ...CONNECTIONS, [variable]: value }, options);
      assert.deepEqual(
        [values["outbox.url"], values["kafka.clusters"], values["incidents.receivers"]],
        ["", "", []],
      );
      assert.match(notice, /^Ignoring .*outbox\.url, kafka\.clusters, incidents\.receivers\. .*--set\.$/);
    }
  });
}

test("dev uses an outbox from --set in production's shell, and an inherited one next to its own storage", () => {
  const outboxOf = (variables, options) =>
    load({ ...CONNECTIONS, ...variables }, options).values["outbox.url"];
  assert.equal(outboxOf(PRODUCTION, { set: ["outbox.url=sqlite:mine"] }), "sqlite:mine");
  assert.equal(outboxOf({ HOLDFAST_DATA: "data" }, { log: LOG }), CONNECTIONS.HOLDFAST_OUTBOX_URL);
});

test("dev replays long journals after each sleep, unless an argument enables holds", () => {
  const key = "session.heldJournalBytes";
  assert.equal(load({}).values[key], 0);
  assert.equal(load({}, { set: [`${key}=1024`] }).values[key], 1024);
});
