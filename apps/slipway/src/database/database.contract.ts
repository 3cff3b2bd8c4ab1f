import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { Dialect } from "kysely";

import { listDeeds } from "../operations/audit.ts";
import { Domains } from "../operations/domains.ts";
import { deleteOld } from "../operations/retention.ts";
import { Tokens } from "../operations/tokens.ts";
import { UploadRequests } from "../operations/upload-requests.ts";
import { Variables } from "../operations/variables.ts";
import { World } from "../testing/world.ts";

/** What Slipway does with its database, on an empty one each time. Queries and migrations are the same for all of them. */
export function testDatabase(name: string, open: () => Promise<Dialect>): void {
  describe(name, () => {
    it("has deployments from their begin to their end, and switches between them", async () => {
      await using world = await World.open(await open());
      const first = await world.deploy();
      const second = await world.deploy({ clientKey: "two" });
      assert.equal(await world.deploy({ clientKey: "two" }), second);
      const { id } = await world.production();
      const clicks = Array.from({ length: 20 }, () => world.environments.promote(first, { actor: "ada" }));
      const outcomes = (await Promise.all(clicks)).map(({ outcome }) => outcome);
      assert.equal(outcomes.filter((outcome) => outcome === "switch").length, 1);
      await world.environments.promote(second, { actor: "ada" });
      await world.environments.rollBack(id, { actor: "ada", reason: "orders fail" });
      const { live, held } = await world.production();
      assert.deepEqual([live, held?.reason], [first, "orders fail"]);
      assert.deepEqual(
        (await world.views.history(id)).map(({ toId }) => toId),
        [first, second, first, second, first],
      );
      const late = await world.begin();
      world.machine.regions[0].slow.add(late);
      await world.advance("1s");
      await world.deployments.cancel(late, "ada");
      assert.deepEqual(
        (await world.views.deployments()).map(({ status }) => status),
        ["cancelled", "stopped", "ready"],
      );
    });

    it("has what belongs to an environment, and who changed it", async () => {
      await using world = await World.open(await open());
      await world.deploy();
      const { id } = await world.production();
      const [variables, domains, tokens] = [
        new Variables(world.core),
        new Domains(world.core),
        new Tokens(world.core),
      ];
      const preview = { project: "shop", environment: "next" };
      await variables.import({ ...preview, environment: "*" }, "B=one\nC=3", {
        isSecret: false,
        actor: "ada",
      });
      await variables.import(preview, "A=1\nB=two", { isSecret: false, actor: "ada" });
      await variables.remove(preview, "A", "ada");
      assert.deepEqual(
        (await variables.list(preview)).map(({ name, value }) => [name, value]),
        [
          ["B", "two"],
          ["C", "3"],
        ],
      );
      await domains.add(id, "shop.example", "ada");
      await assert.rejects(domains.add("another", "shop.example", "ada"));
      const { token } = await tokens.create("ci", "deploy", "ada");
      assert.equal((await tokens.find({ token }))?.name, "ci");
      const deeds = await listDeeds(world.core);
      assert.ok(deeds.length >= 4 && deeds.every(({ actor }) => actor === "ada"));
    });

    it("gives each branch an environment of its own, and production to main for good", async () => {
      await using world = await World.open(await open());
      const push = async (branch: string) => {
        const source = { kind: "git", repository: "shop", branch, commit: "1" } as const;
        const id = await world.deploy({ project: "shop", source });
        return (await world.views.deployment(id))?.environment;
      };
      await world.deploy({ environment: "fix-a" });
      const names = ["master", "main", "master", "production", "fix/a", "Fix/A", "fix-a", "Fix/A"];
      const found = [];
      for (const name of names) found.push(await push(name));
      assert.deepEqual(found.slice(0, 5), [
        "production",
        "production",
        "master",
        "branch-production",
        "fix-a",
      ]);
      assert.equal(new Set(found.slice(4)).size, 3);
      assert.equal(found[5], found[7]);
    });

    it("deletes old deployments, uploads and whole projects", async () => {
      await using world = await World.open(await open());
      await world.deploy();
      await new Variables(world.core).set(
        { project: "shop", environment: "*" },
        [{ name: "A", value: "1", isSecret: true }],
        "ada",
      );
      await new UploadRequests(world.core).create({ bytes: 1, sha256: "0" }, "http://slipway");
      for (let number = 0; number < 12; number++) await world.deploy();
      await world.advance("15d");
      assert.equal((await deleteOld(world.core)).length, 2);
      await world.deletions.delete("shop", "ada");
      await world.deletions.restore("shop", "ada");
      await world.deletions.delete("shop", "ada");
      await world.advance("73h");
      assert.deepEqual(await world.views.projects(), []);
      assert.deepEqual(await world.views.deployments(), []);
      await world.look();
    });
  });
}
