/**
 * Stores files in parts. The parts belong to a random upload ID, so two writers of the same name cannot mix theirs. A file is
 * complete once its row in the `file` table has a name. Completing and abandoning an upload both change that row, so only one
 * of them can succeed.
 */

import { randomBytes } from "node:crypto";

import { FileIncompleteError, rechunk, type SharedFiles } from "@holdfast/storage/shared";

import { MYSQL_LARGE_TIMEOUT_MS, type MysqlLogConnection } from "./connection.ts";
import { BLOB_PART_BYTES, type LogTableNames } from "./tables.ts";

const DELETED_PARTS_MAX = 2;

export function mysqlSharedFiles(
  connection: MysqlLogConnection,
  { file, file_part }: LogTableNames,
): SharedFiles {
  const removeUnusedParts = async (): Promise<void> => {
    const unused = `SELECT DISTINCT upload FROM ${file_part} WHERE upload NOT IN (SELECT upload FROM ${file})`;
    for (const [upload] of await connection.select(unused))
      await connection.deleteAll(
        `${file_part} WHERE upload = ? ORDER BY part`,
        [upload as Buffer],
        DELETED_PARTS_MAX,
      );
  };
  return {
    async list() {
      return (await connection.select(`SELECT name FROM ${file} WHERE name IS NOT NULL ORDER BY name`)).map(
        ([name]) => String(name),
      );
    },

    async write(name, contents) {
      // Assume that the writers of incomplete files have crashed.
      await connection.write(`DELETE FROM ${file} WHERE name IS NULL`, []);
      await removeUnusedParts();
      const upload = randomBytes(16);
      await connection.write(`INSERT INTO ${file} VALUES (?, NULL, 0)`, [upload]);
      let parts = 0;
      for await (const part of rechunk(contents, BLOB_PART_BYTES))
        await connection.write(
          `INSERT INTO ${file_part} VALUES (?, ?, ?)`,
          [upload, parts++, part],
          MYSQL_LARGE_TIMEOUT_MS,
        );
      // One statement names the upload and removes an older file with that name.
      const complete = `REPLACE INTO ${file} SELECT upload, ?, ? FROM ${file} WHERE upload = ? FOR UPDATE`;
      const written = await connection.write(complete, [name, parts, upload]);
      if (written === 0) throw new Error(`File ${name} was removed while it was being written`);
    },

    async *read(name) {
      const [[upload, parts] = []] = await connection.select(
        `SELECT upload, parts FROM ${file} WHERE name = ?`,
        [name],
      );
      if (upload === undefined) throw new Error(`File ${name} does not exist`);
      const select = `SELECT bytes FROM ${file_part} WHERE upload = ? AND part = ?`;
      for (let part = 0; part < Number(parts); part++) {
        const [row] = await connection.run(
          (session) => session.select(select, [upload as Buffer, part]),
          MYSQL_LARGE_TIMEOUT_MS,
        );
        if (row === undefined) throw new FileIncompleteError(name);
        yield row[0] as Uint8Array;
      }
    },

    async remove(name) {
      await connection.write(`DELETE FROM ${file} WHERE name = ?`, [name]);
      await removeUnusedParts();
    },
  };
}
