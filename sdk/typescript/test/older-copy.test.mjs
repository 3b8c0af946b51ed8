import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { appServer, Device, watch } from "./device.mjs";

test("resumed queries drop the rows that an older copy of the data directory lacks", async (t) => {
  const server = await appServer(t, "CREATE TABLE app.notes (text TEXT PRIMARY KEY)");
  const add = (text) => server.sql(`INSERT INTO app.notes VALUES ('${text}')`, "ana");
  const [data, copy] = ["data", "copy"].map((name) => join(server.dir, name));
  const device = new Device(t, server);
  const db = await device.login("ana");
  await add("a");
  await server.kill("SIGTERM");
  cpSync(data, copy, { recursive: true });
  await server.run();
  await add("lost");
  const views = ["", "ORDER BY text LIMIT 5"].map((rest) => watch(db, `SELECT text FROM notes ${rest}`));
  for (const view of views) await view.shows("a,lost");

  device.setOnline(false);
  await server.kill("SIGTERM");
  rmSync(data, { recursive: true });
  renameSync(copy, data);
  await server.run();
  await add("new"); // the device's cursors are no longer ahead of the server
  device.setOnline(true);
  for (const view of views) await view.shows("a,new");
});
