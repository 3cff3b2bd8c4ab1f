// The library's wrapper for node:sqlite. It lets a runtime without that module run all features that store nothing on disk.

const sqlite = process.getBuiltinModule?.("node:sqlite");

class MissingDatabase {
  constructor() {
    throw new Error(
      `Holdfast requires node:sqlite, which is not available in this runtime (Node ${process.versions.node}). ` +
        "Run the program with Node 24.15 or newer.",
    );
  }
}

export const DatabaseSync = sqlite?.DatabaseSync ?? MissingDatabase;
export const constants = sqlite?.constants;
