// A `transaction` adapter for Prisma.

import { UsageError, type DatabaseAdapter } from "@holdfast/sdk/v1";

import type { Prisma, PrismaClient } from "./dist/postgresql/client.ts";

const LEVELS = {
  "read committed": "ReadCommitted",
  "repeatable read": "RepeatableRead",
  serializable: "Serializable",
} as const;
// Prisma's defaults end a transaction after 5 seconds. Use the `timeout` option of `transaction` instead.
const LIMITS = { maxWait: 60_000, timeout: 86_400_000 };

export function adaptPrisma(
  prisma: PrismaClient,
  dialect: "postgres" | "mysql",
): DatabaseAdapter<Prisma.TransactionClient> {
  return {
    dialect,
    query: (text, tx) => (tx ?? prisma).$queryRawUnsafe<unknown[]>(text),
    transaction: (work, { isolationLevel, readOnly }) =>
      prisma.$transaction(
        async (tx) => {
          // MySQL cannot make a transaction read-only once Prisma has begun it.
          if (readOnly && dialect === "mysql")
            throw new UsageError("Prisma has no readOnly transactions on MySQL.");
          if (readOnly) await tx.$executeRawUnsafe("SET TRANSACTION READ ONLY");
          return await work(tx);
        },
        { ...LIMITS, ...(isolationLevel && { isolationLevel: LEVELS[isolationLevel] }) },
      ),
  };
}
