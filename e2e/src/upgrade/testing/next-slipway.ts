/** Provides a copy of the current Slipway, with a migration that waits for the new data format and can be made to fail. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { NEXT_FORMAT } from "../../../../tools/compatibility/testing/releases.ts";

const ROOT = join(import.meta.dirname, "../../../..");
export const TEST_MIGRATION = "9999-project-labels";
/** While this table exists in MySQL, the migration fails halfway. */
export const FAULT_TABLE = "migration_fault";

/** In the copy, `GET /v1/labels` stands for a request that needs the migration. */
export function writeNextSlipwayCheckout(directory: string): void {
  copySources(directory);
  const insertBefore = (path: string, anchor: string, added: string): void => {
    const file = join(directory, "apps/slipway/src", path);
    const text = readFileSync(file, "utf8");
    assert.ok(text.includes(anchor), `${path} lacks ${anchor}`);
    writeFileSync(file, text.replace(anchor, `${added}\n${anchor}`));
  };
  insertBefore(
    "database/migrations.ts",
    "async function createProjects(",
    `sqlMigrations["${TEST_MIGRATION}"] = {
      format: ${NEXT_FORMAT},
      async up(db) {
        await addColumn("project", "test_label", NAME).up(db);
        if (await sql.raw("select 1 from ${FAULT_TABLE}").execute(db).catch(() => false)) throw new Error("injected fault");
        await db.schema.createTable("test_label").addColumn("id", ID, key).execute();
      },
    };`,
  );
  insertBefore(
    "platform/platform.ts",
    "  sourceDirectory(",
    `async labels() {
      const { requireMigration } = await import("../operations/require-migration.ts");
      requireMigration(this.#deps, "${TEST_MIGRATION}", "A label");
      return { labels: await this.#deps.database.read.selectFrom("testLabel").selectAll().execute() };
    }`,
  );
  insertBefore(
    "web/api/server-routes.ts",
    'apiRoute("GET", "/v1/audit"',
    'apiRoute("GET", "/v1/labels", { summary: "", role: "read", scope: "server", handle: () => product.labels() }),',
  );
}

function copySources(directory: string): void {
  mkdirSync(join(directory, "node_modules"), { recursive: true });
  for (const path of ["package.json", "packages", "apps/slipway", "node_modules/@holdfast"])
    cpSync(join(ROOT, path), join(directory, path), {
      recursive: true,
      verbatimSymlinks: true,
      filter: (source) => !source.endsWith(".test.ts"),
    });
  for (const name of readdirSync(join(ROOT, "node_modules")))
    if (name !== "@holdfast")
      symlinkSync(join(ROOT, "node_modules", name), join(directory, "node_modules", name));
}
