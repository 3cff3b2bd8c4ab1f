import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { packInto } from "../src/storage/archive-file.ts";
import type { Demo } from "./demo.ts";
import type { Stage } from "./stage.ts";

const SOURCE = { name: "shop", origin: "laptop:/shop" };

export const uploads: Demo = {
  number: 8,
  name: "uploads",
  promise: "An upload can arrive before its deployment, after it, or twice. A corrupt upload is rejected.",
  play: async (stage) => {
    const { client } = stage;
    const early = await pack(stage, "early");
    const first = await client.createUpload(early.facts);
    await client.upload(first, early.content);
    stage.tell("The source is uploaded before its deployment is created.");
    const one = await stage.ended((await client.deploy({ upload: first.upload, ...SOURCE })).id);
    stage.see("The deployment is live.", one.isLive);

    const late = await pack(stage, "late");
    const second = await client.createUpload(late.facts);
    const { id, status } = await client.deploy({ upload: second.upload, ...SOURCE });
    stage.see("Another deployment is waiting for its source.", status, "awaiting_upload");
    await Promise.all([client.upload(second, late.content), client.upload(second, late.content)]);
    stage.tell("The source is uploaded twice concurrently.");
    const two = await stage.ended(id);
    stage.see("The deployment is live.", two.isLive);
    stage.see("The source was built once.", two.steps.filter(({ name }) => name === "build").length, 1);

    const third = await client.createUpload({ ...late.facts, sha256: "0".repeat(64) });
    const damaged = await client.deploy({ upload: third.upload, ...SOURCE });
    await client.upload(third, late.content);
    stage.tell("An upload does not match its declared checksum.");
    const failed = await stage.ended(damaged.id);
    stage.see("The deployment fails and reports a corrupt upload.", failed.failure?.code, "upload_corrupt");
    stage.see("Traffic stays on the previous deployment.", (await stage.environment("shop")).live, two.id);
  },
};

/** Packs an application as the CLI does when it deploys to another machine. */
async function pack(stage: Stage, version: string) {
  const file = join(stage.folder, `${version}.packed`);
  await packInto(file, stage.app("shop", { version }), { leaveOut: () => false });
  const bytes = readFileSync(file);
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  return { facts: { bytes: bytes.length, sha256 }, content: new Blob([bytes]) };
}
