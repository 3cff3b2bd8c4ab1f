/** Parses the address of an outbox. Error messages never include the address, because it contains the password. */

import { HoldfastError } from "@holdfast/protocol";

import { configError } from "../../base/index.ts";

export type SqlDialect = "postgres" | "mysql" | "sqlite";

export type OutboxAddress = {
  readonly dialect: SqlDialect;
  readonly url: string;
  /** The table name and the optional schema name. Both are safe to interpolate into SQL. */
  readonly table: string;
  readonly schema: string | undefined;
};

export const OUTBOX_DEFAULTS = { table: "holdfast_outbox", intervalMs: 200 } as const;

const SCHEMES: ReadonlyArray<readonly [RegExp, SqlDialect]> = [
  [/^postgres(ql)?:\/\//i, "postgres"],
  [/^(mysql|mariadb):\/\//i, "mysql"],
  [/^sqlite:./i, "sqlite"],
];
/** PostgreSQL truncates identifiers at 63 characters, and the index name is longer than the table name. */
const NAME = /^[a-z_][a-z0-9_]{0,54}$/;

/** Throws `config-invalid`. */
export function readOutboxAddress(given: string, name: string): OutboxAddress {
  const url = given.trim();
  const dialect = SCHEMES.find(([scheme]) => scheme.test(url))?.[1];
  if (dialect === undefined)
    throw invalidOutbox("outbox.url must start with postgres://, mysql:// or sqlite:");
  // Also accept a `schema` parameter in the URL, because other tools specify the schema that way.
  const inUrl = dialect === "postgres" ? /[?&]schema=([^&]*)/.exec(url)?.[1] : undefined;
  const [table = "", schema = inUrl, ...more] = name.split(".").toReversed();
  if (!NAME.test(table) || !NAME.test(schema ?? "main") || more.length > 0)
    throw invalidOutbox(
      "outbox.table must be NAME or SCHEMA.NAME, each with up to 55 lowercase letters, digits and underscores",
    );
  return { dialect, url, table, schema };
}

export function invalidOutbox(
  message: string,
  hint = "See docs/guides/outbox.md for examples.",
): HoldfastError {
  return configError(message, hint);
}
