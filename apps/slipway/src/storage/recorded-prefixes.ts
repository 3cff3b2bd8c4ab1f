/** The bucket prefixes of replicas. The database records them, because it tracks which objects are in use. */

import { randomBytes } from "node:crypto";

import type { DbReader, DbTransaction, SlipwayDb } from "../database/database.ts";
import { getRecord, putRecord } from "../database/named-records.ts";
import type { S3KeyPrefixes } from "./bucket-prefixes.ts";

const RECORD = "store/prefixes";

export interface RecordedPrefixes extends Omit<S3KeyPrefixes, "isNew"> {
  /** Identifies the database that may write and delete under `own`. Absent until the first leader after a move. */
  readonly owner?: string;
}

export function readRecordedPrefixes(read: DbReader): Promise<RecordedPrefixes | undefined> {
  return getRecord(read, RECORD);
}

export function recordPrefixes(change: DbTransaction, prefixes: RecordedPrefixes): Promise<void> {
  return putRecord(change, RECORD, prefixes);
}

/** Returns the prefixes of the database `owner`. If the rows were copied from another database, the copy gets a new prefix. */
export function claimPrefixes(database: SlipwayDb, owner: string): Promise<S3KeyPrefixes> {
  return database.change(async (change) => {
    const recorded = await readRecordedPrefixes(change);
    const isOwner = recorded !== undefined && (recorded.owner ?? owner) === owner;
    const { own, inherited } = isOwner
      ? recorded
      : {
          own: randomBytes(8).toString("hex"),
          inherited: recorded ? [recorded.own, ...recorded.inherited] : [],
        };
    await recordPrefixes(change, { own, inherited, owner });
    return { own, inherited, isNew: !isOwner };
  });
}
