/** Sends requests to the old routes, and waits for their answers however long that takes. */

import { request } from "node:http";

import { properties } from "../../../model/properties.ts";
import { PID_HEADER, STATUS_SOMEBODY_ELSE } from "../guard.ts";

export interface ControlAnswer {
  readonly ok: boolean;
  readonly body: Readonly<Record<string, unknown>>;
}

/** Address of a running Slipway. */
export interface Control {
  readonly url: string;
  /** Its process. Another one may have taken the port since it ended. */
  readonly pid: number;
}

/** The Slipway at this address has ended, or another process has its port. */
export class NotListeningError extends Error {
  override readonly name = "NotListeningError";
}

/**
 * Sends a command and waits for its end, however long that takes.
 *
 * @throws NotListeningError when that Slipway has ended.
 */
export function sendCommand(
  { url, pid }: Control,
  method: "GET" | "POST",
  path: string,
  body?: Readonly<Record<string, unknown>>,
): Promise<ControlAnswer> {
  return new Promise((resolve, reject) => {
    const command = request(new URL(path, url), {
      method,
      headers: { "Content-Type": "application/json", [PID_HEADER]: pid },
    });
    command.once("error", (error: NodeJS.ErrnoException) => {
      reject(error.code === "ECONNREFUSED" ? new NotListeningError(`nobody listens at ${url}`) : error);
    });
    command.once("response", (response) => {
      if (response.statusCode === STATUS_SOMEBODY_ELSE) {
        response.resume();
        reject(new NotListeningError(`another Slipway listens at ${url}`));
        return;
      }
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => (text += chunk));
      response.once("error", reject);
      response.once("end", () => {
        const { statusCode = 0 } = response;
        resolve({ ok: statusCode >= 200 && statusCode < 300, body: properties(JSON.parse(text)) });
      });
    });
    command.end(body === undefined ? "" : JSON.stringify(body));
  });
}
