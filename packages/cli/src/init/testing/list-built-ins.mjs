// Prints the built-in APIs of the running Node as a JSON array of "owner.member" names, such as "Map.groupBy",
// "globalThis.WebSocket" and "node:util.styleText". Static and instance members have the same form.

import { open } from "node:fs/promises";
import { builtinModules } from "node:module";

const names = new Set();

function addMembers(owner, value) {
  for (let object = value; Object(object) === object; object = Object.getPrototypeOf(object))
    for (const member of Object.getOwnPropertyNames(object)) names.add(`${owner}.${member}`);
}

function addNamespace(owner, namespace) {
  for (const name of Object.getOwnPropertyNames(namespace)) {
    names.add(`${owner}.${name}`);
    if (!/^[A-Z]/.test(name)) continue;
    addMembers(name, namespace[name]);
    addMembers(name, namespace[name]?.prototype);
  }
}

addNamespace("globalThis", globalThis);
addMembers("Process", process);
addMembers("Iterator", [].values());
// Before Node 23.5, `builtinModules` omits the modules that require the prefix.
for (const name of [...builtinModules, "sea", "sqlite", "test"]) {
  const id = name.replace(/^(node:)?/, "node:");
  const namespace = process.getBuiltinModule(id);
  if (namespace !== undefined) addNamespace(id, namespace);
}
// Some properties of a database exist only on its instances.
const sqlite = process.getBuiltinModule("node:sqlite");
if (sqlite !== undefined) addMembers("DatabaseSync", new sqlite.DatabaseSync(":memory:"));
// The class of file handles is not exported.
const file = await open(process.execPath);
addMembers("FileHandle", file);
await file.close();

console.log(JSON.stringify([...names]));
