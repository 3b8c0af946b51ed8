import { KalamError } from "@kalamdb/client";
import { useSmoothText } from "@kalamdb/client/react";
import { Brain, ChevronRight, ShieldQuestion, Wrench } from "lucide-react";
import { useEffect, useState } from "react";
import { db } from "./db";
import { Markdown } from "./Markdown";
import type { TurnRow } from "./turns";
import { Problem } from "./ui/Problem";
import { useAction } from "./ui/useAction";

/** The members of the AI SDK's message parts that this page shows. */
type Part = {
  type: string; // such as "text", "reasoning" or "tool-add_note"
  text?: string;
  state?: string;
  input?: unknown; // a string if the model wrote invalid JSON
  output?: unknown;
  errorText?: string;
  approval?: { id: string };
};

// Reasoning has no text if the provider sends it only in encrypted form.
const isVisible = ({ type, text }: Part) => type === "text" || type.startsWith("tool-") || (type === "reasoning" && !!text?.trim());

export function Answer({ turn }: { turn: TurnRow }) {
  const active = turn.state === "pending" && !turn.stopping;
  const answer = useSmoothText(turn.answer, active);
  const stored = ((turn.parts ?? []) as Part[]).filter(isVisible);
  // The text that is still streaming is in `answer`, and not yet in `parts`.
  const finished = stored.filter(({ type }) => type === "text").map(({ text }) => text).join("\n\n");
  const streaming = answer.startsWith(finished) ? answer.slice(finished.length) : "";
  const parts: Part[] = [...stored, { type: "text", text: streaming }];
  const progress = `${stored.length} ${stored.at(-1)?.text?.length} ${turn.answer.length}`;
  return (
    <div className="answer">
      {parts.map((part, i) => {
        if (part.type === "text") return part.text?.trim() && <Markdown key={i} text={part.text} />;
        if (part.type === "reasoning") return <Reasoning key={i} text={part.text ?? ""} streaming={active && part.state === "streaming"} />;
        if (active && part.state === "approval-requested") return <Approval key={part.approval?.id} part={part} />;
        return <ToolCall key={i} part={part} active={active} />;
      })}
      {active && !stored.some(({ state }) => state === "approval-requested") && <Delay key={progress} />}
    </div>
  );
}

/** It is open while the model thinks, and collapses afterwards. */
function Reasoning({ text, streaming }: { text: string; streaming: boolean }) {
  return (
    <details className="reasoning" open={streaming}>
      <summary><Brain /><span>{streaming ? "Thinking…" : "Reasoning"}</span><ChevronRight /></summary>
      <Markdown text={text} />
    </details>
  );
}

/** Explains a long pause. A new key starts the wait again. */
function Delay() {
  const [late, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLate(true), 15_000);
    return () => clearTimeout(timer);
  }, []);
  return late && <p className="notice">This is taking longer than usual. The model may be thinking, or the provider busy. You can wait, or stop the answer.</p>;
}

const inputs = ({ input }: Part) => Object.entries(typeof input === "string" ? { input } : input ?? {});
const toolName = ({ type }: Part) => type.slice("tool-".length).replaceAll("_", " ").replace(/^./, (first) => first.toUpperCase());
const display = (value: unknown) => (typeof value === "string" ? value : JSON.stringify(value, null, 2));
const outcomes: Record<string, string> = { "output-available": "Done", "output-error": "Failed", "output-denied": "Denied", skipped: "Not run" };

function ToolCall({ part, active }: { part: Part; active: boolean }) {
  const state = part.state === "approval-requested" || part.errorText?.startsWith("not called: the turn ended first") ? "skipped" : part.state;
  return (
    <details className="tool">
      <summary>
        <Wrench /><b>{toolName(part)}</b>
        <span>{inputs(part).map(([, value]) => display(value)).join(", ")}</span>
        <small className={state}>{outcomes[state ?? ""] ?? (active ? "Pending" : "Interrupted")}</small>
        <ChevronRight />
      </summary>
      <pre>{display({ input: part.input, output: part.output, error: part.errorText })}</pre>
    </details>
  );
}

function Approval({ part }: { part: Part }) {
  const { run, busy, error } = useAction();
  const id = part.approval?.id ?? null;
  const approve = () => run(() => db.query("APPROVE TOOL CALL $1 SHOWN $2", [id, JSON.stringify(part)]));
  const deny = () => run(() => db.query("DENY TOOL CALL $1", [id]));
  if (error instanceof KalamError && error.code === "NOT_FOUND") {
    return <p className="notice">“{toolName(part)}” is no longer waiting for your decision.</p>;
  }
  return (
    <section className="approval" aria-label="Approval">
      <h3><ShieldQuestion /> {toolName(part)}?</h3>
      {inputs(part).map(([name, value]) => <p key={name}><small>{name}:</small> {display(value)}</p>)}
      <Problem error={error} />
      <div className="buttons">
        <button className="secondary" disabled={busy} onClick={deny}>Deny</button>
        <button className="primary" disabled={busy} onClick={approve}>Approve</button>
      </div>
    </section>
  );
}
