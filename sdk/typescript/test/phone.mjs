// A phone for offline clients in Node, whose storages can fail and whose app can be ended at any moment.
import assert from "node:assert/strict";
import { keyValueStore } from "../dist/offline/index.js";
import { Device } from "./device.mjs";
import { until } from "./server.mjs";

/** A storage that fails while `fails(operation, key)` returns true. */
export function storageOf(isAsync = true) {
  const storage = { items: new Map(), fails: () => false, text: () => [...storage.items.values()].join() };
  const method = (operation, f) => {
    const call = (key, value) => {
      if (storage.fails(operation, key)) throw new Error("the keychain is locked");
      return f(key, value);
    };
    return isAsync ? async (key, value) => call(key, value) : call;
  };
  return Object.assign(storage, {
    getItem: method("get", (key) => storage.items.get(key) ?? null),
    setItem: method("set", (key, value) => void storage.items.set(key, value)),
    removeItem: method("remove", (key) => void storage.items.delete(key)),
  });
}

export const cantWrite = (operation) => operation !== "get";

/**
 * Returns a phone with a keychain, and starts its app. `kill` freezes both storages and the network for the running app,
 * and closes it. `onStep` is called before each write and request, since nothing else changes what the next start finds.
 */
export function phoneOf(t, server) {
  const [device, keychain] = [new Device(t, server), storageOf()];
  const phone = { device, keychain, cleared: [], storeIsWritable: true, storeIsReadable: true, onStep: () => undefined };
  phone.start = () => {
    let isAlive = true;
    const checkAlive = () => {
      if (!isAlive) throw new TypeError("the app was ended");
    };
    const step = async (name, call) => {
      if (isAlive && !name.startsWith("get")) phone.onStep(name);
      checkAlive();
      const result = await call();
      checkAlive();
      return result;
    };
    const untilKilled = (storage) => Object.fromEntries(["getItem", "setItem", "removeItem", "getAllKeys"].map((name) =>
      [name, (key, value) => step(`${name} ${key}`, () => {
        const works = phone.storeIsReadable && (phone.storeIsWritable || name.startsWith("get"));
        if (storage !== keychain && !works) throw new Error("disk I/O error");
        return storage[name](key, value);
      })]));
    const db = device.client({
      saveLogin: untilKilled(keychain), store: keyValueStore(untilKilled(device.storage)), maxAttempts: 1,
      onLogout: (user) => (isAlive ? phone.cleared.push(user) : assert.fail("the app was ended")),
      fetch: (url, init) => step(url, () => device.fetch(url, init)),
    });
    phone.kill = () => {
      isAlive = false;
      db.close();
    };
    return db;
  };
  /** Starts the app again with storages that can be written, and returns the id of the first user that it reports. */
  phone.restart = () => {
    phone.kill();
    keychain.fails = () => false;
    phone.storeIsWritable = true;
    phone.db = phone.start();
    return new Promise((done) => phone.db.onAuth((user) => done(user?.id)));
  };
  phone.db = phone.start();
  return phone;
}

/** Leaves a write in the store, which the server never gets. */
export async function queueWrite({ db, device }) {
  device.intercept = ({ body }) => (body.includes("INSERT") ? Promise.reject(new TypeError("offline")) : undefined);
  const write = db.mutate("INSERT INTO m VALUES (1)");
  write.catch(() => undefined);
  await write.stored;
}

export const hasWrite = ({ device }) => [...device.items.values()].join().includes("INSERT");
export const isEmpty = ({ device, keychain }) => until(() => device.items.size + keychain.items.size === 0, "an empty phone");
