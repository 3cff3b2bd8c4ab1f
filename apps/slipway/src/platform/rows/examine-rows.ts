import { shownAddress } from "../../database/mysql/address.ts";
import { readStanding } from "../../database/mysql/ownership.ts";
import { Session } from "../../database/mysql/session.ts";
import { troubleOf } from "../../database/mysql/troubles.ts";
import { reasonOf } from "../../model/error-reason.ts";
import type { RowsConfig } from "../config.ts";
import { requireRightKind } from "./open-rows.ts";
import { newcomerOf, ownerOf, requireSameMoment } from "./whereabouts.ts";

/** Checks whether Slipway would be able to open its MySQL database at startup. Changes nothing and takes no lock. */
export async function examineRows(
  config: RowsConfig,
  isRunning: boolean,
): Promise<{ readonly isFine: boolean; readonly text: string }> {
  const { dataDirectory, database: address } = config;
  let session: Session | undefined;
  try {
    const isNew = requireRightKind(config).kind === "nowhere";
    if (address === undefined) return { isFine: true, text: "is a file in the data directory" };
    session = new Session(address);
    await session.begin();
    const owner = isNew ? newcomerOf(dataDirectory) : ownerOf(dataDirectory);
    const standing = await readStanding(session, owner);
    if (standing !== undefined && !isRunning) requireSameMoment(dataDirectory, standing.changes);
    const state = isNew ? "is unused" : "contains Slipway's data";
    return {
      isFine: true,
      text: `${shownAddress(address)} ${state}: ${session.version}, TLS ${address.tls}`,
    };
  } catch (error) {
    const text = (troubleOf(error)?.message ?? reasonOf(error)).replaceAll("\n", " ");
    return { isFine: false, text: session && address ? `${shownAddress(address)}: ${text}` : text };
  } finally {
    await session?.end();
  }
}
