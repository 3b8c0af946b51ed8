import {
  elementScroll, observeElementOffset, observeElementRect, Virtualizer, type VirtualizerOptions,
} from "@tanstack/virtual-core";
import type { RefObject } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { useRerender } from "../lib/store";

type Options = Pick<VirtualizerOptions<HTMLElement, Element>, "count" | "estimateSize"> &
  Partial<VirtualizerOptions<HTMLElement, Element>>;

/** Connects TanStack Virtual to Preact, for one axis of a scrolling element. */
export function useVirtualizer(
  scroller: RefObject<HTMLElement | null>, options: Options,
): Virtualizer<HTMLElement, Element> {
  const rerender = useRerender();
  const all: VirtualizerOptions<HTMLElement, Element> = {
    getScrollElement: () => scroller.current, observeElementRect, observeElementOffset, scrollToFn: elementScroll,
    onChange: () => rerender(), ...options,
  };
  const [virtualizer] = useState(() => new Virtualizer(all));
  virtualizer.setOptions(all);
  useLayoutEffect(() => virtualizer._didMount(), []);
  useLayoutEffect(() => virtualizer._willUpdate());
  return virtualizer;
}
