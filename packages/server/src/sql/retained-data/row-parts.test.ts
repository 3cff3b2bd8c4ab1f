/** Covers the rows that exist only briefly. `cli/src/erasure-search.slow.process.test.ts` covers the others. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { encodeInvocation, encodePartitionMessage } from "@holdfast/engine/internals";

import { service } from "../../../../engine/src/testing/manifest-builders.ts";
import { World } from "../../../../engine/src/testing/test-world.ts";
import { findLocation } from "./locations.ts";

const mail = service("mail", ["send"]);
const world = new World({
  services: [{ ...mail, handlers: [{ ...mail.handlers[0], secretHeaders: ["x-declared-later"] }] }],
});

function searchedText(table: string, key: string, value?: Uint8Array): string {
  const source = { tables: world.tables, store: { get: () => value }, listReaders: new Map() };
  return Buffer.concat(
    findLocation(table, key)(source, { table, key }).map((part) => part.read()),
  ).toString();
}

test("the values that a restart inherits are decoded, also those of its callees", () => {
  const row = world.tables.invocations.get(world.invoke("mail/send"));
  const callee = {
    keys: {},
    calls: [],
    kept: [{ identity: "step", occurrence: 0, value: btoa("kept step") }],
  };
  const inherited = {
    keys: {},
    calls: [{ inherited: callee, result: { value: btoa("kept call") } }],
    state: { expected: [], rereads: false, earlier: [{ name: "a", value: btoa("earlier state") }] },
  };
  const text = searchedText("invocations", row.id, encodeInvocation({ ...row, inherited }));
  assert.match(text, /kept step.*kept call.*earlier state/s);
});

test("messages between partitions are searched, except configuration changes", () => {
  const textOf = (kind: string) =>
    searchedText(
      "meta",
      "partitions/outbox/1/1",
      encodePartitionMessage({ kind, bytes: Buffer.from("content") }, 0),
    );
  assert.match(textOf("event"), /content/);
  assert.equal(textOf("configure"), "");
});

test("the credentials of a queued webhook request are omitted", () => {
  const headers = [
    ["x-customer", "ada"],
    ["x-token", "secret"],
    ["x-declared-later", "secret"],
    ["cookie", "secret"],
  ];
  const request = {
    url: "/?token=secret",
    headers,
    storedNames: ["x-customer", "x-token", "x-declared-later"],
    secretNames: ["X-Token"],
  };
  const key = "webhook-queue/requests/whd_1";
  world.apply({ kind: "keep-documents" }, [
    { key, text: JSON.stringify({ version: 1, ...request }) },
    {
      key: "webhook-queue/entries/whd_1",
      text: JSON.stringify({ version: 1, service: "mail", handler: "send" }),
    },
  ]);
  assert.equal(searchedText("meta", `documents/${key}`), '[["x-customer","ada"]]');
});
