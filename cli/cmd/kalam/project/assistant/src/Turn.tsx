import { useMutation } from "@kalamdb/client/react";
import { memo } from "react";
import Markdown from "react-markdown";
import gfm from "remark-gfm";
import { Changes } from "./Changes";
import { q } from "./db";
import { Problem } from "./Problem";
import type { Turns } from "./schema";

type Props = Pick<Turns, "id" | "question" | "answer" | "state" | "cost" | "label" | "undone">;

export const Turn = memo(function Turn({ id, question, answer, state, cost, label, undone }: Props) {
  const forget = useMutation(() => q.deleteFrom("turns").where("id", "=", id));
  return (
    <article aria-busy={state === "pending"}>
      <p className="question">{question}</p>
      <div className="answer">
        {/* An image's URL could carry the conversation to another site. */}
        <Markdown remarkPlugins={[gfm]} disallowedElements={["img"]}>{answer}</Markdown>
      </div>
      {state === "cut" && <p className="problem">The answer was cut short.</p>}
      {state === "done" && !answer.trim() && <p className="problem">The model wrote no text.</p>}
      {state === "failed" && (
        <p className="problem">
          The answer failed, so you got your credits back.
          {import.meta.env.DEV && <> The server’s log has the reason.</>}
        </p>
      )}
      {state === "capped" && (
        <p className="problem">
          The assistant has reached its usage limit, so you got your credits back. Please try again later.
          {import.meta.env.DEV && <> See daily_tokens in schema.sql.</>}
        </p>
      )}
      {label && <Changes turn={id} label={label} undone={undone} />}
      {state !== "pending" && (
        <footer>
          {cost} {cost === 1 ? "credit" : "credits"} · <button onClick={() => forget.mutate()}>Forget</button>
        </footer>
      )}
      <Problem error={forget.error} />
    </article>
  );
});
