/** A fake query process for tests. It responds to every query with an empty result. */
process.on("message", () => process.send?.({ kind: "done", rows: 0 }));
