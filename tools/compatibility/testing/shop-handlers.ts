/** Serves the application of the upgrade tests, and prints its URL: node shop-handlers.ts CHECKOUT */
import { ledger, mail, order, sdk } from "./shop-services.ts";

const { url } = await sdk.serve({ services: [mail, ledger, order], port: 0, host: "127.0.0.1" });
console.log(`listening ${url}`);
