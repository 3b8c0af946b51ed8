// The hook that reveals a streamed text.
import { useEffect, useState } from "react";

// A piece takes 240 ms. Steps are longer than frames, because each one may render Markdown again.
const stepMs = 40;
const stepsPerPiece = 6;

const prefersReducedMotion = () => typeof matchMedia === "function" && matchMedia("(prefers-reduced-motion: reduce)").matches;

/** Returns the first `length` code units of a text, or one more to complete a surrogate pair. */
const prefix = (text: string, length: number) => text.slice(0, (text.codePointAt(length - 1) ?? 0) > 0xffff ? length + 1 : length);

/**
 * Returns the part of a growing text to show, so that each appended piece appears over a quarter of a second.
 * It returns the whole text at first, after any other change, when `streaming` is false, and if the user prefers reduced motion.
 *
 * @example
 * const Answer = ({ text, done }: { text: string; done: boolean }) => <p>{useSmoothText(text, !done)}</p>;
 */
export function useSmoothText(text: string, streaming: boolean): string {
  const [shown, setShown] = useState(text);
  const reveals = streaming && shown !== "" && shown !== text && text.startsWith(shown) && !prefersReducedMotion();
  if (!reveals && shown !== text) setShown(text);
  useEffect(() => {
    if (!reveals) return;
    let stepsLeft = stepsPerPiece;
    const step = () => {
      const steps = Math.max(stepsLeft--, 1);
      setShown(({ length }) => prefix(text, length + Math.ceil((text.length - length) / steps)));
    };
    step();
    const timer = setInterval(step, stepMs);
    return () => clearInterval(timer);
  }, [text, reveals]);
  return reveals ? shown : text;
}
