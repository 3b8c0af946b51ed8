// The offline client of TestRandomReleases_packages. Each line of input is a JSON list of writes. It queues them, and prints their errors.
import { createInterface } from "node:readline";
import { createOfflineClient, keyValueStore } from "../../../../sdk/typescript/dist/offline/index.js";

const [url, user, password] = process.argv.slice(2);
const items = new Map();
const storage = {
  getItem: async (key) => items.get(key) ?? null,
  setItem: async (key, value) => void items.set(key, value),
  removeItem: async (key) => void items.delete(key),
  getAllKeys: async () => [...items.keys()],
};
const db = createOfflineClient({ url, namespace: "app", saveLogin: storage, store: keyValueStore(storage), maxBackoffMs: 200 });
await db.login(user, password);
for await (const line of createInterface({ input: process.stdin })) {
  const writes = JSON.parse(line).map((sql) => db.mutate(sql).then(() => "", (error) => `${error.code}: ${error.message}`));
  console.log(JSON.stringify(await Promise.all(writes)));
}
db.close();
