import type { KalamError } from "@kalamdb/client";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { listsFiles, useCatalog } from "../lib/catalog";
import { asError } from "../lib/errors";
import { count } from "../lib/format";
import { reloadAll, selectNumber, useLoad } from "../lib/load";
import type { Owner } from "../lib/owner";
import { href } from "../lib/router";
import { serverUrl, session } from "../lib/session";
import { tableSql, type Table } from "../lib/table";
import { newTableSql, openInEditor } from "../sql/draft";
import { ActionDialog } from "../ui/action";
import { Button, Code } from "../ui/controls";
import { openDialog } from "../ui/dialog";
import { Await, Card, ErrorBox, Notice, PageHeader } from "../ui/layout";
import { Chat } from "./chat";
import { createSampleSql, dropSampleSql, isSample, sampleGroup, sampleQuery, sampleTable } from "./sample";

const owners: (Owner & { id: string })[] = [
  { kind: "user", id: "alice" }, { kind: "user", id: "bob" }, { kind: "group", id: sampleGroup },
];

export function StartPage(): JSX.Element {
  const catalog = useCatalog();
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<KalamError>();
  const load = (): void => {
    setBusy(true);
    setError(undefined);
    void session().db.exec(createSampleSql).catch((thrown) => setError(asError(thrown))).finally(() => {
      setBusy(false);
      reloadAll();
    });
  };
  return (
    <div class="page">
      <PageHeader title="Get started" />
      <div class="page-body">
        {error && <ErrorBox error={error} />}
        <Await loaded={catalog}>{(tables) => (!busy && tables.some(isSample)
          ? <Sample tables={tables.filter((table) => table.namespace === "sample" && !listsFiles(table))} /> : (
            <section class="card hero">
              <h2>One schema, and everyone's own rows behind it</h2>
              <p>
                The same SELECT returns each user's rows and nobody else's, and keeps sending changes.
                See it with a small chat, which you can remove afterwards.
              </p>
              {!busy && tables.some(({ namespace }) => namespace === "sample")
                ? <Notice><p>The sample needs the namespace <code>sample</code>, which already has other tables.</p></Notice>
                : <Button kind="primary" icon="play" disabled={busy} onClick={load}>Load the sample chat</Button>}
              <details><summary>Show the SQL that this runs</summary><Code label="SQL of the sample" text={createSampleSql} /></details>
            </section>
          ))}
        </Await>
        <FirstSteps />
      </div>
    </div>
  );
}

function Sample({ tables }: { tables: Table[] }): JSX.Element {
  return (
    <Card title="One live query, three owners" actions={
      <>
        <a class="button small" href={href(["tables", sampleTable], owners[0])}>Open the table</a>
        <Button kind="small" onClick={() => openInEditor(sampleQuery, owners[0])}>Open in the editor</Button>
        <Button kind="small" onClick={() => openDialog(<RemoveSampleDialog tables={tables} />)}>Remove the sample</Button>
      </>
    }>
      <Code label="The live query" text={sampleQuery} />
      <div class="chats">{owners.map((owner) => <Chat key={owner.id} owner={owner} />)}</div>
    </Card>
  );
}

function RemoveSampleDialog({ tables }: { tables: Table[] }): JSX.Element {
  const effect = useLoad(async (signal) => {
    const counts = await Promise.all(tables.map((table) =>
      selectNumber(`SELECT COUNT(*) FROM ${tableSql({ table, owner: { kind: "everyone" } })}`, [], { signal })));
    return `This deletes the namespace sample, with ${count(counts.reduce((a, b) => a + b, 0), "row")} of all users and ` +
      `groups in ${count(tables.length, "table")}, and the group ${sampleGroup}.`;
  }, []);
  const run = async (): Promise<string> => {
    await session().db.exec(dropSampleSql);
    return "The sample was removed";
  };
  return <ActionDialog title="Remove the sample" verb="Remove" sql={dropSampleSql} effect={effect} run={run} />;
}

function FirstSteps(): JSX.Element {
  const connect = `import { createClient } from "@kalamdb/client";

const db = createClient({ url: ${JSON.stringify(serverUrl)} });
await db.login("alice", "her password");
db.live("SELECT * FROM app.notes", (rows) => console.log(rows));`;
  return (
    <Card title="First steps">
      <ol class="steps">
        <li>
          <div><b>Create a table</b><p>You define it once, without a user column or a filter.</p></div>
          <Button onClick={() => openInEditor(newTableSql)}>Open an example</Button>
        </li>
        <li>
          <div><b>Add a user</b><p>Or turn on <code>auth.signup</code>, so that people create their own accounts.</p></div>
          <a class="button" href={href(["owners", "users"])}>Go to users</a>
        </li>
        <li>
          <div>
            <b>Connect your app</b>
            <p>For a page on another origin, add that origin to <code>auth.allowed_origins</code>.</p>
            <Code copy label="Code that connects" text={connect} />
          </div>
        </li>
        <li>
          <div><b>Back it up</b><p>A continuous backup can restore any moment, for everyone or for one user.</p></div>
          <a class="button" href={href(["operations", "backups"])}>Go to backups</a>
        </li>
      </ol>
    </Card>
  );
}
