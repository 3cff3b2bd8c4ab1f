// The library's wrapper for node:sqlite. It lets a runtime without that module run all features that store nothing on disk.

const { bun, deno, node } = process.versions;
// Deno has the module, but its threads cannot wait for messages. The engine would fail with an unrelated error.
const sqlite = deno ? undefined : process.getBuiltinModule?.("node:sqlite");

class MissingDatabase {
  constructor() {
    throw new Error(
      `holdfast/server requires Node 22.13 or later with node:sqlite, but is running on ${deno ? `Deno ${deno}` : `Node ${node}`}.`,
    );
  }
}

const Database = sqlite?.DatabaseSync ?? MissingDatabase;

/** Adds the options and properties that early releases of Node 22, 23 and 24 lack. They ignore unknown options. */
class CompletedDatabase extends Database {
  #returnsArrays;
  #isOpen = true;

  constructor(path, { timeout = 0, returnArrays = false, ...options } = {}) {
    super(path, options);
    this.#returnsArrays = returnArrays;
    this.exec(`PRAGMA busy_timeout = ${timeout}`);
  }

  get isOpen() {
    return this.#isOpen;
  }

  get isTransaction() {
    try {
      this.exec("BEGIN; ROLLBACK");
      return false;
    } catch {
      return true; // A deferred BEGIN takes no lock, so it fails only inside a transaction.
    }
  }

  close() {
    super.close();
    this.#isOpen = false;
  }

  prepare(sql) {
    const statement = super.prepare(sql);
    const { all, iterate } = Object.getPrototypeOf(statement);
    // These releases crash if a statement is garbage-collected while its iterator is in use.
    statement.iterate = (...values) => Object.assign(iterate.apply(statement, values), { owner: statement });
    // This requires distinct column names, which the queries of the outbox have.
    if (this.#returnsArrays) statement.all = (...values) => all.apply(statement, values).map(Object.values);
    return statement;
  }
}

const [major, minor] = node.split(".").map(Number);
const isIncomplete = (major === 22 && minor < 18) || major === 23 || (major === 24 && minor < 4);

export const DatabaseSync = isIncomplete && !bun ? CompletedDatabase : Database;
export const constants = sqlite?.constants;
