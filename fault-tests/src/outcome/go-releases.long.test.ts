/** Releases and rolls back real Go processes while orders are in flight. Only the books are judged. */
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { EngineProcess, runProgram, TemporaryDirectory, until } from "@holdfast/testkit";

import { lacksGo } from "../../../tools/go/testing/go-checks.ts";
import { booksOf, GoShop } from "./testing/go-shop.ts";

/** A waiting workflow is suspended, so that it replays on whichever version receives its next attempt. */
const SETTINGS = {
  "session.inactivityTimeout": "100ms",
  "retry.maxInterval": "500ms",
  "retry.maxAttempts": 30,
};
const COUPON = { coupon: "spring" };

describe("Go releases lose and double nothing", { skip: lacksGo }, () => {
  let folder: TemporaryDirectory;
  before(async () => {
    folder = new TemporaryDirectory();
    const directory = join(import.meta.dirname, "testing/go-releases");
    await runProgram("go", ["build", "-o", folder.file("shop.exe"), "."], { directory });
  });
  after(() => folder[Symbol.dispose]());
  const openShop = async (name: string) =>
    new GoShop(
      await EngineProcess.start({ data: folder.file(name), settings: SETTINGS }),
      folder.file("shop.exe"),
    );

  it("added-field in a rolling update, and its rollback", async () => {
    await using shop = await openShop("rolling");
    const replicas = [await shop.start("original")];
    const url = await shop.balance(replicas);
    await shop.command("deployments", "register", url);
    await shop.runRound(COUPON);
    for (const release of ["added-field", "original"]) {
      const next = await shop.start(release);
      await shop.command("check", next.url, "--strict");
      replicas.push(next);
      const hasSharedWork = () => shop.runRound(COUPON).then(() => booksOf([next]).length >= 20);
      await until(hasSharedWork, "work on both versions", { pauseMs: 500 });
      await replicas.shift()?.child.stop();
      await shop.command("deployments", "register", url, "--force");
      await shop.runRound(COUPON);
    }
    await shop.audit();
  });

  for (const [release, fields] of Object.entries({ "added-field": COUPON, "removed-field": {} }))
    it(`${release} at a new address with pinned callers, and its rollback`, async () => {
      await using shop = await openShop(release);
      await shop.command("deployments", "register", (await shop.start("original")).url, "--release", "v1");
      await shop.runRound(COUPON);
      const { url } = await shop.start(release);
      await shop.command("check", url, "--strict");
      await shop.command("deployments", "register", url);
      await shop.runRound(fields);
      await shop.command("services", "rollback", "checkout", "--to", "v1", "--reason", "errors", "--yes");
      await shop.runRound(COUPON);
      await shop.audit();
    });
});
