// node held-program.ts SOCKET LINGER_MS NOTE: sends its process id to everybody who holds it. When it is abandoned, it writes NOTE.

import { writeFileSync } from "node:fs";

import { Lifeline } from "../machine/process/lifeline.ts";

const [socket = "", lingerMs, note = ""] = process.argv.slice(2);
const line = await Lifeline.open({
  socket,
  lingerMs: Number(lingerMs),
  onHolder: (holder) => holder.write(String(process.pid)),
  onAbandoned: () => {
    writeFileSync(note, "abandoned");
    line.close();
  },
});
