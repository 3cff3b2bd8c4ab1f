/**
 * Stores files in parts. The parts belong to a random upload ID, so two writers of the same name cannot mix theirs. A file is
 * complete once it has a row in the `file` table.
 */

import { randomBytes } from "node:crypto";

import { partsOf, type SharedFiles } from "@holdfast/storage/shared";

import { LARGE_MS, type Connection } from "./connection.ts";
import { PART_BYTES, type Tables } from "./tables.ts";

const DELETED_PARTS_MAX = 2;

export function filesIn(connection: Connection, { file, file_part }: Tables): SharedFiles {
  // The lock orders this deletion with the statement that completes a file.
  const removeParts = (upload: Uint8Array): Promise<void> =>
    connection.deleteAll(
      `${file_part} WHERE upload = ? AND NOT EXISTS (SELECT 1 FROM ${file} WHERE upload = ? LOCK IN SHARE MODE) ORDER BY part`,
      [upload, upload],
      DELETED_PARTS_MAX,
    );
  const find = async (
    name: string,
  ): Promise<{ readonly upload: Buffer; readonly parts: number } | undefined> => {
    const [row] = await connection.select(`SELECT upload, parts FROM ${file} WHERE name = ?`, [name]);
    return row && { upload: row[0] as Buffer, parts: Number(row[1]) };
  };
  return {
    async list() {
      return (await connection.select(`SELECT name FROM ${file} ORDER BY name`)).map(([name]) =>
        String(name),
      );
    },

    async write(name, contents) {
      // Remove the parts that a crashed writer left behind.
      const abandoned = `SELECT DISTINCT upload FROM ${file_part} WHERE upload NOT IN (SELECT upload FROM ${file})`;
      for (const [upload] of await connection.select(abandoned)) await removeParts(upload as Buffer);
      const upload = randomBytes(16);
      let parts = 0;
      for await (const part of partsOf(contents, PART_BYTES))
        await connection.write(
          `INSERT INTO ${file_part} VALUES (?, ?, ?)`,
          [upload, parts++, part],
          LARGE_MS,
        );
      // Another writer may have assumed that this one crashed. It removes parts in ascending order, so the first one decides.
      const written = await connection.write(
        `REPLACE INTO ${file} SELECT ?, ?, ? FROM DUAL
         WHERE ? = 0 OR EXISTS (SELECT 1 FROM ${file_part} WHERE upload = ? AND part = 0 LOCK IN SHARE MODE)`,
        [name, upload, parts, parts, upload],
      );
      if (written === 0) throw new Error(`File ${name} was removed while it was being written`);
    },

    async *read(name) {
      const found = await find(name);
      if (found === undefined) throw new Error(`File ${name} does not exist`);
      const select = `SELECT bytes FROM ${file_part} WHERE upload = ? AND part = ?`;
      for (let part = 0; part < found.parts; part++) {
        const [row] = await connection.run(
          (session) => session.select(select, [found.upload, part]),
          LARGE_MS,
        );
        if (row === undefined) throw new Error(`File ${name} was removed while it was being read`);
        yield row[0] as Uint8Array;
      }
    },

    async remove(name) {
      const found = await find(name);
      if (found === undefined) return;
      await connection.write(`DELETE FROM ${file} WHERE name = ? AND upload = ?`, [name, found.upload]);
      await removeParts(found.upload);
    },
  };
}
