import { join } from "node:path";

import { Child, runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { mysqlFailoverContract } from "../../packages/server/src/behavior/transactions/mysql-failover.contract.ts";
import { ROOT } from "../source-files.ts";
import { lacksGo } from "./testing/go-checks.ts";

const PROGRAM = new TemporaryDirectory().file("ledger");

async function startLedger(url: string, port: number): Promise<Child> {
  await runProgram("go", ["build", "-buildvcs=false", "-o", PROGRAM, "./sql/ledger"], {
    directory: join(ROOT, "sdks/go/integration"),
    environment: { GOWORK: "off" },
  });
  const { username, password, host, pathname } = new URL(url);
  const dsn = `${username}:${password}@tcp(${host})${pathname}`;
  return new Child({ command: PROGRAM, args: [dsn, `127.0.0.1:${port}`] });
}

mysqlFailoverContract("Go", startLedger, lacksGo);
