import { randomTransactions } from "./random-transactions.contract.ts";
import { MYSQL_KINDS, POSTGRES, SQLITE } from "./testing/user-databases.ts";

for (const kind of [SQLITE, POSTGRES, ...MYSQL_KINDS]) randomTransactions(kind, { orders: 200, kills: 10 });
