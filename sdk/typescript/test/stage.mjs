// A WebSocket that a test plays itself, and messages of a server.
import { createClient } from "../dist/index.js";
import { until } from "./server.mjs";

const schema = [{ name: "id", data_type: "BigInt", index: 0, flags: ["pk", "nn"] },
  { name: "text", data_type: "Text", index: 1 }];

/** A client and the sockets that it opens. */
export function stage(t, options = {}) {
  const sockets = [];
  class Played {
    constructor() {
      this.sent = [];
      sockets.push(this);
      queueMicrotask(() => this.onopen?.({}));
    }
    send(text) {
      this.sent.push(JSON.parse(text));
    }
    close() {
      this.closed = true;
    }
    say(...messages) {
      for (const m of messages) this.onmessage({ data: JSON.stringify(m) });
    }
    /** Waits for a message of the client. */
    async got(type, n = 1) {
      return until(() => this.sent.filter((m) => m.type === type)[n - 1], `${type} of the client`, 5000);
    }
    /** Answers a subscribe with a whole snapshot. */
    begin(id, rows, seq = "100") {
      this.say({ type: "subscription_ack", subscription_id: id, schema, schema_version: 1 },
        batch(id, rows, seq));
    }
  }
  const c = createClient({ url: "http://x", WebSocket: Played, minBackoffMs: 1, maxBackoffMs: 5, ...options });
  t.after(() => c.close());
  return { c, sockets, socket: async (n) => until(() => sockets[n - 1], `socket ${n}`, 5000) };
}

export const rows = (...ids) => ids.map((id) => ({ id: String(id), text: `t${id}` }));
const batch = (id, list, seq) => ({ type: "initial_data_batch", subscription_id: id, rows: list,
  batch_control: { batch_num: 0, has_more: false, status: "ready", last_seq_id: seq } });
export const change = (id, seq, kind, more) => ({ type: "change", subscription_id: id, change_type: kind,
  seq: String(seq), commit: true, ...more });
