import { memo, type ReactNode } from "react";
import ReactMarkdown, { type Components } from "react-markdown";
import remarkBreaks from "remark-breaks";
import remarkGfm from "remark-gfm";

const link = (href: string | undefined, text: ReactNode) =>
  href ? (
    <a href={href} target="_blank" rel="noreferrer">
      {text}
    </a>
  ) : (
    text
  );

const components: Components = {
  a: ({ href, children }) => link(href, children),
  // An image from another site would tell that site who reads the message.
  img: ({ src, alt }) => link(src, alt || src),
};

/** react-markdown shows HTML as text, and removes unsafe addresses such as `javascript:`. */
export const Markdown = memo(({ text }: { text: string }) => (
  <div className="markdown">
    <ReactMarkdown remarkPlugins={[remarkGfm, remarkBreaks]} components={components}>
      {text}
    </ReactMarkdown>
  </div>
));
