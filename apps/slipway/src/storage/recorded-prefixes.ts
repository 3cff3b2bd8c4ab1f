/** The bucket prefixes of replicas. The database records them, because it tracks which objects are in use. */

import { randomBytes } from "node:crypto";

import type { DbReader, DbTransaction, SlipwayDb } from "../database/database.ts";
import { getRecord, putRecord } from "../database/named-records.ts";
import type { S3KeyPrefixes } from "./bucket-prefixes.ts";

const RECORD = "store/prefixes";
const OWNERS_MAX = 100;

export interface RecordedPrefixes extends Omit<S3KeyPrefixes, "isNew"> {
  /** The database servers that may write and delete under `own`, oldest first. Absent until the first leader after a move. */
  readonly owners?: readonly string[];
}

export function readRecordedPrefixes(read: DbReader): Promise<RecordedPrefixes | undefined> {
  return getRecord(read, RECORD);
}

export function recordPrefixes(change: DbTransaction, prefixes: RecordedPrefixes): Promise<void> {
  return putRecord(change, RECORD, prefixes);
}

/**
 * Returns the prefixes of the database `owner`. If the rows were copied from another database, the copy gets a new prefix.
 * `earlier` is the database that this process has used before. Only the original's processes have used a recorded owner, so it
 * distinguishes a database failover from a copy.
 */
export function claimPrefixes(database: SlipwayDb, owner: string, earlier?: string): Promise<S3KeyPrefixes> {
  return database.change(async (change) => {
    const recorded = await readRecordedPrefixes(change);
    const isOwner =
      recorded !== undefined && (recorded.owners?.some((each) => each === owner || each === earlier) ?? true);
    const { own, inherited } = isOwner
      ? recorded
      : {
          own: randomBytes(8).toString("hex"),
          inherited: recorded ? [recorded.own, ...recorded.inherited] : [],
        };
    const others = (isOwner ? recorded.owners : undefined)?.filter((each) => each !== owner) ?? [];
    await recordPrefixes(change, { own, inherited, owners: [...others, owner].slice(-OWNERS_MAX) });
    return { own, inherited, isNew: !isOwner };
  });
}
