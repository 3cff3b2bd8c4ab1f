// Fencing tokens that make a database and S3 reject stale writes.

import { DatabaseSync } from "node:sqlite";

import { object, type StepContext } from "@holdfast/sdk/v1";

import { certificates, s3 } from "./outside.ts";

export const database = new DatabaseSync(":memory:");
database.exec("CREATE TABLE domains (name TEXT PRIMARY KEY, target TEXT NOT NULL, fence BIGINT NOT NULL)");

const point = database.prepare(`
  INSERT INTO domains (name, target, fence) VALUES (?, ?, ?)
  ON CONFLICT (name) DO UPDATE SET target = excluded.target, fence = excluded.fence
  WHERE domains.fence <= excluded.fence`);

export const domains = object("domains", {
  point: async (ctx, { from, to }: { from: string; to: string }) => {
    const switchOver = async ({ fencingToken }: StepContext) => {
      await certificates.issue(ctx.key); // can take a long time
      point.run(ctx.key, to, fencingToken);
    };
    await ctx.run("point", switchOver, {
      undo: (_, { fencingToken }) => point.run(ctx.key, from, fencingToken),
    });
  },
});

export const sites = object("sites", {
  release: (ctx, version: string) =>
    ctx.run("release", async ({ fencingToken: fence }) => {
      const url = `https://sites.s3.amazonaws.com/${encodeURIComponent(ctx.key)}/current.json`;
      const current = await s3.fetch(url);
      const stored = current.ok ? ((await current.json()) as { fence: number }) : { fence: 0 };
      if (stored.fence > fence) return; // a newer execution has already written
      const etag = current.headers.get("etag");
      const { ok, status } = await s3.fetch(url, {
        method: "PUT",
        headers: etag === null ? { "if-none-match": "*" } : { "if-match": etag },
        body: JSON.stringify({ version, fence }),
      });
      // Status 412 means that another write came first. The error causes a retry.
      if (!ok) throw new Error(`S3 responded with status ${status}`);
    }),
});
