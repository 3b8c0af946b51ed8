import { readFile } from "node:fs/promises";
import type { Client } from "@kalamdb/client";

export const samplePassword = "team-chat";

const people = { ana: "Ana Ribeiro", ben: "Ben Okafor", mei: "Mei Tanaka" };

interface Line {
  by: keyof typeof people;
  text: string;
  image?: string;
  reactions?: [who: string, emoji: string][];
  replies?: Line[];
}

const rooms: Record<string, Line[]> = {
  random: [
    { by: "ben", text: "The coffee machine on the second floor works again ☕", reactions: [["mei", "🎉"]] },
    { by: "mei", text: "Ramen on Thursday, anyone?" },
  ],
  general: [
    {
      by: "ana",
      text:
        "Welcome! Some things to try:\n- Open a private window and sign in as someone else\n" +
        "- Go offline, send a few messages, and reload\n- Ask `@assistant` a question",
    },
    { by: "mei", text: "I'll be on a train all afternoon, so expect my messages in bursts." },
  ],
  launch: [
    { by: "mei", text: "The beta group sent their last feedback:\n> Fast, and it kept working in the subway." },
    { by: "ana", text: "We ship on **Thursday**. What is still open?" },
    { by: "ben", text: "Only the migration. `kalam migrate` ran fine on staging.", reactions: [["ana", "✅"]] },
    {
      by: "mei",
      text: "Here is the new dashboard for the announcement",
      image: "dashboard.png",
      reactions: [
        ["ana", "❤️"],
        ["ben", "❤️"],
        ["ben", "🎉"],
      ],
      replies: [
        { by: "ben", text: "Much easier to read than the old one. Does it have a dark version?" },
        { by: "mei", text: "Yes, it follows the system setting." },
        { by: "ana", text: "Let's put it at the top of the post.", reactions: [["mei", "👍"]] },
      ],
    },
    { by: "ben", text: "I'll write the release notes after lunch." },
  ],
};

let minutesAgo = 120;

async function post(root: Client, group: string, line: Line, thread: string | null = null): Promise<void> {
  const files = line.image && { image: new File([await readFile(new URL(line.image, import.meta.url))], line.image) };
  const { rows } = await root.query<{ id: string }>(
    `INSERT INTO messages (text, thread, image) VALUES ($1, $2, ${files ? "FILE('image')" : "NULL"}) RETURNING id`,
    [line.text, thread],
    { group, as: line.by, ...(files && { files }) },
  );
  const { id } = rows[0]!;
  // A member can't choose a message's time, but root can.
  const sentAt = new Date(Date.now() - (minutesAgo -= 7) * 60_000);
  await root.query("UPDATE messages SET sent_at = $1 WHERE id = $2", [sentAt, id], { group });
  await root.query("REPLACE INTO receipts (message) VALUES ($1)", [id], { group, as: line.by });
  for (const [as, emoji] of line.reactions ?? []) {
    await root.query("INSERT INTO reactions (message, emoji) VALUES ($1, $2)", [id, emoji], { group, as });
  }
  for (const reply of line.replies ?? []) await post(root, group, reply, id);
}

/** Adds three users and their conversations, unless the database has users already. */
export async function addSampleData(root: Client): Promise<void> {
  if ((await root.query("SELECT 1 FROM system.users WHERE role = 'user' LIMIT 1")).rows.length > 0) return;
  for (const [as, name] of Object.entries(people)) {
    await root.query("CREATE USER $1 WITH PASSWORD $2 ROLE user", [as, samplePassword]);
    await root.query("ALTER USER $1 SET EMAIL $2 VERIFIED", [as, `${as}@example.com`]);
    await root.query("INSERT INTO profiles (name) VALUES ($1)", [name], { as });
  }
  const direct = await root.query<{ id: string }>("OPEN DIRECT GROUP WITH 'ana'", [], { as: "ben" });
  await post(root, direct.rows[0]!.id, { by: "ben", text: "Do you have ten minutes before the launch call?" });
  for (const [name, lines] of Object.entries(rooms)) {
    const group = await root.groups.create({ name });
    for (const user of Object.keys(people))
      await root.groups.addMember(group, user, user === "ana" ? "admin" : "writer");
    await root.groups.setOpen(group, name !== "launch");
    for (const line of lines) await post(root, group, line);
  }
}
