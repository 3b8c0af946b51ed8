import { useLayoutEffect, useRef, useState } from "react";

/**
 * Keeps a list at its end while it grows. Once the user scrolls up, it keeps the row that they are
 * reading in place instead, whatever is added or removed above it. Rows have the attribute `data-row`.
 * The browser's own scroll anchoring would not do: it is off at the very top, where older rows arrive.
 */
export function useScroll() {
  const viewport = useRef<HTMLDivElement>(null);
  const anchor = useRef<{ row: Element; offset: number }>(undefined); // none while at the end
  const lastTop = useRef(0);
  const [atEnd, setAtEnd] = useState(true);

  const offsetOf = (row: Element) =>
    row.getBoundingClientRect().top - viewport.current!.firstElementChild!.getBoundingClientRect().top;

  function restore() {
    const box = viewport.current;
    if (!box?.clientHeight) return; // hidden behind a thread
    if (!anchor.current) {
      box.scrollTop = box.scrollHeight;
    } else if (anchor.current.row.isConnected) {
      const offset = offsetOf(anchor.current.row);
      if (offset !== anchor.current.offset) box.scrollTop += offset - anchor.current.offset;
      anchor.current.offset = offset;
    }
    lastTop.current = box.scrollTop;
  }

  function onScroll() {
    const box = viewport.current!;
    if (!anchor.current && box.scrollTop >= lastTop.current) return; // the list grew; the user did not scroll up
    if (anchor.current) restore();
    const { top } = box.getBoundingClientRect();
    const row =
      box.scrollHeight - box.scrollTop - box.clientHeight < 8
        ? undefined
        : [...box.querySelectorAll("[data-row]")].find((row) => row.getBoundingClientRect().bottom > top);
    anchor.current = row && { row, offset: offsetOf(row) };
    lastTop.current = box.scrollTop;
    setAtEnd(!row);
  }

  function scrollToEnd() {
    anchor.current = undefined;
    setAtEnd(true);
    restore();
  }

  useLayoutEffect(() => {
    const observer = new ResizeObserver(restore);
    observer.observe(viewport.current!);
    observer.observe(viewport.current!.firstElementChild!);
    return () => observer.disconnect();
  }, []);

  return { viewport, onScroll, atEnd, scrollToEnd };
}
