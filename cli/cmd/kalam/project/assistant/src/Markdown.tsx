import katex from "katex";
import { memo, useRef, type ReactNode } from "react";
import ReactMarkdown, { type Components } from "react-markdown";
import highlight from "rehype-highlight";
import gfm from "remark-gfm";
import { Copy } from "./ui/Copy";

function Code({ children }: { children?: ReactNode }) {
  const pre = useRef<HTMLPreElement>(null);
  return (
    <div className="code" dir="ltr">
      <pre ref={pre} tabIndex={0}>{children}</pre>
      <Copy label="Copy code" text={() => pre.current?.textContent.trimEnd() ?? ""} />
    </div>
  );
}

const mathMark = "\uE000"; // a private character
const codeOrMath = /(`{3,}|~{3,})[^]*?(?:\1|$)|(`+).*?\2|\\\((.+?)\\\)|\\\[(\s[^`]+?|[^`\]]*[=^][^`]*?)\\\]/g;

/** Turns \( x \) and \[ x \] into marked code, because Markdown would remove their backslashes. */
const markMath = (text: string) => text.replace(codeOrMath, (all, _fence, _ticks, inline?: string, block?: string) => (
  inline || block ? `\`${mathMark}${(inline ?? `\\displaystyle ${block}`).replace(/\s+/g, " ")}\`` : all));

function CodeOrMath({ className, children }: { className?: string; children?: ReactNode }) {
  if (typeof children !== "string" || !children.startsWith(mathMark)) return <code className={className}>{children}</code>;
  // KaTeX escapes the text, and allows no links or images.
  const html = katex.renderToString(children.slice(1), { output: "mathml", throwOnError: false, maxSize: 10 });
  return <span dangerouslySetInnerHTML={{ __html: html }} />;
}

type Tree = { type: string; value?: string; children?: Tree[] };

/** Makes a line break of each newline, and of <br>, which models write in tables. */
function breakLines(tree: Tree) {
  tree.children &&= tree.children.flatMap((node): Tree[] => {
    const { type, value = "" } = node;
    if (type === "html" && /^<br\s*\/?>$/i.test(value)) return [{ type: "break" }];
    if (type === "text") return value.split(/(\n)/).map((line) => (line === "\n" ? { type: "break" } : { type, value: line }));
    breakLines(node);
    return [node];
  });
}

const components: Components = {
  pre: Code,
  code: CodeOrMath,
  p: ({ children }) => <p dir="auto">{children}</p>,
  a: ({ href = "", children }) => (/^(https?|mailto):/i.test(href) ? <a href={href} title={href} target="_blank" rel="noreferrer">{children}</a> : children),
};

/** Shows a model's text, without HTML or images: an image's URL could carry the chat to another site. */
export const Markdown = memo(function Markdown({ text }: { text: string }) {
  return (
    <div className="markdown" dir="auto">
      <ReactMarkdown remarkPlugins={[gfm, () => breakLines]} rehypePlugins={[highlight]} disallowedElements={["img"]} components={components}>
        {markMath(text)}
      </ReactMarkdown>
    </div>
  );
});
