// node held-program.ts SOCKET LINGER_MS FILE NOTE: sends its process id to everybody who holds it. When it is abandoned, it writes NOTE.

import { writeFileSync } from "node:fs";

import { Lifeline } from "../processes/lifeline.ts";

const words = process.argv.slice(2);
const note = words.at(-1) ?? "";
const line = await Lifeline.open({
  words,
  onHolder: (holder) => holder.write(String(process.pid)),
  onAbandoned: () => {
    line.close();
    writeFileSync(note, "abandoned");
  },
});
