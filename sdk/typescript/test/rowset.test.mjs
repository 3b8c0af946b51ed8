import assert from "node:assert/strict";
import { test } from "node:test";
import { Rowset, Inconsistent } from "../dist/rowset.js";

const column = (name, data_type, ...flags) => ({ name, data_type, index: 0, flags });
const schema = [column("id", "BigInt", "pk", "nn"), column("text", "Text")];

function rowset(rows, options) {
  const { key, merged = false, columns = schema, lastRows } = options ?? {};
  const set = new Rowset(() => key, merged, lastRows);
  set.load({ type: "snapshot", rows, ready: true, schema: columns });
  return {
    set,
    shown: () => set.rows().map((x) => Object.values(x).join("=")).join(" "),
    apply: (...changes) => set.apply(changes.map((c) => ({
      rows: [], old: [], seq: "1", commit: true, schema: columns, ...c,
    }))),
  };
}

const row = (id, text = "") => ({ id, text });
const insert = (id, text, more) => ({ type: "insert", rows: [row(id, text)], ...more });
const update = (id, text, more) => ({ type: "update", rows: [row(id, text)], ...more });
const remove = (id) => ({ type: "delete", old: [{ id }] });

test("keeps the order of the key", () => {
  const r = rowset([row("2", "b"), row("10", "j")]);
  r.apply(insert("9", "i"));
  r.apply(insert("-1", "m"), insert("100", "z"), update("10", "J"), remove("2"));
  assert.equal(r.shown(), "-1=m 9=i 10=J 100=z");
});

test("sorts keys of each type as the server does", () => {
  const cases = [
    ["BigInt", [null, "-9007199254740993", "-2", "9", "10", "9007199254740993"]],
    ["Int", [-5, 2, 10]],
    ["Text", [null, "", "B", "a", "a\u0000", "ab", "é", "\uffff", "😀"]],
    ["Timestamp", ["2026-01-02T03:04:05Z", "2026-01-02T03:04:05.000006Z", "2026-01-02T03:04:06Z"]],
    ["Date", ["1999-12-31", "2026-01-02"]],
  ];
  for (const [type, keys] of cases) {
    const columns = [column("k", type, "pk")];
    const shuffled = [...keys.slice(1), keys[0]];
    const r = rowset([], { columns });
    for (const k of shuffled) r.apply({ type: "insert", rows: [{ k }] });
    assert.deepEqual(r.set.rows().map((x) => x.k), keys, type);
  }
});

test("applies a commit whole or not at all", () => {
  const r = rowset([row("1", "a"), row("2", "b")]);
  assert.throws(() => r.apply(remove("1"), remove("7")), Inconsistent);
  assert.equal(r.shown(), "1=a 2=b");
});

test("grows by older rows and takes equal rows out by their place", () => {
  const r = rowset([row("30"), row("20")]);
  r.set.loadOlder({ rows: [row("10"), row("9")], schema });
  r.apply(remove("10"));
  assert.equal(r.shown(), "30= 20= 9=");
  assert.throws(() => r.set.loadOlder({ rows: [row("8"), row("9")], schema }), Inconsistent);
  assert.equal(r.shown(), "30= 20= 9=");
  const same = rowset([row("1", "a"), row("2", "b"), row("1", "a")], { key: [] });
  same.apply({ type: "delete", position: 0, old: [row("1", "a")] });
  assert.equal(same.shown(), "2=b 1=a");
  assert.throws(() => same.apply({ type: "delete", position: 0, old: [row("1", "a")] }), Inconsistent);
});

test("takes the whole row where there is no key", () => {
  const r = rowset([row("1", "a"), row("1", "a")], { key: [] });
  r.apply(insert("2", "b"));
  r.apply(update("2", "c", { old: [{ text: "b" }] }));
  r.apply({ type: "delete", old: [row("1", "a")] });
  assert.equal(r.shown(), "1=a 2=c");
});

test("takes merged changes as they come, and no others", () => {
  const merged = rowset([row("1", "a")], { merged: true });
  merged.apply(insert("1", "again"), update("2", "b"), remove("9"));
  assert.equal(merged.shown(), "1=again 2=b");
  const strict = rowset([row("1", "a")]);
  for (const bad of [insert("1", "again"), update("2", "b"), remove("9"), { type: "update", old: [{ id: "1" }] }]) {
    assert.throws(() => strict.apply(bad), Error, JSON.stringify(bad));
    assert.equal(strict.shown(), "1=a");
  }
});

test("drops the rows of a group that was left", () => {
  const columns = [column("_owner", "Text", "pk", "nn"), ...schema];
  const of = (_owner, id, text = "") => ({ _owner, id, text });
  const r = rowset([of("b", "1"), of("a", "2"), of("a", "1")], { columns, lastRows: 4 });
  assert.equal(r.shown(), "a=1= a=2= b=1=");
  r.apply({ type: "insert", reason: "enter", rows: [of("c", "5")] }, { type: "insert", reason: "enter", rows: [of("c", "4")] });
  r.apply({ type: "update", rows: [of("c", "1", "older than its last rows")] });
  r.apply({ type: "delete", reason: "leave", old: [{ _owner: "a" }], leftGroup: "a" });
  r.apply({ type: "delete", reason: "leave", old: [{ _owner: "x" }], leftGroup: "x" });
  assert.equal(r.shown(), "b=1= c=4= c=5=");
});

test("asks for the columns of the key", () => {
  assert.throws(() => rowset([row("1")], { key: ["other"] }), { code: "INVALID_PARAMETER" });
  assert.throws(() => rowset([row("1", "a"), row("1", "b")]), { code: "INVALID_PARAMETER" });
});

test("a part of the last rows leaves out what happens before it", () => {
  for (const merged of [false, true]) {
    const r = rowset([row("8", "a"), row("9", "b")], { lastRows: 2, merged });
    r.apply(update("1", "edited"), remove("2"), insert("3", "matches now"),
      update("4", "", { append: { column: "text", offset: 9, text: "x" } }));
    r.apply(remove("8"));
    r.apply(update("7", "edited"), insert("10", "c"), update("9", "B"));
    assert.equal(r.shown(), "3=matches now 9=B 10=c");
  }
  const none = rowset([], { lastRows: 0 });
  none.apply(update("1", "edited"), remove("2"), insert("3", "new"));
  assert.equal(none.shown(), "3=new");
  const whole = rowset([row("8")], { lastRows: 2 });
  whole.apply(insert("1"));
  assert.equal(whole.shown(), "1= 8=");
  assert.throws(() => whole.apply(remove("2")), Inconsistent);
});
