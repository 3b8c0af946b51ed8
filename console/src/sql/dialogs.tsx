import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { excerpt } from "../lib/format";
import { Button, Code, SearchBox, Segments, Time } from "../ui/controls";
import { closeDialog, Dialog } from "../ui/dialog";
import { Empty, Notice } from "../ui/layout";
import { readHistory } from "./draft";
import { snippets, type Snippet } from "./snippets";

export function HistoryDialog({ onChoose }: { onChoose(sql: string): void }): JSX.Element {
  const [search, setSearch] = useState("");
  const entries = readHistory().filter(({ sql }) => sql.toLowerCase().includes(search.toLowerCase()));
  const choose = (sql: string): void => {
    closeDialog();
    onChoose(sql);
  };
  return (
    <Dialog title="History" wide onSubmit={() => entries[0] && choose(entries[0].sql)}>
      <SearchBox label="Search the history" value={search} onChange={setSearch} />
      {entries.length === 0 ? <Empty title={search ? "Nothing matches" : "Statements that you run appear here"} /> : (
        <ul class="history">
          {entries.map(({ sql, at }) => (
            <li key={sql}><button type="button" onClick={() => choose(sql)}><code>{excerpt(sql)}</code> <Time value={at} /></button></li>
          ))}
        </ul>
      )}
      <p class="hint">The history stays in this browser until you sign out. It omits statements that may contain a secret.</p>
    </Dialog>
  );
}

export function SnippetDialog({ snippet }: { snippet: Snippet }): JSX.Element {
  const [language, setLanguage] = useState("TypeScript");
  return (
    <Dialog title="Use this query in your code" wide>
      <Segments label="Language" options={Object.keys(snippets)} value={language} onChange={setLanguage} />
      <Code copy label={`${language} code`} text={snippets[language]!(snippet)} />
      <p class="hint">
        Set KALAM_USER and KALAM_PASSWORD in the environment.
        {snippet.options.as && ` Acting for ${snippet.options.as} needs that account, or the role service or dba.`}
        {snippet.live && language !== "TypeScript" && " This code runs the query once; the TypeScript code is live."}
      </p>
    </Dialog>
  );
}

export function ConfirmDialog({ warning, sql, onConfirm }: { warning: string; sql: string; onConfirm(): void }): JSX.Element {
  const confirm = (): void => {
    closeDialog();
    onConfirm();
  };
  return (
    <Dialog title="Run this?" footer={<><Button onClick={closeDialog}>Cancel</Button><Button kind="danger" onClick={confirm}>Run anyway</Button></>}>
      <Notice tone="warning"><p>{warning}</p></Notice>
      <Code label="SQL" text={excerpt(sql, 20_000)} />
    </Dialog>
  );
}
