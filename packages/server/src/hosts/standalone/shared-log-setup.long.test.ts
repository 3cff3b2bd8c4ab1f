import assert from "node:assert/strict";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";
import { lacksMariadb, MariadbServer } from "@holdfast/testkit/mariadb";

import { openSharedLog } from "./shared-log-backend.ts";
import { agreeOnClusterSecret, openMembershipLog } from "./shared-log-setup.ts";

test(
  "an unusable membership log stops a server only if cluster.replicas is set",
  { skip: lacksMariadb() },
  async (t) => {
    await using database = await MariadbServer.start(temporaryDirectory(t));
    const warnings: string[] = [];
    const replicasOf = async (url: string, setting: number, recorded?: number) => {
      const values = { "log.url": url, "cluster.replicas": setting };
      const opened = await openMembershipLog(
        { values },
        { replicas: recorded },
        { warn: (text) => warnings.push(text) },
      );
      await opened?.store.close();
      return opened?.replicas;
    };
    const url = await database.createDatabase("secret", "shop");
    assert.deepEqual(
      [await replicasOf(url, 0, 2), await replicasOf(url, 3, 2), await replicasOf(url, 3)],
      [2, 3, 3],
    );

    const unrelated = await openSharedLog(`${url}?prefix=club_members`);
    await agreeOnClusterSecret(unrelated, temporaryDirectory(t));
    await unrelated.close();
    await database.query("REVOKE CREATE ON shop.* FROM shop@'127.0.0.1'");
    for (const [prefix, message] of [
      ["club", /Another installation/],
      ["manual", /manual_members_entry is missing/],
    ] as const) {
      const unusable = `${url}?prefix=${prefix}`;
      assert.deepEqual([await replicasOf(unusable, 0), warnings], [undefined, []]);
      assert.equal(await replicasOf(unusable, 0, 2), undefined);
      assert.match(warnings.pop(), message);
      await assert.rejects(replicasOf(unusable, 2), { message });
    }
  },
);
