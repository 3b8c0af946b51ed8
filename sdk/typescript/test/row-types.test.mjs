// Makes random writes on a random network, and checks every row that a query shows against the query's type.
// KALAM_SEED and KALAM_ROUNDS choose the run. A seed fixes the steps, but not their timing.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual, inspect } from "node:util";
import { Kysely, sql } from "kysely";
import { jsonArrayFrom, jsonBuildObject, jsonObjectFrom } from "kysely/helpers/mysql";
import { KalamDialect } from "../dist/kysely/index.js";
import { appServer, Device, watch, writesOf } from "./device.mjs";
import { random, until } from "./server.mjs";

const seed = Number(process.env.KALAM_SEED ?? 1);
const rounds = Number(process.env.KALAM_ROUNDS ?? 6);

const tables = `CREATE TABLE app.cards (id UUID PRIMARY KEY DEFAULT UUID_V7(), list INT NOT NULL, place INT NOT NULL, text TEXT NOT NULL,
    note TEXT, state ENUM('open', 'done') NOT NULL DEFAULT 'open', tags JSON NOT NULL DEFAULT (JSON_ARRAY()),
    token UUID NOT NULL DEFAULT UUID_V7(), votes BIGINT NOT NULL DEFAULT 0, created TIMESTAMP NOT NULL DEFAULT NOW(),
    initial TEXT AS (LEFT(text, 1)) STORED NOT NULL);
  CREATE TABLE app.comments (id UUID PRIMARY KEY DEFAULT UUID_V7(), card UUID NOT NULL, body TEXT NOT NULL, score DOUBLE);
  CREATE TABLE app.lists (number INT PRIMARY KEY, name TEXT NOT NULL)`;

const [string, number, boolean] = ["string", "number", "boolean"].map((type) => (value) => typeof value === type);
const like = (pattern) => (value) => string(value) && pattern.test(value);
const nullable = (type) => (value) => value === null || type(value);
const array = (type) => (value) => Array.isArray(value) && value.every(type);
const object = (fields) => (value) => value !== null && Object.entries(fields).every(([name, type]) => type(value[name]));
const uuid = like(/^[\da-f-]{36}$/);

/** Returns the queries for one list of cards, each with the types of its columns. */
function screens(q, list, bigint) {
  const big = bigint === "bigint" ? (value) => typeof value === "bigint" : like(/^\d+$/);
  const cards = q.selectFrom("cards").where("list", "=", list);
  const comments = q.selectFrom("comments").whereRef("card", "=", "cards.id");
  const comment = object({ body: string });
  const computed = (expression, type, from = cards) => [from.select(["cards.id", "place", expression.as("x")]), { id: uuid, place: number, x: type }];
  return [
    computed(jsonArrayFrom(comments.select("body")), array(comment)),
    computed(comments.select(q.fn.countAll().as("n")), big),
    [cards.selectAll(), { id: uuid, text: string, note: nullable(string), state: like(/^(open|done)$/), tags: array(string), token: uuid,
      votes: big, created: like(/^\d{4}-.*Z$/), initial: string }],
    computed(jsonObjectFrom(comments.select("body").limit(1)), nullable(comment)),
    computed(jsonBuildObject({ all: jsonArrayFrom(comments.select("body")) }), object({ all: array(comment) })),
    computed(jsonBuildObject({ text: sql.ref("text") }), object({ text: string })),
    computed(sql`exists ${comments.select("id")}`, boolean),
    computed(comments.select(sql`coalesce(sum(score), 0)`.as("total")), number),
    computed(sql`coalesce(lists.name, 'unnamed')`, like(/./), cards.leftJoin("lists", "number", "list")),
    computed(sql`place > 20`, boolean),
    computed(sql`length(text)`, (value) => number(value) || big(value)),
    computed(sql`date_format(created, '%Y')`, string),
    computed(sql`upper(text)`, string, cards.orderBy("place").limit(2)),
    computed(sql`votes + 1`, big, cards.where(sql`abs(place)`, ">", 0).orderBy("place")),
  ];
}

/** Returns a write. `ids` are those of cards, and `place` is one that no card has. */
function randomWrite(next, ids, place) {
  const [id, list] = [ids[next(ids.length)], 1 + next(2)];
  const writes = [
    ["INSERT INTO cards (list, place, text) VALUES (?, ?, 'plain')", [list, place]],
    ["INSERT INTO cards (list, place, text, state) VALUES (?, ?, REVERSE('abc'), IF(1, 'done', 'open'))", [list, place]],
    [`INSERT INTO cards (list, place, text, tags) VALUES (?, ?, 'tagged', JSON_KEYS('{"a": 1}'))`, [list, place]],
    ["UPDATE cards SET list = 3 - list WHERE id = ?", [id]],
    ["UPDATE cards SET place = ?, votes = votes + 1, note = TRIM(text) WHERE id = ?", [place, id]],
    ["DELETE FROM cards WHERE id = ?", [id]],
    ["INSERT INTO comments (card, body, score) VALUES (?, 'hello', 1.5)", [id]],
  ];
  return writes[next(id ? writes.length : 3)];
}

test(`shown rows fit their query's type, and a short result says so (KALAM_SEED=${seed})`, async (t) => {
  const server = await appServer(t, tables);
  const device = new Device(t, server);
  const next = random(seed);
  const ids = [];
  const idsOf = (rows) => rows.map(({ id }) => id).sort();
  let place = 0;
  (await device.login("ana")).close();
  for (let round = 0; round < rounds; round++) {
    const bigint = round % 2 ? "bigint" : "string";
    const db = device.client({ deviceKeys: true, bigint });
    const [q, writes] = [new Kysely({ dialect: new KalamDialect(db) }), writesOf(db)];
    const open = ([query, type]) => Object.assign(watch(db, query), { query, fits: object(type) });
    const views = [1, 2].flatMap((list) => screens(q, list, bigint).map(open));
    const converge = async () => {
      for (const view of views) {
        const { rows } = await db.query(view.query);
        const isCurrent = () => view.rows?.length === rows.length && rows.every((row) => view.rows.some((shown) => isDeepStrictEqual(shown, row)));
        await until(() => view.error ?? (isCurrent() && !view.state.stored && !view.state.incomplete), `the server's rows of ${view.query.compile().sql}`);
        assert.ifError(view.error);
      }
    };
    await Promise.all([converge(), device.stores("CREATE USER TABLE")]);

    const offline = round < 2 || next(2) === 0;
    device.setOnline(!offline);
    for (let step = 0; step < 8; step++) {
      const [text, params] = randomWrite(next, ids, ++place);
      const key = await db.mutate(text, params).key;
      if (text.startsWith("INSERT INTO cards")) ids.push(key);
    }
    const last = await db.mutate("INSERT INTO cards (list, place, text) VALUES (1, ?, 'last')", [++place]).key;
    await until(() => views.slice(0, 3).every(({ rows }) => idsOf(rows).includes(last)), "the new card, also in queries with subqueries");
    const unseen = screens(q, 1 + next(2), bigint).map(([query, type]) => open([query.where("place", ">", -round), type]));
    await until(() => unseen.every(({ rows }) => rows), "answers to queries that never ran");
    views.push(...unseen);
    const complete = offline ? views.filter(({ state }) => !state.incomplete).map((view) => [view, idsOf(view.rows)]) : [];

    device.setOnline(true);
    await until(() => writes.pending.length === 0, "the end of all writes");
    await converge();
    for (const { history, fits, query } of views) {
      const unfit = history.flat().find((row) => !fits(row));
      assert.ok(!unfit, `round ${round}: ${inspect(unfit)} in ${query.compile().sql}`);
    }
    for (const [{ rows, query }, shown] of complete) assert.deepEqual(shown, idsOf(rows), `round ${round}: ${query.compile().sql}`);
    db.close();
  }
});
