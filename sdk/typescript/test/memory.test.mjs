// Sends many files at once, and looks at what memory that takes in the server.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { test } from "node:test";
import { Server, tokenOf } from "./server.mjs";

const uploads = 100;
const most = 32 * 2 ** 20;
const size = 10 * 2 ** 20;

/** How a file is sent by each way: put by one request, tus by a second one after its upload was made. */
const ways = {
  put: (send, n) => send("PUT", `/v1/files/app/put/${n}`, {}),
  async tus(send, n, ask) {
    const encode = (text) => Buffer.from(text).toString("base64");
    const tus = { "Tus-Resumable": "1.0.0" };
    const begun = await ask("/v1/uploads", { ...tus, "Upload-Length": String(size),
      "Upload-Metadata": `namespace ${encode("app")},path ${encode(`tus/${n}`)}` });
    return send("PATCH", begun.headers.get("Location"),
      { ...tus, "Upload-Offset": "0", "Content-Type": "application/offset+octet-stream" });
  },
};

for (const [way, upload] of Object.entries(ways)) {
  test(`${uploads} uploads at once add less than ${most / 2 ** 20} MB to the server: ${way}`, {
    skip: process.platform === "linux" ? false : "there is no /proc",
  }, async (t) => {
    // Without GOGC, a busy server collects only every 64 MiB, whatever its requests hold.
    const server = await Server.start(t, { GOGC: "50" });
    await server.sql("CREATE NAMESPACE app");
    const proc = (name) => `/proc/${server.process.pid}/${name}`;
    const memory = (of) => Number(new RegExp(`^${of}:\\s+(\\d+) kB`, "m").exec(readFileSync(proc("status")))[1]) * 1024;
    const own = { Authorization: `Bearer ${tokenOf("alice")}` };
    const ask = (path, headers) => fetch(server.url + path, { method: "POST", headers: { ...own, ...headers } });

    /** Sends as many files at once: in the middle each waits until all are there. */
    const run = async (count) => {
      let missing = count;
      let all;
      const there = new Promise((done) => (all = done));
      const send = async (method, path, headers) => {
        const part = Buffer.alloc(64 * 1024, path); // equal contents would be stored once
        const r = request(server.url + path, { method, headers: { ...own, ...headers, "Content-Length": size } });
        const answer = once(r, "response");
        for (let sent = 0; sent < size; sent += part.length) {
          if (sent === size / 2) {
            if (--missing === 0) all();
            await there;
          }
          if (!r.write(part)) await Promise.race([once(r, "drain"), answer]);
        }
        r.end();
        const [response] = await answer;
        let text = "";
        for await (const more of response) text += more;
        assert.ok(response.statusCode < 300, `${method} ${path}: ${response.statusCode} ${text}`);
      };
      await Promise.all(Array.from({ length: count }, (_, n) => upload(send, n, ask)));
    };
    await run(1); // what one upload takes is there then
    writeFileSync(proc("clear_refs"), "5"); // the peak begins anew
    const before = memory("VmRSS");
    await run(uploads);
    const added = memory("VmHWM") - before;
    t.diagnostic(JSON.stringify({ way, uploads, size, before, added }));
    assert.ok(added < most, `${added} bytes more`);
  });
}
