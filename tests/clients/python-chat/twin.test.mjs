// Sends the same random requests to streamAnswer and to stream_answer. Their responses, their rows
// and the model's history must be equal. KALAM_SEED selects other requests, and KALAM_ROUNDS their number.
import assert from "node:assert/strict";
import { test } from "node:test";
import { KalamChatTransport, streamAnswer } from "../../../sdk/typescript/dist/ai/index.js";
import { createClient } from "../../../sdk/typescript/dist/index.js";
import { chatServer, example, plain } from "../../../sdk/typescript/test/ai.mjs";
import { random } from "../../../sdk/typescript/test/server.mjs";
import { startCommands } from "./python.mjs";

const seed = Number(process.env.KALAM_SEED ?? 1);
const rounds = Number(process.env.KALAM_ROUNDS ?? 20);
const below = random(seed);
const oneOf = (...values) => values[below(values.length)];
const several = (max, make) => Array.from({ length: below(max + 1) }, make);
const members = { ann: "writer", bob: "writer", cy: "reader", di: "admin" };
let lastId = 0;

function randomQuestion(id = `q${++lastId}`) {
  const file = () => ({ type: "file", mediaType: oneOf("image/png", "image/png", "audio/mpeg"), url: oneOf(`data:image/png;base64,${oneOf("A", "B", "C").repeat(oneOf(8, 6000))}`,
    `https://files.example/link#kalamdb-file:${"0".repeat(64)}`) });
  const odd = below(15) === 0 ? [oneOf({ type: "text" }, { type: "video" }, { type: "tool-x", toolCallId: "1", state: "output-denied" })] : [];
  return { id, role: "user", parts: [{ type: "text", text: id }, ...(below(3) === 0 ? several(3, file) : []), ...odd],
    ...(below(10) === 0 && { metadata: oneOf({ author: "eve" }, "text") }) };
}

function randomAnswer(continued, regenerates) {
  if (below(8) === 0) return [{ type: "start", messageId: `a${++lastId}` }, { type: "error", errorText: "refused" }];
  if (regenerates && below(2) === 0) {
    return [{ type: "start", messageId: `a${++lastId}` }, { type: "text-start", id: "t" }, { type: "text-delta", id: "t", delta: oneOf("", "cut") },
      oneOf({ type: "abort" }, { type: "error", errorText: "failed" })];
  }
  const results = continued.filter((part) => part.approval?.approved && below(2) === 0)
    .map(({ toolCallId }) => ({ type: "tool-output-available", toolCallId, output: "done", preliminary: below(4) === 0 }));
  const parts = several(3, (_, i) => {
    const call = { toolCallId: `${i}`, toolName: "pay", ...(below(5) === 0 && { providerExecuted: true }) };
    const available = { type: "tool-input-available", ...call, input: { amount: i } };
    const approval = [available, { type: "tool-approval-request", toolCallId: `${i}`, approvalId: `p${++lastId}` }];
    const kind = oneOf("text", "reasoning");
    const metadata = below(2) === 0 && { providerMetadata: { openai: { itemId: `i${i}`, phase: "commentary" } } };
    const text = [{ type: `${kind}-start`, id: "t", ...metadata }, { type: `${kind}-delta`, id: "t", delta: oneOf("", "text", "text") }];
    return oneOf(text, text, [available], approval, approval,
      [{ type: "tool-input-start", ...call }, { type: "tool-input-delta", toolCallId: `${i}`, inputTextDelta: oneOf("", '{"am') }],
      [available, { type: "tool-output-available", toolCallId: `${i}`, output: i }]);
  }).flat();
  return [{ type: "start", messageId: `a${++lastId}` }, ...results, { type: "start-step" }, ...parts,
    oneOf({ type: "finish" }, { type: "finish" }, { type: "finish" }, { type: "abort" }, { type: "error", errorText: "failed" })];
}

/** Returns a device's copy of a message, in which the user has replied to some calls. */
function withReplies(message) {
  return { ...message, parts: message.parts.map((part) => {
    if (!part.toolCallId || below(3) === 0) return part;
    if (part.state === "approval-requested") return { ...part, state: "approval-responded", approval: { ...part.approval, approved: below(3) > 0, reason: "why" } };
    return part.approval ? part : { ...part, state: "output-available", output: "from the page", errorText: undefined };
  }) };
}

/** Returns a request of a device that has these messages. */
function randomRequest(shown) {
  const replied = shown.map((m, i) => i === shown.length - 1 && below(3) > 0 ? withReplies(m) : m);
  const index = below(shown.length || 1);
  const target = shown[index];
  const ask = () => ({ messages: [...replied, randomQuestion()] });
  if (!target) return ask();
  const stub = () => ({ ...replied.at(-1), parts: [{ type: "stored" }, ...replied.at(-1).parts.filter((part) => part.toolCallId)] });
  const again = () => ({ trigger: "regenerate-message", messages: shown.slice(0, shown.findLastIndex((m) => m.role === "user") + 1) });
  const resend = () => ({ messages: again().messages, messageId: oneOf(again().messages.at(-1)?.id, undefined) });
  return oneOf(again, again, resend, ask, ask, () => ({ messages: [stub(), randomQuestion()] }), () => ({ messages: replied }), () => ({ messages: replied }),
    () => ({ messages: replied, messageId: target.id }),
    () => target.role === "user" ? { messages: [...shown.slice(0, index), randomQuestion(target.id)], messageId: target.id }
      : { trigger: "regenerate-message", messages: shown.slice(0, index), messageId: oneOf(target.id, undefined) })();
}

test(`both routes treat random requests alike, with seed ${seed}`, async (t) => {
  const server = await chatServer(t);
  await server.sql(example("groups.sql"));
  const [{ api_key: key }] = await server.rows("CREATE USER 'chat' WITH API KEY ROLE service");
  const db = createClient({ url: server.url, auth: { token: key } });
  t.after(() => db.close());
  for (const user of Object.keys(members)) await server.sql(`CREATE USER '${user}' WITH API KEY ROLE user`);
  await server.sql("CREATE GROUP 'team'");
  for (const [user, role] of Object.entries(members)) await server.sql(`ALTER GROUP 'team' ADD MEMBER '${user}' ROLE ${role}`);
  const python = startCommands(t);

  const routes = {
    async typescript(body, chunks, options) {
      const result = { history: [], errors: [] };
      const { response, done } = await streamAnswer(db, body, ({ messages }) => {
        result.history = plain(messages);
        return ReadableStream.from(structuredClone(chunks));
      }, { ...options, onError: (error) => result.errors.push(String(error)) });
      await done;
      return { ...result, status: response.status, body: await response.text() };
    },
    python: (body, chunks, { maxMessages, maxFileBytes, ...options }) =>
      python("post", server.url, key, body, chunks, { ...options, max_messages: maxMessages, max_file_bytes: maxFileBytes }),
  };
  const statuses = new Set();
  let keptAnswers = 0;
  for (let round = 0; round < rounds; round++) {
    const scope = round % 2 === 1 ? { group: "team" } : {};
    const table = scope.group ? "ai.group_messages" : "ai.messages";
    const limits = { maxMessages: oneOf(undefined, 2, 5), maxFileBytes: oneOf(10_000, 1 << 20) };
    const views = [[]];
    for (let step = 0; step < 20; step++) {
      const as = scope.group ? oneOf("ann", "ann", "ann", "ann", "ann", "bob", "bob", "cy", "di") : "ann";
      const request = plain({ trigger: "submit-message", fileReferences: below(3) > 0, ...randomRequest(below(6) === 0 ? oneOf(...views) : views.at(-1)) });
      const stored = new Set(views.at(-1).at(-1)?.parts.map((part) => part.approval?.id));
      const chunks = randomAnswer(request.messages.at(-1)?.id === views.at(-1).at(-1)?.id
        ? request.messages.at(-1).parts.filter((part) => stored.has(part.approval?.id) && part.state === "approval-responded" && !request.messageId) : [],
      request.trigger === "regenerate-message");
      const dies = below(6) === 0;
      const timeout = oneOf(86_400_000, -1); // has other members wait, or not
      const outcomes = [];
      for (const [name, route] of Object.entries(routes)) {
        const id = `${name} ${round}`;
        const { body, ...outcome } = await route({ ...request, id }, chunks, { ...limits, ...scope, table, as });
        const select = `SELECT * FROM ${table} WHERE chat_id = $1 ORDER BY position`;
        const { rows } = await db.query(select, [id], { ...scope, as: "ann" });
        if (outcome.status === 200) assert.deepEqual(JSON.parse(body), { answerId: rows.at(-1).id, ...scope });
        const shown = plain(await new KalamChatTransport(db, { ...scope, table, as: "ann" }).loadMessages(id))
          .map((m) => JSON.parse(JSON.stringify(m).replace(/"http[^"#]*#/g, '"')));
        // The row of a writer that was killed just before its end.
        if (dies && outcome.status === 200) {
          await db.query(`UPDATE ${table} SET status = 'streaming', message = NULL, timeout_ms = $3 WHERE chat_id = $1 AND id = $2`,
            [id, rows.at(-1).id, timeout], { ...scope, as });
        }
        // A reader's upload is refused before the request is, and each route reports that in its own words.
        const errors = outcome.errors.filter((error) => !(members[as] === "reader" && error.includes("its upload failed")));
        outcomes.push({ ...outcome, errors, shown, refusal: outcome.status === 200 ? null : body.replace(/chat_id = .*? was written by \w+/, ""), rows: rows.map((row) => ({ ...row, chat_id: null, id: null,
          message: JSON.parse(row.message), base: JSON.parse(row.base), chunks: row.chunks.split("\n").filter(Boolean).map((line) => JSON.parse(line)) })) });
      }
      assert.deepEqual(outcomes[1], outcomes[0]);
      assert.deepEqual(outcomes[0].errors, []);
      statuses.add(outcomes[0].status);
      if (outcomes[0].rows.some((row) => row.message?.replacedBy)) keptAnswers++;
      views.push(outcomes[0].shown);
    }
  }
  assert.deepEqual([...statuses].sort(), [200, 400, 403, 409]);
  assert.ok(keptAnswers > 0, "no regenerate has failed");
});
