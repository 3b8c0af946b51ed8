// The TypeScript client of the part recovery; recovery_client.go describes its commands.
import { createInterface } from "node:readline";
import { directFetch } from "../../sdk/typescript/dist/cluster.js";
import { createClient } from "../../sdk/typescript/dist/index.js";

const [url, token, ...nodeUrls] = process.argv.slice(2);
const db = createClient({ url, auth: { token }, fetch: nodeUrls.length > 0 ? directFetch(nodeUrls) : undefined });

for await (const command of createInterface({ input: process.stdin })) {
  if (command === "watch") {
    db.live("SELECT id, n FROM outage.probes", (rows) => console.log(`saw ${rows[0].n}`));
  } else {
    await db.query("REPLACE INTO outage.probes VALUES (1, $1)", [Number(command)]);
    console.log(`wrote ${command}`);
  }
}
db.close();
