// Pages that expose the client to a test, and steps on them.
/* global db */
import { answerProvider } from "./public-app.mjs";

/** Writes a page whose two clients store nothing, and one with an offline client. */
export async function writePages({ folder }) {
  const clients = {
    plain: 'import { createClient as create } from "@kalamdb/client"; window.twin = create({ url: location.origin });',
    offline: 'import { createOfflineClient as create } from "@kalamdb/client/offline";',
  };
  for (const [name, start] of Object.entries(clients)) {
    folder.write("page.js", `${start}
      window.db = create({ url: location.origin, namespace: "app" });
      window.seen = [];
      db.onAuth((user) => seen.push(!user ? "nobody" : user.guest ? "guest" : user.email));
      window.notes = async () => (await db.query("SELECT text FROM notes")).rows.map((row) => row.text);
      if (location.search === "?query") window.early = notes();
      window.outcome = (options) => db.finishSignIn(options).then((user) => user?.email ?? "none", (error) => error.code);`);
    folder.write(`public/${name}.js`, await folder.bundle("page.js"));
    folder.write(`public/${name}.html`, `<!doctype html><script type="module" src="/${name}.js"></script>`);
  }
}

export async function asGuest(page) {
  return page.evaluate(async () => {
    const [first, second] = await Promise.all([db.signInAsGuest(), db.signInAsGuest()]);
    await db.query("INSERT INTO notes (text) VALUES ('mine')");
    return first.id === second.id && first.id;
  });
}

export async function visitProvider(page, login, { method = "signInWith", options, button } = {}) {
  await page.evaluate(([method, options]) => void db[method]("google", options), [method, options]);
  await answerProvider(page, login, button);
}
