/** Stores files as rows of up to one megabyte. A file is complete once it has a row in the `file` table. */

import { FileIncompleteError, rechunk, type SharedFiles } from "@holdfast/storage/shared";

import type { PgConnection } from "./connection.ts";

const PART_BYTES = 1024 * 1024;
const PART_MS = 15_000;

export function createPostgresSharedFiles(connection: PgConnection, schema: string): SharedFiles {
  const remove = async (name: string): Promise<void> => {
    await connection.query(`DELETE FROM ${schema}.file WHERE name = $1`, [name]);
    await connection.query(`DELETE FROM ${schema}.file_part WHERE name = $1`, [name], PART_MS);
  };
  return {
    async list() {
      const rows = await connection.query(`SELECT name FROM ${schema}.file ORDER BY name COLLATE "C"`);
      return rows.map(([name]) => String(name));
    },

    async write(name, contents) {
      await remove(name);
      // Remove the parts that a crashed writer left behind.
      await connection.query(
        `DELETE FROM ${schema}.file_part WHERE name NOT IN (SELECT name FROM ${schema}.file)`,
        [],
        PART_MS,
      );
      let parts = 0;
      for await (const part of rechunk(contents, PART_BYTES))
        await connection.query(
          `INSERT INTO ${schema}.file_part VALUES ($1, $2, $3)`,
          [name, parts++, part],
          PART_MS,
        );
      // Another writer may have assumed that this one crashed, and removed its parts.
      const complete = `SELECT $1::text, $2::int WHERE $2 = (SELECT count(*) FROM ${schema}.file_part WHERE name = $1)`;
      const rows = await connection.query(`INSERT INTO ${schema}.file ${complete} RETURNING true`, [
        name,
        parts,
      ]);
      if (rows.length === 0) throw new Error(`File ${name} was removed while it was being written`);
    },

    async *read(name) {
      const [row] = await connection.query(`SELECT parts::float8 FROM ${schema}.file WHERE name = $1`, [
        name,
      ]);
      if (row === undefined) throw new Error(`File ${name} does not exist`);
      for (let part = 0; part < Number(row[0]); part++) {
        const select = `SELECT bytes FROM ${schema}.file_part WHERE name = $1 AND part = $2`;
        const [found] = await connection.query(select, [name, part], PART_MS);
        if (found === undefined) throw new FileIncompleteError(name);
        yield found[0] as Uint8Array;
      }
    },

    remove,
  };
}
