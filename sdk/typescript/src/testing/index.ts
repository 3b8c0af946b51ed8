/** A real, temporary server for tests in Node. */
import { createClient, type Client } from "../client.js";
import { KalamError } from "../errors.js";
import type { Role } from "../groups.js";
import { newID } from "../ids.js";
import type { ClientOptions } from "../options.js";
import { startProcess } from "./process.js";

/** Options for {@link startTestServer}. `namespace` defaults to the schema's, if it has only one. */
export interface TestServerOptions extends Pick<ClientOptions, "namespace" | "bigint" | "WebSocket"> {
  /** The folder with schema.sql and kalamdb.toml. Defaults to the current one. */
  project?: string;
  /** Also runs the project's seed.sql. */
  seed?: boolean;
}

/** The role of an account. */
export type AccountRole = "user" | "service" | "dba" | "monitor";

/** A running test server. */
export interface TestServer {
  readonly url: string;
  /** A client for root, to prepare and inspect data. */
  readonly root: Client;
  /** A client that is not signed in. */
  readonly visitor: Client;
  /** Returns the client that is signed in as `id`. The first call creates the account, by default with the role `user`. */
  user(id: string, options?: { role?: AccountRole }): Client;
  /** Creates a group with members such as `{ ana: "admin", ben: "reader" }`, and returns its id. */
  group(members: Record<string, Role>): Promise<string>;
  /** Closes the clients, stops the server and deletes its data. */
  close(): Promise<void>;
}

/**
 * Starts a server with a project's schema.sql and no data. It makes no outside calls. The program
 * `kalam` must be in the folder that KALAM_BIN names, or else on the PATH.
 */
export async function startTestServer({ project = ".", seed = false, ...options }: TestServerOptions = {}): Promise<TestServer> {
  const { url, password, namespaces, stop } = await startProcess([`--seed=${seed}`, "--", project]);
  const common = { url, retryForMs: 0, ...(namespaces?.length === 1 && { namespace: namespaces[0]! }), ...options };
  const rootLogin = { auth: { user: "root", password } };
  const admin = createClient({ ...common, ...rootLogin });
  const clients = [admin];
  const users = new Map<string, { client: Client; role: AccountRole | undefined }>();
  let allCreated: Promise<unknown> = Promise.resolve();

  /** `user` returns before its account exists, and any request may name that account, so requests wait. */
  function connect(login: Pick<ClientOptions, "auth">, created?: Promise<void>): Client {
    const client = createClient({ ...common, ...login, fetch: (...args) => Promise.all([created, allCreated]).then(() => fetch(...args)) });
    clients.push(client);
    return client;
  }

  function user(id: string, { role }: { role?: AccountRole } = {}): Client {
    if (id === "root") throw new KalamError("INVALID_PARAMETER", "root is not a test user; use server.root");
    const known = users.get(id);
    if (known && role && role !== (known.role ?? "user")) {
      throw new KalamError("INVALID_PARAMETER", `"${id}" already has another role; pass the role in the first call, or use another id`);
    }
    if (known) return known.client;
    const auth = { user: id, password: newID() };
    const created = allCreated.then(() => createAccount(admin, auth, role));
    allCreated = created.catch(() => undefined); // the user's own requests report it
    const client = connect({ auth }, created);
    users.set(id, { client, role });
    return client;
  }

  const root = connect(rootLogin);
  return {
    url, root, user, visitor: connect({}),
    async group(members) {
      for (const id of Object.keys(members)) user(id);
      const group = await root.groups.create();
      for (const [id, role] of Object.entries(members)) await root.groups.addMember(group, id, role);
      return group;
    },
    async close() {
      await allCreated;
      for (const client of clients) client.close();
      await stop();
    },
  };
}

/** An account from the seed gets the new password, and keeps its role unless one is given. */
async function createAccount(admin: Client, { user, password }: { user: string; password: string }, role?: AccountRole): Promise<void> {
  await admin.query("CREATE USER IF NOT EXISTS $1 ROLE user", [user]);
  await admin.query("ALTER USER $1 SET PASSWORD $2", [user, password]);
  if (role) await admin.query(`ALTER USER $1 SET ROLE ${role}`, [user]);
}
