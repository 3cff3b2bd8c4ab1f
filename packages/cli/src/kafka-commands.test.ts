import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";

import { service } from "@holdfast/sdk";
import { loadConfig, startServer } from "@holdfast/server";
import { freePort, TemporaryDirectory } from "@holdfast/testkit";

import { addressesOf, commandsWith } from "./testing/command-harness.ts";

it("kafka-clusters and subscriptions create, show and delete", async (t) => {
  const folder = new TemporaryDirectory();
  const server = await startServer({
    config: loadConfig({ arguments: { data: folder.file("data"), "ingress.port": 0, "admin.port": 0 } }),
    services: [service("mail", { send: async () => {}, post: async () => {} })],
    onWarning: () => {},
  });
  t.after(() => server.close().then(() => folder[Symbol.dispose]()));
  const { run, text, lines, refused } = commandsWith(() => addressesOf(server));
  const file = folder.file("main.properties");
  const sasl = "security.protocol=SASL_SSL\r\nsasl.mechanism=PLAIN\nsasl.username=shop\nsasl.password=a=b\n";
  writeFileSync(file, `# The main cluster\n\n${sasl}`);
  const servers = `bootstrap.servers=127.0.0.1:${await freePort()}`;
  assert.equal(await text("kafka-clusters", "create", "main", servers, "--file", file), "main created\n");
  assert.equal(
    await text("kafka-clusters", "update", "main", servers, "-f", file, "client.id=c"),
    "main updated\n",
  );
  const [{ properties }] = await lines("kafka-clusters", "list");
  assert.deepEqual([properties["sasl.password"], properties["client.id"]], ["***", "c"]);
  assert.doesNotMatch((await run("kafka-clusters", "create", "other", "hunter2")).stderr, /hunter2/);

  const { stdout, stderr } = await run(
    "subscriptions",
    "create",
    "main/orders",
    "mail/send",
    "fetch.min.bytes=1",
  );
  const [id] = /^sub_\w+/.exec(stdout);
  assert.match(stderr, /no effect: fetch\.min\.bytes[^]*Not reading yet: .*ECONNREFUSED/);
  assert.match(
    await text("subscriptions", "list"),
    /LAG +FAILURES +LAST ERROR\n.*main\/orders +mail\/send +failing/,
  );
  assert.match(await text("subscriptions", "describe", id), /Last error .*ECONNREFUSED/);
  assert.match((await run("kafka-clusters", "delete", "main")).stderr, new RegExp(`${id} uses the cluster`));
  assert.equal(
    await text("subscriptions", "update", id, "holdfast.ordered=true", "--sink", "mail/post"),
    `${id} sends kafka://main/orders to service://mail/post\n`,
  );
  assert.match(await text("subscriptions", "describe", id), /Option: holdfast\.ordered=true/);
  const described = await text("subscriptions", "describe", id);
  const deleted = await run("subscriptions", "delete", id);
  for (const output of [stdout, described, deleted.stdout])
    assert.match(output, new RegExp(`^Group: ${id}$`, "m"));
  assert.match(
    deleted.stderr,
    new RegExp(`no final offsets.*this installation with group.id=${id}.*only for a move.*whole topic`),
  );
  await refused(3, "subscription-not-found", "subscriptions", "describe", id);
  await text("kafka-clusters", "delete", "main");
  assert.deepEqual(await lines("kafka-clusters", "list"), []);
});
