import { restoreWindowContract } from "./restore-window.contract.ts";
import { restoredDatabaseContract } from "./restored-database.contract.ts";
import { MYSQL_KINDS, POSTGRES, SQLITE } from "./testing/user-databases.ts";

for (const kind of [SQLITE, POSTGRES, ...MYSQL_KINDS]) {
  restoredDatabaseContract(kind);
  restoreWindowContract(kind);
}
