import { memo, useRef, type ReactNode } from "react";
import ReactMarkdown, { type Components } from "react-markdown";
import highlight from "rehype-highlight";
import gfm from "remark-gfm";
import { Copy } from "./ui/Copy";

function Code({ children }: { children?: ReactNode }) {
  const pre = useRef<HTMLPreElement>(null);
  return (
    <div className="code">
      <pre ref={pre} tabIndex={0}>{children}</pre>
      <Copy label="Copy code" text={() => pre.current?.textContent.trimEnd() ?? ""} />
    </div>
  );
}

const components: Components = {
  pre: Code,
  a: ({ href = "", children }) => (/^(https?|mailto):/i.test(href) ? <a href={href} title={href} target="_blank" rel="noreferrer">{children}</a> : children),
};

/** Shows a model's text, without HTML or images: an image's URL could carry the chat to another site. */
export const Markdown = memo(function Markdown({ text }: { text: string }) {
  return (
    <div className="markdown">
      <ReactMarkdown remarkPlugins={[gfm]} rehypePlugins={[highlight]} disallowedElements={["img"]} components={components}>{text}</ReactMarkdown>
    </div>
  );
});
